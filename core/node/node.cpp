#include "core/node/node.hpp"

#include <algorithm>

#include "core/node/node_impl.hpp"

namespace sd {

namespace {

constexpr Time housekeeping = VdiShard::housekeeping_interval;
constexpr Time place_interval = seconds(1);  // between two looks at who has not introduced itself

control::Options control_options(const NodeOptions& options) {
  control::Options c;
  c.address = options.address;
  c.seeds = options.seeds;
  c.local_only = options.local_only;
  c.zone = options.zone;
  c.labels = options.labels;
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
  c.snapshot_entries = options.limits.snapshot_entries;
  c.levels = options.levels;
  c.publishes = options.shards > 1;
  return c;
}

}  // namespace

// visit(&Effects::LIST) for each of the lists.
static void each_list(auto visit) {
  [&](auto... lists) { (visit(lists), ...); }(&Effects::disk, &Effects::attach, &Effects::detach, &Effects::dial,
                                              &Effects::output, &Effects::close, &Effects::resume, &Effects::secure,
                                              &Effects::keys, &Effects::ended_keys, &Effects::log);
}

void Effects::clear() {
  each_list([this](auto list) { (this->*list).clear(); });
}

void Effects::swap(Effects& other) {
  each_list([&](auto list) { (this->*list).swap(other.*list); });
}

bool Effects::empty() const {
  bool empty = true;
  each_list([&](auto list) { empty &= (this->*list).empty(); });
  return empty;
}

Node::Impl::Impl(NodeOptions options_, BufferPool& pool_, std::uint64_t seed)
    : options(std::move(options_)),
      pool(pool_),
      rng(seed),
      identity(drawn_since_boot(Random(~seed).next(), options.boot), options.security.node, options.levels),
      places(options.max_streams),
      peers(*this, router, streams, identity, control, outbox, pool_, options.address, options.data_address,
            options.send_ahead, options.lease, options.security.takes_plain, options.levels),
      control(control_options(options), identity, purge, peers.links(), outbox),
      storage(options, identity, control.state(), pool_, rng, replica_fx.store) {}

// --- Start

void Node::Impl::start_identity(Effects& fx) {
  if (label_survey.is_done())
    identity.start(fx.disk, options.rebuild_directory ? std::optional(label_survey.result()) : std::nullopt);
}

void Node::Impl::on_identity_disk(Time now, DiskDone&& done, Effects& fx) {
  identity.on_disk(std::move(done), pool, rng, fx.disk);
  if (identity.progress() == control::Identity::Progress::failed) fail(identity.reason(), fx);
  if (identity.progress() == control::Identity::Progress::ready) on_noted(now, fx);
}

// What was written down of the node's disks is durable.
void Node::Impl::on_noted(Time now, Effects& fx) {
  storage.on_noted(fx);
  if (!storage.fatal().empty()) return;
  if (phase == Phase::identity && storage.settled()) open_machines(now, fx);
  if (storage.use_noted(now)) replica->on_state(now, serves_owners(), replica_fx);
}

void Node::Impl::open_machines(Time now, Effects& fx) {
  phase = Phase::opening;
  const cluster::State& state = control.state();
  const std::uint64_t log_seed = rng.next();
  store = &storage.open(now, fx);
  replica = std::make_unique<Replica>(identity.id(), pool, *store, state, placement);
  // A node that has never seen a format is at the first level.
  const bool spreads = identity.level() == first_level || identity.level() >= shards_level;
  const shard_message::Start start{identity.id(), identity.incarnation(), spreads};
  vdis.open(start);
  workers.tell_all(start);
  owner_policy = std::make_unique<OwnerPolicy>(identity.id(), state, options.follow_delay);
  chores.emplace(Chores::Parts{identity.id(), state, placement, *store, *replica, replica_fx, purge, pool},
                 options.scrub_rate, options.scrub_every);
  control.open(now, pool, log_seed);
  if (options.rebuild_directory && identity.had_log())
    log(fx, LogLine::Level::warning,
        "the data directory is complete: remove --rebuild-directory, which would also rebuild an unmounted one");
  log(fx, LogLine::Level::info,
      "node " + id_text(identity.id()) + ", incarnation " + std::to_string(starts_of(identity.incarnation())) +
          ", at " + to_string(options.address));
}

void Node::Impl::maybe_run(Time now) {
  if (phase != Phase::opening || !control.ready() || !store->ready() || !has_read_log_copies(now)) return;
  phase = Phase::running;
  due.census = std::min(due.census, now + options.census_delay);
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
  if (owner == control::Identity::disk_tag) {
    on_identity_disk(now, std::move(done), fx);
  } else if (owner == LabelSurvey::disk_tag) {
    label_survey.on_disk(done, fx.disk);
    start_identity(fx);
  } else if (owner == raft::tag_space) {
    control.on_disk(now, std::move(done));
  } else if (owner == FurtherDisks::disk_tag) {
    storage.on_label(std::move(done), fx);
    on_noted(now, fx);
  } else if (owner == DriveSalvage::disk_tag) {
    if (DriveSalvage* salvage = storage.salvage()) salvage->on_disk(now, std::move(done), replica_fx.store);
  } else if (owner == DriveTrial::disk_tag) {
    drive_trial.on_disk(now, done, replica_fx.store.disk);
  } else if (owner == CacheFile::disk_tag) {
    vdis.on_cache_disk(std::move(done));
  } else if (store) {
    store->on_disk(now, std::move(done), replica_fx.store);
  }
}

// --- Time

Time Node::Impl::next_deadline() const {
  if (phase < Phase::opening || phase == Phase::stopped) return never;
  Time next = std::min({control.next_deadline(), store->next_deadline(), replica->next_deadline(), vdis.next_deadline(),
                        fronts.clients.next_deadline(), due.housekeeping});
  if (serving()) next = std::min(next, control.lease().until());
  return std::min({next, control.exit_at(), due.next_phase});
}

void Node::Impl::tick(Time now, Effects& fx) {
  if (phase < Phase::opening || phase == Phase::stopped) return;
  control.tick_log(now);
  store->tick(now, replica_fx.store);
  replica->tick(now, replica_fx);
  vdis.tick();
  if (phase == Phase::opening) {
    due.housekeeping = now + housekeeping;
    return;
  }
  if (now < due.housekeeping) return;
  due.housekeeping = now + housekeeping;
  if (std::exchange(told_to_stop, false)) stop(now, fx);
  tell_missing_leader(now, fx);
  close_strangers(now, fx);
  control.tick(now);
  take_control_effects(now, fx);
  vdis.tick_fronts(fx);
  fronts.clients.tick(now, fx);
  peers.drop_stuck(now, fx);
  if (options.detours) peers.watch_links(now, fx);
  peers.check_shard_links(fx);
  control.tell_refusals(now);
  storage.tick(now, fx);
  if (storage.use_noted(now)) replica->on_state(now, serves_owners(), replica_fx);
  // A node that cannot follow the log would never see its epoch, and ask for another one every second.
  if (control.is_member() && control.is_current(now, asked_for_epoch_at) &&
      (storage.tells_of_loss(now) || replica->wants_new_epoch(now))) {
    control.propose_untracked(now, cluster::LoseDisk{identity.id(), identity.incarnation()});
    asked_for_epoch_at = now;
  }
  report_storage_loss(now);
  report_drives(now);
  if (auto marks = storage.new_marks(now, false)) control.propose_untracked(now, std::move(*marks));
  replica->keep_free(storage.keep_free());
  write_log_copies(now);
  if (DriveSalvage* salvage = storage.salvage()) salvage->tick();
  advance_salvage(now);
  replica->rebalance(now, replica_fx);
  if (now >= due.census) store->start_census(now, replica_fx.store);
  watch_replicas(now, fx);
  work_in_background(now);
  move_vdis(now, fx);
}

void Node::Impl::close_strangers(Time now, Effects& fx) {
  if (now < due.places) return;
  due.places = now + place_interval;
  for (const StreamId stream : places.overdue(now, streams)) {
    log(fx, LogLine::Level::debug, "closed a connection that did not complete its handshake in time");
    fx.close.push_back(stream);
  }
}

void Node::Impl::tell_missing_leader(Time now, Effects& fx) {
  if (!control.misses_leader(now) || serving()) return;
  log(fx, LogLine::Level::warning, "not serving: " + trouble_at(now));
  control.log_no_leader();
}

void Node::Impl::work_in_background(Time now) {
  const cluster::State& state = control.state();
  const bool recovers = serving() && !state.recovery_off;
  if (recovers && state.level < ranges_level && state.epochs.size() >= 2 && vdis.recover(control.adopts()))
    control.report_clean();
  direct_recovery(now);
  vdis.work_in_background();
  // A sidelined node is in no acting set, but its copies are kept for its return.
  chores->tick(now, control.ticker().wall_s(now), control.is_member(), serving() && !sidelined());
  if (auto mark = serving() ? chores->scrub_mark(now, false) : std::nullopt) control.propose_untracked(now, *mark);
  if (chores->has_found_lost_changes())
    control.propose_untracked(now, cluster::NoteLostChanges{state.replaced_log.index});
}

// --- Stop

void Node::Impl::stop(Time now, Effects& fx) {
  if (phase >= Phase::leaving) return;
  due.housekeeping = 0;
  if (phase < Phase::running) {
    phase = Phase::stopped;
    return;
  }
  log(fx, LogLine::Level::info, "stopping");
  phase = Phase::leaving;
  due.leave = now + seconds(2);
  last_scrub_mark = chores->scrub_mark(now, true);
  if (last_scrub_mark) control.propose_untracked(now, *last_scrub_mark);
  vdis.stop(fx);
  workers.tell_all(shard_message::Stop{});
  fronts.clients.stop(now, fx);
  advance_stop(now);
}

void Node::Impl::begin_flush(Time now) {
  phase = Phase::flushing;
  control.stop();
  publish(now);  // workers must take no write after the flush
  due.next_phase = now + seconds(10);
  peer::ObjectRequest request;
  request.asker = peer::Asker::stop;
  request.op = peer::ObjectRequest::Op::flush;
  replica->on_request(now, identity.id(), std::move(request), true, replica_fx);
}

// If the cluster stops with this node, nobody else commits the mark.
bool Node::Impl::awaits_scrub_mark() const {
  const auto& logged = control.state().scrubs;
  const auto at = logged.find(identity.id());
  return last_scrub_mark && !control.others_can_go_on() &&
         (at == logged.end() || at->second != last_scrub_mark->position);
}

void Node::Impl::advance_stop(Time now) {
  if (phase == Phase::running && now >= control.exit_at()) begin_flush(now);
  if (phase == Phase::leaving && due.leave != never) {
    // Leaving ends the unnamed locks that are not reserved by then, and hides which holders disconnected in order.
    if (!quits_serving && now < due.leave && control.is_member() &&
        (!vdis.may_leave() || !workers.may_leave() || awaits_scrub_mark()))
      return;
    // Its VDIs get new owners without a wait for its lease.
    quits_serving = true;
    publish(now);
    if (workers.may_serve(now)) return;
    due.leave = never;
    if (auto marks = storage.new_marks(now, true)) control.propose_untracked(now, std::move(*marks));
    control.leave();
    due.next_phase = now + seconds(3);
  }
  if (phase == Phase::leaving) {
    if (!control.others_can_go_on() || !control.is_member() || now >= due.next_phase) begin_flush(now);
  }
  if (phase == Phase::flushing && now >= due.next_phase) phase = Phase::stopped;
}

// --- The driver's view

Node::Node(NodeOptions options, BufferPool& pool, std::uint64_t random_seed)
    : impl_(std::make_unique<Impl>(std::move(options), pool, random_seed)) {
  vdi_shard_ = &impl_->vdis;
}
Node::~Node() = default;

void Node::start(Time now, Effects& effects) {
  impl_->now_ = now;
  if (impl_->options.rebuild_directory) impl_->label_survey.start(effects.disk);
  impl_->start_identity(effects);
}

void Node::tick(Time now, Effects& effects) {
  impl_->begin(now, effects);
  impl_->tick(now, effects);
  impl_->settle(now, effects);
}

Time Node::next_deadline() const { return impl_->next_deadline(); }

void Node::on_disk(Time now, std::span<DiskDone> results, Effects& effects) {
  impl_->begin(now, effects);
  for (DiskDone& done : results) {
    // Only successful reads of a running node's stores are settled together: others may change what the next one means.
    const bool is_plain = done.kind == DiskOp::Kind::read && done.status == Status::ok &&
                          done.tag >> 56 == store_disk_tag >> 56 && impl_->phase == Impl::Phase::running;
    const bool settles = !is_plain || &done == &results.back();
    impl_->on_disk(now, std::move(done), effects);
    if (settles) impl_->settle(now, effects);
  }
}

void Node::set_wall_clock(Time now, Time since_1970) { impl_->control.ticker().set_wall_clock(now, since_1970); }

Tenure Node::tenure() const {
  const bool holds = impl_->vdis.is_open() && impl_->control.may_serve(impl_->now_);
  return {holds ? impl_->control.lease().until() : 0, impl_->removed_at};
}

bool Node::runs_jobs() const { return impl_->fronts.runs_jobs(); }

void Node::use_extents(std::uint8_t disk, ExtentDrive sizes) { impl_->storage.use_extents(disk, sizes); }

void Node::set_store_name(std::uint8_t disk, std::string_view name) { impl_->storage.set_store_name(disk, name); }

void Node::set_serial(std::uint8_t disk, std::string serial) { impl_->storage.set_serial(disk, std::move(serial)); }

void Node::set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint8_t disk,
                     std::uint64_t free_inodes) {
  impl_->storage.set_space(disk, free_bytes, total_bytes, free_inodes);
}

