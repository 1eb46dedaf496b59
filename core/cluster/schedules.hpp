// Snapshots and backups on a schedule. A run is part of applying a Tick, so it happens exactly once.
#pragma once
#include <string>
#include <vector>

#include "core/cluster/groups.hpp"
#include "core/cluster/retention.hpp"

namespace sd::cluster {

inline constexpr std::size_t max_schedules = 1u << 13;
inline constexpr std::size_t max_schedule_runs = 4 * max_kept_runs;
inline constexpr std::size_t max_schedule_name = 128;  // leaves space in a tag for the time
inline constexpr std::size_t max_schedule_text = 1024;

struct SchedulePolicy {
  std::string vdi = {}, group = {};  // exactly one is set
  Retention keep = {};
  std::string destination = {};  // URL of an archive; empty: the snapshots stay in the cluster
  std::string credentials = {};  // name of a file on the nodes
  bool paused = false;
  std::uint32_t verify_every_s = 0;  // of the archive; 0: the default
  static void fields(auto& p, auto& f) {
    f.text(p.vdi, limits::max_vdi_name);
    f.text(p.group, limits::max_vdi_name);
    for (auto& count : p.keep) f(count);
    f.text(p.destination, max_schedule_text);
    f.text(p.credentials, limits::max_vdi_name);
    f(p.paused);
  }
  static void tagged_fields(auto& p, auto& f) { f.at(20)(p.verify_every_s); }
};

struct ScheduleRun {
  // A backup is `pending` until it is in the archive, and `expired` until it has been removed there.
  enum class Stage : std::uint8_t { local, pending, saved, expired };
  std::uint64_t id = 0;  // log index
  Clock at;
  std::uint8_t tiers = 0;
  Stage stage = Stage::local;
  std::string tag;
  std::vector<DiskId> snapshots;    // all that the schedule may delete; some may be gone
  std::uint64_t held_until_ms = 0;  // uptime before which it is not pruned
  VdiName damage = {};              // of a saved run; see FinishBackup
  static void fields(auto& r, auto& f) {
    f(r.id, r.at, r.tiers, r.held_until_ms);
    f.choice(r.stage, Stage::expired);
    f.text(r.tag, limits::max_vdi_name);
    f.list(r.snapshots, max_group_members);
  }
  static void tagged_fields(auto& r, auto& f) { f.at(8)(r.damage); }
};

struct Schedule {
  std::string name;
  std::uint64_t id = 0;  // log index of its creation
  SchedulePolicy policy;
  Timetable times;
  ByTier<Clock> latest = {};
  std::vector<ScheduleRun> runs;     // oldest first
  std::uint64_t missed = 0;          // periods without a run, right before the last run
  std::uint64_t missed_in_all = 0;   // up to the last run
  std::string error, removal_error;  // of the last save and the last removal of a backup
  static void fields(auto& s, auto& f) {
    f.text(s.name, max_schedule_name);
    f(s.id, s.policy, s.times, s.missed, s.missed_in_all);
    for (auto& clock : s.latest) f(clock);
    f.list(s.runs, max_schedule_runs);
    f.text(s.error, max_schedule_text);
    f.text(s.removal_error, max_schedule_text);
  }
};

// --- Commands

struct SetSchedule {
  VdiName name;
  SchedulePolicy policy;
  std::uint32_t every_s = 0, offset_s = 0;
  bool update = false;  // of an existing one; its VDI, group and destination must stay the same
  static void fields(auto& c, auto& f) { f(c.name, c.policy, c.every_s, c.offset_s, c.update); }
};

// Its snapshots and backups stay.
struct DeleteSchedule {
  VdiName name;
  static void fields(auto& c, auto& f) { f(c.name); }
};

// One extra run, now.
struct RunSchedule {
  VdiName name;
  static void fields(auto& c, auto& f) { f(c.name); }
};

// The outcome of saving a pending run, or of removing an expired one.
struct FinishBackup {
  VdiName schedule;
  std::uint64_t run = 0;
  bool removal = false;
  std::string error;  // empty: it succeeded
  // The earlier runs whose state in the archive has changed, each with what is damaged there, or nothing.
  static constexpr std::size_t max_verdicts = 128;
  std::vector<std::pair<std::uint64_t, VdiName>> verdicts = {};
  bool unreadable = false;  // a snapshot is, so a due run replaces this one; or, after a removal, another save
  static void fields(auto& c, auto& f) {
    f(c.schedule, c.run, c.removal);
    f.text(c.error, max_schedule_text);
  }
  static void tagged_fields(auto& c, auto& f) {
    f.at(5).list(c.verdicts, max_verdicts);
    f.at(6)(c.unreadable);
  }
};

Objection schedule_objection(const State& state, const VdiName& name);  // it does not exist
Objection objection(const State& state, const SetSchedule& set);
Objection objection(const State& state, const DeleteSchedule& command);
Objection objection(const State& state, const RunSchedule& command);
Objection objection(const State& state, const FinishBackup& finish);

// --- schedule_runs.cpp

bool is_active(const Schedule& schedule);  // not paused, and its VDI is not in the trash
Objection run_objection(const State& state, const Schedule& schedule);
bool is_running(const State& state, const ScheduleRun& run);
// All its snapshots exist and are sealed.
bool is_ready(const State& state, const ScheduleRun& run);
// Its snapshots are ready, or its backup is saved.
bool is_restorable(const State& state, const ScheduleRun& run);
bool has_backup_jobs(const State& state);
bool schedules_due(const State& state, const Clock& now);
void run_schedules(State& state, std::uint64_t index);
void start_run(State& state, std::uint64_t index, Schedule& schedule);
// The VDI is about to leave the trash.
void resume_schedules(State& state, const std::string& vdi);
void prune_runs(State& state, std::uint64_t index, Schedule& schedule);

}  // namespace sd::cluster
