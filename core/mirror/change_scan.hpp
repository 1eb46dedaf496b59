// Finds the objects that a transfer must handle, in ascending order: those that have changed, those that are due to be
// verified, and those with known damage.
#pragma once
#include <array>
#include <deque>
#include <map>

#include "core/api/mirror_wire.hpp"
#include "core/mirror/query.hpp"

namespace sd::mirror {

struct Work {
  std::uint64_t object = 0, length = 0;
  Blocks in_cut = {}, in_base = {};  // see client::ChangedObject
  bool verify = false;               // also compare the other blocks
  bool lost_there = false;           // the target has lost blocks of it
  bool lost_here = false;            // so has the source
  bool doubtful = false;             // the target may have other data than the base: it was seeded, or has lost writes
  Blocks changed() const { return in_cut | in_base; }
};

class ChangeScan {
 public:
  // A VDI of `plan` without a base has base_size 0. There is no `target` below repairs_level.
  ChangeScan(client::MirrorPlan plan, const client::MirrorTicket& ticket,
             const std::optional<client::MirrorTarget>& target);

  const cluster::MirrorManifest& manifest() const { return plan_.manifest; }
  // Every earlier object needs nothing or was taken.
  std::uint64_t position() const;
  bool finished() const { return position() == end_; }
  bool waiting() const;

  // The next object. If that is not known yet, it continues the scan instead.
  std::optional<Work> take(Queries& out);
  bool on_page(Step step, std::string_view reply);  // false: it is invalid
  // Step::read or Step::read_base for these blocks of the object, as far as that snapshot has them.
  Queries reads(Step step, const Work& work, const Blocks& blocks) const;
  std::string snapshot_name(std::size_t vdi, bool base) const;

 private:
  // The objects that one kind of request reports.
  struct List {
    Step step = Step::changes;
    std::uint64_t scanned = 0, end = 0;
    std::deque<Work> found = {};
    bool waiting = false;
  };

  std::uint64_t page_length(const List& list) const;
  Query page_request(const List& list) const;
  void add_damage(const cluster::MirrorDamage& damage, bool there);

  client::MirrorPlan plan_;
  const std::uint64_t ticket_, first_;
  std::uint64_t end_;  // before a VDI that is to be seeded, or after one that was
  bool doubtful_ = false;
  std::array<List, 3> lists_;
  std::map<std::uint64_t, Work> damaged_;  // only where they are damaged
};

}  // namespace sd::mirror
