#include "runtime/services/monitor/history_file.hpp"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>

namespace sd::monitor {
namespace history_file_test {

class History : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(directory_.data()), nullptr);
    path_ = directory_ + "/history.db";
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  // Something is wrong in each even second.
  void look(std::int64_t second) {
    Look next;
    next.time_ms = second * 1000;
    next.cluster.leader = 1;
    next.nodes.emplace_back().report.emplace().read_bytes = static_cast<std::uint64_t>(second) * 7;
    if (second % 2 == 0) next.findings.findings = {{client::Severity::error, "DISK_FULL", "it's full", "a"}};
    story_.add(std::move(next));
  }

  std::string directory_ = testing::TempDir() + "sd-history-XXXXXX", path_;
  ClusterStory story_;
};

TEST_F(History, KeepsTheNewestAndNoMore) {
  {
    auto file = HistoryFile::open(path_);
    ASSERT_TRUE(file) << file.error();
    for (int second = 1; second <= 800; ++second) {
      look(second);
      ASSERT_TRUE(file->append(story_));
    }
  }
  const Past past = HistoryFile::open(path_).value().read().value();
  ASSERT_EQ(past.points.size(), ClusterStory::points);
  EXPECT_EQ(past.points.back().time_ms, 800'000);
  EXPECT_EQ(past.points.back().read_rate, 7u);
  ASSERT_EQ(past.events.size(), ClusterStory::events);
  EXPECT_EQ(past.events.back().text, "it's full");
  EXPECT_EQ(past.events.back().severity, client::Severity::error);
  EXPECT_EQ(past.open.at("DISK_FULL a").since_ms, 800'000);
  EXPECT_TRUE(past.open.at("DISK_FULL a").alerted);

  const auto db = catalog::Database::open_file(path_).value();
  auto rows = db->query("SELECT (SELECT count(*) FROM points) + (SELECT count(*) FROM events)");
  ASSERT_TRUE(rows.next());
  EXPECT_EQ(static_cast<std::size_t>(rows.integer(0)), ClusterStory::points + ClusterStory::events);
}

TEST_F(History, GoesOnAfterAWriteHasFailed) {
  auto file = HistoryFile::open(path_).value();
  const auto other = catalog::Database::open_file(path_).value();
  other->script("BEGIN IMMEDIATE");
  look(1);
  EXPECT_FALSE(file.append(story_));
  other->script("COMMIT");
  look(2);
  EXPECT_TRUE(file.append(story_));
  EXPECT_EQ(file.read().value().events.size(), 1u);
}

TEST_F(History, RefusesAFileOfAnotherKind) {
  std::ofstream(path_) << std::string(4096, 'x');
  EXPECT_FALSE(HistoryFile::open(path_));
}

}  // namespace history_file_test
}  // namespace sd::monitor
