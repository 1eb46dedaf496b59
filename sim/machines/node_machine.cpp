#include "sim/machines/node_machine.hpp"

#include <algorithm>

#include "sim/checkers/checkers.hpp"
#include "sim/checkers/pool_checker.hpp"
#include "sim/faults/faults.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_data_plane.hpp"
#include "sim/operators/upgrade.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {
constexpr std::uint32_t crash_marker = UINT32_MAX;  // of an event that ends an armed crash
constexpr Time timer_resolution = microseconds(20);
constexpr Time restart_after = milliseconds(500), operator_delay = seconds(4);
constexpr std::uint32_t most_steps_at_once = 100'000;
constexpr std::uint32_t check_extents_every = 256;  // steps

std::string describe(const DiskOp& op) {
  static constexpr std::string_view kinds[] = {"read",   "write", "sync",     "sync_directory",
                                               "remove", "punch", "truncate", "list"};
  static constexpr std::string_view files[] = {"identity", "raft",     "journal", "object", "object_meta",
                                               "cache",    "versions", "trial",   "extents"};
  std::uint64_t length = op.length;
  for (const Slice& slice : op.slices) length += slice.size();
  char text[120];
  std::snprintf(text, sizeof text, "%s %s/%llx at %llu+%llu", kinds[static_cast<std::size_t>(op.kind)].data(),
                files[static_cast<std::size_t>(op.file.kind)].data(), static_cast<unsigned long long>(op.file.id),
                static_cast<unsigned long long>(op.offset), static_cast<unsigned long long>(length));
  return text + (op.file.disk == 0 ? "" : " on drive " + std::to_string(op.file.disk));
}
}  // namespace

NodeMachine::NodeMachine(World& world, MachineId id, NodeOptions options)
    : disk(world.pool, world.decisions, world.config.disk),
      world_(world),
      id_(id),
      options_(std::move(options)),
      name_("node" + std::to_string(id)) {
  options_.vhost_sockets = &sockets;
}

NodeMachine::~NodeMachine() = default;

Time NodeMachine::now() const { return world_.now; }

Time NodeMachine::local(Time t) const {
  // To the nanosecond: a slow clock that lost its time in steps would run backwards at each of them.
  const auto drift = static_cast<std::int64_t>(t / 1'000'000) * drift_ppm_ +
                     static_cast<std::int64_t>(t % 1'000'000) * drift_ppm_ / 1'000'000;
  return clock_offset_ + t + static_cast<std::uint64_t>(drift);
}

