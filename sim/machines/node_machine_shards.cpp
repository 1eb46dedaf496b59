// The other shards of a node. The messages of each pair are late by themselves, at times very late, and a shard serves
// its streams meanwhile. Its timers and its drives' results are late too.
#include "core/node/shards/worker.hpp"
#include "sim/checkers/checkers.hpp"
#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

enum ShardEvent : std::uint8_t { shard_turn, shard_messages };

Time shard_delay(World& world) {
  Decisions& d = world.decisions;
  if (!d.chance(Site::loops, 1, 200)) return 1 + d.choose(Site::loops, microseconds(100));
  const bool may_stall = (world.config.faults & bit(FaultClass::pause)) != 0 && world.in_chaos();
  return 1 +
         d.choose(Site::loops, may_stall && d.chance(Site::loops, 1, 10) ? 2 * world.config.lease : milliseconds(30));
}

}  // namespace

struct NodeMachine::Shards {
  struct Thread {
    Thread(const NodeOptions& options, ShardIndex index, BufferPool& pool) : worker(options, index, pool) {}
    Worker worker;
    std::vector<DiskDone> done;
    Time wanted_at = never, turn_at = never;
  };
  struct Channel {
    std::deque<std::vector<ShardMessage>> batches;
    Time free_at = 0;
  };
  static constexpr ShardIndex moving = UINT8_MAX;

  std::deque<Thread> threads;  // from shard 1 on
  std::map<std::pair<ShardIndex, ShardIndex>, Channel> channels;
  std::map<StreamId, ShardIndex> streams;  // those that shard 0 does not have
  std::vector<ShardIndex> disk_ops;        // by slot
};

void NodeMachine::start_shards() {
  const int count = options_.shards + options_.store_loops;
  if (count > 1) shards_ = std::make_shared<Shards>();
  for (int index = 1; index < count; ++index) shards_->threads.emplace_back(options_, index, world_.pool);
}

Shard& NodeMachine::shard(ShardIndex index) const {
  return index == 0 ? static_cast<Shard&>(*node_) : shards_->threads[index - 1].worker;
}

std::vector<NodeMachine::Serving> NodeMachine::serving_shards() const {
  std::vector<Serving> all;
  if (node_ && standing().serving) all.push_back({*node_, node_->state()});
  if (shards_)
    for (const Shards::Thread& each : shards_->threads)
      if (each.worker.may_serve(local_time())) all.push_back({each.worker, each.worker.state()});
  return all;
}

bool NodeMachine::may_differ_from(const cluster::State& state) const {
  const auto differs = [&](const Shards::Thread& each) { return each.worker.state().applied != state.applied; };
  return node_->state().applied != state.applied || (shards_ && std::ranges::any_of(shards_->threads, differs));
}

void NodeMachine::each_store_of_workers(const std::function<void(std::uint8_t, const Store&)>& visit) const {
  if (shards_)
    for (const Shards::Thread& each : shards_->threads) each.worker.stores().each(visit);
}

// --- Streams

ShardIndex NodeMachine::shard_of(StreamId stream) const {
  if (!shards_) return 0;
  const auto at = shards_->streams.find(stream);
  return at == shards_->streams.end() || at->second == Shards::moving ? 0 : at->second;
}

bool NodeMachine::is_at(StreamId stream, ShardIndex index) const {
  return shards_ && shards_->streams.contains(stream) ? shards_->streams.at(stream) == index : index == 0;
}

void NodeMachine::place(StreamId stream, ShardIndex index) {
  if (index != 0)
    shards_->streams[stream] = index;
  else if (shards_)
    shards_->streams.erase(stream);
}

// --- Messages

void NodeMachine::hold_messages(ShardIndex from, ShardIndex to, Time until) {
  Time& free_at = shards_->channels[{from, to}].free_at;
  free_at = std::max(free_at, until);
}

