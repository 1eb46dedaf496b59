#include "core/admin/handlers/list_requests.hpp"

#include <algorithm>

#include "core/cluster/domains.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/health/degraded_report.hpp"
#include "core/health/loss_findings.hpp"

namespace sd::client {

static VdiEntry listed_entry(const cluster::State& state, const cluster::Vdi& vdi) {
  const cluster::Member* owner = state.member(vdi.owner);
  const std::string address = owner ? to_string(owner->address) : std::string();
  VdiEntry entry{vdi.vid, vdi.full_name(), vdi.size, vdi.copies, vdi.policy, vdi.owner, address, vdi.deleting};
  if (const cluster::Vdi* next = vdi.successor != 0 ? state.find(vdi.successor) : nullptr) {
    entry.next_copies = next->copies;
    entry.next_policy = next->policy;
    entry.moved = vdi.moved;
    entry.returning = vdi.returning;
    entry.objects = vdi.objects();
  }
  entry.snapshot = vdi.frozen != 0;
  entry.taken = vdi.known_as;
  entry.write_losses = cluster::keeper_of(state, vdi.known_as).lost_through;
  entry.ready = !entry.snapshot || vdi.sealed;
  entry.loss = loss_summary(state, vdi);
  entry.revision = contents_revision(state, vdi);
  entry.is_revised = is_revised(state, vdi);
  if (vdi.lock.held()) {
    const cluster::Member* holder = state.member(vdi.lock.node);
    entry.lock = vdi.lock.since();
    entry.lock_address = holder ? to_string(holder->address) : std::string();
    entry.lock_client = vdi.lock.node == 0 ? 0 : vdi.lock.attachment;
  }
  return entry;
}

// Finding the shared pool walks the ancestors, so a list leaves it out for snapshots.
static VdiDetailsEntry details_of(const cluster::State& state, const cluster::Vdi& vdi, bool by_name) {
  const cluster::PoolId next = vdi.successor != 0 ? state.find(vdi.successor)->pool : vdi.pool;
  const cluster::Pool* shared = vdi.is_disk() || by_name ? shared_pool(state, vdi) : nullptr;
  const cluster::Vdi* parent = state.find(vdi.parent);
  return {vdi.known_as,
          vdi.vid,
          vdi.created_s,
          vdi.is_protected,
          vdi.read_only,
          vdi.pool,
          state.pools.at(vdi.pool).name,
          next == vdi.pool ? "" : state.pools.at(next).name,
          shared ? shared->name : "",
          vdi.charged,
          io_limits_of(state, vdi),
          vdi.token,
          vdi.durable_writes,
          state.pools.at(vdi.pool).durable_writes,
          parent && !parent->sealed};
}

void ListRequests::add_status(VdiPage& page, bool by_name) {
  if (page.vdis.empty()) return;
  const cluster::State& state = call_.backend.state();
  const auto weakness = cluster::weakness_finder(state);
  std::map<Vid, cluster::Shortfall> shortfalls;
  if (const auto shortfall = cluster::shortfall_finder(state, cluster::Horizon::now))
    for (const VdiEntry& entry : page.vdis)
      if (const auto found = entry.deleting ? std::nullopt : shortfall(*state.find(entry.vid)))
        shortfalls.emplace(entry.vid, *found);
  DegradedVdiPage health = degraded_page(state, shortfalls, call_.backend.status().leader_id != 0);
  page.causes = std::move(health.causes);
  page.current = health.current;
  page.recovering = health.recovering;
  for (VdiEntry& entry : page.vdis) {
    const cluster::Vdi& vdi = *state.find(entry.vid);
    if (!vdi.is_disk() && !vdi.is_snapshot()) continue;
    entry.status.details = details_of(state, vdi, by_name);
    if (const cluster::Pin* pin = pin_of(state, vdi))
      entry.status.pinned_to = to_string(state.member(pin->node)->address);
    if (const auto weak = weakness ? weakness(vdi) : std::nullopt)
      entry.status.weak = {vdi.vid, weak->size(), weak->policy()};
    const auto degraded = std::ranges::lower_bound(health.vdis, vdi.vid, {}, &DegradedVdi::vid);
    if (degraded != health.vdis.end() && degraded->vid == vdi.vid) entry.status.degraded = *degraded;
  }
}

void ListRequests::on(VdiList& request) {
  const cluster::State& state = call_.backend.state();
  if (!state.formatted && !call_.usable()) return;
  VdiPage page;
  const auto add = [&](const cluster::Vdi& vdi) {
    if (page.vdis.size() == max_listed_vdis)
      page.next_vid = vdi.vid;
    else
      page.vdis.push_back(listed_entry(state, vdi));
  };
  if (!request.name.empty()) {
    if (const cluster::Vdi* vdi = state.find(std::string_view(request.name)); vdi && vdi->vid >= request.first_vid)
      add(*vdi);
  } else if (!request.tag.empty()) {
    const std::size_t hash = std::hash<std::string>()(request.tag);
    const auto& tags = state.lookup.tags;
    for (auto at = tags.lower_bound({hash, request.first_vid});
         at != tags.end() && at->first == hash && page.next_vid == 0; ++at)
      if (const cluster::Vdi& vdi = *state.find(at->second); vdi.tag == request.tag) add(vdi);
  } else {
    for (auto at = state.vdis.lower_bound(request.first_vid); at != state.vdis.end() && page.next_vid == 0; ++at)
      if (at->second.predecessor == 0 && !at->second.hidden) add(at->second);
  }
  if (request.with_status) add_status(page, !request.name.empty());
  call_.report(page);
}

void ListRequests::on(VdiRange& request) {
  const cluster::State& state = call_.backend.state();
  if (!state.formatted && !call_.usable()) return;
  const auto& names = request.snapshots ? state.snapshots() : state.live_disks();
  VdiPage page;
  auto at = request.after < request.prefix ? names.lower_bound(request.prefix) : names.upper_bound(request.after);
  for (std::size_t holders = 0; at != names.end() && at->first.starts_with(request.prefix); ++at) {
    if (page.vdis.size() == request.most || page.vdis.size() + holders >= max_listed_vdis) {
      page.next_vid = at->second;
      break;
    }
    const cluster::Vdi& vdi = *state.find(at->second);
    auto& registered = page.vdis.emplace_back(listed_entry(state, vdi)).status.registered;
    for (const cluster::Registration& each : state.holders_of(vdi).registered)
      registered.push_back({each.holder, each.group, each.id});
    holders += registered.size();
  }
  add_status(page, false);
  call_.report(page);
}

void ListRequests::on(VdiTree& request) {
  const cluster::State& state = call_.backend.state();
  if (!state.formatted && !call_.usable()) return;
  VdiTreePage page;
  for (auto at = state.vdis.lower_bound(request.first_vid); at != state.vdis.end(); ++at) {
    const cluster::Vdi& vdi = at->second;
    if (page.nodes.size() == max_listed_vdis) {
      page.next_vid = at->first;
      break;
    }
    if (vdi.deleting || vdi.predecessor != 0) continue;
    const cluster::Vdi* parent = state.find(vdi.parent);
    const std::uint64_t order = std::max({vdi.known_as, vdi.created_index, parent ? parent->known_as : 0});
    page.nodes.push_back(
        {vdi.vid, vdi.parent, vdi.hidden ? std::string() : vdi.full_name(), vdi.size, order, vdi.frozen != 0});
    if (vdi.hidden) page.hidden.push_back({vdi.vid, vdi.copies, vdi.policy});
  }
  call_.report(page);
}

void ListRequests::on(VdiDetails& request) {
  const cluster::State& state = call_.backend.state();
  VdiDetailsPage page;
  const auto add = [&](const cluster::Vdi& vdi) {
    page.entries.push_back(details_of(state, vdi, !request.name.empty()));
  };
  if (const cluster::Vdi* vdi = state.find(request.name)) add(*vdi);
  auto at = request.name.empty() ? state.vdis.lower_bound(request.first_vid) : state.vdis.end();
  for (; at != state.vdis.end() && page.entries.size() < max_listed_vdis; ++at)
    if (at->second.is_disk() || at->second.is_snapshot()) add(at->second);
  if (at != state.vdis.end()) page.next_vid = at->first;
  call_.report(page);
}

void ListRequests::on(VdiPins& request) {
  const cluster::State& state = call_.backend.state();
  PinPage page;
  for (auto at = state.vdis.lower_bound(request.first_vid); at != state.vdis.end() && page.next_vid == 0; ++at) {
    const cluster::Pin* pin = cluster::pin_of(state, at->second);
    if (!pin) continue;
    if (page.pins.size() == max_listed_vdis)
      page.next_vid = at->first;
    else
      page.pins.push_back({at->second.full_name(), to_string(state.member(pin->node)->address)});
  }
  call_.report(page);
}

void ListRequests::on(WeakVdis& request) {
  const cluster::State& state = call_.backend.state();
  if (!state.formatted && !call_.usable()) return;
  const auto weak = cluster::weak_vdis(state, request.first_vid, max_listed_vdis + 1);
  WeakVdiPage page;
  auto at = weak.lower_bound(request.first_vid);
  for (; at != weak.end() && page.vdis.size() < max_listed_vdis; ++at)
    page.vdis.push_back({at->first, at->second.size(), at->second.policy()});
  if (at != weak.end()) page.next_vid = at->first;
  call_.report(page);
}

void ListRequests::on(DegradedVdis& request) {
  const bool has_leader = call_.backend.status().leader_id != 0;
  call_.report(degraded_page(call_.backend.state(), request.first_vid, has_leader));
}

}  // namespace sd::client
