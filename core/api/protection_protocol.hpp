// Requests of the client port about times, groups, schedules and the trash (docs/protection.md). Unless a comment says
// otherwise, the reply is Success. Changes need format level 4. Times are seconds since 1970; 0: unknown.
//
// Traits: `needs_current_state` makes the node catch up with the log first; `observes` admits a monitor key.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "core/cluster/io_limits.hpp"

namespace sd::client {

// A page of a list begins at `first`. Its `next` is the `first` of the next page, or empty after the last.
inline constexpr std::size_t max_page_entries = 128;

// --- VDIs

// -> Data(VdiDetailsPage): of one VDI or snapshot, or without a name of all.
struct VdiDetails {
  static constexpr std::uint32_t number = 1300;
  static constexpr bool needs_current_state = true, observes = true;
  std::string name = {};
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.first_vid); }
};
struct VdiDetailsEntry {
  std::uint64_t identity = 0;  // VdiEntry::taken
  std::uint32_t vid = 0;
  std::uint64_t created_s = 0;
  bool is_protected = false, read_only = false;
  std::uint8_t pool_id = 0;
  std::string pool = {};
  std::string next_pool = {};    // to which it is being moved; or empty
  std::string shared_pool = {};  // another pool on whose data it depends; or empty
  std::uint64_t charged = 0;     // see cluster::Charge
  cluster::IoLimits limits = {};
  std::uint64_t token = 0;                                   // see cluster::VdiProperties
  bool durable_writes = false, pool_durable_writes = false;  // its own setting, and its pool's
  bool awaits_cut = false;  // its parent is not sealed yet, so it may still get writes that were meant for the source
  static void fields(auto& s, auto&& f) {
    f(s.identity, s.vid, s.created_s, s.is_protected, s.read_only, s.pool_id, s.pool, s.next_pool, s.shared_pool,
      s.charged, s.limits);
  }
  static void tagged_fields(auto& s, auto& f) {
    f.at(12)(s.token, s.durable_writes, s.pool_durable_writes, s.awaits_cut);
  }
};
struct VdiDetailsPage {
  std::vector<VdiDetailsEntry> entries;
  std::uint32_t next_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.entries, s.next_vid); }
};

// As `keep_s`: the cluster's retention time, except for snapshots and hidden names. VdiDelete and VdiRollback use it.
inline constexpr std::uint32_t usual_keep_s = UINT32_MAX;

// See cluster::ReplaceVdi. It ignores locks, and uses the cluster's retention time.
struct VdiReplace {
  static constexpr std::uint32_t number = 1303;
  static constexpr bool needs_current_state = true;
  std::string name, replacement;
  static void fields(auto& s, auto&& f) { f(s.name, s.replacement); }
};

// --- Groups

struct GroupEdit {
  static constexpr std::uint32_t number = 1310;
  static constexpr bool needs_current_state = true;
  std::uint8_t action = 0;  // cluster::EditGroup::Action
  std::string name;
  std::vector<std::string> vdis = {};
  static void fields(auto& s, auto&& f) { f(s.action, s.name, s.vdis); }
};

// -> Data(GroupPage)
struct GroupList {
  static constexpr std::uint32_t number = 1311;
  static constexpr bool needs_current_state = true, observes = true;
  std::string first = {};
  static void fields(auto& s, auto&& f) { f(s.first); }
};
struct GroupEntry {
  std::string name;
  std::vector<std::string> vdis = {};
  std::uint64_t in_trash = 0;  // other members
  static void fields(auto& s, auto&& f) { f(s.name, s.vdis, s.in_trash); }
};
struct GroupPage {
  std::vector<GroupEntry> entries;
  std::string next;
  static void fields(auto& s, auto&& f) { f(s.entries, s.next); }
};

// The snapshots are durable once VdiEntry::ready holds for each.
struct GroupSnapshot {
  static constexpr std::uint32_t number = 1312;
  static constexpr bool needs_current_state = true;
  std::vector<std::string> vdis;
  std::string tag;
  static void fields(auto& s, auto&& f) { f(s.vdis, s.tag); }
};

// For one VDI and with `keep_s` 0 it works at every level.
struct GroupRollback {
  static constexpr std::uint32_t number = 1313;
  static constexpr bool needs_current_state = true;
  std::vector<std::string> vdis;
  std::string tag;
  bool force = false;
  std::uint32_t keep_s = 0;
  static void fields(auto& s, auto&& f) { f(s.vdis, s.tag, s.force, s.keep_s); }
};

struct GroupClone {
  static constexpr std::uint32_t number = 1314;
  static constexpr bool needs_current_state = true;
  std::vector<std::string> vdis;
  std::string tag;
  std::vector<std::string> clones;
  std::string group = {};  // to create for the clones
  std::string pool = {};   // empty: each snapshot's
  static void fields(auto& s, auto&& f) { f(s.vdis, s.tag, s.clones, s.group, s.pool); }
};

// --- Trash

struct TrashRetention {
  static constexpr std::uint32_t number = 1320;
  static constexpr bool needs_current_state = true;
  std::uint32_t keep_s = 0;
  static void fields(auto& s, auto&& f) { f(s.keep_s); }
};

// -> Data(TrashPage)
struct TrashList {
  static constexpr std::uint32_t number = 1321;
  static constexpr bool needs_current_state = true, observes = true;
  std::uint64_t first = 0;
  static void fields(auto& s, auto&& f) { f(s.first); }
};
struct TrashEntry {
  std::uint64_t id = 0;
  std::string name;
  bool deleted = false;  // false: discarded by a rollback
  std::uint64_t size = 0, snapshots = 0, since_s = 0, remaining_s = 0;
  static void fields(auto& s, auto&& f) { f(s.id, s.name, s.deleted, s.size, s.snapshots, s.since_s, s.remaining_s); }
};
struct TrashPage {
  std::vector<TrashEntry> entries;
  std::uint64_t next = 0;
  std::uint32_t keep_s = 0;  // the cluster's
  static void fields(auto& s, auto&& f) { f(s.entries, s.next, s.keep_s); }
};

