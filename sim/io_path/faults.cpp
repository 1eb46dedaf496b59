#include "sim/io_path/faults.hpp"

#include <algorithm>

namespace sd::sim::io_path {

Faults::Faults(Context& context, Cluster& cluster, Guests& guests)
    : context_(context), cluster_(cluster), guests_(guests), spare_(context.plan.redundancy.parity) {
  const Plan& plan = context.plan;
  cluster.observe(exposure_);
  const auto add = [&](bool planned, const char* name, bool hurts, std::function<bool(Host&)> strike) {
    if (planned) faults_.push_back({name, hurts, std::move(strike)});
  };
  add(plan.kills, "kill", true, [this](Host& at) { return stop(at, false); });
  add(plan.power, "power loss", true, [this](Host& at) { return stop(at, true); });
  add(plan.all_power, "loss of all power", false, [this](Host&) { return lose_much_power(); });
  add(plan.cuts, "cut", true, [this](Host& at) { return cut(at); });
  add(plan.leases, "late lease", false, [this](Host& at) { return end_lease(at); });
  add(plan.hangups, "hangup", false, [this](Host& at) { return hang_up(at); });
  add(plan.stalls, "stall", false, [this](Host& at) { return stall(at); });
  add(plan.lags, "lag", false, [this](Host& at) { return lag(at); });
  add(plan.drains, "drain", false, [this](Host& at) { return drain(at); });
  add(plan.sidelines, "sideline", true, [this](Host& at) { return sideline(at); });
  add(plan.lost_drives, "lost drive", true, [this](Host& at) { return lose_drive(at); });
  add(plan.damage, "damage", false, [this](Host&) { return damage(); });
  add(plan.full, "full drives", true, [this](Host& at) { return take_space(at, &StoredMember::set_full); });
  add(plan.tight, "tight drives", true, [this](Host& at) { return take_space(at, &StoredMember::set_tight); });
}

// --- Aiming

void Faults::begin_episode() {
  left_ = faults_.empty() ? 0 : context_.below(context_.one_in(4) ? 6 : 3);
  rarity_ = 2u << context_.below(4);
  events_.fade();
}

void Faults::on_event(const std::string& kind, NodeId at, NodeId other) {
  if (context_.calm || !context_.one_in(rarity_ * events_.count(kind))) return;
  if (context_.one_in(8)) cluster_.network.release_delayed();
  if (left_ == 0 || aim_) return;
  const NodeId any = context_.pick(cluster_.hosts).id, owner = guests_.images.front().vdi()->owner;
  const NodeId victims[] = {at, other, any, owner != 0 ? owner : at, owner != 0 ? owner : any};
  aim_ = {kind, context_.pick(victims)};
  if (context_.one_in(2)) aim_->steps = context_.below(16);
}

void Faults::on_snag(const Packet& packet) {
  if (faults_.empty()) return;
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  const bool is_write = request && is_change(*request);
  const bool is_reply = std::holds_alternative<peer::GatewayReply>(packet.message);
  const unsigned odds = is_reply ? 2 : 5;
  if (is_write ? context_.one_in(4) : !context_.one_in(odds)) return;
  // Mostly the replica of a write, and else the sender.
  const NodeId victim = context_.one_in(4) != is_write ? packet.to : packet.from;
  const Aim aim{"a snag", victim, context_.below(32)};
  // The next owner looks up the retry after the operator's work.
  if (is_reply && !context_.one_in(4))
    context_.after(seconds(1) + context_.random.below(seconds(2)), [this, aim] { aim_ = aim; });
  else if (!aim_)
    aim_ = aim;
}

// An object is new only once, and its entry stays volatile only for a moment.
void Faults::on_entry(const Host& owner) {
  if (!context_.plan.all_power || owner.stores() || context_.calm || aim_ || !context_.one_in(6)) return;
  aim_ = {"an index entry", owner.id, 8 + context_.below(32), "loss of all power"};
}

void Faults::step(bool idle) {
  if (context_.now >= absence_ends_at_) {
    absence_ends_at_ = never;
    if (exposure_.needs_absent_members(cluster_.state())) allow_lost_writes(false);
  }
  const auto has_learned = [&](const auto& each) { return cluster_.host(each.first).state.epoch() > each.second; };
  if (std::erase_if(unaware_through_, has_learned) > 0) allow_lost_writes(false);
  if (context_.calm || context_.now < paused_until_) return aim_.reset();
  if (idle) on_event("pause", 1, 1);
  if (aim_ && (idle || aim_->steps-- == 0)) strike(*std::exchange(aim_, {}));
}

void Faults::strike(const Aim& aim) {
  const Fault& fault =
      aim.fault.empty() ? context_.pick(faults_) : *std::ranges::find(faults_, aim.fault, &Fault::name);
  Host& at = cluster_.host(aim.node);
  if (!at.alive()) return;
  const auto has_recovered = [&](NodeId id) {
    return !cluster_.host(id).member.may_lack_copies() && interrupted_[id].empty();
  };
  if (cluster_.is_whole()) std::erase_if(hurt_, has_recovered);
  if (fault.hurts && context_.plan.strict && at.stores() && !hurt_.contains(at.id) && hurt_.size() >= spare_) return;
  if (!fault.strike(at)) return;
  context_.trace("fault", [&] { return fault.name + (" at " + at.name()) + ", after " + aim.event; });
  if (fault.hurts) hurt(at);
  if (at.alive()) cluster_.settle(at);
  left_ -= left_ > 0;
  ++context_.report.faults;
}

Time Faults::duration() {
  if (context_.plan.long_absences && !context_.calm && context_.one_in(context_.plan.single ? 2 : 4)) {
    // A request may already be waiting for a shorter fault, and those behind it fail when it times out.
    Time since = context_.now;
    for (const Image& image : guests_.images) since = std::min(since, image.waiting_since());
    context_.timeouts_from = std::min(context_.timeouts_from, since + seconds(28));
    // Each new epoch would begin the owners' wait again.
    if (context_.plan.single || context_.one_in(2)) paused_until_ = context_.now + seconds(32);
    return seconds(32 + context_.below(8));
  }
  // A deleted snapshot is reclaimed after a pause.
  if (context_.plan.deletions && (context_.plan.many || context_.one_in(2)))
    return seconds(3) + context_.random.below(seconds(3));
  return context_.one_in(2) ? context_.random.below(seconds(3)) : context_.some_time(seconds(8));
}

// --- What may be lost

void Faults::hurt(const Host& at) {
  if (at.stores()) hurt_.insert(at.id);
}

void Faults::allow_lost_writes(bool all) {
  for (Image& image : guests_.images) image.on_power_lost(all);
}

void Faults::allow_lost_writes_through(Epoch epoch) {
  for (const Host& at : cluster_.hosts)
    if (at.alive()) unaware_through_[at.id] = epoch;
}

void Faults::on_committed(const cluster::CommandBody& command) {
  // Power losses, perhaps with a lost drive, have taken an unflushed index entry. Until such a replica returns, the
  // owner serves the entry from memory. The return raises the alarm, at which a keeper would replay the writes.
  if (const auto* join = command.get_if<cluster::Join>(); join && unreported_losses_.erase(join->member.id) > 0)
    allow_lost_writes_through(cluster_.state().epoch() - 1);
  for (const auto& [vid, vdi] : cluster_.state().vdis)
    spare_ = std::min<std::size_t>(spare_, vdi.redundancy(Oid::data(vid, 0)).parity);
  // A node that returns may be left alone with its old copies. With `all_power`, returns would breed faults for ever.
  if (command.is<cluster::Join>() && !context_.calm && !faults_.empty() && !aim_ && !context_.plan.all_power &&
      context_.one_in(3)) {
    aim_ = {"a return", context_.pick(cluster_.hosts).id};
    aim_->steps = context_.below(32);
  }
  // Another owner has to find a retry whose object has moved.
  if (const auto* move = command.get_if<cluster::MoveOn>();
      move && !move->finish && context_.plan.retries && guests_.waiting() > 0 && !faults_.empty())
    aim_ = {"a move", cluster_.state().find(move->disk.vid)->owner, context_.below(8)};
  // Most commands begin no generation, so the others act on them while they still serve an owner that has not.
  if (context_.plan.lags && !context_.calm && !guests_.images.empty() && context_.one_in(8)) lag_an_owner();
  // Just before owners stop waiting for absent replicas. Without keepers the log does not announce that.
  if (const auto& epochs = cluster_.state().epochs;
      !epochs.empty() && epochs.back().log_index == cluster_.state().applied)
    absence_ends_at_ = context_.now + limits::absence_timeout - seconds(1);
}

// --- The faults

bool Faults::stop(Host& at, bool power) {
  if (at.alive()) context_.after(context_.calm ? 0 : duration(), [&at] { at.start(); });
  cluster_.stop(at, power);
  hurt(at);
  const Plan& plan = context_.plan;
  const bool exposed = power && (exposure_.may_lose_writes(at.id) || plan.lost_drives || plan.full || plan.tight);
  if (!exposure_.forgets_lost_entry(at.id) && (!exposed || hurt_.size() <= spare_)) return true;
  allow_lost_writes(false);
  if (plan.coded) allow_lost_writes_through(cluster_.state().epoch());
  if (exposed && (plan.lost_drives || (plan.all_power && plan.whole_trims))) unreported_losses_.insert(at.id);
  return true;
}

void Faults::lose_all_power() {
  for (Host& at : cluster_.hosts) stop(at, true);
  allow_lost_writes(true);
}

// An owner that outlives its replicas knows more than they have kept.
bool Faults::lose_much_power() {
  const NodeId owner = guests_.images.front().vdi()->owner;
  if (owner == 0 || context_.one_in(cluster_.host(owner).stores() ? 1 : 4)) return lose_all_power(), true;
  for (Host& at : cluster_.hosts)
    if (at.id != owner) stop(at, true);
  return true;
}

// Messages are lost, or only late.
bool Faults::cut(Host& at) {
  if (at.is_cut()) return false;
  const Time length = duration();
  at.cut_until = context_.now + length;
  cluster_.network.hold(at.id, at.cut_until, true);
  context_.after(length, [this, id = at.id] {
    if (context_.one_in(2))
      cluster_.network.drop([&](const Packet& packet) { return packet.to == id || packet.from == id; });
  });
  return true;
}

bool Faults::end_lease(Host& at) {
  at.leased = false;
  at.refresh_serving();
  return true;
}

bool Faults::hang_up(Host& at) {
  const std::size_t before = guests_.waiting();
  guests_.hang_up(at);
  return guests_.waiting() < before;
}

bool Faults::stall(Host& at) {
  const Time until = context_.now + context_.some_time(seconds(7));
  if (context_.one_in(2))
    at.drives_stall_until = until;
  else
    cluster_.network.hold(at.id, until, false);
  return true;
}

bool Faults::lag(Host& at) {
  at.lags_until = context_.now + context_.random.below(seconds(5));
  return true;
}

void Faults::lag_an_owner() {
  const cluster::Vdi* vdi = context_.pick(guests_.images).vdi();
  if (!vdi || vdi->owner == 0 || context_.now < cluster_.host(vdi->owner).lags_until + seconds(1)) return;
  Host& owner = cluster_.host(vdi->owner);
  lag(owner);
  context_.trace("fault", [&] { return "lag at " + owner.name() + ", before this command"; });
  ++context_.report.faults;
}

bool Faults::drain(Host& at) {
  if (!at.stores() || !cluster_.commit(cluster::Drain{at.id, true})) return false;
  drained_ = at.id;
  context_.after(duration() + seconds(context_.plan.small_limits ? 2 : 0), [this, id = at.id] {
    drained_ = 0;
    cluster_.commit(cluster::Drain{id, false});
  });
  return true;
}

bool Faults::sideline(Host& at) {
  const NodeId reporter = context_.pick(cluster_.hosts).id;
  return cluster_.commit(cluster::Sideline{at.id, cluster_.state().epoch(), reporter});
}

void Faults::on_sent(const Host&, const Packet& packet) {
  const bool may_stop = context_.plan.kills || context_.plan.power || context_.plan.all_power;
  // A drained node still holds copies that have yet to move, although the ring no longer shows that.
  if (std::holds_alternative<peer::ScanRequest>(packet.message) && drained_ != 0 && context_.plan.kills &&
      drained_ != packet.from)
    aim_ = {"a scan", std::exchange(drained_, 0), 0, "kill"};
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (request && may_stop && request->op == ObjectOp::pull) copies_differ_until_ = context_.now + seconds(7);
}

// A copy that fails for lack of space stays incomplete, also in a clean epoch.
void Faults::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  if (request.op == ObjectOp::write && !request.oid.is_data() && request.length > 0)
    on_entry(cluster_.host(arrival.from));
  if (request.op != ObjectOp::pull && request.op != ObjectOp::collect && request.op != ObjectOp::remove) return;
  if (reply.status == Status::ok)
    interrupted_[at.id].erase(request.oid);
  else if (reply.incomplete)
    interrupted_[at.id].insert(request.oid);
}

