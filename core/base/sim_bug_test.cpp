// A planted bug proves something only if a seed or a test notices it, and a regression test only if it can fail.
#include "core/base/sim_bug_list.hpp"

#include <gtest/gtest.h>

#include <set>

#include "core/base/source_tree_test.hpp"

namespace sd {
namespace sim_bug_test {

std::set<std::string> bugs_named_in(const std::string& text) {
  static const std::regex name("SimBug::(\\w+)");
  std::set<std::string> names;
  for (std::sregex_iterator at(text.begin(), text.end(), name), end; at != end; ++at) names.insert((*at)[1]);
  return names;
}

TEST(SimBugs, EachHasSteeringWordsOrATestThatPlantsIt) {
  std::set<std::string> planted;
  for (const SourceFile& file : source_files())
    if (file.is_test() || file.path == "apps/sheepsim/steering.cpp" || file.path == "proptests/services/main.cpp")
      planted.merge(bugs_named_in(file.text()));
  for (const SimBugInfo& bug : sim_bugs)
    EXPECT_TRUE(planted.contains(std::string(bug.name)))
        << "plant " << bug.name << " in a test, or give it steering words in apps/sheepsim/steering.cpp";
}

// Any change of timing turns a saved run into another one, which passes with or without the fix.
TEST(SimBugs, NoSavedRunStandsInForARegressionTest) {
  const auto folder = std::filesystem::path(source_directory()) / "sim/regressions";
  EXPECT_TRUE(!std::filesystem::exists(folder) || std::filesystem::is_empty(folder))
      << "add a planted bug that undoes the fix instead: see docs/design/simulation.md#regression-tests";
}

TEST(SimBugs, InTheCodeAreThoseOfTheListAndHaveValuesOfTheirOwn) {
  std::set<std::string> listed, used;
  std::set<SimBug> values{SimBug::count};
  for (const SimBugInfo& bug : sim_bugs) {
    listed.emplace(bug.name);
    EXPECT_TRUE(values.insert(bug.id).second) << "rename " << bug.name;
  }
  constexpr std::string_view macro = "SD_BUG(";
  for (const SourceFile& file : source_files()) {
    if (file.path.starts_with("core/base/sim_bug")) continue;
    const std::string text = file.text();
    for (std::size_t at = 0; (at = text.find(macro, at)) != text.npos;) {
      at += macro.size();
      used.insert(text.substr(at, text.find(')', at) - at));
    }
  }
  for (const std::string& bug : used) EXPECT_TRUE(listed.contains(bug)) << bug << " is not in the list";
  for (const std::string& bug : listed) EXPECT_TRUE(used.contains(bug)) << bug << " is not planted";
}

TEST(SimBugs, AreInTheTableOfPromises) {
  SourceFile page{"sim/planted_bugs.md", lines_of(std::filesystem::path(source_directory()) / "sim/planted_bugs.md")};
  const std::string text = page.text();
  for (const SimBugInfo& bug : sim_bugs)
    EXPECT_NE(text.find("`" + std::string(bug.name) + "`"), text.npos)
        << page.path << " does not say which promise is broken by " << bug.name << ": " << bug.what;
}

}  // namespace sim_bug_test
}  // namespace sd