struct TrashRestore {
  static constexpr std::uint32_t number = 1322;
  static constexpr bool needs_current_state = true;
  std::uint64_t id = 0;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.id, s.name); }
};

struct TrashPurge {
  static constexpr std::uint32_t number = 1323;
  static constexpr bool needs_current_state = true;
  std::uint64_t id = 0;
  static void fields(auto& s, auto&& f) { f(s.id); }
};

// --- Schedules

// See cluster::SetSchedule.
struct ScheduleSet {
  static constexpr std::uint32_t number = 1330;
  static constexpr bool needs_current_state = true;
  std::string name = {}, vdi = {}, group = {};
  std::uint32_t every_s = 0, offset_s = 0;
  std::vector<std::uint32_t> keep = {};  // in the order of cluster::tier_names; missing ones are 0
  std::string destination = {}, credentials = {};
  bool paused = false, update = false;
  std::uint32_t verify_every_s = 0;
  static void fields(auto& s, auto&& f) {
    f(s.name, s.vdi, s.group, s.every_s, s.offset_s, s.keep, s.destination, s.credentials, s.paused, s.update);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(11)(s.verify_every_s); }
};

struct ScheduleDelete {
  static constexpr std::uint32_t number = 1331;
  static constexpr bool needs_current_state = true;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

struct ScheduleRunNow {
  static constexpr std::uint32_t number = 1332;
  static constexpr bool needs_current_state = true;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

// -> Data(SchedulePage)
struct ScheduleList {
  static constexpr std::uint32_t number = 1333;
  static constexpr bool needs_current_state = true, observes = true;
  std::string first = {};
  bool one = false;  // only the schedule named `first`, with its runs
  static void fields(auto& s, auto&& f) { f(s.first, s.one); }
};
struct ScheduleRunEntry {
  std::string tag;
  std::uint64_t time_s = 0;
  std::uint8_t tiers = 0;
  std::string state;  // running, retrying, done, damaged, incomplete or expired
  static void fields(auto& s, auto&& f) { f(s.tag, s.time_s, s.tiers, s.state); }
};
struct ScheduleEntry {
  ScheduleSet settings;
  std::uint64_t next_s = 0;          // 0: it is paused, or its VDI is in the trash
  std::uint64_t last_success_s = 0;  // when the newest restorable run began
  std::uint64_t kept = 0;            // restorable runs
  std::uint64_t missed = 0;          // since the last run that was on time
  std::uint64_t missed_in_all = 0;
  std::string obstacle;  // why a run that is due cannot start
  std::string error;     // of the last backup job
  std::vector<ScheduleRunEntry> runs;
  std::uint64_t damaged = 0;                // backups
  std::vector<std::string> uncovered = {};  // the first of cluster::replacements_outside
  static void fields(auto& s, auto&& f) {
    f(s.settings, s.next_s, s.last_success_s, s.kept, s.missed, s.missed_in_all, s.obstacle, s.error, s.runs);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(10)(s.damaged, s.uncovered); }
};
struct SchedulePage {
  std::vector<ScheduleEntry> entries;
  std::string next;
  static void fields(auto& s, auto&& f) { f(s.entries, s.next); }
};

// -> Data(BackupJobPage): for each schedule its pending run and its oldest expired one. Empty unless this node runs the
// jobs.
struct NextBackupJobs {
  static constexpr std::uint32_t number = 1334;
  static constexpr bool needs_current_state = true;
  std::string first = {};
  static void fields(auto& s, auto&& f) { f(s.first); }
};
struct SavedRun {
  std::uint64_t run = 0, time_s = 0;
  std::string tag = {};
  std::string damage = {};  // see cluster::FinishBackup
  static void fields(auto& s, auto&& f) { f(s.run, s.time_s, s.tag, s.damage); }
};
struct BackupJob {
  std::string schedule;
  std::uint64_t schedule_id = 0, run = 0;  // log indexes, so unique within the cluster
  bool removal = false;                    // false: save it
  std::string tag;                         // of the snapshots; unique among the schedule's runs
  std::uint64_t time_s = 0;
  std::string destination, credentials;
  std::vector<std::string> vdis = {};  // to save; their snapshots are ready
  std::uint32_t verify_every_s = 0;
  std::vector<SavedRun> saved = {};  // earlier runs to compare with the archive, oldest first
  static void fields(auto& s, auto&& f) {
    f(s.schedule, s.schedule_id, s.run, s.removal, s.tag, s.time_s, s.destination, s.credentials, s.vdis);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(10)(s.verify_every_s, s.saved); }
};
struct BackupJobPage {
  std::vector<BackupJob> entries;
  std::string next;
  static void fields(auto& s, auto&& f) { f(s.entries, s.next); }
};

// See cluster::FinishBackup. It may be repeated.
struct ReportBackup {
  static constexpr std::uint32_t number = 1335;
  std::string schedule;
  std::uint64_t run = 0;
  bool removal = false;
  std::string error = {};
  std::vector<SavedRun> verdicts = {};  // only `run` and `damage` count
  bool unreadable = false;              // see cluster::FinishBackup
  static void fields(auto& s, auto&& f) { f(s.schedule, s.run, s.removal, s.error); }
  static void tagged_fields(auto& s, auto& f) { f.at(5)(s.verdicts, s.unreadable); }
};

}  // namespace sd::client
