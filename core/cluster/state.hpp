// The cluster's replicated state: what every node agrees on, because each applies the same commands in the order of the
// Raft log.
//
// Promises:
// - `apply` is a pure function of state and command: every node that applied the same log holds the same bytes (see
//   `encode`).
// - Each change of the data ring (a member up, down, or restarted under a new incarnation) is one new epoch.
// - A member that goes down keeps its place on the ring until it is expelled: its objects go on with their other
//   members, and no data moves.
// - A command carries its proposer and a number; it takes effect at most once however often it is proposed.
//
// Nothing here knows of Raft or networks. Time enters as a command: see clock.hpp.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "core/cluster/commands.hpp"
#include "core/cluster/disk_lookup.hpp"
#include "core/cluster/heir_deletions.hpp"
#include "core/cluster/loss_record.hpp"
#include "core/cluster/outcomes.hpp"

namespace sd::cluster {

class State {
 public:
  bool formatted = false;
  bool shut_down = false;
  bool recovery_off = false;
  bool sidelining_off = false;
  bool tree = false;                 // the layout of stores, unless a node is told another; known from tree_level on
  std::uint64_t uuid = 0;            // drawn at format
  std::uint64_t replaced_group = 0;  // the log's group before an operator replaced it; 0: never
  std::uint8_t copies = 0;           // default for new VDIs
  std::uint8_t policy = 0;           // likewise
  std::uint8_t min_copies = 0;       // for VDIs that have no floor of their own; see min_copies.hpp
  // long enough for a machine to restart, short against the time in which a second one fails
  std::uint32_t grace_ms = 600'000;
  RecoveryRates recovery_rates;
  std::uint64_t applied = 0;  // log index of the last entry seen (also of entries that are not commands)
  std::map<NodeId, Member> members;
  // Those of any object's history, and the current one; never empty once a member joined. With one, all is clean.
  std::vector<EpochRecord> epochs;
  std::map<Vid, Vdi> vdis;
  bool secure = false;                                  // nothing is taken without a key
  std::map<std::uint64_t, access::DiskList> grants;     // by Vdi::known_as; of disks that have a list
  std::uint64_t access_index = 0;                       // log index of the last change to the two before
  std::map<AttributeName, AttributeValue> attributes;   // of all disks
  std::map<std::uint64_t, Holders> holders;             // by Vdi::known_as; from holders_level on
  std::map<std::uint64_t, Pin> pins;                    // by Vdi::known_as; from owners_level on
  std::map<std::uint64_t, VdiAttachments> attachments;  // by Vdi::known_as; from attachments_level on
  std::uint64_t attachments_version = 0;                // grows with each change to them
  Level level = first_level;                            // of everything that the cluster's nodes say and store
  // Log index at which damage was last accepted. No command depends on it, so below tagged_level a node may forget it.
  std::uint64_t forced_at = 0;
  std::uint64_t level_since = 0;  // log index; known from next_level on
  // From protection_level on:
  Clock clock;
  std::uint64_t identity_offset = 0;  // see next_identity
  std::map<std::string, Group> groups;
  std::map<std::uint64_t, Barrier> barriers;  // by Vdi::known_as
  std::map<std::string, Schedule> schedules;
  Trash trash;
  Mirrors mirrors;
  // From pools_level on:
  std::map<PoolId, Pool> pools{{default_pool, Pool{}}};
  std::uint64_t pools_index = 0;                // log index of the last change to them
  std::map<std::uint64_t, IoLimits> io_limits;  // by Vdi::known_as
  // From journal_marks_level on:
  std::map<NodeId, JournalMarks> journal_marks;
  // From ranges_level on:
  std::map<PoolId, CleanRanges> clean;  // of the pools that are not clean as a whole
  std::uint64_t history_index = 0;      // log index at which the history of a pool last began later
  // From scrub_level on:
  std::uint32_t scrub_period_s = 0;  // 0: default_scrub_period_s
  std::map<NodeId, ScrubPosition> scrubs;
  // From storage_loss_level on:
  std::map<NodeId, StorageLoss> storage_losses;  // none is empty
  // From keepers_level on:
  std::map<std::uint64_t, Keeper> keepers;  // by Vdi::known_as
  std::uint64_t last_alarm = 0;             // no Keeper::alarm_at is later
  std::uint64_t outwaited_at = 0;           // log index of the last OutwaitAbsent
  // From disasters_level on:
  std::map<NodeId, MissingDrives> declared_drives;
  std::uint64_t declared_at = 0;  // log index of the last DeclareLoss
  LogEnd replaced_log;            // of `replaced_group`
  std::map<Vid, LossRecord> losses;
  std::uint64_t revised_at = 0;  // no Vdi::revised_at is later
  LostChanges lost_changes = LostChanges::none;
  std::map<NodeId, std::uint64_t> drive_lost_at;     // log index of each member's last LoseDisk
  std::map<NodeId, std::uint64_t> storage_lost_at;   // that of its last report of a loss, unless the drives are back
  std::map<NodeId, std::uint64_t> drives_missed_at;  // that of the first report with all its missing drives
  std::vector<NodeId> former_members;                // the latest ones: their data directories can be salvaged
  // From operations_level on:
  std::map<NodeId, Reservation> reservations;  // of members
  std::vector<Mute> mutes;
  std::map<std::uint64_t, Invitation> invitations;
  Events events;

