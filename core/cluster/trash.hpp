// The trash, and protection from deletion.
//
// An item is a read-only clone named ".trash/ID", a name that no client can create. Recovery, checks and space
// accounting treat it as any other VDI. The original is really deleted, so its clients cannot reach the item.
#pragma once
#include <map>
#include <string>

#include "core/cluster/clock.hpp"
#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

inline constexpr std::size_t max_trash_items = 1u << 14;
inline constexpr std::uint32_t default_trash_keep_s = week_s;  // if the cluster has no retention time

inline bool is_in_trash(std::string_view name) { return name.starts_with(".trash/"); }

struct TrashItem {
  std::uint64_t id = 0;
  std::string name;  // of the original
  Clock since;
  std::uint32_t keep_s = 0;
  bool deleted = false;  // false: a rollback discarded this state
  std::string vdi_name() const { return ".trash/" + std::to_string(id); }
  std::uint64_t remaining_ms(const Clock& now) const;
  static void fields(auto& i, auto& f) {
    f(i.id, i.since, i.keep_s, i.deleted);
    f.text(i.name, limits::max_vdi_name);
  }
};

struct Trash {
  std::uint32_t keep_s = 0;  // the cluster's retention time; 0: none
  std::uint64_t last_id = 0;
  std::map<std::uint64_t, TrashItem> items;
  static void fields(auto& t, auto& f) {
    f(t.keep_s, t.last_id);
    f.values(t.items, max_trash_items, &TrashItem::id);
  }
};

// --- Commands

// For later deletions and rollbacks.
struct SetTrashRetention {
  std::uint32_t keep_s = 0;
  static void fields(auto& c, auto& f) { f(c.keep_s); }
};

// With its snapshots.
struct TrashVdi {
  DiskId vdi;
  bool force = false;  // also if it is locked
  std::uint32_t keep_s = 0;
  bool leave_snapshots = false;  // they keep their names, as without the trash; not in ReplaceVdi
  static void fields(auto& c, auto& f) { f(c.vdi, c.force, c.keep_s); }
  static void tagged_fields(auto& c, auto& f) { f.at(4)(c.leave_snapshots); }
};

// Deletes a VDI with its snapshots, permanently if `old.keep_s` is 0. The replacement takes its name, groups and
// schedules.
struct ReplaceVdi {
  TrashVdi old;
  DiskId replacement;
  static void fields(auto& c, auto& f) { f(c.old, c.replacement); }
};

struct RestoreFromTrash {
  std::uint64_t id = 0;
  VdiName name;
  static void fields(auto& c, auto& f) { f(c.id, c.name); }
};

struct PurgeFromTrash {
  std::uint64_t id = 0;
  static void fields(auto& c, auto& f) { f(c.id); }
};

class State;
Objection objection(const State& state, const SetTrashRetention& set);
Objection objection(const State& state, const TrashVdi& trash);
Objection objection(const State& state, const ReplaceVdi& replace);
Objection objection(const State& state, const RestoreFromTrash& restore);
Objection objection(const State& state, const PurgeFromTrash& purge);
Objection format_objection(const State& state);  // a format would delete a protected VDI

bool trash_due(const State& state, const Clock& now);
void expire_trash(State& state, std::uint64_t index);
// Of a decoded state: items and their VDIs correspond.
bool trash_is_consistent(const State& state);

}  // namespace sd::cluster
