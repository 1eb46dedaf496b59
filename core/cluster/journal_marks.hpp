// How far each node's journals had been synced when it last reported. From journal_marks_level on.
// A journal that ends before its mark at the next start was restored from an older image, or has lost synced writes.
#pragma once
#include <cstdint>
#include <map>

#include "core/base/ids.hpp"

namespace sd::cluster {

struct JournalMarks {
  static constexpr std::size_t max_journals = 64;
  std::map<std::uint64_t, std::uint64_t> batches;  // by journal id
  friend bool operator==(const JournalMarks&, const JournalMarks&) = default;
  static void fields(auto& m, auto& f) { f.map(m.batches, max_journals); }
};

// Replaces the node's marks.
struct MarkJournals {
  NodeId id = 0;
  Incarnation incarnation = 0;
  JournalMarks marks;
  static void fields(auto& c, auto& f) { f(c.id, c.incarnation, c.marks); }
};

}  // namespace sd::cluster
