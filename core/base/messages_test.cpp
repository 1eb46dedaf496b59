// docs/messages/ has every message of a log at warning or above, and every complaint of `dog`, and none that is gone.
//
// A message is what stands between quotation marks in the call that writes it; `…` is put where something else is
// inserted. What is handed on from elsewhere has no words of its own there, and is found where it was made. Of a call
// that chooses between two messages, one has to be on the page.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/source_tree_test.hpp"

namespace sd {
namespace messages_test {

constexpr std::string_view gap = "…";

struct Message {
  std::string where, text;
};

std::string unescaped(std::string_view literal) {
  std::string text;
  for (std::size_t i = 0; i < literal.size(); ++i) {
    if (literal[i] == '\\' && ++i < literal.size() && literal[i] == 'n')
      text += ' ';
    else
      text += literal[i];
  }
  return text;
}

// What fmt puts something else in place of.
std::string without_placeholders(std::string_view words) {
  std::string text;
  while (!words.empty()) {
    const std::size_t open = std::min(words.find('{'), words.size()), close = words.find('}', open);
    text += words.substr(0, open);
    if (close == words.npos) return text.append(words.substr(open));
    text += gap;
    words.remove_prefix(close + 1);
  }
  return text;
}

bool is_part_of_name(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_'; }

// Passes over a comment or a character; false if there is none.
bool skip(const std::string& text, std::size_t& at) {
  if (text.compare(at, 2, "//") == 0) {
    at = std::min(text.find('\n', at), text.size());
    return true;
  }
  if (text[at] != '\'' || (at > 0 && is_part_of_name(text[at - 1]))) return false;
  at = std::min(text.find('\'', at + (text[at + 1] == '\\' ? 3 : 2)), text.size()) + 1;
  return true;
}

// The words of all literals from there to the end of the call or statement, or of the file.
std::string words_from(const std::string& text, std::size_t at, bool to_the_end = false) {
  std::string words;
  bool adjacent = false;
  for (int depth = 1; at < text.size() && (to_the_end || depth > 0);) {
    if (skip(text, at)) continue;
    const char c = text[at++];
    if (c == '"') {
      const std::size_t begin = at;
      while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2 : 1;
      if (!adjacent && !words.empty()) words += gap;
      words += unescaped(std::string_view(text).substr(begin, at - begin));
      adjacent = true;
      ++at;
      continue;
    }
    if (c == ';' && depth == 1 && !to_the_end) break;
    if (c == '(' || c == '{' || c == '[') ++depth;
    if (c == ')' || c == '}' || c == ']') --depth;
    if (c != ' ' && c != '\n') adjacent = false;
  }
  return without_placeholders(words);
}

std::vector<std::string> parts_of(std::string_view message) {
  std::vector<std::string> parts;
  while (!message.empty()) {
    const std::size_t end = std::min(message.find(gap), message.size());
    if (end > 0) parts.emplace_back(message.substr(0, end));
    message.remove_prefix(std::min(end + gap.size(), message.size()));
  }
  return parts;
}

// The parts of `message` are there, in that order.
bool says(std::string_view text, std::string_view message) {
  std::size_t at = 0;
  for (const std::string& part : parts_of(message)) {
    at = text.find(part, at);
    if (at == text.npos) return false;
    at += part.size();
  }
  return true;
}

std::size_t letters(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, [](char c) { return c >= 'a' && c <= 'z'; }));
}

struct Rule {
  std::string_view folder, call;  // what the words follow
};

constexpr std::array rules = {
    Rule{"", ".warning("},
    Rule{"", ".error("},
    Rule{"", "Level::warning,"},
    Rule{"", "Level::error,"},
    Rule{"core/", "notice("},
    Rule{"core/", "notices.push_back("},
    Rule{"core/", "wait_for_members("},
    Rule{"core/admin/", "fail("},
    Rule{"core/control/", "fail("},
    Rule{"core/node/", "fail("},
    Rule{"core/node/", "why = "},
    Rule{"core/peer/", "why = "},
    Rule{"core/raft/", "fail("},
    Rule{"core/store/", "context_.fail("},
    Rule{"runtime/", "complain_of_seed("},
    Rule{"runtime/backup/", "CommandError("},
    Rule{"runtime/bucket/", "CommandError("},
    Rule{"apps/dog/", "CommandError("},
    Rule{"apps/dog/", "Unreachable("},
};

// Who has used `dog` wrongly is told what to write instead, and needs no page for that.
constexpr std::string_view wrong_usage = "exit_code::usage";

bool is_product(const SourceFile& file) {
  for (const char* helper : {"_test.", "/test_", "golden_world", "store_bench", "memory_disk", "apps/sheepsim/"})
    if (file.path.find(helper) != file.path.npos) return false;
  return file.top() == "core" || file.top() == "runtime" || file.top() == "apps";
}

std::vector<Message> written_messages() {
  std::vector<Message> messages;
  for (const SourceFile& file : source_files()) {
    if (!is_product(file)) continue;
    const std::string text = file.text();
    for (const Rule& rule : rules) {
      if (!file.path.starts_with(rule.folder)) continue;
      for (std::size_t at = text.find(rule.call); at != text.npos; at = text.find(rule.call, at)) {
        const auto line = 1 + std::count(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(at), '\n');
        const bool whole = !is_part_of_name(rule.call.front()) || at == 0 || !is_part_of_name(text[at - 1]);
        at += rule.call.size();
        const std::size_t first = std::min(text.find_first_not_of(" \n", at), text.size());
        if (!whole || text.compare(first, wrong_usage.size(), wrong_usage) == 0) continue;
        const std::string words = words_from(text, at);
        if (letters(words) >= 10) messages.push_back({file.path + ":" + std::to_string(line), words});
      }
    }
  }
  return messages;
}

// The first column of every table, a message in each pair of backticks.
std::vector<Message> described_messages() {
  std::vector<Message> messages;
  for (const auto& page : std::filesystem::directory_iterator(source_directory() + "/docs/messages")) {
    const auto lines = lines_of(page.path());
    for (std::size_t i = 0; i < lines.size(); ++i) {
      if (!lines[i].starts_with("| ")) continue;
      const std::string_view cell = std::string_view(lines[i]).substr(0, lines[i].find(" | "));
      for (std::size_t open = cell.find('`'); open != cell.npos;) {
        const std::size_t close = cell.find('`', open + 1);
        if (close == cell.npos) break;
        messages.push_back({"docs/messages/" + page.path().filename().string() + ":" + std::to_string(i + 1),
                            std::string(cell.substr(open + 1, close - open - 1))});
        open = cell.find('`', close + 1);
      }
    }
  }
  return messages;
}

TEST(Messages, TheTestReadsThemAsTheyAre) {
  const std::string call =
      "fmt::format(\"{} is \\\"no\\\" file; \"  // isn't it?\n  \"it was\", '\"') + \" moved\"); more(\"\");";
  EXPECT_EQ(words_from(call, 0), "… is \"no\" file; it was… moved");
  EXPECT_TRUE(says("object … has lost its metadata", "object … has lost …"));
  EXPECT_FALSE(says("object … has lost its metadata", "has lost … object"));
  EXPECT_GT(written_messages().size(), 150u);
  EXPECT_GT(described_messages().size(), 150u);
  for (const Message& one : described_messages()) EXPECT_GE(letters(one.text), 6u) << one.where << " fits anything";
}

TEST(Messages, EachIsOnItsPage) {
  const auto described = described_messages();
  for (const Message& written : written_messages())
    EXPECT_TRUE(std::ranges::any_of(described, [&](const Message& one) { return says(written.text, one.text); }))
        << written.where << ": docs/messages/ has no line for\n  " << written.text;
}

TEST(Messages, ThePageHasNoneThatIsGone) {
  std::vector<std::string> words;
  for (const SourceFile& file : source_files())
    if (is_product(file)) words.push_back(words_from(file.text(), 0, true));
  for (const Message& described : described_messages())
    EXPECT_TRUE(std::ranges::any_of(words, [&](const std::string& text) { return says(text, described.text); }))
        << described.where << ": nobody says '" << described.text << "'";
}

}  // namespace messages_test
}  // namespace sd
