#include "apps/options/command_line.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>

namespace sd::options::command_line_test {

using testing::ElementsAre;
using testing::HasSubstr;

struct Program {
  Program() {
    line.option("WORDS", words);
    line.option("-p,--port", port, "Where").show_default().range(1, 100);
    line.option("--weight", weight).range_or(1, 9, "auto");
    line.option("--seed", seeds).split_at(',').one_at_a_time();
    line.configuration(check_only);
  }
  std::optional<int> run(std::vector<const char*> arguments) {
    arguments.insert(arguments.begin(), "lamb");
    testing::internal::CaptureStderr();
    const auto code =
        line.parse_configured(static_cast<int>(arguments.size()), const_cast<char**>(arguments.data()), [&] {
          if (port == 13) throw Misuse("--port", "is unlucky");
        });
    said = testing::internal::GetCapturedStderr();
    return code;
  }

  CommandLine line{"A program.", "lamb"};
  std::uint16_t port = 7;
  std::string weight, said;
  std::vector<std::string> words, seeds;
  bool check_only = false;
};

TEST(CommandLine, FillsWhatIsGivenAndLeavesTheRest) {
  Program p;
  EXPECT_EQ(p.run({"--weight", "auto", "--seed", "a,b", "c", "--check"}), std::nullopt);
  EXPECT_THAT(p.seeds, ElementsAre("a", "b"));
  EXPECT_THAT(p.words, ElementsAre("c"));
  EXPECT_TRUE(p.check_only);
  EXPECT_EQ(p.port, 7);
  EXPECT_TRUE(p.line.given("--weight"));
  EXPECT_FALSE(p.line.given("--port"));
  EXPECT_THAT(p.line.help(), testing::AnyOf(HasSubstr("[1 - 100]=7"), HasSubstr("[1 - 100] [7]")));
}

TEST(CommandLine, RefusesWhatIsOutOfRange) {
  EXPECT_EQ(Program().run({"-p", "101"}), exit_usage);
  EXPECT_EQ(Program().run({"--weight", "heavy"}), exit_usage);
}

TEST(CommandLine, AComplaintNamesTheVariableThatNobodySeesOnTheLine) {
  ::setenv("SHEEPDOG_LAMB_PORT", "13", 1);
  Program p;
  EXPECT_EQ(p.run({}), exit_usage);
  EXPECT_EQ(p.said, "lamb: --port: is unlucky (SHEEPDOG_LAMB_PORT is set); see lamb --help\n");
  EXPECT_EQ(Program().run({"-p", "14"}), std::nullopt) << "the line counts more";
  ::unsetenv("SHEEPDOG_LAMB_PORT");
}

}  // namespace sd::options::command_line_test
