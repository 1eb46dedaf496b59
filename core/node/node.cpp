#include "core/node/node.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/node/node_impl.hpp"
#include "core/replication/repair_request.hpp"
#include "core/volume/check.hpp"

namespace sd {

namespace {

constexpr std::size_t recovery_budget = 16;  // objects of one disk peered at once by the sweep
constexpr Time housekeeping = milliseconds(100);
constexpr Time place_interval = seconds(1);  // between two looks at who has not introduced itself

StoreOptions store_options(const NodeOptions& options) {
  StoreOptions s;
  s.journal_bytes = options.journal_bytes;
  s.apply_bytes = options.apply_bytes;
  s.max_dirty_bytes = options.max_dirty_bytes;
  s.min_placed_bytes = options.min_placed_bytes;
  s.meta_cache = static_cast<std::uint32_t>(options.meta_cache);
  s.reserve_bytes = options.reserve_bytes / 4;  // the owner stops at the whole of it; see Replica::set_full
  s.remembered_writes = options.remembered_writes;
  s.max_batch_records = options.limits.batch_records;
  s.max_batches_in_flight = options.limits.batches_in_flight;
  s.max_apply_ops = options.limits.disk_ops;
  s.max_dirty_objects = options.limits.dirty_objects;
  return s;
}

control::Options control_options(const NodeOptions& options) {
  control::Options c;
  c.address = options.address;
  c.seeds = options.seeds;
  c.local_only = options.local_only;
  c.zone = options.zone;
  c.vnodes = options.vnodes;
  c.witness = options.witness;
  c.has_keys = options.security.has_keys;
  c.lease = options.lease;
  c.lease_margin = options.lease_margin;
  c.voter_patience = options.voter_patience;
  c.heartbeat = options.raft_heartbeat;
  c.election_timeout_min = options.election_timeout_min;
  c.election_timeout_max = options.election_timeout_max;
  c.snapshot_threshold = options.limits.snapshot_threshold;
  c.levels = options.levels;
  return c;
}

nbd::SessionOptions nbd_options(const NodeOptions& options) {
  nbd::SessionOptions n;
  n.preferred_block = options.nbd_preferred_block;
  n.offers_tls = options.security.nbd_tls;
  n.demands_tls = options.security.nbd_tls && !options.security.nbd_plain;
  return n;
}

}  // namespace

void Effects::clear() {
  disk.clear();
  attach.clear();
  detach.clear();
  dial.clear();
  output.clear();
  close.clear();
  resume.clear();
  secure.clear();
  keys.clear();
  ended_keys.clear();
  log.clear();
}

Node::Impl::Impl(NodeOptions options_, BufferPool& pool_, std::uint64_t seed)
    : options(std::move(options_)),
      pool(pool_),
      rng(seed),
      identity(drawn_since_boot(Random(~seed).next(), options.boot), options.security.node, options.levels),
      further(identity, pool_, rng),
      places(options.max_streams),
      peers(*this, streams, identity, control, outbox, pool_, options.address, options.data_address, options.send_ahead,
            options.lease, options.security.takes_plain, options.levels),
      control(control_options(options), identity, purge, peers.links(), outbox),
      nbd(*this, pool_, nbd_options(options), options.nbd_memory, options.nbd_patience),
      clients(*this, pool_, options.client_memory),
      scrubbing(options.scrub_rate, options.scrub_every),
      disk_watch(options.disk_patience) {}

// --- Start

void Node::Impl::on_identity_disk(Time now, DiskDone&& done, Effects& fx) {
  identity.on_disk(std::move(done), pool, rng, fx.disk);
  if (identity.progress() == control::Identity::Progress::failed) fail(identity.reason(), fx);
  if (identity.progress() != control::Identity::Progress::ready) return;
  if (phase == Phase::identity && last_disk == 0) {
    std::vector<FurtherDisks::Entry> offered;
    for (OfferedDisk& disk : options.disks) {
      FurtherDisks::Entry& entry = offered.emplace_back();
      entry.number = ++last_disk;
      entry.path = std::move(disk.path);
      entry.why = std::move(disk.trouble);
    }
    last_disk = std::max<std::uint8_t>(last_disk, 1);
    further.start(std::move(offered), options.forget_disks, fx.disk);
  }
  on_noted(now, fx);
}

// What was written down of the node's disks is durable.
void Node::Impl::on_noted(Time now, Effects& fx) {
  further.on_noted(fx.disk);
  if (!further.fatal().empty()) return fail(further.fatal(), fx);
  if (phase == Phase::identity && further.settled()) open_machines(now, fx);
  if (!store || identity.noting()) return;
  use_further_disks(now);
  if (store->loss_is_noted()) replica->on_state(now, control.is_member(), replica_fx);
}

void Node::Impl::open_machines(Time now, Effects& fx) {
  phase = Phase::opening;
  const cluster::State& state = control.state();
  const std::uint64_t log_seed = rng.next();
  const auto used = std::ranges::count(further.entries(), FurtherDisks::State::used, &FurtherDisks::Entry::state);
  store = std::make_unique<Disks>(store_options(options), 1 + static_cast<std::size_t>(used), pool, rng.next());
  store->add(now, 0, identity.id(), replica_fx.store);
  replica = std::make_unique<Replica>(identity.id(), pool, *store, state);
  const replication::Limits limits{options.limits.known_objects, options.limits.writes_per_object};
  if (options.cache_bytes > 0) cache = std::make_unique<BlockCache>(options.cache_bytes);
  gateway =
      std::make_unique<Gateway>(identity.id(), identity.incarnation(), pool, state, placement, limits, cache.get());
  collector = std::make_unique<Collector>(identity.id(), *store, state, placement);
  control.open(now, pool, log_seed);
  use_further_disks(now);
  if (further.misses_some()) {
    store->miss(0);
    log(fx, LogLine::Level::warning, "a disk that this node had is missing; its objects are copied from other members");
  }
  for (const FurtherDisks::Entry& disk : further.entries())
    if (disk.state == FurtherDisks::State::refused)
      log(fx, LogLine::Level::error, "the disk " + disk.path + " is not used: " + disk.why);
  for (const auto& [number, space] : spaces)  // told before there was a store
    if (space.total > 0) store->set_space(number, space.free, space.total);
  log(fx, LogLine::Level::info,
      "node " + id_text(identity.id()) + ", incarnation " + std::to_string(starts_of(identity.incarnation())) +
          ", at " + to_string(options.address));
}

// --- Disks besides that of the data directory

void Node::Impl::use_further_disks(Time now) {
  for (const FurtherDisks::Entry& disk : further.take_ready()) {
    store->add(now, disk.number, disk.id, replica_fx.store);
    if (const Space& space = spaces[disk.number]; space.total > 0)
      store->set_space(disk.number, space.free, space.total);
  }
}

void Node::Impl::on_further_disk(Time now, DiskDone&& done, Effects& fx) {
  const std::uint8_t number = done.disk;
  const auto refused = [&] {
    const FurtherDisks::Entry* disk = further.find(number);
    return disk && disk->state == FurtherDisks::State::refused;
  };
  const bool before = refused();
  further.on_disk(std::move(done), fx.disk);
  if (store && !before && refused()) {  // of those at the start the log tells when all are known
    const FurtherDisks::Entry& disk = *further.find(number);
    log(fx, LogLine::Level::error, "the disk " + disk.path + " is not used: " + disk.why);
    detach_wanted.push_back(number);
  }
  on_noted(now, fx);
}

bool Node::Impl::has_only_copies() const {
  return std::ranges::any_of(control.state().vdis, [](const auto& entry) {
    return !entry.second.deleting && entry.second.redundancy(Oid::data(entry.first, 0)).parity == 0;
  });
}

// What is on a disk of this node is elsewhere too, as far as it knows. If not, the disk deserves another try: the node
// gives itself up, and finds the disk as it was when it starts anew.
bool Node::Impl::can_do_without_a_disk() const {
  const cluster::State& state = control.state();
  if (phase < Phase::running) return options.forget_disks || !identity.has_only_copies();  // the log is not applied yet
  if (has_only_copies()) return false;
  return state.epochs.size() == 1 &&
         std::ranges::none_of(state.members, [](const auto& entry) { return entry.second.placed && !entry.second.up; });
}

void Node::Impl::note_lost_disks(Time now, Effects& fx) {
  const std::vector<std::uint8_t> failed = store->take_failed();
  if (!failed.empty() && !can_do_without_a_disk()) {
    const FurtherDisks::Entry* disk = further.find(failed.front());
    const std::string path = disk ? disk->path : "";
    return fail(
        "the disk " + path +
            " has failed, and not everything on it is known to be elsewhere; this node stops, and tries it again "
            "when it is started. To go on without it, start the node without it",
        fx);
  }
  for (const std::uint8_t number : failed) {
    const FurtherDisks::Entry* disk = further.find(number);
    const std::string path = disk ? disk->path : std::to_string(number);
    const bool wanted = disk && disk->leaving;
    log(fx, LogLine::Level::error,
        "the disk " + path + " is not used any more; its objects are copied from other members");
    further.gone(number, true, wanted ? "it was taken out before it was empty" : "it has failed", fx.disk);
    detach_wanted.push_back(number);
  }
  if (failed.empty()) return;
  tell_loss_after = std::max<std::uint64_t>(control.state().applied, 1);
  told_loss_at = 0;
  store->miss(tell_loss_after);
  housekeeping_at = std::min(housekeeping_at, now);
}

void Node::Impl::watch_space(Effects& fx) {
  if (options.vnodes == 0) return;
  Disks::Info roomiest;
  for (const Disks::Info& disk : store->infos()) {
    if (!disk.emptying && disk.free >= roomiest.free) roomiest = disk;
    const Fullness step = fullness(disk.free, disk.total, options.reserve_bytes);
    if (std::exchange(spaces[disk.number].told, step) == step) continue;
    const FurtherDisks::Entry* entry = further.find(disk.number);
    const std::string left = "the disk " + (entry ? entry->path : options.directory) + " has " +
                             std::to_string(disk.free >> 20) + " of " + std::to_string(disk.total >> 20) + " MB left";
    if (step == Fullness::full)
      log(fx, LogLine::Level::warning, left + ": it is full, and takes only writes that need no space");
    else if (step == Fullness::nearly_full)
      log(fx, LogLine::Level::warning, left + ": that is kept for guests, and recovery brings no more to it");
    else
      log(fx, LogLine::Level::info, left);
  }
  replica->keep_free(kept_for_guests(roomiest.total, options.reserve_bytes));
}

void Node::Impl::look_after_disks(Time now, Effects& fx) {
  for (FurtherDisks::Entry& disk : further.entries()) {
    if (!disk.leaving || disk.state != FurtherDisks::State::used || !store->is_empty(disk.number)) continue;
    store->remove(now, disk.number, "it is empty, and was taken out", replica_fx.store);
    log(fx, LogLine::Level::info, "the disk " + disk.path + " is empty, and is not used any more");
    further.gone(disk.number, false, "it was taken out", fx.disk);
    detach_wanted.push_back(disk.number);
  }
  const cluster::State& state = control.state();
  if (!further.entries().empty() && std::exchange(copies_seen_at, state.applied) != state.applied)
    identity.note_only_copies(has_only_copies(), pool, fx.disk);
  if (tell_loss_after != 0 && !state.epochs.empty() && state.epochs.back().log_index > tell_loss_after)
    tell_loss_after = 0;
  if (tell_loss_after != 0 && control.is_member() && now >= told_loss_at + (told_loss_at == 0 ? 0 : seconds(1))) {
    told_loss_at = now;
    control.propose_untracked(now, cluster::LoseDisk{identity.id(), identity.incarnation()});
  }
  if (!store->missing_since() && further.misses_some()) further.miss_nothing(fx.disk);
  replica->rebalance(now, replica_fx);
}

std::string Node::Impl::change_disk(const std::string& path, client::DiskChange change) {
  using Change = client::DiskChange;
  if (phase != Phase::running) return "the node is starting or stopping";
  if (options.vnodes == 0) return "this node is a gateway: it stores nothing";
  const auto entry = std::ranges::find_if(further.entries(), [&](const FurtherDisks::Entry& disk) {
    return disk.path == path && disk.state < FurtherDisks::State::refused;
  });
  const bool first = path == options.directory;
  if (change == Change::plug) {
    if (first || entry != further.entries().end()) return "the node has that disk already";
    if (last_disk == UINT8_MAX || further.entries().size() >= control::max_disk_records)
      return "the node has had so many disks that it has to be restarted before it takes another one";
    attach_wanted.push_back({++last_disk, path});
    return {};
  }
  if (!first && entry == further.entries().end()) return "the node has no disk of that name";
  if (first && (change == Change::unplug || change == Change::unplug_now))
    return "that is the node's data directory, which has its identity and log: it can be emptied (drain), and stays";
  const bool empties = change != Change::fill;
  if (change == Change::unplug_now && !can_do_without_a_disk())
    return "not every object has another copy now: see `dog cluster check`, or let it be emptied first (without --now)";
  const std::vector<Disks::Info> all = store->infos();
  const auto takes = [&](const Disks::Info& disk) {
    return !disk.emptying && !disk.opening && disk.number != (first ? 0 : entry->number);
  };
  if (empties && change != Change::unplug_now && std::ranges::none_of(all, takes))
    return "no other disk of the node is left to take its objects";
  store->empty(first ? 0 : entry->number, empties);
  if (first) return {};
  entry->leaving = change == Change::unplug || change == Change::unplug_now;
  if (change == Change::unplug_now)
    store->remove(now_, entry->number, "it was taken out by an operator", replica_fx.store);
  return {};
}

void Node::Impl::maybe_run(Time now) {
  if (phase != Phase::opening || !control.ready() || !store->ready()) return;
  phase = Phase::running;
  control.run(now, rng);
  peers.turn_away_old_disks(now);
}

void Node::Impl::fail(std::string reason, Effects& fx) {
  if (fatal.empty()) fatal = reason;
  log(fx, LogLine::Level::error, std::move(reason));
}

void Node::Impl::on_disk(Time now, DiskDone&& done, Effects& fx) {
  if (phase == Phase::stopped) return;  // what was under way leads to nothing more
  const std::uint64_t owner = done.tag & 0xffull << 56;
  if (owner == control::Identity::disk_tag)
    on_identity_disk(now, std::move(done), fx);
  else if (owner == raft::tag_space)
    control.on_disk(now, std::move(done));
  else if (owner == FurtherDisks::disk_tag)
    on_further_disk(now, std::move(done), fx);
  else if (store)
    store->on_disk(now, std::move(done), replica_fx.store);
}

// --- Time

Time Node::Impl::next_deadline() const {
  if (phase < Phase::opening || phase == Phase::stopped) return never;
  Time next = std::min({control.next_deadline(), store->next_deadline(), replica->next_deadline(),
                        gateway->next_deadline(), housekeeping_at});
  if (serving) next = std::min(next, control.lease_until());
  return std::min({next, control.exit_at(), leave_deadline});
}

void Node::Impl::tick(Time now, Effects& fx) {
  if (phase < Phase::opening || phase == Phase::stopped) return;
  control.tick_log(now);
  store->tick(now, replica_fx.store);
  replica->tick(now, replica_fx);
  gateway->tick(now, gateway_fx);
  if (phase == Phase::opening) {
    housekeeping_at = now + housekeeping;
    return;
  }
  if (now < housekeeping_at) return;
  housekeeping_at = now + housekeeping;
  if (std::exchange(told_to_stop, false)) stop(now, fx);
  std::erase_if(disk_counters, [&](const auto& entry) { return !control.state().disk(entry.second.vid, entry.first); });
  tell_missing_leader(now, fx);
  close_strangers(now, fx);
  control.tick(now);
  take_control_effects(now, fx);
  nbd.tick(now, fx);
  clients.tick(now, fx);
  peers.drop_stuck(now, fx);
  control.tell_refusals(now);
  watch_space(fx);
  look_after_disks(now, fx);
  work_in_background(now);
}

void Node::Impl::close_strangers(Time now, Effects& fx) {
  if (now < looked_at_places + place_interval) return;
  looked_at_places = now;
  for (const StreamId stream : places.overdue(now, streams)) {
    log(fx, LogLine::Level::debug, "a connection was closed: it did not say what it came for");
    fx.close.push_back(stream);
  }
}

void Node::Impl::tell_missing_leader(Time now, Effects& fx) {
  if (!control.misses_leader(now) || serving) return;
  log(fx, LogLine::Level::warning, "not serving: " + trouble_at(now));
  control.log_no_leader();
}

void Node::Impl::work_in_background(Time now) {
  const cluster::State& state = control.state();
  if (serving && !state.recovery_off && state.epochs.size() >= 2 &&
      gateway->recover(now, recovery_budget, control.adopts(), gateway_fx))
    control.report_clean();
  purge_deleted(now);
  collector->tick(now, serving && !state.recovery_off, collector_fx);
  scrub(now);
}

void Node::Impl::scrub(Time now) {
  if (!serving) return;
  const cluster::State& state = control.state();
  const auto wanted = [&](Oid oid) {
    const auto* vdi = state.find(oid.vid());
    return vdi && !vdi->deleting && !SD_BUG(scrub_nothing);
  };
  const auto stored = [&] { return store->objects(); };
  const auto oid = scrubbing.next(now, stored, wanted, replica->stats().scanned_bytes);
  if (!oid) return;
  peer::ObjectRequest request = whole_repair(state, placement, identity.id(), *oid);
  request.asker = peer::Asker::scrub;
  replica->on_request(now, identity.id(), std::move(request), true, replica_fx);
}

// Only the disk's owner can see whether the strips of an object fit each other, since nothing may be written meanwhile.
// It is asked for a check by one of the members, each time that this one has read its own strip.
void Node::Impl::on_scrubbed(const peer::ObjectReply& reply) {
  const auto oid = scrubbing.under_way();
  const auto* vdi = oid ? control.state().find(oid->vid()) : nullptr;
  // Not while a disk moves to this code: what is there of it may be half of an attempt.
  const bool settled = vdi && (vdi->is_disk() || (vdi->sealed && !vdi->deleting));
  const bool first_strip = settled && vdi->redundancy(*oid).coded() && reply.strip == 1;
  if (!first_strip || reply.status != Status::ok || comparing || SD_BUG(scrub_ignores_parity)) {
    scrubbing.on_read(reply.status, replica->stats().scanned_bytes);
    return;
  }
  IoRequest check;
  check.kind = IoRequest::Kind::check;
  check.vid = oid->vid();
  check.created_index = vdi->known_as;
  check.offset = std::uint64_t{oid->index()} * limits::object_size;
  check.length = 1;
  comparing = *oid;
  submit({nullptr, 0, 0, check.kind, check.offset, 1}, std::move(check));
}

// All its reading counts, at whichever member: each strip was read once by itself, and once to be compared.
void Node::Impl::on_compared(const IoDone& done) {
  if (std::exchange(comparing, std::nullopt) != scrubbing.under_way()) return;
  const auto answer = decode_check_answer(joined(done.payload, pool).text());
  const std::uint64_t elsewhere = done.status == Status::ok && answer ? 2 * answer->counts.bytes : 0;
  scrubbing.on_read(done.status, replica->stats().scanned_bytes + elsewhere);
}

void Node::Impl::purge_deleted(Time now) {
  if (!control.is_member()) return;
  std::vector<peer::ObjectRequest> requests;
  const auto stored = [&] { return store->objects(); };
  const auto busy = [&](Vid vid) { return replica->works_on(vid); };
  purge.tick(control.state(), stored, busy, requests);
  for (peer::ObjectRequest& request : requests) {
    request.asker = peer::Asker::purge;
    replica->on_request(now, identity.id(), std::move(request), true, replica_fx);
  }
}

// --- Stop

void Node::Impl::stop(Time now, Effects& fx) {
  if (phase >= Phase::leaving) return;
  housekeeping_at = 0;
  if (phase < Phase::running) {
    phase = Phase::stopped;
    return;
  }
  log(fx, LogLine::Level::info, "stopping");
  phase = Phase::leaving;
  control.leave();
  leave_deadline = now + seconds(3);
  nbd.stop(now, fx);
  clients.stop(now, fx);
  advance_stop(now);
}

void Node::Impl::begin_flush(Time now) {
  phase = Phase::flushing;
  control.stop();
  leave_deadline = now + seconds(10);
  peer::ObjectRequest request;
  request.asker = peer::Asker::stop;
  request.op = peer::ObjectRequest::Op::flush;
  replica->on_request(now, identity.id(), std::move(request), true, replica_fx);
}

void Node::Impl::advance_stop(Time now) {
  if (phase == Phase::running && now >= control.exit_at()) begin_flush(now);
  if (phase == Phase::leaving) {
    if (!control.others_can_go_on() || !control.is_member() || now >= leave_deadline) begin_flush(now);
  }
  if (phase == Phase::flushing && now >= leave_deadline) phase = Phase::stopped;
}

// --- The driver's view

Node::Node(NodeOptions options, BufferPool& pool, std::uint64_t random_seed)
    : impl_(std::make_unique<Impl>(std::move(options), pool, random_seed)) {}
Node::~Node() = default;

void Node::start(Time now, Effects& effects) {
  impl_->now_ = now;
  impl_->identity.start(effects.disk);
}

void Node::tick(Time now, Effects& effects) {
  impl_->begin(now, effects);
  impl_->tick(now, effects);
  impl_->settle(now, effects);
}

Time Node::next_deadline() const { return impl_->next_deadline(); }

void Node::on_disk(Time now, DiskDone&& done, Effects& effects) {
  impl_->begin(now, effects);
  impl_->on_disk(now, std::move(done), effects);
  impl_->settle(now, effects);
}

void Node::set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint8_t disk) {
  impl_->spaces[disk].free = free_bytes;
  impl_->spaces[disk].total = total_bytes;
  if (impl_->store) impl_->store->set_space(disk, free_bytes, total_bytes);
}

