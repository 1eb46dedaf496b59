// Nodes and links that work, but badly.
#include <algorithm>

#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {

constexpr std::uint32_t slowdown = 100;

// An owner compares the remote replicas of one request.
static bool can_be_compared(Stage& s, std::uint32_t victim, std::uint32_t vdi) {
  const std::uint32_t owner = s.owner(vdi);
  for (std::uint32_t index = 0; index < s.shape.objects && owner != victim; ++index)
    for (const std::uint32_t other : s.all_but({owner, victim}))
      if (s.holds(victim, index, vdi) && s.holds(other, index, vdi)) return true;
  return false;
}

// It is reported, and reads avoid it. If it can be spared, so do writes.
void slow_drive(Stage& s) {
  const std::uint32_t vdi = s.below(2), owner = s.owner(vdi);
  Nodes victims = s.all_but({});
  std::erase_if(victims, [&](std::uint32_t node) { return !can_be_compared(s, node, vdi); });
  if (victims.empty()) return;
  const std::uint32_t victim = victims.front();
  const auto is_known = [&] {
    if (s.plan.spare) return s.member(victim).sidelined;
    return std::ranges::any_of(s.status(owner).replicas,
                               [&](const ReplicaLatency& each) { return each.slow && each.id == s.member(victim).id; });
  };
  if (is_known()) return;  // from an earlier incident
  s.disk(victim).config.slow_factor = slowdown;
  s.expect(s.work_until(is_known, seconds(60), {victim}), "a slow drive is not detected");
  s.expect(std::ranges::count(s.reported_as_slow(s.all_but({})), victim) > 0, "a slow drive is not reported");
  s.run(seconds(1));  // requests in flight, and recovery
  // Messages between shards can take as long as the drive, and the other replica may still count as slow.
  if (s.plan.shards || std::ranges::count(s.status(owner).replicas, true, &ReplicaLatency::slow) > 1) return;
  const Time slow_read = slowdown * s.world().config.disk.read_min;
  for (int i = 0; i < 12; ++i)
    s.expect(s.request(OpClass::read, owner, vdi, seconds(5)) < slow_read, "a read waits for a drive that is slow");
}

// A sidelined node has the only good copy of a block.
void last_copy(Stage& s) {
  const std::uint32_t owner = s.owner(0), index = s.below(s.shape.objects);
  const std::uint64_t sector = index * Scenario::object + 3072;  // no other incident writes there
  Nodes holders = s.all_but({owner, s.owner(1), s.leader()});
  std::erase_if(holders, [&](std::uint32_t node) { return !s.holds(node, index); });
  if (holders.empty()) return;
  const std::uint32_t victim = holders.front();
  s.expect(s.write(owner, sector, 8) == Answer::ok && s.flush(owner) == Answer::ok, "a write fails");
  s.await_write_back();
  s.expect(s.order(client::DisableRecover{}).empty(), "recovery cannot be disabled");
  s.disk(victim).config.slow_factor = slowdown;
  s.machine(owner).order(cluster::Sideline{s.member(victim).id, s.state(owner).epoch()});
  if (s.until([&] { return s.member(victim).sidelined; }, seconds(1))) {
    for (const std::uint32_t node : s.all_but({victim})) s.damage(node, sector);
    s.expect(s.read(owner, sector, 8) == Answer::ok, "a block is unreadable although a sidelined node has it");
  }
  s.expect(s.order(client::EnableRecover{}).empty(), "recovery cannot be enabled");
}

// A first write waits for a replica that is cut off. A guest that takes the VDI over meanwhile must not find it without
// that write, and then with it.
void takeover(Stage& s) {
  const std::uint32_t owner = s.owner(0);
  Nodes replicas = s.all_but({owner, s.leader()});
  std::erase_if(replicas, [&](std::uint32_t node) { return !s.holds_index(node); });
  if (replicas.empty()) return;
  const std::uint32_t away = replicas.front(), next = s.all_but({owner, away}).front();
  const std::uint64_t first = (1 + s.below(s.shape.objects - 1)) * Scenario::object;
  s.partition({away}, s.all_but({away}));
  s.ask(OpClass::write, owner, first, 8);
  s.run(milliseconds(50));
  s.expect(s.attach_exclusively(next), "a VDI cannot be attached");
  for (const Time end = s.now() + 2 * s.lease_end(); s.now() < end && !s.failed(); s.run(milliseconds(200)))
    s.read(next, first, 8);
  s.use_plainly(next);
  s.restore();
  s.reconnect_all();
}

// Nobody is to blame.
void slow_drives(Stage& s) {
  for (const std::uint32_t node : s.all_but({})) s.disk(node).config.slow_factor = slowdown;
  s.work(seconds(6), {});
}

