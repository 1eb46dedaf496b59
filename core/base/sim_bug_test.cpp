// A planted bug proves something only if a run or a test notices it. Runs of `sheepsim --bugs` say so themselves; this
// looks after those that are left to tests or to `servicesim --bugs`, and after the document.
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

TEST(SimBugs, ThatAreLeftToTestsAreEachPlantedByOne) {
  std::set<std::string> left, planted;
  for (const SourceFile& file : source_files()) {
    const std::string text = file.text();
    if (file.is_test() || file.path == "proptests/services/main.cpp") planted.merge(bugs_named_in(text));
    if (file.path != "apps/sheepsim/planted_bugs.cpp") continue;
    const std::size_t begin = text.find("of_scenarios[] = {");
    ASSERT_NE(begin, text.npos);
    left = bugs_named_in(text.substr(begin, text.find("};", begin) - begin));
  }
  EXPECT_GT(left.size(), 20u);
  for (const std::string& bug : left) EXPECT_TRUE(planted.contains(bug)) << bug;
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
