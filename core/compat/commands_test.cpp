#include "core/compat/commands.hpp"

#include "core/base/format_list_test.hpp"
#include "core/base/source_directory_test.hpp"
#include "core/cluster/state.hpp"
#include "core/compat/released_commands.hpp"

namespace sd::compat {
namespace commands_test {

using namespace cluster;

std::string tagged(const Command& command) { return encode_command(command, tagged_level).value(); }

TEST(ReleasedCommands, OfTheFirstLevelStayAsTheyAre) {
  expect_promised(source_directory() + "/core/compat/level1.txt",
                  FormatList::of(released_commands::Body{}, first_level));
}

TEST(ReleasedCommands, AndTheStateOfTheFourthLevelStayAsTheyAre) {
  expect_promised(source_directory() + "/core/compat/level4.txt",
                  "state:" + FormatList::of_record<State>(4) + "\n" + FormatList::of(released_commands::Body{}, 4));
}

TEST(ReleasedCommands, EachComesBackFromItsTaggedForm) {
  released_commands::Body body;
  for (std::uint8_t kind = 0; body.emplace(kind); ++kind) {
    std::string bytes = static_cast<char>(kind) + std::string(24, 'x');
    Writer w(bytes);
    body.visit([&](const auto& each) { write_fields(w, each); });
    const auto command = decode_command(bytes, 4);
    ASSERT_TRUE(command) << int{kind};
    EXPECT_FALSE(decode_command(bytes.substr(0, bytes.size() - 1)));
    EXPECT_FALSE(decode_command(bytes + "xx"));
    EXPECT_FALSE(decode_command(tagged(*command), 4));
    EXPECT_EQ(encode_command(decode_command(tagged(*command)).value(), 4), bytes) << int{kind};
  }
}

TEST(ReleasedCommands, DropNoField) {
  for (const CommandBody& body :
       {CommandBody(SetVdi{{}, {.is_protected = true, .pin = 2}}), CommandBody(MarkJournals{})}) {
    EXPECT_FALSE(encode_command({1, 2, 3, body}, 4));
    EXPECT_TRUE(encode_command({1, 2, 3, body}, tagged_level));
  }
}

TEST(TaggedCommands, WithAnUnknownFieldOrKindAreRefused) {
  EXPECT_EQ(tagged({0, 0, 0, MarkClean{5}}), "\xff\x20\x09\x2a\x02\x08\x05");
  EXPECT_FALSE(decode_command("\xff\x20\x09\x2a\x04\x08\x05\x10\x01"));
  EXPECT_FALSE(decode_command("\xff\x20\xff\x01"));
  EXPECT_FALSE(decode_command("\xff"));
}

TEST(TaggedCommands, AManifestThatFitsAtLevel4StillFits) {
  BeginTransfer begin;
  begin.manifest.vdis.emplace_back().attributes.assign(6000, {{"k"}, {"v"}});
  EXPECT_LE(tagged({0, 0, 0, begin}).size(), limits::max_command);
  EXPECT_TRUE(decode_command(tagged({0, 0, 0, begin})));
}

}  // namespace commands_test
}  // namespace sd::compat
