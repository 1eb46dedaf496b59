#include "core/services/monitor/cluster_story.hpp"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace sd::monitor {
namespace cluster_story_test {

using client::Severity;

// A cluster of one node that has read so much since its start.
Look look_at(std::int64_t time_ms, std::uint64_t read_bytes) {
  Look look;
  look.time_ms = time_ms;
  look.cluster.epoch = look.cluster.clean_epoch = 1;
  look.cluster.leader = 1;
  Look::Node node;
  node.entry.id = 1;
  node.entry.address = "10.0.0.1:7000";
  node.entry.up = true;
  node.entry.vnodes = 128;
  node.report.emplace();
  node.report->serving = true;
  node.report->reads = read_bytes / 4096;
  node.report->read_bytes = read_bytes;
  node.report->space_total = 1000;
  node.report->space_free = 400;
  node.traffic["disk"].reads = read_bytes / 4096;
  node.traffic["disk"].read_us = read_bytes / 4096 * 250;
  look.nodes.push_back(node);
  return look;
}

TEST(ClusterStory, RatesAreWhatCameBetweenTwoLooks) {
  ClusterStory story;
  story.add(look_at(1000, 4096));
  EXPECT_FALSE(story.overview().contains("point"));
  story.add(look_at(3000, 4096 * 201));
  const auto overview = story.overview();
  EXPECT_EQ(overview["nodes"][0]["read"], 4096 * 100);
  EXPECT_EQ(overview["nodes"][0]["state"], "up");
  EXPECT_EQ(overview["point"].dump(), "[3000,409600,0,100,250,600,1000]");
  EXPECT_EQ(story.history()["points"].size(), 1u);

  story.add(look_at(5000, 0));  // a node that was started anew counts from nothing
  EXPECT_EQ(story.overview()["nodes"][0]["read"], 0);
}

TEST(ClusterStory, ARefusedDriveAlertsUntilItIsDismissed) {
  const client::Finding warning{Severity::warning, "DISK_REFUSED", "drive a", "10.0.0.1:7000"};
  const client::Finding note{Severity::note, "DISK_REFUSED", "drive b", "10.0.0.1:7000"};
  ClusterStory story;
  Look look = look_at(1000, 0);
  look.findings.findings = {warning, note};
  std::size_t alerts = story.add(look).size();
  look.time_ms += 600'000;
  alerts += story.add(look).size();
  EXPECT_EQ(alerts, 1u);
  EXPECT_EQ(story.trouble(), "DISK_REFUSED: drive a\n");
  look.time_ms += 1000;
  look.findings.findings = {note};
  const std::vector<Alert> last = story.add(look);
  ASSERT_EQ(last.size(), 1u);
  EXPECT_TRUE(last[0].resolved);
  EXPECT_EQ(story.trouble(), "");
}

TEST(ClusterStory, EachPoolMirrorAndScheduleHasItsOwnAlert) {
  for (const std::string kind : {"pool", "mirror", "schedule"}) {
    const auto about = [&](const std::string& name, const std::string& vdi) {
      return client::Finding{Severity::warning, "X", "in " + kind + " '" + name + "': '" + vdi + "'", "", {kind, name}};
    };
    ClusterStory story;
    Look look = look_at(1000, 0);
    look.findings.findings = {about("a", "pool 'b'"), about("b", "vm")};
    EXPECT_EQ(story.add(look).size(), 2u);
    look.findings.findings = {about("a", "other")};
    const std::vector<Alert> alerts = story.add(look);
    ASSERT_EQ(alerts.size(), 1u);
    EXPECT_EQ(to_string(alerts[0]), "resolved: X " + kind + " b");
  }
}

TEST(ClusterStory, AFindingIsToldOnceAndAgainWhenItIsOver) {
  ClusterStory story;
  Look wrong = look_at(1000, 0);
  wrong.findings.findings = {{Severity::error, "NODE_DOWN", "node b is down", "b"}};
  story.add(wrong);
  wrong.time_ms = 3000;
  story.add(wrong);
  EXPECT_EQ(story.overview()["findings"][0]["since"], 1000);
  EXPECT_TRUE(story.overview()["events"].empty());
  EXPECT_EQ(story.trouble(), "NODE_DOWN: node b is down\n");
  story.add(look_at(5000, 0));
  EXPECT_EQ(story.trouble(), "");
  const auto events = story.history()["events"];
  ASSERT_EQ(events.size(), 2u);
  EXPECT_EQ(events[0]["text"], "node b is down");
  EXPECT_EQ(events[1]["text"], "resolved: NODE_DOWN b");
}

// Nobody can say that what was wrong is over.
TEST(ClusterStory, AClusterThatDoesNotAnswerIsInTrouble) {
  ClusterStory story;
  EXPECT_NE(story.trouble(), "");
  Look wrong = look_at(1000, 0);
  wrong.findings.findings = {{Severity::error, "NODE_DOWN", "node b is down", "b"}};
  story.add(wrong);
  Look silent;
  silent.time_ms = 3000;
  silent.trouble = "no node answers";
  story.add(silent);
  EXPECT_EQ(story.trouble(), "NO_ANSWER: no node answers\n");
  const auto history = story.history();
  for (const auto& event : history["events"]) EXPECT_FALSE(event["text"].get<std::string>().starts_with("over"));
}

Look full_at(std::int64_t time_ms) {
  Look look = look_at(time_ms, 0);
  look.findings.findings = {{Severity::error, "DISK_FULL", "full", "10.0.0.1:7000"},
                            {Severity::note, "ONE_COPY", "a note wakes nobody", ""}};
  return look;
}
std::string told(ClusterStory& story, Look look) {
  return alert_message(story.add(std::move(look)), 0)["text"].get<std::string>();
}
constexpr const char *firing = "error DISK_FULL: full", *resolved = "resolved: DISK_FULL 10.0.0.1:7000";

TEST(Alerts, WhatLastsIsToldAndRepeatedAndResolved) {
  ClusterStory story(30'000);
  EXPECT_EQ(told(story, full_at(1000)), "");
  EXPECT_EQ(told(story, full_at(30'999)), "");
  EXPECT_EQ(told(story, full_at(31'000)), firing);
  EXPECT_EQ(told(story, full_at(30'999 + ClusterStory::reminder_ms)), "");
  EXPECT_EQ(told(story, full_at(31'000 + ClusterStory::reminder_ms)), firing);
  EXPECT_EQ(told(story, look_at(32'000 + ClusterStory::reminder_ms, 0)), resolved);
}

TEST(Alerts, WhatPassesWithinTheTimeoutIsNotTold) {
  ClusterStory story(30'000);
  for (const Look& look : {full_at(1000), look_at(20'000, 0), full_at(40'000), look_at(80'000, 0)})
    EXPECT_EQ(told(story, look), "");
}

TEST(Alerts, SilenceResolvesNothing) {
  ClusterStory story;
  EXPECT_EQ(told(story, full_at(1000)), firing);
  Look node_silent = look_at(2000, 0), all_silent = look_at(3000, 0), no_leader = look_at(4000, 0);
  node_silent.nodes[0].report.reset();
  all_silent.trouble = "nobody";
  no_leader.cluster.leader = 0;
  EXPECT_EQ(told(story, node_silent), "");
  EXPECT_EQ(told(story, all_silent), "error NO_ANSWER: nobody");
  EXPECT_EQ(told(story, no_leader), "resolved: NO_ANSWER");
  EXPECT_EQ(told(story, full_at(5000)), "");
  EXPECT_EQ(story.overview()["findings"][0]["since"], 1000);
  Look node_left = look_at(6000, 0);
  node_left.nodes.clear();
  EXPECT_EQ(told(story, node_left), resolved);
}

TEST(Alerts, ARestartRepeatsWhatStandsAndResolvesWhatHasEnded) {
  ClusterStory before;
  before.add(full_at(1000));
  ClusterStory stands(0, before.past()), ended(0, before.past());
  EXPECT_EQ(told(stands, full_at(2000)), firing);
  EXPECT_EQ(told(ended, look_at(2000, 0)), resolved);
}

TEST(ClusterStory, ItsMemoryIsBounded) {
  ClusterStory story;
  for (std::int64_t i = 1; i <= 1000; ++i) {
    Look look = look_at(i * 2000, 0);
    if (i % 2 == 0) look.findings.findings = {{Severity::error, "DISK_FULL", "full", "a"}};
    story.add(std::move(look));
  }
  EXPECT_EQ(story.history()["points"].size(), ClusterStory::points);
  EXPECT_EQ(story.history()["events"].size(), ClusterStory::events);
}

// It is sent to each page after each look.
TEST(ClusterStory, TheOverviewOfALargeClusterIsSmall) {
  ClusterStory story;
  for (std::int64_t second = 1; second < 4; second += 2) {
    Look look = look_at(second * 1000, 0);
    look.nodes.resize(200, look.nodes.front());
    look.disks.resize(10'000);
    story.add(std::move(look));
  }
  EXPECT_LT(story.overview().dump().size(), 60'000u);
}

TEST(ClusterStory, DisksAreShownSomeAtATime) {
  ClusterStory story;
  Look look = look_at(1000, 0);
  for (int i = 0; i < 250; ++i) {
    client::VdiEntry disk;
    disk.vid = static_cast<std::uint32_t>(i + 1);
    disk.name = (i % 2 == 0 ? "vm-" : "db-") + std::to_string(i);
    disk.copies = 3;
    look.disks.push_back(disk);
  }
  story.add(look);
  EXPECT_EQ(story.disks("", 0)["disks"].size(), 100u);
  EXPECT_EQ(story.disks("", 200)["disks"].size(), 50u);
  EXPECT_EQ(story.disks("vm-", 100)["matching"], 125);
  EXPECT_EQ(story.disks("vm-", 100)["disks"].size(), 25u);
  EXPECT_EQ(story.disks("vm-24", 0)["disks"][0]["name"], "vm-24");
}

TEST(ClusterStory, ALaggingMirrorIsShownAmongManyAndEachSeriesIsUnique) {
  Look look = look_at(1000, 0);
  for (int i = 0; i < 150; ++i) look.mirrors.emplace_back().name = std::to_string(i);
  look.mirrors.back().lagging = true;
  look.mirrors.back().lag_s = 900;
  look.findings.findings = {{Severity::warning, "MIRROR_LAG", "one", {}}, {Severity::warning, "MIRROR_LAG", "two", {}}};
  ClusterStory story;
  story.add(look);
  const auto overview = story.overview();
  EXPECT_EQ(overview["mirrors"]["total"], 150);
  EXPECT_EQ(overview["mirrors"]["rows"].size(), 100u);
  EXPECT_EQ(overview["mirrors"]["rows"][0]["name"], "149");
  const std::string text = exposition(cluster_metrics(), look);
  EXPECT_TRUE(text.contains("\nsheepdog_cluster_mirror_lag_seconds{mirror=\"149\"} 900\n"));
  EXPECT_TRUE(text.contains("MIRROR_LAG"));
  EXPECT_EQ(text.find("MIRROR_LAG"), text.rfind("MIRROR_LAG"));
}

}  // namespace cluster_story_test
}  // namespace sd::monitor