void Node::on_attached(Time now, std::uint8_t disk, std::string trouble, Effects& effects) {
  impl_->begin(now, effects);
  const auto at = std::ranges::find(impl_->attaching, disk, &Effects::Attach::number);
  if (at == impl_->attaching.end()) return;
  FurtherDisks::Entry entry;
  entry.number = disk;
  entry.path = std::move(at->path);
  entry.why = std::move(trouble);
  impl_->attaching.erase(at);
  impl_->further.add(std::move(entry), effects.disk);
  impl_->settle(now, effects);
}

void Node::set_key_findings(std::vector<std::string> findings) { impl_->key_findings = std::move(findings); }

void Node::set_disk_delay(Time now, Time oldest, Effects& effects, std::uint8_t disk) {
  impl_->now_ = now;
  if (disk != 0) {  // only this one is given up, not the node
    if (oldest < impl_->options.disk_patience || !impl_->store) return;
    impl_->begin(now, effects);
    impl_->store->remove(now, disk, "it does not answer", impl_->replica_fx.store);
    impl_->settle(now, effects);
    return;
  }
  auto line = impl_->disk_watch.look(oldest);
  if (!line) return;
  if (line->level == LogLine::Level::error)
    impl_->fail(std::move(line->text), effects);
  else
    effects.log.push_back(std::move(*line));
}

