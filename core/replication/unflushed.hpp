// The objects of one VDI that may have acknowledged writes which no flush covers.
//
// A sync of the running replicas covers the writes of the current generation. Those of earlier generations are
// *carried*: their replicas may be away, so core/volume/flush_checks.hpp has to clear them.
//
// The lists are bounded. After an overflow, and at a new owner, every object counts.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::replication {

class Unflushed {
 public:
  static constexpr std::size_t most_objects = 2048;

  void add(Oid oid);
  // Returns the mark for `on_synced`, which forgets the writes from before this call.
  std::uint64_t begin_sync() { return ++mark_; }
  void on_synced(std::uint64_t mark);
  void end_generation(std::uint64_t generation);

  // Index entries that could be lost while their data objects survive. True if there are so many that a sync is due.
  bool add_entry(std::uint32_t index);
  bool has_entry(std::uint64_t first, std::uint64_t last) const;

  bool carries_any() const { return carries_all_ || !carried_.empty(); }
  bool carries_all() const { return carries_all_; }
  std::uint64_t carried_since() const { return since_; }  // no carried write is of an older generation
  std::optional<Oid> next_carried(Oid from) const;
  void clear_carried();
  // No carried write is of a later generation. A new owner says which that can be.
  std::uint64_t carried_through() const { return through_; }
  void carry_all_through(std::uint64_t generation) { through_ = generation; }

 private:
  struct Write {
    Oid oid;
    std::uint64_t mark = 0;
    friend auto operator<=>(const Write&, const Write&) = default;
  };

  std::vector<Write> writes_;
  std::uint64_t mark_ = 1;
  std::uint64_t overflow_ = 0;                      // the last mark with writes that are not listed; 0: none
  std::map<std::uint64_t, std::uint64_t> entries_;  // the mark of each
  std::set<Oid> carried_;
  bool carries_all_ = true;
  std::uint64_t since_ = 0, through_ = UINT64_MAX;
};

}  // namespace sd::replication
