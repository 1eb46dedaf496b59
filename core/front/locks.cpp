#include "core/front/locks.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::front {

namespace {

constexpr Time lock_retry_interval = milliseconds(500);

Locks::Verdict held_by_another(const cluster::State& state, const cluster::Vdi& vdi) {
  const std::string& holder = state.holders_of(vdi).current;
  return {Locks::Verdict::Kind::held, 0,
          holder.empty() ? std::string(to_string(Status::locked))
                         : "the VDI is attached exclusively by holder '" + holder + "'; see `dog vdi lock show`"};
}

Locks::Verdict refuse_lock(std::string why) { return {Locks::Verdict::Kind::refused, 0, std::move(why)}; }

}  // namespace

// --- Taking a lock

Locks::Verdict Locks::acquire(Time now, StreamId stream, const cluster::Vdi& vdi, const ExportName& name) {
  if (!name.holder.empty()) return acquire_named(now, stream, vdi, name.holder);
  const cluster::DiskLock mine = host_.holder(stream);
  if (!name.exclusive) return vdi.lock.held() ? held_by_another(host_.state(), vdi) : Verdict{};
  if (!vdi.lock.held() || vdi.lock.reserved_for(mine))
    return ask(now, stream, vdi, false, cluster::LockDisk{vdi.vid, vdi.known_as, mine});
  return vdi.lock.same_holder(mine) ? grant(stream, vdi, false) : held_by_another(host_.state(), vdi);
}

Locks::Verdict Locks::acquire_named(Time now, StreamId stream, const cluster::Vdi& vdi, std::string_view holder) {
  const cluster::State& state = host_.state();
  const cluster::Holders& holders = state.holders_of(vdi);
  if (state.level < holders_level)
    return refuse_lock("named holders need format level 4: upgrade all nodes, then run `dog upgrade finalize`");
  const cluster::Registration* registration = holders.registration(holder);
  if (!registration && cluster::needs_registration(holder))
    return refuse_lock("holder '" + std::string(holder) + "' is not registered; see `dog vdi lock show`");
  if (holders.is_fenced(holder))
    return refuse_lock("holder '" + std::string(holder) + "' is fenced: its lock was broken; see `dog vdi lock show`");
  if (vdi.lock.held() && !holders.has_lock(holder)) return held_by_another(state, vdi);
  if (const auto listed = std::ranges::find(holders.connections, connection(stream));
      listed != holders.connections.end()) {
    if (listed->registration != (registration ? registration->id : 0))
      return refuse_lock("this connection has asked as another holder; connect again");
    Verdict granted = grant(stream, vdi, true);
    if (registration) granted.lock = registration->id;
    return granted;
  }
  if (holders.connections.size() >= cluster::max_holder_connections)
    return refuse_lock("the holder has too many connections to this VDI");
  return ask(now, stream, vdi, true,
             cluster::AttachHolder{vdi.vid, vdi.known_as, std::string(holder), connection(stream), vdi.lock.index});
}

Locks::Claim& Locks::claim_on(StreamId stream, const cluster::Vdi& vdi, bool named) {
  // The name may have passed to another VDI while the client waited.
  if (!find(stream, vdi, named)) claims_[stream] = {vdi.vid, vdi.known_as, named};
  return claims_.at(stream);
}

Locks::Verdict Locks::grant(StreamId stream, const cluster::Vdi& vdi, bool named) {
  Claim& claim = claim_on(stream, vdi, named);
  claim.stage = Claim::Stage::attached;
  claim.lock = vdi.lock.since();
  return {Verdict::Kind::granted, claim.lock};
}

Locks::Verdict Locks::ask(Time now, StreamId stream, const cluster::Vdi& vdi, bool named,
                          cluster::CommandBody command) {
  Claim& claim = claim_on(stream, vdi, named);
  if (now >= claim.ask_again_at || claim.asked_under != vdi.lock.index) {
    claim.ask_again_at = now + lock_retry_interval;
    claim.asked_under = vdi.lock.index;
    host_.suggest(std::move(command));
  }
  return {Verdict::Kind::pending};
}

