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

// With the write-back that follows, and without what an idle cluster does meanwhile.
double steps_since(Scenario& s, std::uint64_t began) {
  s.run(seconds(20));
  const std::uint64_t ended = s.steps();
  s.run(seconds(20));
  return static_cast<double>(ended - began) - static_cast<double>(s.steps() - ended);
}

// The index stays, so that every object needs its own note.
Cost cost_of_losing_some_of(std::uint32_t objects) {
  Scenario s({.copies = 1,
              .gateways = 1,
              .extent_bytes = (std::uint64_t{objects} + 1024) << 17,
              .objects = objects,
              .large_stores = true,
              .vnodes = 1024,
              .tune = [](Config& config) {
                config.crowds_drives = false;
                config.measures = true;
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

  s.run(seconds(20));
  Cost cost;
  const std::uint64_t began = s.steps(), applied = state.applied;
  EXPECT_EQ(s.order(client::DeclareLoss{{id}}, kept), "");
  const auto is_counted = [&] {
    return state.epochs.size() == 1 && !state.losses.empty() && state.losses.begin()->second.is_counted();
  };
  if (!s.until(is_counted, limit)) return ADD_FAILURE() << "no record" << s.trouble() << s.troubles(), cost;
  cost.recording = steps_since(s, began);
  const std::uint64_t recorded = s.steps();
  cost.objects = static_cast<double>(state.losses.begin()->second.bytes.unreadable) / limits::object_size;
  std::string encoded;
  state.encode(encoded);
  cost.state_bytes = encoded.size();

  s.start({lost});
  EXPECT_TRUE(s.until([&] { return state.losses.empty() && state.epochs.size() == 1; }, limit)) << s.troubles();
  cost.filling = steps_since(s, recorded);
  cost.log_entries = state.applied - applied;
  EXPECT_TRUE(s.read_all(kept)) << s.trouble();
  std::fprintf(
      stderr, "%.0f lost objects: %.1f steps each to record, %.1f to fill; %lu log entries, a state of %lu bytes\n",
      cost.objects, cost.recording / cost.objects, cost.filling / cost.objects, cost.log_entries, cost.state_bytes);
  return cost;
}

// A tenth of them, and all.
std::pair<Cost, Cost> costs_of(std::uint32_t lost_objects) {
  const std::uint32_t objects = lost_objects * 16 / 5;
  const Cost few = cost_of_losing_some_of(objects / 10), many = cost_of_losing_some_of(objects);
  EXPECT_GE(many.objects, lost_objects);
  EXPECT_LE(static_cast<double>(many.log_entries) / many.objects,
            1.1 * static_cast<double>(few.log_entries) / few.objects);
  EXPECT_LE(many.state_bytes, 1024U);
  return {few, many};
}

TEST(LossCost, InTheClusterLog) { costs_of(1000); }

// Fewer objects fit into the journal and the caches, and so cost less each.
TEST(LossCost, OfAHundredThousandObjects) {
  const auto [few, many] = costs_of(100'000);
  EXPECT_LE(many.recording / many.objects, 1.1 * few.recording / few.objects);
  EXPECT_LE(many.filling / many.objects, 1.1 * few.filling / few.objects);
}

}  // namespace scenario_loss_cost_test
}  // namespace sd::sim
