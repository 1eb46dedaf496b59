#include "core/wire/record.hpp"

#include <gtest/gtest.h>

namespace sd::wire {
namespace record_test {

using namespace std::string_literals;

struct Item {
  std::uint8_t value = 0;
  friend bool operator==(const Item&, const Item&) = default;
  static void fields(auto& r, auto& f) { f(r.value); }
};
struct Older {
  std::uint32_t id = 7;
  std::string name = {};
  std::vector<Item> items = {};
  std::vector<std::uint32_t> numbers = {};
  friend bool operator==(const Older&, const Older&) = default;
  static void fields(auto& r, auto& f) {
    f(r.id, r.name, r.items);
    f.list(r.numbers, 3);
  }
};
struct Newer : Older {
  std::optional<bool> flag = {};
  static void tagged_fields(auto& r, auto& f) { f.at(9)(r.flag); }
};
struct Tree {
  std::vector<Tree> children;
  static void fields(auto& r, auto& f) { f(r.children); }
};

template <typename Record = Older>
Problem problem_of(std::string_view bytes, Decoding decoding = {}) {
  Record record;
  return read(bytes, record, decoding);
}
Older decoded(std::string_view bytes, Decoding decoding = {}) {
  Older record;
  EXPECT_EQ(read(bytes, record, decoding), Problem::none);
  return record;
}

TEST(Record, HasTheEncodingOfProtobuf) {
  const Older record{300, "vm", {{5}, {}}, {0, 1}};
  const std::string bytes = "\x08\xac\x02\x12\x02vm\x1a\x02\x08\x05\x1a\x00\x20\x00\x20\x01"s;
  EXPECT_EQ(to_bytes(record), bytes);
  EXPECT_EQ(decoded(bytes), record);
}

TEST(Record, TakesAnyOrderAndPackedIntegers) {
  EXPECT_EQ(decoded("\x20\x09\x12\x01x\x22\x03\x01\xac\x02\x08\x01"), (Older{1, "x", {}, {9, 1, 300}}));
}

TEST(Record, AnAbsentFieldIsZeroWhateverItsInitializer) {
  EXPECT_EQ(to_bytes(Older{0}), "");
  EXPECT_EQ(decoded("").id, 0u);
}

TEST(Record, AnOlderReaderRefusesANewFieldOnlyIfItIsSet) {
  EXPECT_EQ(problem_of(to_bytes(Newer{})), Problem::none);
  const std::string bytes = to_bytes(Newer{{}, false});
  EXPECT_EQ(problem_of(bytes), Problem::unknown_field);
  Newer newer;
  EXPECT_EQ(read(bytes, newer), Problem::none);
  EXPECT_EQ(newer.flag, false);
}

TEST(Record, UnknownFieldsOfAnyTypeAndDepthCanBeIgnored) {
  const std::string nested = "\x1a\x04\x08\x05\x10\x01";
  EXPECT_EQ(problem_of(nested), Problem::unknown_field);
  EXPECT_EQ(decoded(nested + "\x2dwxyz\x31stuvwxyz\x3a\x01x", {.ignores_unknown = true}), (Older{0, "", {{5}}}));
}

TEST(Record, NamesWhatIsWrong) {
  for (const std::string& bytes :
       {"\x08"s, "\x12\x05x"s, "\x00\x00"s, "\x0b"s, "\x0a\x00"s, "\x10\x01"s, "\x08\x01\x08\x02"s, "\x22\x01\x80"s})
    EXPECT_EQ(problem_of(bytes), Problem::malformed) << ::testing::PrintToString(bytes);
  EXPECT_EQ(problem_of("\x1a\x03\x08\x80\x02"), Problem::out_of_range);
  EXPECT_EQ(problem_of("\x12\x01\xff"), Problem::not_utf8);
  EXPECT_EQ(problem_of("\x22\x04\x01\x02\x03\x04"), Problem::too_long);
  EXPECT_EQ(problem_of(to_bytes(Older{1, std::string(max_string + 1, 'x')})), Problem::too_long);
}

TEST(Record, BoundsNestingAndTheNumberOfFields) {
  Tree tree;
  for (int depth = 1; depth < 16; ++depth) tree = Tree{{tree}};
  EXPECT_EQ(problem_of<Tree>(to_bytes(tree), {.fields_left = 15}), Problem::none);
  EXPECT_EQ(problem_of<Tree>(to_bytes(tree), {.fields_left = 14}), Problem::too_complex);
  EXPECT_EQ(problem_of<Tree>(to_bytes(Tree{{tree}})), Problem::too_complex);
}

}  // namespace record_test
}  // namespace sd::wire
