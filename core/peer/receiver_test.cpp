#include "core/peer/receiver.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

namespace sd::peer {
namespace receiver_test {

constexpr std::size_t mb = 1u << 20;

std::string bytes_of(const Message& message) {
  std::string bytes;
  encode(message, bytes);
  if (const Payload* payload = payload_of(message))
    for (const Slice& slice : *payload) bytes += slice.text();
  return bytes;
}

std::vector<Message> receive(Receiver& receiver, std::string_view bytes, std::size_t step = SIZE_MAX) {
  std::vector<Message> got;
  while (!bytes.empty() && !receiver.error()) {
    const auto to = receiver.buffer();
    const std::size_t n = std::min({to.size(), bytes.size(), step});
    std::memcpy(to.data(), bytes.data(), n);
    bytes.remove_prefix(n);
    receiver.received(n);
    while (auto message = receiver.next()) got.push_back(std::move(*message));
  }
  return got;
}

Message write(BufferPool& pool, std::size_t size) {
  ObjectRequest request;
  request.payload.push_back(pool.zeros(size));
  return request;
}

TEST(Receiver, BetweenFramesItHoldsNothing) {
  BufferPool source, pool;
  Receiver receiver(pool);
  const std::string frames = bytes_of(Hello{}) + bytes_of(write(source, 100'000)) + bytes_of(LeaseRequest{});
  for (const std::size_t step : {std::size_t{7}, std::size_t{4096}, SIZE_MAX}) {
    EXPECT_EQ(receive(receiver, frames, step).size(), 3u);
    EXPECT_EQ(pool.outstanding(), 0u);
  }
}

TEST(Receiver, AStrangerCostsLittle) {
  BufferPool pool;
  Receiver receiver(pool);
  receive(receiver, bytes_of(Hello{}).substr(0, 30));
  EXPECT_LE(pool.outstanding_bytes(), 1024u);
}

// The sender asks again. What comes behind is heard: it may be what makes room.
TEST(Receiver, APayloadThatThereIsNoRoomForIsDroppedAndTheRestIsHeard) {
  BufferPool source, pool(0, 2 * mb);
  Receiver receiver(pool);
  receive(receiver, bytes_of(Hello{}));
  Slice others = pool.allocate(2 * mb);
  const std::string frames =
      bytes_of(write(source, mb)) + bytes_of(LeaseRequest{}) + bytes_of(write(source, 4096)) + bytes_of(LeaseRequest{});
  for (const std::size_t step : {std::size_t{11}, std::size_t{4096}, std::size_t{100'000}, SIZE_MAX}) {
    const auto got = receive(receiver, frames, step);
    ASSERT_EQ(got.size(), 2u) << step;
    EXPECT_TRUE(std::holds_alternative<LeaseRequest>(got[0]));
    EXPECT_LE(pool.outstanding_bytes(), 2 * mb + 64 * 1024);
  }
  EXPECT_EQ(receiver.dropped(), 8u);
  others = {};
  EXPECT_EQ(receive(receiver, frames).size(), 4u);
}

}  // namespace receiver_test
}  // namespace sd::peer
