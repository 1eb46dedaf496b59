// Compares the contents of two VDIs or snapshots.
//
// Sources (core/cluster/sources.hpp) only select the objects to read. The bytes decide what has changed.
#pragma once
#include <cstdint>
#include <deque>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "runtime/backup/content_digest.hpp"
#include "runtime/backup/transfer.hpp"

namespace sd::backup {

// A VDI or snapshot. It counts as zeros past its end, so the default stands for an empty VDI.
struct Side {
  std::string name;
  std::uint64_t size = 0;
};

// The sources of client::max_mapped_objects objects from `first` on; fewer if the VDI ends before.
std::vector<Vid> read_sources(VdiClient& client, const Side& side, std::uint64_t first);

// Reads, in ascending order, each object that may differ between two sides.
class ChangeReader {
 public:
  struct Object {
    std::uint64_t offset = 0;
    std::string now, before;   // each as long as the object is on that side
    ContentDigest difference;  // XOR of the digests of the two
  };
  // `activity` labels the progress bar.
  ChangeReader(const Context& context, Side now, Side before, const char* activity, std::uint64_t first_object = 0);
  std::optional<Object> next();

 private:
  bool is_shared(std::uint64_t index);
  void read_ahead();

  const Side now_, before_;
  Contents now_map_, before_map_;
  std::unique_ptr<VdiClient> client_;
  Workers workers_;
  std::uint64_t next_;
  std::uint64_t shared_begin_ = 0;
  std::vector<bool> shared_;  // from that object on: both sides are certain to show the same
  std::uint64_t reported_;    // offset up to which progress was shown
  ProgressMeter progress_;
  std::deque<std::future<Object>> in_flight_;
};

// Same size and same bytes.
bool same_contents(const Context& context, const Side& a, const Side& b);
// The XOR of the content digests of the two sides. Without `before` that is the digest of `now`, and all data are read.
ContentDigest read_digest(const Context& context, const Side& now, const Side& before = {});

}  // namespace sd::backup