void NodeMachine::send_messages(ShardIndex from) {
  ShardOutbox& outbox = shard(from).outbox();
  for (const auto& stream : std::exchange(outbox.leaving, {})) place(stream->stream, Shards::moving);
  for (std::uint32_t to = 0; to < outbox.to.size(); ++to) {
    if (outbox.to[to].empty()) continue;
    world_.faults->on_moment(Moment::shard_message, id_);
    Shards::Channel& channel = shards_->channels[{from, to}];
    channel.batches.push_back(std::exchange(outbox.to[to], {}));
    channel.free_at = std::max(channel.free_at, now() + shard_delay(world_));
    world_.events.push({channel.free_at, id_, from << 8 | to, incarnation_, EventKind::loop, shard_messages});
  }
}

void NodeMachine::deliver_messages(ShardIndex from, ShardIndex to) {
  auto& batches = shards_->channels.at({from, to}).batches;
  shard(to).on_messages(local_time(), from, batches.front(), effects_);
  batches.pop_front();
  std::vector<StreamId> arrived;
  ShardOutbox& outbox = shard(to).outbox();
  for (const auto& moved : std::exchange(outbox.arrived, {})) {
    if (is_at(moved->stream, Shards::moving)) {
      place(arrived.emplace_back(moved->stream), to);
    } else {
      std::erase_if(outbox.leaving, [&](const auto& each) { return each->stream == moved->stream; });
      shard(to).on_closed(local_time(), moved->stream, effects_);
    }
  }
  after_step(15, to);
  for (const StreamId stream : arrived) {
    if (node_) world_.network.resume(id_, stream);
    if (secured_.contains(stream)) go_on_secure(stream);
  }
}

// --- Turns

void NodeMachine::note_disk_op(std::uint32_t slot, ShardIndex index) {
  if (shards_->disk_ops.size() <= slot) shards_->disk_ops.resize(slot + 1);
  shards_->disk_ops[slot] = index;
}

bool NodeMachine::give_to_worker(std::uint32_t slot, DiskDone& done) {
  const ShardIndex index = shards_ ? shards_->disk_ops[slot] : 0;
  if (index == 0) return false;
  shards_->threads[index - 1].done.push_back(std::move(done));
  wake(index, now());
  return true;
}

void NodeMachine::wake(ShardIndex index, Time at) {
  Shards::Thread& thread = shards_->threads[index - 1];
  if (at >= thread.wanted_at) return;
  thread.wanted_at = at;
  thread.turn_at = at + shard_delay(world_);
  world_.events.push({thread.turn_at, id_, index, incarnation_, EventKind::loop, shard_turn});
}

void NodeMachine::on_loop(const Event& event) {
  if (!node_ || event.incarnation != incarnation_) return;
  const auto index = static_cast<ShardIndex>(event.b);
  if (event.c == shard_turn) {
    Shards::Thread& thread = shards_->threads[index - 1];
    if (event.at != thread.turn_at) return;  // superseded
    thread.wanted_at = thread.turn_at = never;
    return responds() ? take_turn(index) : wake(index, paused_until_);
  }
  if (responds()) return deliver_messages(static_cast<ShardIndex>(event.b >> 8), index);
  world_.events.push({paused_until_, id_, event.b, incarnation_, EventKind::loop, shard_messages});
}

void NodeMachine::take_turn(ShardIndex index) {
  Shards::Thread& thread = shards_->threads[index - 1];
  if (!thread.done.empty()) thread.worker.on_disk(local_time(), thread.done, effects_);
  thread.done.clear();
  if (local_time() >= thread.worker.next_deadline()) thread.worker.tick(local_time(), effects_);
  after_step(4, index);
}

void NodeMachine::after_worker_step(ShardIndex index) {
  const Worker& worker = shards_->threads[index - 1].worker;
  if (!world_.config.measures) {
    if (++steps_ % world_.config.check_every == 0) invariants_.check(worker);
    worker.stores().each([&](std::uint8_t drive, const Store& store) { disk.durability.check(drive, observe(store)); });
    world_.checkers->after_step(*this, steps_);
  }
  wake(index, true_time(worker.next_deadline()));
  serve_guests(index);
}

}  // namespace sd::sim