const Locks::Claim* Locks::find(std::uint64_t stream, const cluster::Vdi& vdi, bool named) const {
  const auto at = claims_.find(static_cast<StreamId>(stream));
  return at != claims_.end() && at->second.known_as == vdi.known_as && at->second.named == named ? &at->second
                                                                                                 : nullptr;
}

cluster::HolderConnection Locks::connection(StreamId stream) const {
  const cluster::DiskLock mine = host_.holder(stream);
  return {mine.node, mine.incarnation, mine.attachment};
}

// --- Connections that end

// Internal VDIs are attached by services of the node itself. They stop with it, and another node must take over.
bool Locks::reserves(const cluster::Vdi& vdi) const {
  const cluster::State& state = host_.state();
  return (stopping_ || state.shut_down) && state.level >= holders_level && !vdi.name.starts_with('.');
}

void Locks::on_closed(StreamId stream, bool orderly) {
  const auto at = claims_.find(stream);
  if (at == claims_.end()) return;
  Claim& claim = at->second;
  const cluster::Vdi* vdi = host_.state().disk(claim.vid, claim.known_as);
  if (vdi && claim.stage == Claim::Stage::attached && (claim.named || (!orderly && reserves(*vdi))))
    claim.stage = orderly ? Claim::Stage::disconnected : Claim::Stage::lost;
  else
    claims_.erase(at);
  if (vdi) report(*vdi);
}

std::vector<cluster::CommandBody> Locks::commands_due(const cluster::Vdi& vdi) const {
  using How = cluster::DetachHolder::How;
  std::vector<cluster::CommandBody> due;
  const auto is_here = [&] { return host_.is_here(vdi) || SD_BUG(unlock_for_other_shard); };
  for (const cluster::HolderConnection& each : host_.state().holders_of(vdi).connections) {
    if (each != connection(static_cast<StreamId>(each.stream)) || !is_here()) continue;
    const Claim* claim = find(each.stream, vdi, true);
    if (claim && claim->stage <= Claim::Stage::attached) continue;
    const How how = !claim ? How::unused : claim->stage == Claim::Stage::lost ? How::lost : How::orderly;
    due.emplace_back(cluster::DetachHolder{vdi.vid, vdi.known_as, each, how});
  }
  const cluster::DiskLock& lock = vdi.lock;
  if (!lock.held() || !lock.same_holder(host_.holder(static_cast<StreamId>(lock.attachment))) || !is_here()) return due;
  const Claim* claim = find(lock.attachment, vdi, false);
  if (claim && claim->stage == Claim::Stage::asking) return due;
  // A duplicate LockDisk can give the lock to a connection that has already lost it.
  if (!claim || claim->lock != lock.index || (claim->stage == Claim::Stage::lost && !reserves(vdi)))
    due.emplace_back(cluster::UnlockDisk{vdi.vid, vdi.known_as, lock.index});
  else if (reserves(vdi) && !lock.reserved)
    due.emplace_back(cluster::ReserveLock{vdi.vid, vdi.known_as, lock.index});
  return due;
}

void Locks::report(const cluster::Vdi& vdi) {
  for (cluster::CommandBody& command : commands_due(vdi)) host_.suggest(std::move(command));
}

void Locks::tick(Time now) {
  if (now < report_at_) return;
  report_at_ = now + lock_retry_interval;
  const cluster::State& state = host_.state();
  std::erase_if(claims_, [&](const auto& entry) {
    const auto& [stream, claim] = entry;
    if (claim.stage <= Claim::Stage::attached) return false;
    const cluster::Vdi* vdi = state.disk(claim.vid, claim.known_as);
    return !vdi || (claim.named ? !state.holders_of(*vdi).has(connection(stream)) : vdi->lock.index != claim.lock);
  });
  for (const Vid vid : std::vector(state.locked().begin(), state.locked().end())) report(*state.find(vid));
}

void Locks::stop(Time now) {
  stopping_ = true;
  report_at_ = now;
  tick(now);
}

bool Locks::settled() const {
  const cluster::State& state = host_.state();
  return std::ranges::all_of(state.locked(), [&](Vid vid) { return commands_due(*state.find(vid)).empty(); });
}

}  // namespace sd::front
