#include "sim/io_path/host.hpp"

namespace sd::sim::io_path {

HostOptions::HostOptions(Context& context) {
  const Plan& plan = context.plan;
  StoreOptions& store = member.store;
  // Pending writes of strips have to fit into a part of it, and a trim can become a write of zeros.
  const bool may_code = plan.coded || plan.conversions || plan.cancels;
  store.journal_bytes = (!may_code ? 1u : plan.whole_trims ? 32u : 4u) << 20;
  store.preallocate_journal = false;
  store.probe_bytes = store.replay_window_bytes = 64u << 10;
  store.apply_bytes = limits::block_size << context.below(10);
  store.max_batch_records = 4 + context.below(8);
  store.max_batches_in_flight = 1 + context.below(2);
  store.apply_delay = milliseconds(context.one_in(3) || plan.damage ? 200 : 5000);
  store.checkpoint_delay = milliseconds(1 + context.below(20000));
  store.max_dirty_objects = 2 + context.below(12);
  store.meta_cache = context.one_in(3) ? context.below(3) : 64;
  store.reserve_bytes = 1u << 20;
  if (context.one_in(2)) store.min_placed_bytes = store.max_batches_in_flight * limits::block_size;
  if (plan.drives || plan.lost_drives) member.disks = static_cast<std::uint8_t>(2 + context.below(2));
  if (plan.extents) store.memory_bytes = std::uint64_t{1024} << context.below(12);
  if (plan.small_limits) {
    limits.objects = 1 + context.below(4);
    limits.writes_per_object = 1 + context.below(8);
    limits.forwarded_bytes = std::uint64_t{limits::block_size} << context.below(12);
    if (context.one_in(2)) store.max_all_pending = 1 + context.below(4);
    recovery.scan_copies = 1 + context.below(8);
    recovery.periods = 2 + context.below(4);
  }
  if (plan.short_memory) store.remembered_writes = limits.remembered_writes = 2u << context.below(3);
  if (!context.one_in(4)) limits.trim_delay = context.some_time(seconds(1));
  if (context.one_in(3)) limits.idle_volume_lives = milliseconds(200 + context.below(1000));
  limits.attached_volume_lives = 2 * limits.idle_volume_lives;
  limits.baseline_objects = 1;
  limits.baseline_every = seconds(1 + context.below(4));
  budget = 1 + context.below(4);
}

static StoredMember make_member(Host& host) {
  StoredMember::Options options = host.options.member;
  if (host.context.plan.extents) options.extent_drives = static_cast<std::uint8_t>(host.context.below(8));
  return {host.id, host.context.pool, host.state, host.placement, host.context.random.next(), options};
}

Host::Host(Context& run, NodeId number, const HostOptions& all)
    : context(run), id(number), options(all), member(make_member(*this)) {}

void Host::start() {
  context.trace(name(), [] { return "starts"; });
  incarnation = incarnation_of(starts_of(incarnation) + 1, drawn_since_boot(context.random.next(), boots));
  member.start(context.now);
  if (context.plan.cache) cache = std::make_unique<BlockCache>(256u << 10);
  gateway = std::make_unique<Gateway>(id, incarnation, context.pool, state, placement, options.limits, cache.get());
  collector = std::make_unique<Collector>(id, member.store(), state, placement);
}

void Host::stop(bool power) {
  context.trace(name(), [&] { return power ? "loses power" : "is killed"; });
  boots += power;
  leased = serving = false;
  collector.reset();
  gateway.reset();
  coordinator.reset();
  purge = {};
  member.stop(power);
}

void Host::refresh_serving() {
  if (serving == (leased && in_cluster())) return;
  serving = !serving;
  served_until = context.now;
  context.trace(name(), [&] { return serving ? "serves" : "does not serve"; });
  gateway->set_serving(context.now, serving, fx);
}

peer::ReceiptFlags Host::receipt_for(Oid oid, std::uint64_t number) const {
  peer::ObjectRequest request;
  request.op = ObjectOp::show_receipts;
  request.oid = oid;
  request.have = {number};
  return alive() ? gateway->reply_to(request).receipts : peer::ReceiptFlags{};
}

void Host::receive(NodeId from, peer::Message&& message) {
  const Time now = context.now;
  if (auto* request = std::get_if<peer::ObjectRequest>(&message)) {
    if (request->op == peer::ObjectRequest::Op::lost)
      gateway->on_lost_copy(now, *request, fx);
    else if (request->is_for_gateway())
      fx.messages.emplace_back(from, gateway->reply_to(*request));
    else
      member.on_request(now, from, std::move(*request), in_cluster());
  } else if (auto* reply = std::get_if<peer::ObjectReply>(&message)) {
    switch (reply->asker) {
      case peer::Asker::member: return member.on_reply(now, from, std::move(*reply));
      case peer::Asker::collector: return collector->on_reply(now, from, std::move(*reply), chores);
      case peer::Asker::purge: return purge.on_removed(reply->vid);
      default: return gateway->on_object_reply(now, from, std::move(*reply), fx);
    }
  } else if (auto* forwarded = std::get_if<peer::GatewayRequest>(&message)) {
    gateway->on_request(now, from, std::move(*forwarded), fx);
  } else if (auto* answered = std::get_if<peer::GatewayReply>(&message)) {
    gateway->on_reply(now, from, std::move(*answered), fx);
  } else if (auto* digest = std::get_if<peer::DigestRequest>(&message)) {
    member.on_digest_request(now, from, std::move(*digest), in_cluster());
  } else if (const auto* scan = std::get_if<peer::ScanRequest>(&message)) {
    gateway->on_scan_request(now, from, *scan, fx);
  } else if (const auto* digested = std::get_if<peer::DigestReply>(&message)) {
    if (coordinator) coordinator->on_digest(now, from, *digested, recovery_fx);
  } else if (const auto* scanned = std::get_if<peer::ScanReply>(&message)) {
    if (coordinator) coordinator->on_scan(now, from, *scanned, recovery_fx);
  } else {
    gateway->on_retry_message(now, from, message, fx);
  }
}

void Host::tick(bool leads) {
  gateway->tick(context.now, fx);
  member.tick(context.now, !context.calm);
  recover(leads);
  gateway->drive_scans(context.now, fx);
  if (serving && !state.recovery_off) gateway->tidy(context.now, options.budget, fx);
  gateway->end_idle_volumes(context.now, [](Vid) { return false; }, fx);
  collector->tick(context.now, serving && !state.recovery_off && !state.member(id)->sidelined, chores);
  if (in_cluster()) do_chores();
}

void Host::recover(bool leads) {
  if (!leads) coordinator.reset();
  if (!serving) return;
  if (state.level < ranges_level) {
    if (state.epochs.size() > 1 && gateway->recover(context.now, options.budget, leads, fx)) recovered = state.applied;
  } else if (leads) {
    if (!coordinator)
      coordinator = std::make_unique<recovery::Coordinator>(state, placement, options.recovery, ++coordinators_ << 40);
    coordinator->tick(context.now, recovery_fx);
  }
}

void Host::do_chores() {
  if ((state.level < ranges_level ? state.epochs.back().log_index : state.member(id)->changed_at) > drive_lost_at)
    drive_lost_at = 0;
  if ((drive_lost_at != 0 && context.one_in(4)) || member.wants_new_epoch(context.now))
    fx.proposals.emplace_back(cluster::LoseDisk{id, incarnation});
  std::vector<peer::ObjectRequest> removals;
  const auto stored = [&](Oid from, std::size_t most) { return member.store().objects_from(from, most); };
  purge.tick(state, stored, [&](Vid vid) { return member.replica().works_on(vid); }, removals);
  for (peer::ObjectRequest& removal : removals) {
    removal.asker = peer::Asker::purge;
    chores.emplace_back(id, std::move(removal));
  }
}

}  // namespace sd::sim::io_path
