// The log's record of lost data: docs/design/loss-record.md. From disasters_level on.
//
// The objects' notes and the index say exactly which blocks are affected. The log says where to look, in a bounded
// number of ranges for each entry. It covers an object before that is marked, and until its marks are durably gone.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/object_range.hpp"
#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

struct LossRanges {
  ObjectRanges lost = {};     // with blocks that were on lost nodes or drives only
  ObjectRanges older = {};    // with blocks that may lack flushed writes
  ObjectRanges damaged = {};  // with blocks that fail their checksum in every copy
  ObjectRanges suspect = {};  // a read or a scrub has failed, and no audit has examined them yet

  [[nodiscard]] bool empty() const { return !has_declared() && damaged.empty() && suspect.empty(); }
  // A node or drive that returns may end some of it.
  [[nodiscard]] bool has_declared() const { return !lost.empty() || !older.empty(); }
  [[nodiscard]] bool has_declared(std::uint32_t object) const { return lost.covers(object) || older.covers(object); }
  [[nodiscard]] bool covers(const LossRanges& other) const;
  [[nodiscard]] ObjectRanges all() const;
  void add(const LossRanges& other);

  friend bool operator==(const LossRanges&, const LossRanges&) = default;
  static void fields(auto& r, auto& f) { f(r.lost, r.older, r.damaged, r.suspect); }
};

struct LossBytes {
  std::uint64_t unreadable = 0;
  std::uint64_t older = 0;

  friend bool operator==(const LossBytes&, const LossBytes&) = default;
  static void fields(auto& b, auto& f) { f(b.unreadable, b.older); }
};

struct LossRecord {
  LossRanges ranges;  // never empty
  LossBytes bytes;    // as of the last audit
  // Log indexes:
  std::uint64_t noted_at = 0;         // of the last NoteLoss
  std::uint64_t audited_at = 0;       // at which the last audit began that examined every object
  std::uint64_t acknowledged_at = 0;  // of an AcknowledgeLoss that is being carried out; 0: none

  [[nodiscard]] bool is_counted() const { return audited_at >= noted_at; }
  static void fields(auto& r, auto& f) { f(r.ranges, r.bytes, r.noted_at, r.audited_at, r.acknowledged_at); }
};

// From the owner, or from a scrub.
struct NoteLoss {
  DiskId disk;
  LossRanges ranges = {};
  bool is_news = false;  // an operator cannot have seen it, so it cancels an acknowledgement
  static void fields(auto& c, auto& f) { f(c.disk, c.ranges, c.is_news); }
};

// The result of an audit. It replaces the record, unless that or the entry's generation has changed since `as_of`.
struct ReviseLoss {
  DiskId disk;
  std::uint64_t as_of = 0;  // log index at which the audit began
  LossRanges ranges = {};
  LossBytes bytes = {};
  bool complete = true;  // it has examined every object
  bool changed = false;  // it has changed what the entry reads as
  static void fields(auto& c, auto& f) { f(c.disk, c.as_of, c.ranges, c.bytes, c.complete, c.changed); }
};

// An operator accepts the loss of a VDI or snapshot, and of its ancestors. Their owners then end it: unreadable blocks
// become zeros.
struct AcknowledgeLoss {
  DiskId disk;  // none: every loss of the cluster, and its lost changes
  static void fields(auto& c, auto& f) { f(c.disk); }
};

// A node stores an object that was written under entries which the last forced recovery has not kept.
struct NoteLostChanges {
  std::uint64_t kept_index = 0;  // State::replaced_log
  static void fields(auto& c, auto& f) { f(c.kept_index); }
};
enum class LostChanges : std::uint8_t { none, found, acknowledged };
bool is_of_lost_changes(const State& state, Version version);
// The lost entries may have given the VDI or snapshot other contents.
bool may_lack_changes(const State& state, const Vdi& vdi);

// Null if the entry has none, or is being deleted.
const LossRecord* loss_of(const State& state, Vid vid);
// The entry, its conversion's target and its ancestors, the nearest first.
std::vector<const Vdi*> entries_read_by(const State& state, const Vdi& vdi);
// Those of them that have a record.
std::vector<const Vdi*> entries_with_loss(const State& state, const Vdi& vdi);

// A node may have returned since the last audit, or the record has changed.
bool is_audit_due(const State& state, const Vdi& entry, const LossRecord& record);
// Recovery has peered every object since the last declaration.
bool is_all_assessed(const State& state);
// Something was declared lost, and recovery has yet to peer some of these objects of the entry.
bool is_unassessed(const State& state, const Vdi& entry, ObjectRange objects);

// Whether reads of the VDI or snapshot may return data that lacks flushed writes.
enum class Doubt : std::uint8_t { none, unassessed, older };
Doubt doubt_of(const State& state, const Vdi& vdi);
// Likewise for what one object inherits from the entry's ancestors.
Doubt inherited_doubt(const State& state, const Vdi& entry, std::uint32_t object);

// Changes whenever something other than a client's write may have changed what the VDI or snapshot reads as.
std::uint64_t contents_revision(const State& state, const Vdi& vdi);

// The snapshot may no longer read as it did when it was taken.
bool is_revised(const State& state, const Vdi& snapshot);

// The VDI is the catalog of a service, and may have older data. Its holder would free the data of missing rows,
// and write pages that no longer fit those of a copy that returns. So clients can neither read nor write it.
bool is_held_catalog(const State& state, const Vdi& vdi);

// To copying the VDI's data, which would hide which parts may be older.
Objection doubt_objection(const State& state, const Vdi& vdi);
// A conversion would drop what the record knows, or what a returning node could fill.
bool loss_holds_conversion(const State& state, const Vdi& vdi);

}  // namespace sd::cluster
