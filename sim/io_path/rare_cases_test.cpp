// Forces situations that seeds meet too rarely.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/replication/verdict.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace rare_cases_test {

using Answer = Scenario::Answer;

TEST(AfterASnapshot, ARetryThatEndsByItsReceiptLeavesTheBlockShared) {
  expect_only_with_bug(SimBug::receipt_owns_block, [] {
    Shape shape{.nodes = 4, .copies = 3, .gateways = 1, .objects = 4, .op_timeout = seconds(120)};
    shape.tune = [](Config& config) { config.remembered_writes = 4; };
    Scenario s(shape);
    const std::uint32_t gateway = 3, owner = (s.leader() + 1) % 3, next = (s.leader() + 2) % 3;
    EXPECT_TRUE(s.write_all(owner, 4));
    EXPECT_EQ(s.write(gateway, 0, 8), Answer::ok);
    s.one_way({owner}, {gateway});
    const Scenario::Asked write = s.ask(OpClass::write, gateway, 0, 4);
    s.run(milliseconds(100));
    s.reject({owner}, {gateway});  // only the reply is lost
    s.run(milliseconds(10));
    s.heal_network();
    s.run(milliseconds(200));
    for (int i = 0; i < 8; ++i) EXPECT_EQ(s.write(owner, 64, 8), Answer::ok);
    EXPECT_TRUE(s.came_by(Probe::receipt_issued));
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}, next), "");
    EXPECT_EQ(s.answer(write), Answer::pending);
    s.kill({owner});
    EXPECT_EQ(s.wait(write), Answer::ok);
    s.read(gateway, 0, 8);
    return s.settle();
  });
}

}  // namespace rare_cases_test
}  // namespace sd::sim