// Only while all other members have everything. A stop that interrupts a copy would be a second loss.
bool Faults::lose_drive(Host& at) {
  return context_.now >= copies_differ_until_ && at.stores() && cluster_.is_whole() && hurt_.empty() &&
         cluster_.lose_drive(at);
}

// Of one bad node. Without absences only of blocks that have other copies, so that no error is excused.
bool Faults::damage() {
  Host& at = cluster_.host(damaged_node);
  const bool spares_copies = !context_.plan.has_absences();
  if (!at.alive() || (spares_copies && (!cluster_.is_idle() || !hurt_.empty()))) return false;
  std::vector<std::pair<Oid, std::uint32_t>> blocks;
  for (const Oid oid : at.member.store().objects()) {
    const auto block =
        static_cast<std::uint32_t>(context_.pick(guests_.layout()) % limits::object_size / limits::block_size);
    // A VDI whose index has lost a block never becomes redundant.
    if (oid.is_data() || spares_copies) blocks.emplace_back(oid, oid.is_data() ? block : 0);
  }
  for (std::size_t count = 2 * blocks.size(); count > 0; --count) at.member.damage(context_.random, blocks);
  return !blocks.empty();
}

bool Faults::take_space(Host& at, void (StoredMember::*set)(bool)) {
  if (!at.stores()) return false;
  (at.member.*set)(true);
  context_.after(seconds(2) + 2 * duration(), [this, &at, set] {
    context_.trace(at.name(), [] { return "has space"; });
    (at.member.*set)(false);
  });
  return true;
}

}  // namespace sd::sim::io_path
