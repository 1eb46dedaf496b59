#include "apps/options/value_rule.hpp"

#include <gtest/gtest.h>

namespace sd::options::value_rule_test {

void expect(const ValueRule& rule, const std::string& result, std::initializer_list<const char*> spellings) {
  for (const char* text : spellings) EXPECT_EQ(normalize(rule, text).value_or("refused"), result) << text;
}

TEST(ValueRule, SizesBecomeMebibytes) {
  const ValueRule size{Kind::integer, Unit::mebibytes};
  expect(size, "2048", {"2048", "2G", "2 GiB", "2.0 gb", "2048M", "2_048", " 2048\r"});
  expect(size, "2253", {"2.2G"});
  expect(size, "refused", {"2X", "2 048", "2048.0", "-2G", "2s", "G", "99999999999P"});
}

TEST(ValueRule, DurationsBecomeTheUnitOfTheOption) {
  const ValueRule seconds{Kind::integer, Unit::seconds};
  expect(seconds, "90", {"90", "90s", "90 Seconds", "1.5m", "1m30s", "1 min 30 s", "90000ms"});
  expect(seconds, "refused", {"500ms", "1m30", "1 5s", "s", "-5s", "2G", "999999999999d", "1.5"});
  expect({Kind::integer, Unit::milliseconds}, "3000", {"3000", "3s"});
  expect({Kind::integer, Unit::microseconds}, "1000", {"1ms"});
  expect({Kind::real, Unit::seconds}, "0.5", {"0.5", "500ms"});
}

TEST(ValueRule, ALeadingZeroNeverChangesANumber) {
  expect({Kind::integer}, "7", {"007", "+7", "0b111", "0o7"});
  expect({Kind::integer}, "9", {"09"});
  expect({Kind::integer}, "0", {"0", "00"});
  expect({Kind::integer}, "0x10", {"0x10"});
  expect({Kind::integer}, "refused", {"010", "07000", "7k", "rack1"});
}

TEST(ValueRule, FlagsAreTrueOrFalse) {
  expect({Kind::flag}, "true", {"true", "True", "YES", "on", "1", "enabled"});
  expect({Kind::flag}, "false", {"false", "FALSE", "no", "Off", "0"});
  expect({Kind::flag}, "refused", {"{}", "1x", "0.5", "maybe"});
}

TEST(ValueRule, OnlyTextKeepsItsCaseAndSpaces) {
  expect({.kind = Kind::choice, .words = {"info", "warning"}}, "warning", {"WARNING", "warn", " Warn "});
  expect({.kind = Kind::integer, .words = {"auto"}}, "auto", {"Auto"});
  expect({Kind::names}, "A,b:1", {"A, b:1", "A b:1", " A,,b:1,"});
  expect({Kind::names}, "", {",", " "});
  expect({Kind::text}, " A, b", {" A, b"});
}

}  // namespace sd::options::value_rule_test
