#include "core/health/cluster_check.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/api/internal_vdis.hpp"
#include "core/base/name_list.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/drain.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/health/degraded_report.hpp"
#include "core/health/drive_findings.hpp"
#include "core/health/loss_findings.hpp"
#include "core/health/mirror_findings.hpp"
#include "core/health/muting.hpp"
#include "core/health/operation_findings.hpp"
#include "core/health/pool_findings.hpp"
#include "core/health/schedule_status.hpp"
#include "core/health/service_findings.hpp"
#include "core/health/slow_findings.hpp"
#include "core/health/wait_findings.hpp"
#include "core/space/fullness.hpp"

namespace sd::client {

namespace {

constexpr std::size_t max_named = 64;              // nodes that are down; of more only the number is told
constexpr std::uint64_t slow_recovery = 1u << 20;  // bytes per second: less hardly gets anywhere

std::string counted(std::size_t n, const char* one, const char* many) {
  return std::to_string(n) + " " + (n == 1 ? one : many);
}

constexpr std::string_view no_keys = "NO_KEYS";

// `more`: nodes of which it is true too.
std::string open_ports(const std::string& node, std::size_t more) {
  return "anyone who can reach the ports of node " + node +
         (more == 0 ? "" : " or of " + counted(more, "other node", "other nodes")) +
         " can read, change and delete all data: create a key (`dog security key FILE`), restart each node with "
         "--cluster-key FILE --allow-plain, and run `dog cluster secure on` (docs/security.md); or isolate the network";
}

class Check {
 public:
  Check(const cluster::State& state, const NodeStatus& status, std::span<const NodeId> gone, const VdiTally& tally)
      : state_(state), status_(status), gone_(gone), tally_(tally) {
    const cluster::Member* self = state.member(status.id);
    self_ = self ? to_string(self->address) : "that was queried";
    name_ = self ? node_text(*self) : self_;
  }

  void service();
  void members();
  void redundancy();
  void waits() {
    add_wait_findings(state_, tally_, report_.findings);
    if (status_.recovery.waits) add_waiting_recovery(state_, self_, report_.findings);
  }
  void losses() { add_loss_findings(state_, report_.findings); }
  void recovery();
  void each_disk();
  void own_disk();
  void missing_copies();
  void access();
  void orphans();
  void protection();
  void advice();
  CheckReport sorted() const;

 private:
  void add(cluster::PoolId pool, Severity severity, const char* code, std::string text) {
    report_.findings.push_back({severity, code, std::move(text), {}, pool_subject(state_, pool)});
  }
  void add(Severity severity, const char* code, std::string text, std::string node = {}) {
    report_.findings.push_back(
        {severity, code, std::move(text), std::move(node), {}, std::exchange(next_.remedies, {})});
  }
  // For the finding that is added next.
  std::string advise(std::string_view action, NodeId node = 0) { return next_.advise(action, node); }
  bool others_can_take_data_of(const cluster::Member& member) const;
  void down(const cluster::Member& member);
  std::string how_to_remove(const cluster::Member& member);

