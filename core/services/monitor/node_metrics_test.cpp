// The documents name the metrics that there are: docs/metrics.md all of them, alerts and dashboards no others.
#include "core/services/monitor/node_metrics.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <regex>
#include <set>

#include "core/base/source_directory_test.hpp"
#include "core/services/monitor/cluster_story.hpp"

namespace sd::monitor {
namespace node_metrics_test {

const std::string documents = source_directory() + "/docs/";

std::string text_of(const std::string& path) {
  std::ifstream in(path);
  return {std::istreambuf_iterator<char>(in), {}};
}

template <typename Measured>
std::string rows_of(std::span<const Metric<Measured>> metrics) {
  std::string rows;
  for (const auto& metric : metrics)
    rows += "| `" + std::string(metric.name) + "` | " + std::string(to_string(metric.kind)) + " | " +
            std::string(metric.help) + " |\n";
  return rows;
}

// The table behind that heading holds these rows. SD_REWRITE_GOLDEN=1 writes them anew.
void expect_documented(const std::string& heading, const std::string& rows) {
  const std::string path = documents + "metrics.md", head = "|---|---|---|\n";
  const std::string text = text_of(path);
  const std::size_t section = text.find(heading), table = text.find(head, section);
  ASSERT_NE(section, text.npos) << heading;
  ASSERT_NE(table, text.npos) << heading;
  const std::size_t begin = table + head.size();
  std::size_t end = begin;
  while (text.substr(end, 1) == "|") end = text.find('\n', end) + 1;
  if (std::getenv("SD_REWRITE_GOLDEN"))
    std::ofstream(path) << text.substr(0, begin) << rows << text.substr(end);
  else
    EXPECT_EQ(text.substr(begin, end - begin), rows) << "SD_REWRITE_GOLDEN=1 writes it anew";
}

TEST(Metrics, AreAllInTheDocument) {
  expect_documented("## Node metrics", rows_of(node_metrics()));
  expect_documented("## Cluster metrics", rows_of(cluster_metrics()));
}

TEST(NodeMetrics, AlertsAndDashboardsUseNoOthers) {
  std::set<std::string> known;
  for (const auto& metric : cluster_metrics()) known.emplace(metric.name);
  for (const auto& metric : node_metrics()) {
    known.emplace(metric.name);
    if (metric.kind == MetricKind::histogram)
      for (const char* suffix : {"_bucket", "_sum", "_count"}) known.insert(std::string(metric.name) + suffix);
  }
  for (const char* file : {"monitoring/alerts.yml", "monitoring/dashboard.json"}) {
    const std::string text = text_of(documents + file);
    const std::regex name("\\b(sheepdog|process)_[a-z_]+");
    std::size_t used = 0;
    for (std::sregex_iterator at(text.begin(), text.end(), name), end; at != end; ++at, ++used)
      EXPECT_TRUE(known.contains(at->str())) << file << ": " << at->str();
    EXPECT_GT(used, 5u) << file;
  }
}

// What stays the same for alerts of others: see the header.
TEST(NodeMetrics, HaveNamesThatFollowTheConventions) {
  std::set<std::string_view> seen;
  for (const auto& metric : node_metrics()) {
    EXPECT_TRUE(seen.insert(metric.name).second) << metric.name;
    EXPECT_EQ(metric.name.ends_with("_total"), metric.kind == MetricKind::counter) << metric.name;
    EXPECT_FALSE(metric.help.ends_with('.')) << metric.name;
  }
}

TEST(NodeMetrics, AreWrittenOfANodeThatHasNotBegun) {
  const std::string text = exposition(node_metrics(), NodeMeasured{});
  EXPECT_NE(text.find("\nsheepdog_serving 0\n"), text.npos);
  EXPECT_NE(text.find("\nsheepdog_request_seconds_count{op=\"write\"} 0\n"), text.npos);
}

}  // namespace node_metrics_test
}  // namespace sd::monitor