StreamId Node::on_accept(Time now, Service service, Effects& effects, const Endpoint& from) {
  Impl& n = *impl_;
  n.now_ = now;
  if (n.phase == Impl::Phase::stopped) return 0;
  if (service == Service::nbd && n.phase > Impl::Phase::running) return 0;  // it stops: clients go elsewhere
  StreamHandler& handler = service == Service::peer  ? static_cast<StreamHandler&>(n.peers)
                           : service == Service::nbd ? static_cast<StreamHandler&>(n.nbd)
                                                     : n.clients;
  StreamId evicted = 0;
  std::string why;
  const bool admitted = n.places.admit(service, from, n.streams, evicted, why);
  if (!why.empty()) n.log(effects, LogLine::Level::warning, std::move(why));
  if (!admitted) return 0;
  if (evicted != 0) effects.close.push_back(evicted);
  const StreamId stream = n.streams.add(handler);
  n.places.add(now, stream, service, from);
  handler.open(stream, effects);
  return stream;
}

void Node::on_secured(Time now, StreamId stream, const access::Principal& who, Effects& effects) {
  impl_->begin(now, effects);
  StreamHandler* handler = impl_->streams.find(stream);
  if (!handler) return;
  impl_->proved.insert(stream);
  handler->on_secured(now, stream, who, effects);
  impl_->settle(now, effects);
}

