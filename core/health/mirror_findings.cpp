#include "core/health/mirror_findings.hpp"

#include <algorithm>

#include "core/api/printable_text.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::client {

namespace {

// Uptime stands still while the cluster is down, and the wall clock may be behind. Neither may hide a lag.
std::uint64_t mirror_age_s(const cluster::Clock& then, const cluster::Clock& now) {
  const std::uint64_t by_wall = then.wall_s != 0 && now.wall_s > then.wall_s ? now.wall_s - then.wall_s : 0;
  return std::max(by_wall, now.ms_since(then) / 1000);
}

// The peer may have supplied the text.
std::string mirror_error(const cluster::State& state, const cluster::Mirror& mirror) {
  if (const cluster::Vdi* held = holds_mirror(state, mirror))
    return "VDI " + cluster::in_quotes(held->name) + " may have older data than the secondary";
  if (mirror.error.empty() && mirror.role == cluster::MirrorRole::primary) return cut_objection(state, mirror).text;
  std::string text = printable(mirror.error);
  if (text.size() > cluster::max_mirror_error) text = printable(text.substr(0, cluster::max_mirror_error));
  return text;
}

const char* mirror_state(const cluster::Mirror& mirror, const MirrorEntry& entry) {
  if (entry.split) return "split-brain";
  if (mirror.sends() && entry.remote.empty()) return "no-remote";
  if (mirror.sends() && entry.paused) return "paused";
  if (!entry.error.empty()) return "error";
  if (entry.total_objects > 0 || entry.serial == 0 || mirror.cut_wanted) return "syncing";
  return entry.promotable ? "promotable" : "idle";
}

void add_mirror_progress(const cluster::State& state, const cluster::Mirror& mirror, MirrorEntry& entry) {
  entry.transfers = mirror.transfers;
  entry.changed_bytes = mirror.last.changed_bytes;
  entry.sent_bytes = mirror.last.sent_bytes;
  entry.done_objects = mirror.transfer.progress.objects;
  entry.total_objects = mirror.transfer.manifest.objects();
  const cluster::MirrorCut* cut = next_to_send(mirror);
  if (!cut) return;
  for (const auto& [name] : mirror.vdis.members)
    if (const cluster::Vdi* snapshot = snapshot_in_cut(state, name, cut->serial))
      entry.total_objects += snapshot->objects();
  if (mirror.peer.receiving == cut->serial) entry.done_objects = mirror.peer.received_objects;
}

}  // namespace

MirrorEntry mirror_status(const cluster::State& state, const cluster::Mirror& mirror, std::uint64_t wall_s) {
  constexpr const char* roles[] = {"primary", "demoting", "secondary"};
  MirrorEntry entry;
  entry.name = mirror.name;
  entry.role = roles[static_cast<std::size_t>(mirror.role)];
  for (const auto& [name] : mirror.vdis.members) entry.vdis.push_back(name);
  entry.group = mirror.vdis.name;
  entry.remote = mirror.remote.name;
  for (const auto& [address] : mirror.remote.addresses) entry.addresses.push_back(address);
  entry.peer_cluster = mirror.peer.cluster;
  entry.every_s = mirror.policy.every_s;
  entry.max_lag_s = mirror.policy.max_lag_s != 0 ? mirror.policy.max_lag_s : std::max(3 * entry.every_s, 60u);
  entry.rate = mirror.policy.rate;
  entry.paused = mirror.paused;
  entry.split = mirror.split();
  entry.promotable = mirror.promotable;
  entry.next_serial = mirror.next_serial;
  entry.wanted_serial = mirror.cut_wanted || mirror.cuts.empty() ? mirror.next_serial : mirror.cuts.back().serial;
  const cluster::MirrorCut* current = find_cut(mirror, mirror.current);
  if (current) {
    entry.serial = current->serial;
    entry.snapshot_s = current->at.wall_s;
    entry.tag = cluster::mirror_tag(current->serial);
  }
  entry.lag_s = mirror_age_s(current ? current->at : mirror.created, {wall_s, state.clock.uptime_ms});
  entry.lagging = entry.lag_s > entry.max_lag_s;
  entry.verify_every_s = mirror.verify_period_s();
  entry.verified_s = mirror.verified_s;
  entry.damaged = damaged_members(mirror);
  for (const auto& [name] : mirror.vdis.members)
    if (!snapshot_in_cut(state, name, mirror.current)) entry.unsent.push_back(name);
  for (const cluster::MirroredVdi& vdi : mirror.transfer.manifest.vdis)
    if (!has_member(mirror, vdi.name)) entry.unsent.push_back(vdi.name);
  add_mirror_progress(state, mirror, entry);
  entry.error = mirror_error(state, mirror);
  entry.state = mirror_state(mirror, entry);
  return entry;
}

void add_mirror_findings(const cluster::State& state, std::vector<Finding>& findings) {
  for (const auto& [name, mirror] : state.mirrors.by_name) {
    const MirrorEntry entry = mirror_status(state, mirror, state.clock.wall_s);
    const auto add = [&](Severity severity, const char* code, const std::string& text) {
      findings.push_back(
          {severity, code, "mirror " + cluster::in_quotes(entry.name) + " " + text, {}, {"mirror", entry.name}});
    };
    if (const cluster::Vdi* held = holds_mirror(state, mirror);
        held && !mirror.split() && doubt_of(state, *held) == cluster::Doubt::older) {
      add(Severity::error, "MIRROR_HELD",
          "is held: " + entry.error + ". Promote the secondary with --force and fail back, or copy the ranges that ");
      Finding& finding = findings.back();
      finding.text += finding.advise(remedy::list_loss, 0, held->name) +
                      " lists from it. To replace the secondary's data instead, run ";
      finding.text += finding.advise(remedy::acknowledge_loss, 0, held->name);
      continue;
    }
    if (!entry.damaged.empty() && !holds_mirror(state, mirror))
      add(Severity::warning, "MIRROR_DAMAGED",
          "may have lost blocks of VDI " + cluster::in_quotes(entry.damaged.front()) +
              (entry.damaged.size() > 1 ? " and others" : "") + " on this cluster; " +
              (mirror.sends() ? "the next transfer fetches them, if the secondary has them"
                              : "the next transfer sends them again, if the primary has them"));
    if (entry.split)
      add(Severity::error, "MIRROR_SPLIT_BRAIN",
          "was promoted on both clusters, and transfers have stopped; run `dog mirror failback` on the side "
          "whose changes may go");
    else if (entry.lagging)
      add(Severity::warning, "MIRROR_LAG",
          "lags by " + cluster::age_text(entry.lag_s) + ", over its limit of " +
              cluster::duration_text(entry.max_lag_s) + ": " +
              (entry.error.empty() ? "its state is " + entry.state + "; see `dog mirror list` on both clusters"
                                   : entry.error));
    else if (!entry.error.empty())
      add(Severity::note, "MIRROR_FAILING", "makes no progress: " + entry.error);
  }
}

}  // namespace sd::client
