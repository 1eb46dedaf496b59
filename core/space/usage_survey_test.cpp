#include "core/space/usage_survey.hpp"

#include <gtest/gtest.h>

#include <bitset>
#include <functional>

#include "core/base/random.hpp"
#include "core/compat/report.hpp"
#include "core/space/usage_merge.hpp"

namespace sd::client {
namespace usage_survey_test {

constexpr std::uint64_t block = limits::block_size;

struct Source final : UsageSource {
  std::function<Reply(std::size_t node, const SdRequest& request)> reply;
  std::uint32_t paused_ms = 0;

  std::vector<Reply> ask(std::span<const Question> questions) override {
    std::vector<Reply> replies;
    for (const Question& question : questions) replies.push_back(reply(question.node, question.request));
    return replies;
  }
  void pause(std::uint32_t ms) override { paused_ms += ms; }

  UsageSurvey survey(const UsageQuery& query = {}) {
    std::vector<NodeEntry> nodes(3);
    for (std::uint32_t i = 0; i < nodes.size(); ++i) {
      nodes[i].id = nodes[i].zone = i + 1;
      nodes[i].up = nodes[i].placed = true;
      nodes[i].vnodes = 8;
    }
    return survey_usage(nodes, query, *this);
  }
};

UsageSource::Reply data(const auto& report) {
  return {UsageSource::Reply::Kind::data, report_for({.tagged = true}, report)};
}

TEST(UsageSurvey, CountsListedObjectsOnceWhereverPagesEnd) {
  constexpr std::uint32_t objects = 20'000;
  Source source;
  source.reply = [](std::size_t node, const SdRequest& request) {
    UsagePage page;
    const std::uint64_t step = node + 1, page_size = node == 0 ? 1000 : 8192;
    std::uint64_t oid = std::max(request.get_if<SpaceUsage>()->from, Oid::data(7, 0).value);
    for (; Oid{oid}.index() < objects && page.objects.size() < page_size; oid += step)
      page.objects.push_back({.oid = oid, .vid = 7, .blocks = static_cast<std::uint16_t>(node == 1 ? 3 : 1)});
    page.next = Oid{oid}.index() < objects ? oid : 0;
    return data(page);
  };
  EXPECT_EQ(source.survey().entries[7].used, (3 + 1) * block * objects / 2);
}

TEST(UsageSurvey, RulesOutANodeThatStaysInAnOldEpoch) {
  Source source;
  source.reply = [](std::size_t node, const SdRequest& request) {
    const bool told = request.get_if<SpaceUsage>()->absent == std::vector<std::uint64_t>{3};
    return data(UsagePage{.basis = {node == 2 ? 4u : 5u, 4, 0}, .entries = {{7, told ? 10u : 1u}}});
  };
  UsageSurvey survey = source.survey();
  EXPECT_EQ(survey.nodes[2].state, UsageSurvey::Node::State::silent);
  EXPECT_EQ(survey.entries[7].used, 20u);
}

TEST(UsageSurvey, WaitsOnlyForACensusThatWillEndInTime) {
  for (const std::uint64_t objects : {5'000u, 5'000'000u}) {
    Source source;
    source.reply = [&](std::size_t node, const SdRequest&) {
      return data(UsagePage{.uncounted = node == 0 ? objects - std::min<std::uint64_t>(objects, source.paused_ms) : 0});
    };
    const bool counted = source.survey({.census_wait_ms = 10'000}).nodes[0].gives_figures();
    EXPECT_EQ(counted, objects == 5'000);
    EXPECT_LE(source.paused_ms, counted ? 5'000u : 1'100u);
  }
}

TEST(UsageSurvey, FallsBackToWholeObjectsAndMakesUpForASilentNode) {
  Source source;
  source.reply = [](std::size_t node, const SdRequest& request) -> UsageSource::Reply {
    if (node == 2) return {};
    if (request.is<StoredObjects>()) return data(UsageReport{{{7, 6}}});
    return node == 0 ? data(UsagePage{}) : UsageSource::Reply{UsageSource::Reply::Kind::refused};
  };
  UsageSurvey survey = source.survey();
  EXPECT_TRUE(survey.whole_objects);
  EXPECT_EQ(survey.entries[7].replicas, 18u);
  EXPECT_TRUE(survey.covers(Redundancy::copies(2)));
  EXPECT_FALSE(survey.covers(Redundancy::copies(1)));
}

// The strips of an object in which each block holds data with this chance, without the first strip.
std::vector<ObjectUsage> scattered(Redundancy code, std::uint64_t percent, Random& random, std::uint64_t& blocks) {
  std::vector<std::bitset<limits::blocks_per_object>> strips(code.size());
  for (std::size_t i = 0; i < limits::blocks_per_object; ++i) {
    if (random.below(100) >= percent) continue;
    ++blocks;
    for (std::size_t strip = 0; strip < code.size(); ++strip)
      if (strip == i % code.data || strip >= code.data) strips[strip].set(i / code.data);
  }
  std::vector<ObjectUsage> listed;
  for (std::uint8_t strip = 2; strip <= code.size(); ++strip) {
    const auto& rows = strips[strip - 1u];
    std::uint8_t runs = 0;
    for (std::size_t row = 0; row < rows.size(); row += 8)
      if ((rows >> row & std::bitset<limits::blocks_per_object>(0xff)).count() == 8) ++runs;
    listed.push_back({0, 1, static_cast<std::uint16_t>(rows.count()), runs, code.policy(), strip, 1, true});
  }
  return listed;
}

TEST(UsageMerge, EstimatesAMissingDataStripClosely) {
  Random random(1);
  for (const Redundancy code : {Redundancy{2, 1}, Redundancy{3, 2}, Redundancy{4, 2}, Redundancy{8, 3}})
    for (const std::uint64_t percent : {1u, 10u, 50u, 90u, 100u}) {
      std::uint64_t real = 0, estimate = 0;
      for (int object = 0; object < 20; ++object)
        estimate += merge_replicas(scattered(code, percent, random, real)).used_blocks;
      EXPECT_NEAR(static_cast<double>(estimate) / static_cast<double>(real), 1, 0.06)
          << to_string(code) << ", " << percent << " %";
    }
}

}  // namespace usage_survey_test
}  // namespace sd::client