const access::Principal* Node::other_end(StreamId stream) const { return impl_->peers.other_end(stream); }

bool Node::takes_plain() const { return impl_->takes_plain(); }

void Node::on_dialed(Time now, StreamId stream, DialResult result, Effects& effects) {
  impl_->begin(now, effects);
  impl_->peers.on_dialed(now, stream, result, effects);
  impl_->settle(now, effects);
}

std::span<std::byte> Node::receive_buffer(StreamId stream) {
  StreamHandler* handler = impl_->streams.find(stream);
  return handler ? handler->receive_buffer(stream) : std::span<std::byte>{};
}

void Node::on_received(Time now, StreamId stream, std::size_t bytes, Effects& effects) {
  impl_->begin(now, effects);
  StreamHandler* handler = impl_->streams.find(stream);
  if (!handler) return;
  handler->on_received(now, stream, bytes, effects);
  impl_->settle(now, effects);
}

OutQueue* Node::output(StreamId stream) {
  StreamHandler* handler = impl_->streams.find(stream);
  return handler ? handler->output(stream) : nullptr;
}

void Node::on_drained(Time now, StreamId stream, Effects& effects) {
  impl_->begin(now, effects);
  StreamHandler* handler = impl_->streams.find(stream);
  if (!handler || handler == &impl_->peers) return;
  handler->on_drained(now, stream, effects);
  impl_->settle(now, effects);
}