// The latency of one node grows until it is useless. The others go on without it, and it stays out.
void slow_link(Stage& s) {
  const std::uint32_t victim = s.one_in(2) ? s.leader() : s.any_victim(), directions = s.below(3);
  const Nodes others = s.all_but({victim});
  Network& network = s.world().network;
  const PathConfig usual = network.config.path;
  network.config.path.latency_min = usual.latency_max;
  const Time lease = s.shape.lease, step = lease / (8 + s.below(8));
  const Time stay = s.one_in(2) ? lease / 4 : lease;
  for (Time delay = step; delay < s.lease_end() + step && s.member(victim).up && !s.failed(); delay += step) {
    const auto factor = static_cast<std::uint32_t>(delay / usual.latency_max);
    for (const std::uint32_t other : others) {
      if (directions != 0) network.set_slow(other, victim, factor);
      if (directions != 1) network.set_slow(victim, other, factor);
    }
    s.world().trace("incident", "the delay is " + std::to_string(delay / milliseconds(1)) + " ms");
    s.work(stay, {victim});
  }
  s.expect_service({others.front()}, 15 * lease);
  network.config.path = usual;
  if (!s.member(victim).up) return;
  // Its heartbeats queue behind the late packets, so it may yet be removed.
  s.heal_network();
  s.run(2 * (s.lease_end() + step));
}

// Two nodes cannot talk, and both reach all others. Every guest is served.
void cut_link(Stage& s) {
  const bool between_owners = s.owner(0) != s.owner(1) && !s.one_in(3);
  const std::uint32_t one = between_owners ? s.owner(0) : s.any_victim();
  const std::uint32_t other = between_owners ? s.owner(1) : s.all_but({one}).front();
  // Without detours, a node cannot reach an owner across the cut, nor serve at all if that leads.
  const Nodes served = s.all_but(s.shape.detours ? Nodes{} : Nodes{one, other});
  if (s.one_in(4))
    s.one_way({one}, {other});
  else
    s.partition({one}, {other});
  // One late reply is no reason to blame a node, however long its request waits for another.
  if (s.one_in(2)) s.pause(s.all_but({one, other}).front(), milliseconds(100));
  const bool stays_out = !s.shape.detours && s.leader() != one && s.leader() != other;
  bool is_out = false;
  const auto is_readmitted = [&] {
    const bool was_out = std::exchange(is_out, s.member(one).sidelined || s.member(other).sidelined);
    return stays_out && was_out && !is_out;
  };
  bool has_returned = false;
  s.work_until([&] { return has_returned = has_returned || is_readmitted(); }, 8 * s.shape.lease, {one, other});
  s.expect(!has_returned, "a node is readmitted across a cut link");
  s.expect_service(served, 15 * s.shape.lease);
}

// Data that takes seconds to cross a link costs no lease.
void bulk(Stage& s) {
  const std::uint32_t vdi = s.below(2), owner = s.owner(vdi);
  const std::uint32_t sectors = s.one_in(4) ? 64 : 1024;
  s.narrow_links(owner, s.plan.keys ? 1000 : 250);  // an encrypted stream has a further buffer
  std::vector<Scenario::Asked> writes;
  for (std::uint32_t at = 0; at < 1024; at += sectors) writes.push_back(s.ask(OpClass::write, owner, at, sectors, vdi));
  const auto has_ended = [&] {
    s.expect(s.serving() == s.shape.nodes, "a node loses its lease behind data");
    return std::ranges::none_of(writes, [&](const auto& each) { return s.answer(each) == Answer::pending; });
  };
  s.await(has_ended, seconds(30), "writes do not cross a narrow link");
}

// A neighbour's deep queue at slow drives does not delay a quiet guest by the length of that queue.
void neighbour(Stage& s) {
  constexpr Time service_time = milliseconds(4);
  const std::uint32_t depth = s.world().config.workload.depth, quiet = s.below(2), busy = 1 - quiet;
  const std::uint32_t owner = s.owner(busy);
  for (const std::uint32_t node : {owner, s.owner(quiet)})
    if (s.machine(node).options().cache_bytes > 0) return;  // its reads would reach no drive
  for (const std::uint32_t node : s.all_but({})) {
    s.disk(node).queue = DriveQueue(1, 500'000'000);
    s.disk(node).config.read_min = s.disk(node).config.read_max = service_time;
  }
  s.await_write_back();
  std::uint32_t reads_left = 3000;  // more than the drives can serve, so the others would come from memory
  std::vector<Scenario::Asked> queue;
  std::vector<Time> latencies;
  for (const Time end = s.now() + seconds(2); s.now() < end && reads_left > 0 && !s.failed();) {
    --reads_left;
    const Time began = s.now();
    const Scenario::Asked read = s.ask(OpClass::read, s.owner(quiet), 0, 8, quiet);
    s.until([&] {
      std::erase_if(queue, [&](const auto& each) { return s.answer(each) != Answer::pending; });
      for (; queue.size() < depth && reads_left > 0; --reads_left)
        queue.push_back(s.ask(OpClass::read, owner, s.below(s.shape.objects) * Scenario::object, 8, busy));
      return s.answer(read) != Answer::pending;
    });
    if (began + seconds(1) > end) latencies.push_back(s.now() - began);
  }
  for (const Scenario::Asked& each : queue) s.wait(each);
  std::ranges::sort(latencies);
  s.expect(latencies.empty() || latencies[latencies.size() / 2] < 6 * service_time,
           "a deep queue delays a quiet guest");
}

}  // namespace sd::sim::incidents
