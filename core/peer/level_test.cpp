// What nodes say to each other at level 1.
#include "core/base/format_list_test.hpp"
#include "core/base/source_directory_test.hpp"
#include "core/peer/message.hpp"

namespace sd::peer {
namespace level_test {

TEST(PeerLevels, TheFirstStaysAsItIs) {
  expect_promised(std::filesystem::path(source_directory()) / "core/peer/level1.txt",
                  FormatList::of(Message{}, first_level));
}

TEST(PeerLevels, TheFourthStaysAsItIs) {
  expect_promised(source_directory() + "/core/peer/level4.txt", FormatList::of(Message{}, 4));
}

TEST(PeerLevels, TheFifthStaysAsItIs) {
  expect_promised(source_directory() + "/core/peer/level5.txt", FormatList::of(Message{}, 5));
}

TEST(PeerLevels, WhatALaterOneBringsIsLeftOutBelowIt) {
  LeaseRequest request{1, 2, 3, {4}, 5};
  for (const Level level : {first_level, next_level}) {
    std::string bytes;
    encode(request, bytes, level);
    const auto all = std::as_bytes(std::span(bytes));
    FrameHeader header;
    EXPECT_EQ(decode_frame_header(all.first(frame_header_size), header, {first_level, next_level}), std::nullopt);
    Message message;
    ASSERT_EQ(decode(header, all.subspan(frame_header_size), {}, message), std::nullopt);
    EXPECT_EQ(std::get<LeaseRequest>(message).applied, level == first_level ? 0 : 5);
    EXPECT_EQ(decode_frame_header(all.first(frame_header_size), header).has_value(), level != first_level)
        << "a program says what it cannot read";
  }
}

TEST(PeerLevels, AReplyNamesItsShardAlthoughItsSenderLagsBehindTheLog) {
  std::string bytes;
  encode(GatewayReply{1, Status::ok, {}, 3}, bytes, 4);
  const auto all = std::as_bytes(std::span(bytes));
  FrameHeader header;
  ASSERT_EQ(decode_frame_header(all.first(frame_header_size), header), std::nullopt);
  Message message;
  ASSERT_EQ(decode(header, all.subspan(frame_header_size), {}, message), std::nullopt);
  EXPECT_EQ(std::get<GatewayReply>(message).shard, 3);
}

TEST(PeerLevels, AnIntroductionIsReadByEverybody) {
  Hello hello{1, 0, 2, 3, Endpoint::v4(10, 0, 0, 1, 7000), {4}, {}, 9, {7, 11}};
  std::string bytes;
  encode(hello, bytes, 9);
  const auto all = std::as_bytes(std::span(bytes));
  FrameHeader header;
  ASSERT_EQ(decode_frame_header(all.first(frame_header_size), header), std::nullopt);
  Message message;
  ASSERT_EQ(decode(header, all.subspan(frame_header_size), {}, message), std::nullopt);
  EXPECT_EQ(std::get<Hello>(message).level, 9);
  EXPECT_EQ(std::get<Hello>(message).can, (Levels{7, 11}));
}

}  // namespace level_test
}  // namespace sd::peer