void Node::on_closed(Time now, StreamId stream, Effects& effects, bool in_order) {
  impl_->begin(now, effects);
  impl_->proved.erase(stream);
  StreamHandler* handler = impl_->streams.find(stream);
  if (in_order) impl_->peers.on_ended(stream);
  if (handler) handler->on_closed(now, stream, effects);
  impl_->places.remove(stream);
  if (!handler) return;
  impl_->streams.erase(stream);
  impl_->settle(now, effects);
}

void Node::stop(Time now, Effects& effects) {
  impl_->now_ = now;
  impl_->stop(now, effects);
  impl_->settle(now, effects);
}

bool Node::order(Time now, cluster::CommandBody body, Effects& effects) {
  if (!impl_->control.opened()) return false;
  impl_->begin(now, effects);
  const bool taken = impl_->propose(std::move(body)) != 0;
  impl_->settle(now, effects);
  return taken;
}

std::string Node::found_anew(Time now, Effects& effects) {
  if (!impl_->control.opened()) return "not running yet";
  impl_->begin(now, effects);
  std::string why = impl_->force_new_configuration();
  impl_->settle(now, effects);
  return why;
}

bool Node::stopped() const { return impl_->phase == Impl::Phase::stopped; }
const std::string& Node::fatal() const { return impl_->fatal; }

}  // namespace sd
