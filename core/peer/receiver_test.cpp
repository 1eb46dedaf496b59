#include "core/peer/receiver.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "core/peer/link.hpp"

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

// A large write, then a small one. A lease request is queued whenever the socket has taken what was committed.
std::string interleaved(BufferPool& pool, const std::string& data, Level level) {
  constexpr std::size_t ahead = 50'000;
  OutLink link(pool);
  const auto put = [&](const Message& message) {
    std::string encoded;
    encode(message, encoded, level);
    link.put(encoded, payload_of(message), payload_of(message) != nullptr, ahead, level);
  };
  ObjectRequest large;
  large.payload.push_back(pool.copy_of(data));
  put(large);
  put(write(pool, 512));
  std::string bytes;
  for (link.fill(ahead); !link.queue.empty(); link.fill(ahead)) {
    put(LeaseRequest{});
    link.queue.peek(SIZE_MAX,
                    [&](auto part) { bytes.append(reinterpret_cast<const char*>(part.data()), part.size()); });
    link.queue.consume(link.queue.size());
  }
  EXPECT_EQ(link.appended, bytes.size());
  return bytes;
}

std::string counting_bytes(std::size_t size) {
  std::string data(size, 0);
  for (std::size_t i = 0; i < size; ++i) data[i] = static_cast<char>(i % 251);
  return data;
}

TEST(Receiver, ControlPassesBetweenThePartsOfALargeFrame) {
  BufferPool source, pool;
  Receiver receiver(pool);
  receive(receiver, bytes_of(Hello{}));
  const std::string data = counting_bytes(mb), bytes = interleaved(source, data, parts_level);
  for (const std::size_t step : {std::size_t{13}, std::size_t{4096}, std::size_t{100'028}, SIZE_MAX}) {
    {
      const auto got = receive(receiver, bytes, step);
      ASSERT_EQ(got.size(), 13u) << step;
      for (std::size_t i = 0; i < 10; ++i) EXPECT_TRUE(std::holds_alternative<LeaseRequest>(got[i]));
      EXPECT_TRUE(payload_of(got[10])->front().text() == data);
      EXPECT_EQ(total_size(*payload_of(got[11])), 512u);
    }
    EXPECT_EQ(pool.outstanding(), 0u);
  }
}

TEST(Receiver, OlderLevelsGetWholeFrames) {
  BufferPool source, pool;
  Receiver receiver(pool, {first_level, 4});
  receive(receiver, bytes_of(Hello{}));
  const auto got = receive(receiver, interleaved(source, counting_bytes(mb), 4));
  ASSERT_EQ(got.size(), 4u);
  EXPECT_EQ(total_size(*payload_of(got[0])), mb);
}

TEST(Receiver, AFrameInPartsIsDroppedIfMemoryIsShort) {
  BufferPool source, pool(0, 2 * mb);
  Receiver receiver(pool);
  receive(receiver, bytes_of(Hello{}));
  const Slice others = pool.allocate(mb);
  EXPECT_EQ(receive(receiver, interleaved(source, counting_bytes(mb), parts_level)).size(), 12u);
  EXPECT_EQ(receiver.dropped(), 1u);
}

TEST(Receiver, BadPartsEndTheConnection) {
  BufferPool source, pool;
  const auto part = [](std::size_t size, Level level) {
    const auto header = part_header(size, level);
    return std::string(reinterpret_cast<const char*>(header.data()), header.size());
  };
  const auto error_of = [&](const std::string& bytes) {
    Receiver receiver(pool);
    receive(receiver, bytes);
    return receiver.error();
  };
  const std::string hello = bytes_of(Hello{});
  EXPECT_EQ(error_of(part(10, parts_level)), FrameError::not_introduced);
  EXPECT_EQ(error_of(hello + part(10, 4)), FrameError::malformed);
  EXPECT_EQ(error_of(hello + part(100, parts_level) + part(10, parts_level)), FrameError::malformed);
  std::string damaged = hello + interleaved(source, counting_bytes(mb), parts_level);
  damaged[mb / 2] ^= 1;
  EXPECT_EQ(error_of(damaged), FrameError::bad_checksum);
}

}  // namespace receiver_test
}  // namespace sd::peer
