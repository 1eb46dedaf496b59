// Reads only the blocks in which a snapshot differs from an earlier one. From format level 5 on.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "core/api/mirror_wire.hpp"
#include "runtime/backup/changes.hpp"
#include "runtime/backup/content_file.hpp"

namespace sd::backup {

class ChangedBlocks {
 public:
  using Extents = std::vector<client::MirrorExtent>;

  // `before` may have no name, or no longer exist.
  ChangedBlocks(Side now, Side before) : now_(std::move(now)), before_(std::move(before)) {}

  // The ranges of an object that may differ. Nothing if that is unknown, or if they are most of the object. `index`
  // must grow from call to call.
  std::optional<Extents> find(VdiClient& client, std::uint64_t index);
  // Nothing if the earlier snapshot cannot be read. Several threads may call it, also during find().
  std::optional<Patch> read(VdiClient& client, std::uint64_t index, const Extents& extents) const;

 private:
  void load(VdiClient& client, std::uint64_t first);

  const Side now_, before_;
  bool is_unknown_ = before_.name.empty();
  client::ChangePage page_;
};

}  // namespace sd::backup
