#include "core/services/monitor/exposition.hpp"

#include <gtest/gtest.h>

namespace sd::monitor {
namespace exposition_test {

struct Measured {
  std::string disk;
  std::uint64_t bytes = 0, time_us = 0;
  Latencies reads;
};

constexpr Metric<Measured> table[] = {
    {"bytes_total", MetricKind::counter, "Bytes",
     [](const Measured& m, Samples& s) { s.add(m.bytes, {{"disk", m.disk}, {"op", "read"}}); }},
    {"time_seconds", MetricKind::gauge, "Time", [](const Measured& m, Samples& s) { s.add_us(m.time_us); }},
};

TEST(Exposition, EveryMetricHasItsHeadAndItsSamples) {
  EXPECT_EQ(exposition<Measured>(table, {"a \"b\"\\\n", 7, 1'250'000, {}}),
            "# HELP bytes_total Bytes\n# TYPE bytes_total counter\n"
            "bytes_total{disk=\"a \\\"b\\\"\\\\\\n\",op=\"read\"} 7\n"
            "# HELP time_seconds Time\n# TYPE time_seconds gauge\ntime_seconds 1.25\n");
}

TEST(Exposition, AHistogramCountsAllThatIsNotAboveEachBound) {
  constexpr Metric<Measured> histogram[] = {{"read_seconds", MetricKind::histogram, "Reads",
                                             [](const Measured& m, Samples& s) { s.add(m.reads, {{"op", "read"}}); }}};
  Measured measured;
  measured.reads.add(64);
  measured.reads.add(65);
  measured.reads.add(60'000'000);
  const std::string text = exposition<Measured>(histogram, measured);
  EXPECT_NE(text.find("read_seconds_bucket{op=\"read\",le=\"0.000064\"} 1\n"), text.npos) << text;
  EXPECT_NE(text.find("read_seconds_bucket{op=\"read\",le=\"0.000128\"} 2\n"), text.npos) << text;
  EXPECT_NE(text.find("read_seconds_bucket{op=\"read\",le=\"8.388608\"} 2\n"), text.npos) << text;
  EXPECT_NE(text.find("read_seconds_bucket{op=\"read\",le=\"+Inf\"} 3\n"), text.npos) << text;
  EXPECT_NE(text.find("read_seconds_sum{op=\"read\"} 60.000129\n"), text.npos) << text;
  EXPECT_NE(text.find("read_seconds_count{op=\"read\"} 3\n"), text.npos) << text;
}

}  // namespace exposition_test
}  // namespace sd::monitor
