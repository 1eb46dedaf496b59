// Nodes that stop, or lose power.
#include <algorithm>

#include "sim/checkers/usage_checker.hpp"
#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {

// All stop, one after the other. With three copies, the loss of any one of them then keeps no data from the others.
void stops(Stage& s) {
  const Nodes order = s.all_but({});
  for (const std::uint32_t node : order) {
    s.stop({node});
    s.run(milliseconds(s.below(600)));
  }
  const Nodes back = s.all_but({s.one_in(4) ? s.any_of(order) : order.back()});
  const bool may_lack_one = s.shape.nodes == 3 && s.shape.copies == 3;
  s.start(may_lack_one ? back : order);
  s.expect_service({back.front()}, limits::absence_timeout + seconds(10));
}

// After a power loss the nodes find each other: without seeds, or at new addresses through any one of them.
void cold_start(Stage& s) {
  Nodes nodes = s.all_but({});
  if (!s.one_in(4)) std::ranges::stable_partition(nodes, [&](std::uint32_t node) { return !s.status(node).voter; });
  s.power_off_all();
  const bool moves = !s.one_in(3);
  for (const std::uint32_t node : nodes) {
    NodeMachine& machine = s.machine(node);
    const Endpoint own = moves ? NodeMachine::address_of(node + max_nodes * s.below(8)) : machine.options().address;
    const bool has_seed = moves && node != nodes.front();
    machine.renumber(own, has_seed ? std::vector{s.machine(nodes.front()).options().address} : std::vector<Endpoint>{});
  }
  for (const std::uint32_t node : s.all_but({})) {
    s.start({node});
    s.run(milliseconds(s.below(300)));
  }
  s.await([&] { return s.serving() == nodes.size(); }, seconds(25), "the nodes do not find each other");
}

// Nodes that fall silent together are removed together. An epoch in between would count on one that stored nothing.
void silence(Stage& s) {
  const std::uint32_t leader = s.leader();
  Nodes victims = s.all_but({leader});
  const auto voters = std::ssize(s.status(leader).voters);
  const auto votes = [&](std::uint32_t node) { return s.status(node).voter; };
  if (voters < 5) std::ranges::stable_partition(victims, std::not_fn(votes));
  victims.resize(2);
  if (2 * std::ranges::count_if(victims, votes) >= voters) victims.pop_back();
  s.cut_power(victims);
  const auto is_up = [&](std::uint32_t node) { return s.member(node).up; };
  s.expect(s.until([&] { return !std::ranges::all_of(victims, is_up); }, 3 * s.lease_end()), "a silent node stays");
  s.expect(std::ranges::none_of(victims, is_up), "nodes that fell silent together are removed one by one");
  if (victims.size() < s.shape.copies) return;
  // All replicas of some objects have lost power, so a guest that has not flushed its own writes may have to restart.
  s.restore();
  s.reconnect_all();
}

// A silent node reaches the leader again while its removal waits for a majority. It gets no lease: see
// ProposedRemovals.
void slow_removal(Stage& s) {
  const std::uint32_t leader = s.leader(), victim = s.all_but({leader}).front();
  s.partition({victim}, s.all_but({victim}));
  s.run(s.lease_end() - milliseconds(200 + s.below(100)));
  s.one_way(s.all_but({leader, victim}), {leader});
  const std::uint64_t last = s.status(leader).last_index;
  s.until([&] { return s.status(leader).last_index > last || s.leader() != leader; }, seconds(1));
  s.unblock({victim}, {leader});
  s.unblock({leader}, {victim});
  s.run(milliseconds(300));
}

// Usage counts each block once, also while a replica has missed writes.
void absence(Stage& s) {
  const std::uint32_t vdi = s.below(2), owner = s.owner(vdi), victim = s.all_but({owner}).front();
  if (s.plan.coded) return;
  const Vid vid = s.state(owner).find("vol" + std::to_string(vdi))->vid;
  const auto used = [&] {
    s.run(milliseconds(300));  // until all nodes know the epoch
    s.await([&] { return census_is_over(s.world()); }, seconds(30), "the census does not end");
    return survey_now(s.world(), {{vid}}).entries[vid].used;
  };
  s.expect(s.order(client::DisableRecover{}).empty(), "recovery cannot be disabled");
  s.stop({victim});
  for (std::uint32_t index = 0; index < s.shape.objects; ++index)
    s.expect(s.write(owner, index * Scenario::object + 8 * (1 + s.below(100)), 8, vdi) == Answer::ok, "a write fails");
  s.start({victim});
  s.await([&] { return s.world().all_up(); }, seconds(30), "a node does not return");
  const std::uint64_t before = used();
  s.expect(s.order(client::EnableRecover{}).empty(), "recovery cannot be enabled");
  s.restore();
  s.expect(used() == before, "recovery changes the used bytes of a VDI", Violation::Class::safety);
}