void Node::on_attached(Time now, std::uint8_t disk, std::string trouble, Effects& effects) {
  impl_->begin(now, effects);
  impl_->storage.on_attached(disk, std::move(trouble), effects);
  impl_->settle(now, effects);
}

void Node::set_key_findings(std::vector<std::string> findings) { impl_->key_findings = std::move(findings); }

void Node::set_service_status(std::vector<std::string> failures, std::vector<client::Finding> findings) {
  impl_->service_failures = std::move(failures);
  impl_->service_findings = std::move(findings);
}

void Node::set_disk_delay(Time now, Time oldest, Effects& effects, std::uint8_t disk) {
  impl_->now_ = now;
  if (!impl_->storage.set_delay(now, disk, oldest, effects)) return;
  impl_->begin(now, effects);
  impl_->settle(now, effects);
}

StreamId Node::on_accept(Time now, Service service, Effects& effects, const Endpoint& from) {
  Impl& n = *impl_;
  n.now_ = now;
  if (n.phase == Impl::Phase::stopped) return 0;
  if (service == Service::nbd && n.phase > Impl::Phase::running) return 0;  // it stops: clients go elsewhere
  StreamHandler& handler = service == Service::peer  ? static_cast<StreamHandler&>(n.peers)
                           : service == Service::nbd ? static_cast<StreamHandler&>(n.vdis.nbd)
                                                     : n.fronts.clients;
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

bool Node::takes_plain() const { return impl_->fronts.takes_plain(); }

void Node::on_dialed(Time now, StreamId stream, DialResult result, Effects& effects) {
  impl_->begin(now, effects);
  impl_->peers.on_dialed(now, stream, result, effects);
  impl_->settle(now, effects);
}

std::span<std::byte> Node::receive_buffer(StreamId stream) {
  StreamHandler* handler = impl_->streams.find(stream);
  return handler ? handler->receive_buffer(stream) : std::span<std::byte>{};
}

bool Node::on_received(Time now, StreamId stream, std::size_t bytes, Effects& effects) {
  StreamHandler* handler = impl_->streams.find(stream);
  if (!handler) return false;
  const bool served = impl_->serving();
  impl_->begin(now, effects);
  if (!handler->on_received(now, stream, bytes, effects) && impl_->serving() == served) return false;
  impl_->settle(now, effects);
  return true;
}

OutQueue* Node::output(StreamId stream) {
  StreamHandler* handler = impl_->streams.find(stream);
  return handler ? handler->output(stream) : nullptr;
}

bool Node::on_drained(Time now, StreamId stream, Effects& effects) {
  StreamHandler* handler = impl_->streams.find(stream);
  if (!handler || handler == &impl_->peers) return false;
  impl_->begin(now, effects);
  handler->on_drained(now, stream, effects);
  impl_->settle(now, effects);
  return true;
}

void Node::Impl::on_closed(Time now, StreamId stream, StreamHandler* handler, Effects& fx) {
  proved.erase(stream);
  if (handler) handler->on_closed(now, stream, fx);
  places.remove(stream);
  streams.erase(stream);
}

void Node::on_closed(Time now, StreamId stream, Effects& effects, bool in_order) {
  impl_->begin(now, effects);
  StreamHandler* handler = impl_->streams.find(stream);
  if (in_order) impl_->peers.on_ended(stream);
  impl_->on_closed(now, stream, handler, effects);
  if (handler) impl_->settle(now, effects);
}

StreamId Node::on_guest(Time now, const std::string& socket, vhost::Link& link, Effects& effects) {
  Impl& n = *impl_;
  if (n.phase != Impl::Phase::running) return 0;
  n.begin(now, effects);
  StreamId stream = n.streams.add(n.vdis.guests);
  if (n.vdis.guests.accept(now, stream, socket, link, effects))
    n.proved.insert(stream);  // by the permissions of its socket
  else
    n.streams.erase(std::exchange(stream, 0));
  n.settle(now, effects);
  return stream;
}

void Node::poll_guests(Time now, Effects& effects) {
  impl_->begin(now, effects);
  impl_->vdis.guests.poll(now, effects);
  impl_->settle(now, effects);
}

void Node::on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, Effects& effects) {
  if (impl_->streams.find(stream) != &impl_->vdis.nbd) return;
  impl_->begin(now, effects);
  impl_->vdis.nbd.on_hung_up(now, stream, std::move(rest), effects);
  impl_->settle(now, effects);
}

void Node::stop(Time now, Effects& effects) {
  impl_->begin(now, effects);
  impl_->stop(now, effects);
  impl_->settle(now, effects);
}

bool Node::order(Time now, cluster::CommandBody body, Effects& effects) {
  if (!impl_->control.opened()) return false;
  impl_->begin(now, effects);
  const bool taken = impl_->fronts.propose(std::move(body), {}) != 0;
  impl_->settle(now, effects);
  return taken;
}

std::string Node::found_anew(Time now, std::vector<NodeId> survivors, Effects& effects) {
  if (!impl_->control.opened()) return "not running yet";
  impl_->begin(now, effects);
  std::string why = impl_->fronts.force_new_configuration(std::move(survivors), false);
  impl_->settle(now, effects);
  return why;
}

bool Node::stopped() const { return impl_->phase == Impl::Phase::stopped; }
const std::string& Node::fatal() const {
  return impl_->storage.fatal().empty() ? impl_->fatal : impl_->storage.fatal();
}

}  // namespace sd