  Outcomes outcomes;
  DiskLookup lookup;  // of `vdis`
  HeirDeletions heir_deletions;

  // Applies the command at log index `index`, which must be above `applied`.
  Result apply(std::uint64_t index, const Command& command);
  // The log goes on as another, founded by this member alone, whose first entry has this index. All other members are
  // down, and only the survivors keep their share of the data.
  void found_anew(std::uint64_t index, const Founding& founding);
  // An entry that is no command (an empty or configuration entry).
  void skip(std::uint64_t index) { applied = index; }

  // The outcome of the proposer's command, if it was applied and is still remembered (the last 64 of each proposer
  // are).
  std::optional<Result> outcome(NodeId proposer, Incarnation incarnation, std::uint64_t number) const {
    return outcomes.find(proposer, incarnation, number);
  }

  // The Vdi::known_as of what is made now, at this log index. Identities grow, and are never used again.
  std::uint64_t identity(std::uint64_t index) const { return index + identity_offset; }
  Epoch epoch() const { return epochs.empty() ? 0 : epochs.back().epoch; }
  // The fencing number of a VDI: the log index from which its current owner and acting sets are in force. 0 if nobody
  // owns it.
  std::uint64_t generation(Vid vid) const;
  std::uint64_t generation_of(const Vdi& vdi) const;
  const Vdi* find(Vid vid) const;
  const Vdi* find(std::string_view name) const;                                              // a disk, or NAME@TAG
  const std::map<std::string, Vid, std::less<>>& live_disks() const { return lookup.live; }  // by name
  // The disk or snapshot that clients know by these, whichever entry it is by now; nothing if it was deleted. Of hidden
  // ones too, whose children know them.
  const Vdi* disk(Vid vid, std::uint64_t known_as) const;
  const Vdi* known(std::uint64_t known_as) const;                        // likewise, without the hidden ones
  const access::DiskList* list_of(const Vdi& disk) const;                // who may use it; null: it has no list
  const std::set<Vid>& converting() const { return lookup.converting; }  // disks that have a successor
  const std::set<Vid>& unsealed() const { return lookup.unsealed; }      // frozen, and not sealed yet
  const std::set<Vid>& unflushed() const { return lookup.unflushed; }    // sealed, and not durable yet
  const std::set<Vid>& hidden() const { return lookup.hidden; }
  // By "NAME@TAG".
  const std::map<std::string, Vid, std::less<>>& snapshots() const { return lookup.snapshots; }
  // One entry for each combination of pool, redundancy and floor that is in use.
  std::vector<const Vdi*> kinds() const;
  std::vector<Vid> children(Vid parent) const;
  // Who may share something of the hidden entry: its children, and, of those that are hidden too, theirs.
  std::vector<Vid> heirs(Vid hidden) const;
  const std::set<Vid>& locked() const { return lookup.locked; }  // disks that somebody has attached exclusively
  const Holders& holders_of(const Vdi& disk) const;
  bool can_fence(const Vdi& disk) const;  // one more holder of it fits on the lists
  const Member* member(NodeId id) const;
  bool is_up(NodeId id, Incarnation incarnation) const;
  bool is_up(NodeId id) const {
    const Member* found = member(id);
    return found && found->up;
  }
  // Whether every object has all its copies without this member: it was drained, and what it held is elsewhere.
  bool is_drained(NodeId id) const;
  // Whether it is down and another member is up at its address: it has lost its disk and will not come back as who it
  // was.
  bool is_replaced(const Member& member) const;
  // Whether a member may leave the list: it is down, was drained or replaced, and every object has all its copies
  // without it.
  bool is_forgettable(const Member& member) const;
  // Those that are down and may hold what no other member has: so many of those who took part in some epoch that is not
  // yet clean are down, have restarted or have lost data since, that they may have been all the members of an object.
  // Ordered by id.
  std::vector<NodeId> missing() const;
  bool may_sideline() const { return level >= sideline_level && !sidelining_off; }
  // The highest level that all members can do, those that are down too.
  Level possible_level() const;
  // The level after a format. The first one raises it: there is nothing yet with which one could go back.
  Level level_when_formatted() const { return formatted ? level : possible_level(); }

