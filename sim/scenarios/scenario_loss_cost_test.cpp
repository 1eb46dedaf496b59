// Recording a loss, and filling it from a node that returns, cost the same for each object however many there are.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_loss_cost_test {

struct Cost {
  double objects = 0;                 // that were lost
  double recording = 0, filling = 0;  // steps of the simulator
  std::uint64_t log_entries = 0, state_bytes = 0;
};

// The index stays, so that every object needs its own note.
Cost cost_of_losing_half_of(std::uint32_t objects) {
  Scenario s({.copies = 1,
              .gateways = 1,
              .objects = objects,
              .large_stores = true,
              .vnodes = 1024,
              .tune = [](Config& config) {
                config.crowds_drives = false;
                config.disk.capacity = 1ULL << 42;
              }});
  const std::uint32_t lost = s.holds_index(0) ? 1 : 0, kept = 1 - lost;
  const Time limit = seconds(60) + objects * milliseconds(100);
  s.machine(kept).order(cluster::SetGrace{600'000});
  EXPECT_TRUE(s.write_all(kept, objects));
  EXPECT_EQ(s.flush(kept), Scenario::Answer::ok);
  const NodeId id = s.status(lost).id;
  s.kill({lost});
  const cluster::State& state = s.state(kept);
  EXPECT_TRUE(s.until([&] { return !state.missing().empty(); }));

  Cost cost;
  const std::uint64_t began = s.steps(), applied = state.applied;
  EXPECT_EQ(s.order(client::DeclareLoss{{id}}, kept), "");
  const auto is_counted = [&] {
    return state.epochs.size() == 1 && !state.losses.empty() && state.losses.begin()->second.is_counted();
  };
  if (!s.until(is_counted, limit)) return ADD_FAILURE() << "no record" << s.trouble() << s.troubles(), cost;
  const std::uint64_t recorded = s.steps();
  cost.objects = static_cast<double>(state.losses.begin()->second.bytes.unreadable) / limits::object_size;
  cost.recording = static_cast<double>(recorded - began);
  std::string encoded;
  state.encode(encoded);
  cost.state_bytes = encoded.size();

  s.start({lost});
  EXPECT_TRUE(s.until([&] { return state.losses.empty() && state.epochs.size() == 1; }, limit)) << s.troubles();
  cost.filling = static_cast<double>(s.steps() - recorded);
  cost.log_entries = state.applied - applied;
  EXPECT_TRUE(s.read_all(kept)) << s.trouble();
  std::printf("%.0f lost objects: %.1f steps each to record, %.1f to fill; %lu log entries, a state of %lu bytes\n",
              cost.objects, cost.recording / cost.objects, cost.filling / cost.objects, cost.log_entries,
              cost.state_bytes);
  return cost;
}

void expect_linear_up_to(std::uint32_t lost_objects) {
  const std::uint32_t objects = lost_objects * 11 / 5;
  const Cost few = cost_of_losing_half_of(objects / 10), many = cost_of_losing_half_of(objects);
  ASSERT_GE(many.objects, lost_objects);
  const double growth = many.objects / few.objects;
  EXPECT_LE(many.recording, 1.1 * growth * few.recording);
  EXPECT_LE(many.filling, 1.1 * growth * few.filling);
  EXPECT_LE(static_cast<double>(many.log_entries), growth * static_cast<double>(few.log_entries));
  EXPECT_LE(many.state_bytes, 4096U);
}

TEST(LossCost, OfFiveHundredObjects) { expect_linear_up_to(500); }
TEST(LossCost, OfAHundredThousandObjects) { expect_linear_up_to(100'000); }

}  // namespace scenario_loss_cost_test
}  // namespace sd::sim
