#include "core/keeper/keepers.hpp"

#include <algorithm>

#include "core/base/limits.hpp"

namespace sd::keeper {

namespace {
constexpr Time adopt_interval = seconds(2), outwait_interval = seconds(1);
// Owners stop waiting for absent replicas after limits::absence_timeout, and the log should allow it by then.
constexpr Time outwait_after = limits::absence_timeout - seconds(1);

// The VDI's owner. If that is down, the storage nodes share its VDIs.
NodeId adopter_of(const cluster::State& state, const cluster::Vdi& vdi) {
  if (state.is_up(vdi.owner)) return vdi.owner;
  std::vector<NodeId> storing;
  for (const auto& [id, member] : state.members)
    if (member.takes_writes() && member.vnodes > 0) storing.push_back(id);
  return storing.empty() ? 0 : storing[vdi.known_as % storing.size()];
}
}  // namespace

VdiKeeper* Keepers::keeper_for(const IoRequest& io) {
  if (context_.state.level < keepers_level || !io.concerns_keeper()) return nullptr;
  if (const auto at = vdis_.find(io.created_index); at != vdis_.end()) return &at->second;
  const cluster::Vdi* vdi = context_.state.disk(io.vid, io.created_index);
  return vdi && vdi->is_disk() ? &vdis_.try_emplace(vdi->known_as, context_, *vdi).first->second : nullptr;
}

void Keepers::submit(Time now, std::uint64_t ticket, IoRequest&& io) {
  context_.now = now;
  VdiKeeper* vdi = keeper_for(io);
  const std::uint64_t id = context_.requests.insert(Request{});
  Request& request = *context_.requests.find(id);
  request.ticket = ticket;
  request.vdi = vdi;
  request.since = now;
  request.started = !vdi;
  if (!vdi && !io.is_change()) request.io = io;
  if (!vdi) return context_.host.send(id, std::move(io));
  request.io = std::move(io);
  vdi->submit(id, request);
}

bool Keepers::on_done(Time now, IoDone& done) {
  context_.now = now;
  const std::uint64_t id = done.ticket;
  Request& request = *context_.requests.find(id);
  if (request.vdi && !request.vdi->on_done(id, request, done)) return false;
  done.ticket = request.ticket;
  // It was sent before the cluster's level was raised, and has met an alarm since.
  if (!request.vdi && done.status == Status::behind && !request.abandoned && request.io.concerns_keeper()) {
    submit(now, done.ticket, std::move(context_.requests.take(id)->io));
    return false;
  }
  context_.requests.erase(id);
  return true;
}

void Keepers::abandon(std::uint64_t ticket) {
  context_.requests.each([&](std::uint64_t id, Request& request) {
    if (request.purpose != Request::Purpose::client || request.ticket != ticket) return;
    request.abandoned = true;
    if (request.started)
      context_.host.abandon(id);
    else
      request.vdi->abandon_held(id);
  });
}

void Keepers::on_state(Time now) {
  context_.now = now;
  if (std::exchange(epoch_, context_.state.epoch()) != epoch_) {
    outwait_at_ = now + outwait_after;
    adopt_at_ = now + context_.limits.keep;  // the node of a client that fails over is the better owner
  }
  for (auto& [known_as, vdi] : vdis_)
    if (!vdi.is_quiet()) vdi.advance();
}

void Keepers::tick(Time now) {
  context_.now = now;
  if (now >= adopt_at_) adopt_abandoned_terms();
  if (now >= outwait_at_) propose_outwait();
  for (auto at = vdis_.begin(); at != vdis_.end();) {
    at->second.advance();
    at = at->second.is_obsolete() ? vdis_.erase(at) : std::next(at);
  }
}

// The term of a keeper that is gone must end even if the VDI is idle. Otherwise a power failure weeks later would count
// as a loss.
void Keepers::adopt_abandoned_terms() {
  adopt_at_ = context_.now + adopt_interval;
  const cluster::State& state = context_.state;
  for (const auto& [known_as, keeper] : state.keepers) {
    if (keeper.since == 0 || (!keeper.evicted && state.is_up(keeper.node))) continue;
    const cluster::Vdi* vdi = state.known(known_as);
    if (vdi && (adopter_of(state, *vdi) == context_.self || keeper.node == context_.self) &&
        context_.host.is_here(*vdi))
      vdis_.try_emplace(known_as, context_, *vdi);
  }
}

// One node is enough. If it fails, a new epoch begins.
void Keepers::propose_outwait() {
  const cluster::State& state = context_.state;
  const auto first = std::ranges::find_if(state.members, [](const auto& each) { return each.second.up; });
  const bool due = first != state.members.end() && first->first == context_.self && cluster::needs_outwait(state);
  if (due) context_.host.suggest(cluster::OutwaitAbsent{state.epoch()});
  outwait_at_ = state.epochs.size() > 1 ? context_.now + outwait_interval : never;
}

void Keepers::stop(Time now) {
  context_.stopping = true;
  tick(now);
}

bool Keepers::has_resigned() const {
  return std::ranges::none_of(vdis_, [](const auto& each) { return each.second.is_keeper(); });
}

std::size_t Keepers::held() const {
  std::size_t count = 0;
  for (const auto& [known_as, vdi] : vdis_) count += vdi.held();
  return count;
}

std::string_view Keepers::check_state() const {
  for (const auto& [known_as, vdi] : vdis_)
    if (const std::string_view broken = vdi.check_state(); !broken.empty()) return broken;
  return {};
}

}  // namespace sd::keeper