Time NodeMachine::true_time(Time deadline) const {
  if (deadline <= local(now())) return now();
  const auto ahead = static_cast<unsigned __int128>(deadline - local(now())) * 1'000'000 /
                     static_cast<std::uint64_t>(1'000'000 + drift_ppm_);
  if (ahead > seconds(100'000)) return never;
  return now() + static_cast<Time>(ahead) + 1;
}

void NodeMachine::set_drift(std::int64_t ppm) {
  const Time before = local(now());
  drift_ppm_ = ppm;
  clock_offset_ += before - local(now());
}

void NodeMachine::jump_clock(Time ahead) {
  world_.trace(name_, "its clock jumps by " + std::to_string(ahead / 1'000'000) + " ms");
  clock_offset_ += ahead;
  if (node_ && paused_until_ <= now()) schedule_tick();
}

void NodeMachine::set_wall_clock(Time since_1970) {
  wall_offset_ = since_1970 - now();
  if (node_) node_->set_wall_clock(local_time(), since_1970);
}

void NodeMachine::start(bool without_last_drive) {
  if (node_) return;
  ++incarnation_;
  crash_armed_ = stopping_ = store_is_lost_ = false;
  tick_at_ = never;
  paused_until_ = 0;
  clock_offset_ = world_.decisions.choose(Site::clock, seconds(1'000'000));
  const std::uint64_t random_seed = world_.decisions.bits(Site::node_seed);
  world_.network.power_back(id_);
  world_.network.process_started(id_, this);
  if (world_.upgrade) install(world_.upgrade->program_for(*this));
  world_.trace(name_, "starts, incarnation " + std::to_string(incarnation_) + ", can do level " +
                          std::to_string(options_.levels.newest));
  options_.first_shard = static_cast<ShardIndex>(incarnation_ == 1 ? 1 : random_seed);  // a VDI may change its shard
  NodeOptions options = options_;
  if (without_last_drive) options.disks.pop_back();
  node_ = std::make_unique<Node>(std::move(options), world_.pool, random_seed);
  if (wall_offset_ != 0) set_wall_clock(wall_clock());
  invariants_ = {};
  start_shards();
  if (world_.evil && world_.evil->node() == id_)
    liar_ = std::make_unique<Liar>(*world_.evil, world_.decisions, world_.pool, *node_);
  start_data_plane();
  for (std::uint8_t number = 0; number < drives(); ++number) open_drive(number);
  tell_space();
  node_->start(local(now()), effects_);
  after_step(1);
}

void NodeMachine::die(bool power) {
  if (node_) {
    world_.trace(name_, power ? "loses power" : "is killed");
    check_extents();
    disks_used_last_ = disks_in_use();
    data_plane_.reset();
    liar_.reset();
    shards_.reset();
    node_.reset();
    guest_links_.clear();
    sockets.names.clear();
    effects_.clear();
    secured_.clear();
    to_secure_.clear();
    held_.clear();
    crash_armed_ = false;
    if (!power) {
      disk.process_died();
      world_.network.process_died(id_);
    }
  }
  if (power) {
    ++options_.boot;
    disk.power_lost();
    world_.circumstances.lost_volatile = true;
    world_.network.power_lost(id_);
  }
  world_.member_died();
  for (const auto& guest : world_.guests) guest->node_died(id_, power);
}

void NodeMachine::arm_crash(std::uint32_t effects, bool power) {
  if (!node_) return;
  crash_armed_ = true;
  crash_power_ = power;
  crash_in_ = effects;
  world_.events.push({now() + milliseconds(50), id_, crash_marker, incarnation_, EventKind::node_tick, 0});
}

void NodeMachine::crash_if_armed() {
  if (crash_armed_) die(crash_power_);
}

void NodeMachine::pause(Time until) {
  if (!node_) return;
  world_.trace(name_, "is paused for " + std::to_string((until - now()) / 1'000'000) + " ms");
  paused_until_ = until;
  world_.network.pause(id_, until);
}

void NodeMachine::stop() {
  if (!node_ || stopping_) return;
  world_.trace(name_, "is told to stop");
  stopping_ = true;
  node_->stop(local(now()), effects_);
  after_step(2);
}

void NodeMachine::wipe() {
  world_.trace(name_, "gets a new disk");
  disk.wipe();
  restore_capacity();
  options_.rebuild_directory = false;
  // The operator gives the replacement the labels that the cluster has for this node.
  if (world_.pool_operator) options_.labels.given = world_.pools->model().machines[id_].labels;
  give_seeds();
}

void NodeMachine::lose_directory() {
  world_.trace(name_, "gets a new data directory");
  disk.wipe(0);
  restore_capacity();
  options_.rebuild_directory = true;
  give_seeds();
}

// A replacement has room for a new journal, even if the old drive was full.
void NodeMachine::restore_capacity() {
  if (std::exchange(disk.config.capacity, world_.config.disk.capacity) != world_.config.disk.capacity)
    world_.circumstances.note_shortage(now());
}

// Whoever founded the cluster has to find it now.
void NodeMachine::give_seeds() {
  if (options_.seeds.empty())
    for (const auto& other : world_.nodes)
      if (other->id() != id_) options_.seeds.push_back(address_of(other->id()));
}

void NodeMachine::lose_disk(std::uint8_t number) {
  disk.fail_disk(number);
  disconnect_drive(number);
}

void NodeMachine::take_drive_back(std::uint8_t number) {
  disk.reconnect(number);
  options_.take_back_disks = true;
}

void NodeMachine::disconnect_drive(std::uint8_t number) {
  disk.disconnect(number);
  world_.circumstances.lost_volatile = true;
  disk.durability.drive_lost(number);
  if (!node_) return;
  node_->set_disk_delay(local(now()), options_.disk_patience, effects_, number);
  after_step(13);
}

std::vector<std::uint8_t> NodeMachine::disks_in_use() const {
  if (!node_) return disks_used_last_;
  std::vector<std::uint8_t> numbers;
  for (const DiskStatus& one : node_->status(local(now())).disks)
    if (one.state < DiskStatus::State::refused) numbers.push_back(one.number);
  return numbers;
}

std::string NodeMachine::found_anew(std::vector<NodeId> survivors) {
  if (!node_) return "it does not run";
  const std::string why = node_->found_anew(local(now()), std::move(survivors), effects_);
  after_step(12);
  return why;
}

bool NodeMachine::order(cluster::CommandBody body) {
  if (!node_ || stopping_) return false;
  const bool taken = node_->order(local(now()), std::move(body), effects_);
  after_step(11);
  return taken;
}

void NodeMachine::on_tick(const Event& event) {
  if (!node_ || event.incarnation != incarnation_) return;
  if (event.b == crash_marker) {
    if (crash_armed_) die(crash_power_);
    return;
  }
  if (event.at != tick_at_) return;  // superseded by an earlier one
  if (paused_until_ > now()) {
    Event later = event;
    later.at = tick_at_ = paused_until_;
    world_.events.push(later);
    return;
  }
  tick_at_ = never;
  for (DiskDone& done : std::exchange(held_, {})) {
    node_->on_disk(local(now()), std::move(done), effects_);
    after_step(3);
    if (!node_) return;
  }
  if (data_plane_) data_plane_->sessions.tick(local(now()));
  node_->tick(local(now()), effects_);
  after_step(4);
}

void NodeMachine::on_disk_done(const Event& event) {
  if (!node_ || event.incarnation != incarnation_) return;
  DiskDone done = disk.finish(event.b);
  world_.hash.fold(done.tag);
  world_.hash.fold(static_cast<std::uint64_t>(done.status) << 32 | done.data.size());
  if (give_to_worker(event.b, done)) return;
  if (paused_until_ > now()) {
    held_.push_back(std::move(done));
    if (tick_at_ != paused_until_) {
      tick_at_ = paused_until_;
      world_.events.push({tick_at_, id_, 0, incarnation_, EventKind::node_tick, 0});
    }
    return;
  }
  if (world_.tracing() && done.status != Status::ok)
    world_.trace(name_, "disk: " + std::string(to_string(done.status)));
  node_->on_disk(local(now()), std::move(done), effects_);
  after_step(5);
}

StreamId NodeMachine::accept(Service service) {
  const StreamId stream = node_->on_accept(local(now()), service, effects_);
  if (options_.security.has_keys && stream != 0) {
    if (service == Service::peer)
      secure(stream, FakeChannel::Side::server);
    else
      node_->on_secured(local(now()), stream, {access::Role::admin, "operator", 0, {}, {}}, effects_);
  }
  // Its output may be named at once, before the network knows the stream: the network asks for it after this call.
  after_step(6);
  return node_ ? stream : 0;
}

void NodeMachine::dialed(StreamId stream, DialResult result) {
  if (to_secure_.erase(stream) > 0 && result == DialResult::connected) return secure(stream, FakeChannel::Side::client);
  node_->on_dialed(local(now()), stream, result, effects_);
  after_step(7);
}

std::span<std::byte> NodeMachine::receive_buffer(StreamId stream) {
  const auto at = secured_.find(stream);
  return at == secured_.end() ? shard(shard_of(stream)).receive_buffer(stream) : at->second.channel.receive_buffer();
}

void NodeMachine::received(StreamId stream, std::size_t bytes) {
  if (const auto at = secured_.find(stream); at != secured_.end()) {
    at->second.channel.received(bytes);
    return go_on_secure(stream);
  }
  const ShardIndex index = shard_of(stream);
  after_call(8, shard(index).on_received(local(now()), stream, bytes, effects_), index);
}

OutQueue* NodeMachine::said(StreamId stream) {
  OutQueue* truth = shard(shard_of(stream)).output(stream);
  if (!liar_ || !truth) return truth;
  // The node commits a large frame in parts, and the liar passes on only whole messages.
  for (;;) {
    OutQueue& twisted = liar_->twist(stream, *truth, local(now()));
    if (!twisted.empty()) return &twisted;
    truth = shard(shard_of(stream)).output(stream);
    if (!truth || truth->empty()) return &twisted;
  }
}

void NodeMachine::forget(StreamId stream) {
  place(stream, 0);
  secured_.erase(stream);
  if (liar_) liar_->forget(stream);
}

OutQueue* NodeMachine::output(StreamId stream) {
  const auto at = secured_.find(stream);
  if (at == secured_.end()) return shard(shard_of(stream)).output(stream);
  FakeChannel& channel = at->second.channel;
  if (channel.state() == FakeChannel::State::open)
    if (OutQueue* plain = said(stream)) channel.write(*plain);
  return &channel.output();
}

void NodeMachine::drained(StreamId stream) {
  const ShardIndex index = shard_of(stream);
  after_call(9, shard(index).on_drained(local(now()), stream, effects_), index);
}

void NodeMachine::hung_up(StreamId stream, std::vector<std::byte> rest) {
  shard(shard_of(stream)).on_hung_up(local(now()), stream, std::move(rest), effects_);
  after_step(10, shard_of(stream));
}

void NodeMachine::closed(StreamId stream, bool in_order) {
  const auto at = secured_.find(stream);
  const bool unknown = at != secured_.end() && at->second.dialled;
  const ShardIndex index = shard_of(stream);
  forget(stream);
  if (unknown) return dialed(stream, DialResult::failed);
  shard(index).on_closed(local(now()), stream, effects_, in_order);
  after_step(10, index);
}

bool NodeMachine::doomed() {
  if (!crash_armed_) return false;
  if (crash_in_ > 0) {
    --crash_in_;
    return false;
  }
  die(crash_power_);
  return true;
}

bool NodeMachine::start_all(std::vector<DiskOp>& ops, ShardIndex index) {
  for (DiskOp& op : ops) {
    if (doomed()) return false;
    if (world_.tracing()) world_.trace(name_, "disk " + describe(op));
    world_.hash.fold(op.offset ^ op.file.id << 8 ^ static_cast<std::uint64_t>(op.kind) << 60);
    if (op.kind == DiskOp::Kind::sync) world_.faults->on_moment(Moment::sync, id_);
    const auto started = disk.start(now(), std::move(op));
    if (shards_) note_disk_op(started.slot, index);
    world_.events.push({started.done_at, id_, started.slot, incarnation_, EventKind::disk_done, 0});
  }
  return true;
}

void NodeMachine::perform(ShardIndex index) {
  if (!start_all(effects_.disk, index)) return;
  if (shards_) send_messages(index);
  if (data_plane_) {
    for (const StreamId stream : effects_.keys) data_plane_->add_key(stream, false);
    data_plane_->ended_keys.insert(data_plane_->ended_keys.end(), effects_.ended_keys.begin(),
                                   effects_.ended_keys.end());
  }
  for (const Effects::Dial& dial : effects_.dial) {
    if (doomed()) return;
    if (dial.datagrams) {
      data_plane_->dial(dial.stream, dial.to, dial.key);
      continue;
    }
    const auto target = std::ranges::find_if(
        world_.nodes, [&](const auto& node) { return node->options().address.address == dial.to.address; });
    const bool known = target != world_.nodes.end() && (dial.to.port == 7000 || dial.to.port == 7001);
    if (world_.tracing())
      world_.trace(name_, "dials " + to_string(dial.to) + " as stream " + std::to_string(dial.stream));
    if (dial.secure) to_secure_.insert(dial.stream);
    if (known)
      world_.network.dial(id_, dial.stream, (*target)->id(), dial.to.port == 7001 ? Service::peer : Service::client);
    else
      world_.network.dial_nowhere(id_, dial.stream);
  }
  for (const StreamId stream : effects_.output) {
    if (doomed()) return;
    world_.network.send(id_, stream);
    if (data_plane_) data_plane_->sessions.has_output(stream);
  }
  std::vector<StreamId> ended;
  for (const StreamId stream : effects_.close) {
    if (doomed()) return;
    if (!is_at(stream, index)) continue;
    if (guest_links_.erase(stream) > 0 || world_.network.close(id_, stream)) ended.push_back(stream);
    if (data_plane_) data_plane_->to_close.push_back(stream);
    forget(stream);
    to_secure_.erase(stream);
  }
  for (const StreamId stream : effects_.resume) {
    if (doomed()) return;
    world_.network.resume(id_, stream);
    if (data_plane_) data_plane_->to_resume.push_back(stream);
  }
  for (const LogLine& line : effects_.log) on_log(line.text);
  if (drives() > 1 && !effects_.log.empty()) note_lost_drives();
  const std::vector<Effects::Attach> plugged = std::exchange(effects_.attach, {});
  effects_.clear();
  if (ended.empty() && plugged.empty()) return;
  for (const Effects::Attach& drive : plugged) attach(drive);
  for (const StreamId stream : ended) shard(index).on_closed(local(now()), stream, effects_);
  after_step(10, index);
}

// A node logs the loss of a drive, whatever its cause.
void NodeMachine::note_lost_drives() {
  const std::vector<std::uint8_t> used = disks_in_use();
  for (std::uint8_t number = 1; number < drives(); ++number)
    if (std::ranges::find(used, number) == used.end()) disk.durability.drive_lost(number);
}

void NodeMachine::check_durability() {
  NodeInvariants::each_store(
      *node_, [this](std::uint8_t number, const Store& store) { disk.durability.check(number, observe(store)); });
  disk.log_durability.check(NodeInvariants::durable_ticket(*node_), disk.durability);
  if (const std::string_view broken = disk.durability.violation(); !broken.empty())
    world_.fail(Violation::Class::safety, name_ + ": " + std::string(broken));
}

void NodeMachine::schedule_tick() {
  const Time of_data = data_plane_ ? data_plane_->sessions.next_deadline() : never;
  const Time wanted = true_time(std::min(node_->next_deadline(), of_data));
  if (wanted == never) return;
  const Time at = std::max(wanted, now() + timer_resolution);
  if (at >= tick_at_) return;
  tick_at_ = at;
  world_.events.push({at, id_, 0, incarnation_, EventKind::node_tick, 0});
}

// By the kind of the call.
static constexpr const char* step_names[] = {"",
                                             "start",
                                             "stop",
                                             "a disk operation after a pause",
                                             "tick",
                                             "disk",
                                             "accept",
                                             "dialed",
                                             "received",
                                             "drained",
                                             "closed",
                                             "an operator's order",
                                             "found anew",
                                             "disk delay",
                                             "datagram",
                                             "messages of another shard",
                                             "guests' requests"};

void NodeMachine::note_step(unsigned kind) {
  world_.last_active = id_;
  world_.hash.fold(now());
  world_.hash.fold(std::uint64_t{id_} << 8 | kind);
  world_.hash.fold(effects_.disk.size() << 32 | effects_.dial.size() << 24 | effects_.output.size() << 16 |
                   effects_.close.size() << 8 | effects_.resume.size());
  const auto count = [](const auto& list) { return static_cast<std::uint32_t>(list.size()); };
  world_.hash.end_step({0, now(), id_, step_names[kind], count(effects_.disk), count(effects_.dial),
                        count(effects_.output), count(effects_.close), count(effects_.resume)});
  steps_at_once_ = now() == last_step_at_ ? steps_at_once_ + 1 : 0;
  last_step_at_ = now();
  if (steps_at_once_ > most_steps_at_once)
    world_.fail(Violation::Class::liveness, name_ + " takes steps without end, and no time passes");
}

void NodeMachine::after_call(unsigned kind, bool reached_machines, ShardIndex index) {
  if (reached_machines) return after_step(kind, index);
  SD_ASSERT(effects_.empty(), "a call that reaches no machine has no effects");
  note_step(kind);
}

void NodeMachine::after_step(unsigned kind, ShardIndex index) {
  note_step(kind);
  if (world_.watcher) world_.watcher->on_step(*this);
  if (world_.pools) world_.pools->on_step(*this);
  perform(index);
  if (node_ && index != 0) return after_worker_step(index);
  settle_data_plane();
  if (!node_) return;
  if (!world_.config.measures) {
    // After a lie, a node can forget one leader of a term and follow another within a few steps.
    if (world_.evil || ++steps_ % world_.config.check_every == 0) invariants_.check(*node_);
    check_durability();
    if (steps_ % check_extents_every == 0) check_extents();
    world_.checkers->after_step(*this, steps_);
  }
  if (!node_->fatal().empty() && !world_.restarts_after_exits) return die(false);
  if (!node_->fatal().empty()) {
    const bool removed =
        node_->fatal().contains("does not know the node") && !world_.newest_state().member(standing().id);
    // Raising the level waits for members only, so a node that was drained and removed may still run the old release.
    const auto is_here = [&](const auto& each) { return each.second.address == options_.address; };
    const bool left_behind = node_->fatal().contains("install the release") &&
                             world_.newest_state().level > options_.levels.newest &&
                             std::ranges::none_of(world_.newest_state().members, is_here);
    if (!removed && !left_behind) world_.checkers->on_fatal(*this);
    if (left_behind) install({first_level, next_level});  // as the message tells the operator
    ++options_.boot;                                      // see runtime/node/boot_mark.hpp
    die(false);
    if (store_is_lost_ || removed) wipe();  // as the message tells the operator
    world_.circumstances.lost_volatile = true;
    // The packaged unit does not restart after such an exit. An operator does, who is quick in scripts.
    const Time delay =
        world_.config.scripted ? 0 : world_.decisions.choose(Site::unflushed, world_.operator_pause(operator_delay));
    world_.events.push({now() + restart_after + delay, id_, 1, 0, EventKind::fault, 0});
    return;
  }
  if (stopping_ && node_->stopped()) {
    world_.trace(name_, "has stopped");
    die(false);
    return;
  }
  schedule_tick();
  serve_guests(0);
}

}  // namespace sd::sim