  void encode(std::string& out) const;  // the whole state, for snapshots and comparisons
  // `can`: what this program can read.
  static std::optional<State> decode(std::string_view bytes, const Levels& can = {});

  static void fields(auto& s, auto& f) {
    f(s.formatted, s.shut_down, s.recovery_off, s.uuid, s.replaced_group, s.copies, s.policy, s.grace_ms);
    f(s.recovery_rates);
    f(s.applied);
    f.values(s.members, limits::max_members, &Member::id);
    f.list(s.epochs, limits::max_epochs);
    f.values(s.vdis, limits::max_vdis, &Vdi::vid);
    f(s.outcomes);
    f(s.secure, s.access_index);
    f.map(s.grants, limits::max_disk_lists);
    f.map(s.attributes, limits::max_attributes);
    if (f.level >= tree_level) f(s.tree);
    if (f.level >= holders_level) f.map(s.holders, limits::max_vdis);
    if (f.level >= min_copies_level) f(s.min_copies);
    if (f.level >= owners_level) f.map(s.pins, limits::max_vdis);
    if (f.level >= sideline_level) f(s.sidelining_off);
    if (f.level >= attachments_level) {
      f.map(s.attachments, max_attachments_in_all);
      f(s.attachments_version);
    }
    if (f.level >= protection_level) {
      f(s.clock, s.identity_offset, s.trash, s.mirrors);
      f.values(s.groups, max_groups, &Group::name);
      f.map(s.barriers, limits::max_vdis);
      f.values(s.schedules, max_schedules, &Schedule::name);
    }
    if (f.level >= pools_level) {
      f.values(s.pools, max_pools, &Pool::id);
      f(s.pools_index);
      f.map(s.io_limits, limits::max_vdis);
    }
  }
  static void tagged_fields(auto& s, auto& f) {
    f.at(36)(s.forced_at);
    f.at(37).map(s.journal_marks, limits::max_members);
    f.at(50).map(s.clean, max_pools);
    f.at(51)(s.history_index, s.scrub_period_s);
    f.at(53).map(s.scrubs, limits::max_members);
    f.at(60).map(s.storage_losses, limits::max_members);
    f.at(70).map(s.keepers, limits::max_vdis);
    f.at(71)(s.last_alarm, s.outwaited_at);
    f.at(80).map(s.declared_drives, limits::max_members);
    f.at(81)(s.declared_at, s.replaced_log.term, s.replaced_log.index);
    f.at(84).map(s.losses, limits::max_vdis);
    f.at(85)(s.revised_at);
    f.at(86).choice(s.lost_changes, LostChanges::acknowledged);
    f.at(87).map(s.drive_lost_at, limits::max_members);
    f.at(88).list(s.former_members, limits::max_members);
    f.at(89).map(s.storage_lost_at, limits::max_members);
    f.at(90).map(s.drives_missed_at, limits::max_members);
    f.at(91).map(s.reservations, limits::max_members);
    f.at(92).list(s.mutes, Mute::max_count);
    f.at(93).map(s.invitations, Invitation::max_count);
    f.at(94).list(s.events.all, Events::max_count);
    if (f.level >= next_level) f.at(1000)(s.level_since);
  }
};

}  // namespace sd::cluster
