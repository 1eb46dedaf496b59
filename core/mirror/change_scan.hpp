// Finds the objects of a cut that may differ from the base, from the indexes alone (core/cluster/sources.hpp).
#pragma once
#include <deque>

#include "core/api/mirror_wire.hpp"
#include "core/mirror/query.hpp"

namespace sd::mirror {

class ChangeScan {
 public:
  // A VDI of `plan` without a base has base_size 0.
  ChangeScan(client::MirrorPlan plan, std::uint64_t first) : plan_(std::move(plan)), scanned_(first) {}

  const cluster::MirrorManifest& manifest() const { return plan_.manifest; }
  // Every earlier object is unchanged or was taken.
  std::uint64_t position() const { return found_.empty() ? scanned_ : found_.front().object; }
  bool finished() const { return position() == manifest().objects(); }
  bool waiting() const { return waiting_; }

  struct Taken {
    std::uint64_t object = 0, length = 0;
    unsigned reads = 0;  // 1 or 2; what they leave out is zeros
  };
  // Requests the reads of the next changed object. If none is known, it continues the scan instead.
  std::optional<Taken> take(Queries& out);
  bool on_sources(std::string_view reply);  // false: it is invalid

 private:
  struct Change {
    std::uint64_t object = 0;
    bool in_cut = false, in_base = false;
  };
  std::string snapshot_name(std::size_t vdi, bool base) const;
  client::VdiSources page_request(bool base) const;

  client::MirrorPlan plan_;
  std::uint64_t scanned_;
  std::deque<Change> found_;
  // Of the page at `scanned_`: the sources of the cut, of the base, and of the cut again. Vids are reused, so a vid
  // means the same entry in the first two only if it is still the source in the third.
  std::vector<std::vector<Vid>> pages_;
  bool waiting_ = false;
};

}  // namespace sd::mirror
