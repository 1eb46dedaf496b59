// The temporary snapshots from which a save reads VDIs. Their tag belongs to the archive, so the next save to that
// archive finds and deletes those that a killed process has left.
#pragma once
#include <span>
#include <string>
#include <vector>

#include "runtime/backup/context.hpp"

namespace sd::backup {

class Cuts {
 public:
  Cuts(const Context& context, VdiClient& client, const std::string& archive_id)
      : context_(context), client_(client), tag_(".save-" + archive_id) {}
  ~Cuts();
  Cuts(const Cuts&) = delete;
  Cuts& operator=(const Cuts&) = delete;

  std::string of(const std::string& vdi) const { return vdi + "@" + tag_; }
  // As group snapshots of as many VDIs as possible, or one by one below format level 4. Deleted VDIs are skipped.
  void take(std::span<const std::string> vdis);
  void remove(const std::string& vdi);

 private:
  void take_group(std::vector<std::string> vdis);
  bool request_cut(const client::SdRequest& request);

  const Context& context_;
  VdiClient& client_;
  const std::string tag_;
  std::vector<std::string> vdis_;  // that may have a snapshot
};

}  // namespace sd::backup
