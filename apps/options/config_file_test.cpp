#include "apps/options/config_file.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace sd::options::config_file_test {

using testing::HasSubstr;
using testing::StartsWith;

// "LINE:NAME<VALUE><VALUE> ...", or "error LINE: MESSAGE".
std::string parsed(std::string_view text) {
  const auto settings = parse_config(text);
  if (!settings) return fmt::format("error {}: {}", settings.error().line, settings.error().message);
  std::string out;
  for (const Setting& setting : *settings) {
    out += fmt::format("{}{}:{}", out.empty() ? "" : " ", setting.line, setting.name);
    for (const std::string& value : setting.values) out += "<" + value + ">";
    if (setting.ambiguous_comment) out += "?";
  }
  return out;
}

TEST(ConfigFile, ReadsWhatEditorsSave) {
  for (const char* text : {"a = 1\nb = x\n", "\ufeffa = 1\r\nb = x\r\n", "a=1\rb=x", "\ta\u00a0= 1 \n\ufeff'b' = \"x\"",
                           "a = 1 # caf\xe9\nb = 'x'#comment\n; comment\n\n", "a = [1]\nb = 'x' ; comment"})
    EXPECT_EQ(parsed(text), "1:a<1> 2:b<x>") << text;
  EXPECT_EQ(parsed(""), "");
}

TEST(ConfigFile, KeepsRepeatedNamesAndSections) {
  EXPECT_EQ(parsed("a = 1\nb\na = 2\n[x.y] # comment\na = 3"), "1:a<1> 2:b 3:a<2> 5:x.y.a<3>");
}

TEST(ConfigFile, QuotesProtectEverythingInside) {
  EXPECT_EQ(parsed(R"(a = 'notify --channel "#ops"' # comment)"), R"(1:a<notify --channel "#ops">)");
  EXPECT_EQ(parsed(R"(a = "x#1, [y]; z = ")"), "1:a<x#1, [y]; z = >");
  EXPECT_EQ(parsed(R"(a = '"$A" "$B"')"), R"(1:a<"$A" "$B">)");
  EXPECT_EQ(parsed(R"(a = "say \"hi\"")"), R"(1:a<say "hi">)");
}

TEST(ConfigFile, ReadsWhatEarlierReleasesPrinted) {
  EXPECT_EQ(parsed(R"(a = "printf '%s\n' \$X \\")"), R"(1:a<printf '%s\n' \$X \\>)");
  EXPECT_EQ(parsed(R"(a = 'sh -c 'echo "x"'')"), R"(1:a<sh -c 'echo "x"'>)");
}

TEST(ConfigFile, TripleQuotesAreToml) {
  EXPECT_EQ(parsed("a = \"\"\"\nx\\t\\\"\"\"\"\nb = '''\\n\n#'''\nc"), "1:a<x\t\"> 3:b<\\n\n#> 5:c");
}

TEST(ConfigFile, ReadsListsInEveryForm) {
  for (const char* text : {"a = x y", "a = x,y", "a = x, y,", "a = [x, y]", "a = 'x' \"y\"", "a = [x,\ny]",
                           "a = [ # ]\n 'x', # 'z',\n\n 'y',\n] # comment"})
    EXPECT_EQ(parsed(text), "1:a<x><y>") << text;
  EXPECT_EQ(parsed("a = [/my  disk, /b[1]]"), "1:a</my  disk></b[1]>");
  EXPECT_EQ(parsed("a = x,,y"), "1:a<x><><y>");
  EXPECT_EQ(parsed("a = [::1]:7000\nb = [[::1]:1, [::2]]"), "1:a<[::1]:7000> 2:b<[::1]:1><[::2]>");
}

TEST(ConfigFile, MarksCommentsThatCouldBePartOfTheValue) {
  EXPECT_EQ(parsed("a = /disk#1\nb = sync ; reboot\nc = 'x';y\nd = /disk #1"),
            "1:a</disk>? 2:b<sync>? 3:c<x>? 4:d</disk>");
}

TEST(ConfigFile, AnErrorNamesItsLine) {
  for (const char* line : {"a = \"x", "a = x\"", "a = [x\nb = 1", "a = [x\nb = [y]", "a = [x] y", "a = [[x]]", "a: 1",
                           "= 1", "[a", "[a] b = 1", "a = {b = 1}", "a = “x”", "a = /my disk", "a = \x1b", "a = 'x'y",
                           "a = \"say \"#ops\"\"", "a = '''x", "a = \"\"\"\\q\"\"\"", "a = \"\"\"\\u0000\"\"\""})
    EXPECT_THAT(parsed(std::string("\r\n") + line),
                StartsWith(std::string_view(line).ends_with("[y]") ? "error 3" : "error 2"))
        << line;
  EXPECT_THAT(parsed({"\xff\xfe\x61\0", 4}), HasSubstr("UTF-16"));
}

TEST(ConfigFile, KeepsItsLimits) {
  EXPECT_EQ(parsed(std::string(max_config_bytes, '#')), "");
  EXPECT_THAT(parsed(std::string(max_config_bytes + 1, '#')), HasSubstr("larger than 1 MiB"));
  EXPECT_THAT(read_config("/dev/zero").error().message, HasSubstr("larger than 1 MiB"));
  EXPECT_THAT(parsed("a = " + std::string(500'000, '[')), HasSubstr("cannot be nested"));
  EXPECT_THAT(parsed(std::string(max_config_name + 1, '.') + " = 1"), HasSubstr("longer than 256"));
  EXPECT_TRUE(parse_config("a = " + std::string(max_config_items - 1, ',')));
  EXPECT_THAT(parsed("a = " + std::string(max_config_items, ',')), HasSubstr("more than 4096"));
}

TEST(ConfigFile, EveryPrintedValueIsReadBack) {
  const std::string alphabet = "\"'\\# ,\n[a";
  std::vector<std::string> values{""};
  for (std::size_t i = 0; values[i].size() < 4; ++i)
    for (const char c : alphabet) values.push_back(values[i] + c);
  for (const std::string& value : values) {
    const std::string literal = config_literal(value);
    ASSERT_EQ(parsed(fmt::format("a = [{0}, {0}]", literal)), fmt::format("1:a<{0}><{0}>", value)) << literal;
    ASSERT_EQ(parsed("a = " + literal), "1:a<" + value + ">") << literal;
  }
}

}  // namespace sd::options::config_file_test