  const cluster::State& state_;
  const NodeStatus& status_;
  std::span<const NodeId> gone_;
  const VdiTally& tally_;
  std::string self_, name_;  // its address, and how messages name it
  CheckReport report_;
  Finding next_;
};

void Check::service() {
  if (!status_.open)
    add(Severity::error, "STARTING", "node " + name_ + " is still starting: it is reading its cluster log and journal",
        self_);
  if (status_.open && status_.starting && status_.leader_id == 0 && !status_.has_lost_log)
    add(Severity::error, "STARTING", "node " + name_ + " is still starting: it has not heard from a leader yet", self_);
  if (status_.leader_id == 0 && status_.has_lost_log) {
    add(Severity::error, "NO_MAJORITY",
        "node " + name_ +
            " has lost its data directory, and waits for a leader. If most nodes have lost theirs, start them all, "
            "then continue from the cluster state on their drives with " +
            advise(remedy::replace_log) + " (docs/disasters.md)",
        self_);
  } else if (status_.is_unreached && !status_.starting) {
    add(Severity::error, "NO_MAJORITY", "this node " + status_.trouble, self_);
  } else if (status_.leader_id == 0 && !status_.starting) {
    advise(remedy::start_node);
    add(Severity::error, "NO_MAJORITY",
        "no leader: node " + name_ +
            " cannot reach a majority of the cluster; start the missing nodes or repair the network" +
            all_vdis_wait(state_) + ". If they are lost for good, run " + advise(remedy::replace_log),
        self_);
  }
  if (const std::string why = why_not_format(status_); !why.empty() && !state_.formatted && status_.leader_id != 0)
    add(Severity::error, "OTHER_CLUSTER", why, self_);
  else if (!state_.formatted && status_.leader_id != 0)
    add(Severity::error, "NOT_FORMATTED", "the cluster is not formatted; run `dog cluster format`");
  if (state_.shut_down) add(Severity::error, "SHUT_DOWN", "the cluster is shut down; start its nodes again");
  if (state_.formatted && !state_.shut_down && !status_.serving && !status_.trouble.empty())
    add(Severity::error, "NOT_SERVING", "node " + name_ + " is not serving: " + status_.trouble, self_);
}

// Names the node by its id, because several members may have had its address.
std::string Check::how_to_remove(const cluster::Member& member) {
  if (member.draining)
    return "it is being drained, and leaves the node list when recovery has finished (with attached VDIs, after 10 "
           "minutes at the earliest)";
  if (status_.leader_id == 0) return "it cannot be removed until the cluster has a leader";
  const std::string drain = "run " + advise(remedy::drain_node, member.id);
  const auto [pool, zones] = cluster::shortage_without(state_, member);
  if (zones == 0) return "if it is permanently lost, " + drain;
  return "if it is permanently lost, first start a storage node in " + std::to_string(zones) + " more " + pool->domain +
         (zones == 1 ? "" : "s") + in_pool_text(state_, *pool) +
         ", for example in its place, to take its copies, and then " + drain;
}

bool Check::others_can_take_data_of(const cluster::Member& member) const {
  return std::ranges::all_of(state_.pools, [&](const auto& each) {
    const cluster::Vdi* widest = is_in_pool(each.second, member) ? widest_entry(state_, each.first) : nullptr;
    return !widest || widest->copies <= usable_zones(state_, each.second);
  });
}

void Check::down(const cluster::Member& member) {
  const std::string address = to_string(member.address);
  if (state_.is_replaced(member))
    return add(
        Severity::warning, "NODE_SUPERSEDED",
        "node " + id_text(member.id) + " has been replaced by another node at " + address +
            (member.placed && !member.draining ? "; its copies are rebuilt after the grace time. To begin now, run " +
                                                     advise(remedy::drain_node, member.id)
                                               : "; it leaves the node list when recovery has finished"),
        address);
  // From disasters_level on, such a node rejoins when it is started.
  if (state_.replaced_group != 0 && state_.replaced_log.index == 0 && !member.placed && !member.draining)
    return add(Severity::error, "NODE_REPLACED",
               "node " + node_text(member) +
                   " is down, and `dog cluster recover force` has replaced the cluster configuration. A node of the "
                   "old configuration can only rejoin with a new data directory: keep the old one, which may hold the "
                   "only copy of lost objects; " +
                   how_to_remove(member),
               address);
  const std::string share = member.vnodes == 0 ? ""
                            : !member.placed
                                ? (others_can_take_data_of(member) ? "; its data is assigned to other nodes" : "")
                            : is_in_maintenance(state_, member.id) ? "; it keeps its data until its maintenance ends"
                            : state_.epochs.size() > 1             ? ""
                                                       : "; its data is not reassigned until the grace time ends";
  advise(remedy::start_node, member.id);
  add(Severity::error, "NODE_DOWN",
      "node " + node_text(member) + " is down" + share + ". Start it again; " + how_to_remove(member), address);
}

void Check::protection() {
  add_schedule_findings(state_, report_.findings);
  add_mirror_findings(state_, report_.findings);
  add_service_findings(state_, report_.findings);
  for (const Finding& finding : status_.service_findings) report_.findings.push_back(finding);
  for (const std::string& failure : status_.service_failures)
    add(Severity::error, "SERVICE_FAILED", "node " + name_ + " retries to start a service: " + failure, self_);
}

void Check::members() {
  add_slow_findings(state_, status_, report_.findings);
  add_pool_findings(state_, status_, tally_, report_.findings);
  add_operation_findings(state_, status_, tally_, report_.findings);
  std::size_t count = 0;
  for (const auto& [id, member] : state_.members)
    if (!member.up && ++count <= max_named) down(member);
  for (const NodeId id : gone_)
    if (const cluster::Member* member = state_.member(id); member && member->up && id != status_.id)
      add(Severity::error, "NODE_GONE", "node " + node_text(*member) + " has just gone down: it refuses connections",
          to_string(member->address));
  for (const NodeId id : state_.missing())
    if (const cluster::Member* member = state_.member(id)) {
      advise(remedy::start_node, id);
      add(Severity::error, "NODE_AWAITED",
          "node " + node_text(*member) +
              " may hold the only copy of some data: requests for it wait. Start the node, or declare it lost with " +
              advise(remedy::declare_lost, state_.level >= disasters_level ? id : 0),
          to_string(member->address));
    }
  for (const auto& [id, member] : state_.members) {
    if (!member.draining || !member.up) continue;
    const bool drained = state_.is_drained(id) &&
                         (std::ranges::count(status_.voters, id) == 0 || is_vote_spare(state_, status_.voters, id));
    add(Severity::note, drained ? "NODE_DRAINED" : "NODE_DRAINING",
        "node " + node_text(member) + (drained ? " is drained and can be stopped" : " is being drained"),
        to_string(member.address));
  }
  if (count > max_named)
    add(Severity::error, "NODE_DOWN", "and " + counted(count - max_named, "more node is", "more nodes are") + " down");
}

// A snapshot's redundancy cannot be changed. So a weak snapshot is only a note: it must not keep the cluster unhealthy.
void Check::redundancy() {
  for (Finding& finding : degradation_findings(state_, tally_)) {
    if (status_.leader_id == 0) finding.text = "when this node last had a leader: " + finding.text;
    report_.findings.push_back(std::move(finding));
  }
  const char* finalize = state_.level < shared_redundancy_level ? "run `dog upgrade finalize`, then " : "";
  for (const auto& [pool, record] : state_.pools)
    if (const NameList& vdis = tally_.of(pool).weak_vdis; vdis.count() > 0)
      add(pool, Severity::warning, "WEAK_VDI",
          counted(vdis.count(), "VDI shares", "VDIs share") + " data that has less redundancy than requested" +
              in_pool_text(state_, record) + ": " + vdis.text() + "; " + finalize +
              "run `dog vdi alter-copy NAME` with the requested --copies or --copy-policy");
  for (const auto& [pool, record] : state_.pools)
    if (const NameList& snapshots = tally_.of(pool).weak_snapshots; snapshots.count() > 0)
      add(pool, Severity::note, "WEAK_SNAPSHOT",
          counted(snapshots.count(), "snapshot shares", "snapshots share") +
              " data that has less redundancy than requested" + in_pool_text(state_, record) + ": " + snapshots.text() +
              "; to protect its contents, " + finalize + "clone it and run `dog vdi alter-copy` on the clone");
}

void Check::recovery() {
  if (!state_.formatted) return;
  const bool open = state_.epochs.size() > 1;
  if (state_.recovery_off)
    add(Severity::warning, "RECOVERY_OFF",
        std::string("recovery is disabled: lost copies are not rebuilt") +
            (open ? ", and recovery is needed now" : "") + "; run " + advise(remedy::enable_recovery) +
            (open ? degraded_until_recovered(tally_.until_recovered) : ""));
  const auto slow = [](std::uint64_t rate) { return rate != 0 && rate < slow_recovery; };
  if (slow(state_.recovery_rates.busy) || slow(state_.recovery_rates.idle))
    add(Severity::warning, "RECOVERY_SLOW",
        "recovery is limited to less than 1 MB/s; raise the limit with `dog node recovery set-throttle --busy RATE "
        "--idle RATE`");
  if (!open || state_.recovery_off) return;
  const auto since = [&](Epoch epoch) {
    return " since epoch " + std::to_string(epoch) + " (current epoch: " + std::to_string(state_.epoch()) +
           "); see `dog node recovery`";
  };
  if (state_.level < ranges_level)
    add(Severity::warning, "RECOVERING",
        "recovery is in progress" + since(state_.epochs.front().epoch) +
            degraded_until_recovered(tally_.until_recovered));
  for (const auto& [pool, ranges] : state_.clean)
    add(pool, Severity::warning, "RECOVERING",
        "recovery is in progress" + in_pool_text(state_, state_.pools.at(pool)) +
            since(cluster::history_of(state_, pool).front().epoch) +
            degraded_until_recovered(tally_.of(pool).until_recovered));
}

// Of a node with several disks. While another has room, one that is full stops no guest.
void Check::each_disk() {
  if (status_.disks.size() < 2) return;
  using State = DiskStatus::State;
  for (const DiskStatus& disk : status_.disks) {
    const std::string which = "drive " + disk.path + " of node " + name_;
    if (disk.state >= State::refused) {
      if (auto finding = unused_drive_finding(disk, status_.id, self_, !state_.losses.empty()))
        report_.findings.push_back(std::move(*finding));
    } else if (!disk.why.empty()) {
      add(Severity::warning, "DISK_NOT_EMPTIED", which + " cannot be drained: " + disk.why, self_);
    } else if (const Fullness step = fullness(disk.free, disk.total, 0); step != Fullness::roomy) {
      add(Severity::note, "DISK_FILLING",
          "more than " + std::string(step == Fullness::filling ? "85" : "95") + "% of " + which + " is used", self_);
    }
  }
}

void Check::own_disk() {
  const bool knows_its_drives = !status_.has_lost_log;  // a rebuilt node assumes the worst until it has joined
  if (status_.lost_writes && knows_its_drives)
    add(Severity::warning, "JOURNAL_DAMAGED",
        "node " + name_ +
            " has lost flushed writes with a damaged journal, deleted files or a restored drive, and is recovering "
            "them from other nodes. If "
            "recovery does not finish with all nodes up, no other copy has them: " +
            advise(remedy::accept_damage) + " accepts the older data",
        self_);
  if (status_.misses_disk && knows_its_drives) advise(remedy::take_back_drives, status_.id);
  if (status_.misses_disk && knows_its_drives)
    add(Severity::warning, "DISK_LOST",
        "node " + name_ +
            " has lost a drive and is recovering its objects from other nodes; see `dog node md info`. If recovery "
            "does not finish, that drive may hold the only current copy of some objects: mount it, and restart the "
            "node with `--take-back-disks`",
        self_);
  if (status_.recovery.scrub_age_s > status_.recovery.scrub_period_s)
    add(Severity::warning, "SCRUB_OVERDUE",
        "the scrub of node " + name_ + " has not finished within its period, so damage may go unnoticed; " +
            counted(status_.recovery.scrub_left, "object is", "objects are") +
            " left. Check the node's drives, or allow more time with `dog cluster scrub --period`",
        self_);
  if (status_.recovery.unreadable_objects > 0)
    add(Severity::error, "BLOCKS_LOST",
        "node " + name_ + " has found blocks that are damaged in every copy, in " +
            counted(status_.recovery.unreadable_objects, "object", "objects") +
            "; reads of these blocks fail. `dog cluster check --repair` names the VDIs; restore them from a backup",
        self_);
  if (status_.disk_silent_for > 0)
    add(Severity::error, "DISK_SILENT",
        "the drive of node " + name_ + " has not responded for " +
            std::to_string(status_.disk_silent_for / seconds(1)) +
            " s, and writes are blocked; check the kernel log of that machine",
        self_);
  const Fullness step = fullness(status_.space_free, status_.space_total, 0);
  if (status_.log_lacks_space)
    add(Severity::error, "DISK_FULL",
        "node " + name_ +
            " cannot write its cluster log, so it cannot vote or lead; free some space on the file system of its data "
            "directory",
        self_);
  else if (status_.full)
    add(Severity::error, "DISK_FULL",
        "the drive of node " + name_ +
            " is full, and writes that need space on it are rejected; add a drive or a node, or free some space",
        self_);
  else if (step >= Fullness::nearly_full)
    add(Severity::warning, "DISK_NEARLY_FULL",
        "less than 5% of the storage of node " + name_ +
            " is free; the rest is reserved for client writes, so recovery to this node is paused; add a drive or a "
            "node, or free some space",
        self_);
  else if (status_.recovery_paused && state_.epochs.size() > 1)
    add(Severity::warning, "DISK_NEARLY_FULL",
        "the free space of node " + name_ +
            " is reserved for client writes, so recovery to this node is paused; add a drive or a node, or free some "
            "space",
        self_);
  else if (step == Fullness::filling && status_.disks.size() < 2)
    add(Severity::note, "DISK_FILLING",
        "more than 85% of the drive of node " + name_ + " is used; add a drive or a node before it is full", self_);
}

void Check::missing_copies() {
  if (status_.recovery.objects_without_space == 0) return;
  NameList vdis;
  for (const Vid vid : status_.recovery.vdis_without_space)
    if (const cluster::Vdi* vdi = state_.find(vid)) vdis.add("'" + vdi->full_name() + "'");
  add(Severity::warning, "DEGRADED_NO_SPACE",
      "data is degraded for lack of space: node " + name_ + " cannot store its copy of " +
          counted(status_.recovery.objects_without_space, "object", "objects") + ", including data of " + vdis.text() +
          "; delete VDIs or snapshots, or add a drive or a node, and recovery resumes by itself",
      self_);
}

void Check::access() {
  for (const std::string& finding : status_.key_findings) add(Severity::warning, "KEYS", finding, self_);
  if (status_.exposed) add(Severity::note, no_keys.data(), open_ports(name_, 0), self_);
}

// Only a note: `dog fs create` and `dog fs delete` pass through this state.
void Check::orphans() {
  constexpr std::size_t max_listed = 8;  // the text must fit into a string of the protocol
  const std::vector<std::string> names = orphaned_vdis(state_);
  if (names.empty()) return;
  std::string list;
  for (std::size_t i = 0; i < std::min(names.size(), max_listed); ++i) list += (i == 0 ? "" : ", ") + names[i];
  if (names.size() > max_listed) list += " and " + std::to_string(names.size() - max_listed) + " more";
  add(Severity::note, "ORPHANED_VDIS",
      "orphaned internal VDIs, which no file system or S3 catalog uses: " + list +
          "; `dog vdi delete NAME` frees their space");
}

void Check::advice() {
  if (const Level possible = state_.possible_level(); possible > state_.level && state_.formatted)
    add(Severity::note, "NOT_FINALIZED",
        "all nodes support format level " + std::to_string(possible) + ", and the cluster is at level " +
            std::to_string(state_.level) +
            ": once the new release works well, run `dog upgrade finalize`; after that, nodes cannot be downgraded");
  for (const auto& [id, pool] : state_.pools)
    if (state_.formatted && default_redundancy(state_, pool).size() == 1)
      add(id, Severity::note, "ONE_COPY",
          "new VDIs" + in_pool_text(state_, pool) + " have one copy: losing one drive loses data");
  if (state_.members.size() == 2)
    add(Severity::note, "TWO_NODES",
        "a cluster of two nodes stops when either fails, because one node is not a majority; add a third node or a "
        "witness (`shepherd --witness`)");
}

CheckReport Check::sorted() const {
  CheckReport sorted = report_;
  sorted.summary = summarize_service(state_, status_, tally_);
  add_mutes(state_, sorted);
  apply_mutes(sorted);
  std::ranges::stable_sort(sorted.findings, std::greater(), &Finding::severity);
  return sorted;
}

}  // namespace

CheckReport check_cluster(const cluster::State& state, const NodeStatus& status, std::span<const NodeId> gone,
                          const VdiTally& tally) {
  Check check(state, status, gone, tally);
  check.service();
  check.members();
  check.waits();
  check.losses();
  check.redundancy();
  check.recovery();
  check.each_disk();
  check.own_disk();
  check.missing_copies();
  check.access();
  check.orphans();
  check.protection();
  check.advice();
  return check.sorted();
}

CheckReport join_findings(CheckReport first, std::span<const NodeFindings> others) {
  CheckReport joined = std::move(first);
  std::size_t more_open = 0;
  for (const NodeFindings& other : others) {
    if (!other.report) {
      joined.findings.push_back(
          {Severity::warning, "NODE_SILENT",
           "node " + other.text +
               " does not reply to `dog`: it may have just gone down, and the state of its drives is unknown. If this "
               "lasts, open its client port in the firewall",
           other.address});
      continue;
    }
    for (const Finding& finding : other.report->findings) {
      const auto same = [&](const Finding& known) {
        if (known.code != finding.code) return false;
        // A node may say the same of several disks.
        return finding.code == no_keys || (known.node == finding.node &&
                                           ((!finding.code.starts_with("DISK_") && finding.code != "SERVICE_FAILED") ||
                                            known.text == finding.text));
      };
      if (finding.node != other.address && !is_about_a_peer(finding)) continue;
      if (std::ranges::none_of(joined.findings, same))
        joined.findings.push_back(finding);
      else if (finding.code == no_keys)
        ++more_open;
    }
  }
  // Mostly it is so of all nodes, and one line says it.
  const auto open = std::ranges::find(joined.findings, no_keys, &Finding::code);
  if (open != joined.findings.end() && more_open > 0) open->text = open_ports(open->node, more_open);
  // Each node knows only its own free space.
  const auto recovering = std::ranges::find(joined.findings, "RECOVERING", &Finding::code);
  if (const std::string full = recovery_lacks_space(joined); recovering != joined.findings.end() && !full.empty())
    recovering->text += ". " + full;
  for (Finding& finding : joined.findings)
    if (finding.code == no_spare_code) finding.severity = Severity::warning;
  apply_mutes(joined);
  std::ranges::stable_sort(joined.findings, std::greater(), &Finding::severity);
  return joined;
}

}  // namespace sd::client
