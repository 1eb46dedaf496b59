// Commands that are proposed while a snapshot of their VDI is on its way through the log.
#include <gtest/gtest.h>

#include "core/cluster/target.hpp"
#include "sim/operators/admin.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_concurrent_test {

constexpr std::uint32_t nodes = 3;

// The leader takes a snapshot every millisecond until the request, made through another node, is answered.
std::string beside_snapshots(Scenario& s, const client::SdRequest& request) {
  const std::uint32_t leader = s.leader();
  const std::uint64_t known_as = s.state(leader).find("vol0")->known_as;
  s.world().admin->order(request, (leader + 1) % nodes);
  for (unsigned taken = 0; !s.world().admin->done() && taken < 200; ++taken) {
    const cluster::Vdi* vdi = s.state(leader).find("vol0");
    if (vdi && vdi->known_as == known_as)
      s.machine(leader).order(
          cluster::SnapshotVdi{cluster::target_of(s.state(leader), *vdi), "t" + std::to_string(taken)});
    s.run(milliseconds(1));
  }
  if (!s.until([&] { return s.world().admin->done(); })) return "no answer";
  s.run(seconds(1));
  const auto* failure = std::get_if<client::Failure>(&s.world().admin->reply()->result);
  return failure ? failure->message : "";
}

TEST(BesideSnapshots, EveryCommandReachesItsVdi) {
  using Check = bool (*)(const cluster::State&);
  constexpr std::uint64_t size = 8 * limits::object_size;
  const std::pair<client::SdRequest, Check> commands[] = {
      {client::VdiSnapshot{"vol0", "mine"}, [](const cluster::State& now) { return !!now.find("vol0@mine"); }},
      {client::VdiClone{"vol0", "copy"}, [](const cluster::State& now) { return !!now.find("copy"); }},
      {client::VdiResize{"vol0", 2 * size}, [](const cluster::State& now) { return now.find("vol0")->size > size; }},
      {client::VdiShrink{"vol0", size / 2}, [](const cluster::State& now) { return now.find("vol0")->size < size; }},
      {client::VdiRename{"vol0", "other"}, [](const cluster::State& now) { return !!now.find("other@first"); }},
      {client::VdiDelete{"vol0", false}, [](const cluster::State& now) { return !now.find("vol0"); }},
      {client::VdiSetAttribute{"vol0", "key", "value", false, false},
       [](const cluster::State& now) { return now.attributes.size() == 1; }},
      {client::VdiGrant{"vol0", "vm", 1}, [](const cluster::State& now) { return now.grants.size() == 1; }},
      {client::VdiAlterCopy{"vol0", 2, 0}, [](const cluster::State& now) { return !now.converting().empty(); }},
      {client::VdiRollback{"vol0", "first"},
       [](const cluster::State& now) { return now.find("vol0")->known_as > now.find("vol0@first")->frozen; }},
  };
  for (const auto& [request, took_effect] : commands) {
    Scenario s({.nodes = nodes, .copies = 3});
    ASSERT_TRUE(s.write_all(0, 1));
    ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "first"}), "");
    s.slow_links((s.leader() + 1) % nodes, 40);
    EXPECT_EQ(beside_snapshots(s, request), "");
    EXPECT_TRUE(took_effect(s.state(0))) << "request " << request.index();
    EXPECT_GT(s.state(0).snapshots().size(), 2u);
    EXPECT_EQ(s.trouble(), "");
  }
}

}  // namespace scenario_concurrent_test
}  // namespace sd::sim