// A scrub goes on where it was at a stop. Otherwise a node that restarts often would never read its last objects.
void scrub(Stage& s) {
  const std::uint32_t victim = s.any_victim();
  s.stop({victim});
  s.start({victim});
  s.until([&] { return s.status(victim).open; });
  s.disk(victim).config.read_min = s.disk(victim).config.read_max = milliseconds(100);
  s.until([&] { return s.status(victim).recovery.scrubbed_objects >= 3; }, seconds(10));
  for (std::uint32_t index = 0; index < s.shape.objects; ++index)
    s.expect(s.status(victim).recovery.scrubbed_objects > 0 || !s.holds(victim, index), "no scrub begins");
  const std::uint64_t before = s.status(victim).recovery.scrub_left;
  if (before < 2) return;
  s.stop({victim});
  s.run(milliseconds(300));
  const auto& saved = s.world().newest_state().scrubs;
  const auto position = saved.find(s.member(victim).id);
  if (position == saved.end() || position->second.next == 0) return;  // the pass has ended meanwhile
  s.start({victim});
  s.until([&] { return s.status(victim).recovery.scrub_left > 0; }, seconds(10));
  s.expect(s.status(victim).recovery.scrub_left <= before, "a restart begins the scrub again");
}

// Those of the node's first connections that are open for a while, and so are no attempts to reach an absent node.
static std::vector<StreamId> lasting_streams(Stage& s, std::uint32_t node) {
  std::vector<StreamId> streams;
  for (StreamId stream = 1; stream < 256; ++stream) streams.push_back(stream);
  for (int round = 0; round < 2; ++round) {
    s.run(milliseconds(100));
    std::erase_if(streams, [&](StreamId stream) { return s.machine(node).output(stream) == nullptr; });
  }
  return streams;
}

// A node starts more often than its handshake can tell. It is admitted again, and so is a node that has missed all of
// that. The return of the second ends no connection between the others.
void crash_loop(Stage& s) {
  const std::uint32_t victim = s.any_victim(), absent = s.all_but({victim}).front();
  const auto returns = [&] {
    s.start({victim});
    s.await([&] { return s.serves(victim) && !s.member(absent).up; }, seconds(25), "a node that crashed stays out");
  };
  s.kill({absent, victim});
  returns();  // so the others know it by different starts
  s.kill({victim});
  s.crash_at_starts(victim, peer::max_earlier_incarnations + s.below(8));
  returns();
  if (s.failed() || s.plan.shards) return;
  const std::vector<StreamId> streams = lasting_streams(s, victim);
  s.partition({absent}, s.all_but({absent, victim}));
  s.start({absent});
  s.run(seconds(1));
  for (const StreamId stream : streams)
    s.expect(s.machine(victim).output(stream) != nullptr, "the return of a node ends a connection between two others");
}

// The leader is forced to go on alone. The others return, however slowly they read their old logs, and rejoin.
// They come one by one, since a majority of them could continue the old log.
void forced(Stage& s) {
  const std::uint32_t founder = s.leader();
  const Nodes lost = s.all_but({founder});
  s.cut_power(lost);
  s.run(2 * s.lease_end());
  s.expect(s.machine(founder).found_anew().empty(), "a recovery cannot be forced");
  s.await([&] { return s.serves(founder); }, seconds(10), "the founder does not serve");
  for (const std::uint32_t node : lost) {
    s.disk(node).config.read_min = s.disk(node).config.read_max = milliseconds(1) << s.below(9);
    s.start({node});
    const auto has_rejoined = [&] { return s.status(node).group == s.status(founder).group; };
    s.await(has_rejoined, seconds(30), "a lost node keeps its old log");
  }
  // A guest with unflushed writes may be told that they are lost, and restarts.
  s.restore();
  s.reconnect_all();
}

}  // namespace sd::sim::incidents
