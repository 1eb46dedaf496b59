#include "core/keeper/kept_writes.hpp"

#include <gtest/gtest.h>

#include <cstring>

#include "core/base/random.hpp"

namespace sd::keeper {
namespace kept_writes_test {

constexpr std::size_t size = 64;
constexpr char untouched = '.';

// What the changes make of a VDI, in which no byte may be written twice.
std::string replayed(const std::vector<IoRequest>& changes) {
  std::string bytes(size, untouched);
  for (const IoRequest& change : changes) {
    EXPECT_EQ(bytes.substr(change.offset, change.length), std::string(change.length, untouched));
    const std::string zeros(change.length, change.keep_allocated ? 'Z' : 'T');
    bytes.replace(change.offset, change.length, change.payload.empty() ? zeros : change.payload.front().text());
  }
  return bytes;
}

TEST(KeptWrites, AReplayHasTheNewestUnflushedContentsOfEachByte) {
  BufferPool pool;
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    KeptWrites kept;
    std::string expected(size, untouched);
    const std::uint64_t count = random.below(12), flushed = random.below(count + 1);
    for (std::uint64_t i = 0; i < count; ++i) {
      IoRequest change;
      change.offset = random.below(size);
      change.length = 1 + random.below(size - change.offset);
      change.kind = random.below(3) == 0 ? IoRequest::Kind::zero : IoRequest::Kind::write;
      change.keep_allocated = random.below(2) == 0;
      change.fua = random.below(4) == 0;
      std::string bytes(change.length, change.keep_allocated ? 'Z' : 'T');
      if (change.kind == IoRequest::Kind::write) {
        for (char& each : bytes) each = static_cast<char>('a' + random.below(26));
        change.payload.push_back(pool.copy_of(std::as_bytes(std::span(bytes))));
      }
      expected.replace(change.offset, change.length, change.fua ? std::string(change.length, untouched) : bytes);
      kept.add(0, change);
      if (i + 1 != flushed) continue;
      kept.drop(kept.mark());
      expected.assign(size, untouched);
    }
    const std::uint64_t end = random.below(2) == 0 ? size : random.below(size);
    expected.replace(end, size - end, size - end, untouched);
    ASSERT_EQ(replayed(kept.to_replay(end)), expected) << round;
    kept.drop(kept.mark());
    ASSERT_EQ(kept.bytes(), 0u);
  }
}

TEST(KeptWrites, AReplaySkipsOnlyTheSectorsThatHaveAFailedWrite) {
  BufferPool pool;
  const auto sectors = [&](std::string_view letters) {
    std::string bytes;
    for (const char letter : letters) bytes.append(512, letter);
    return Payload{pool.copy_of(std::as_bytes(std::span(bytes)))};
  };
  const auto write = [&](std::uint64_t sector, std::string_view letters) {
    IoRequest change;
    change.kind = IoRequest::Kind::write;
    change.offset = 512 * sector;
    change.length = 512 * letters.size();
    change.payload = sectors(letters);
    return change;
  };
  KeptWrites kept;
  const auto replay_after_reading = [&](std::string_view found) {
    EXPECT_EQ(kept.to_read(4096).size(), 1U);
    kept.on_read(0, sectors(found));
    std::string letters = "....";
    for (const IoRequest& change : kept.to_replay(4096))
      letters.replace(change.offset / 512, change.length / 512, change.length / 512, change.payload.front().text()[0]);
    return letters;
  };
  IoRequest first = write(0, "aaaa"), failed = write(0, "bbb"), elsewhere = write(6, "x"), later = write(2, "c");
  kept.add(0, first);
  kept.add_failed(0, failed);
  kept.add_failed(0, elsewhere);
  kept.add(0, later);
  EXPECT_EQ(replay_after_reading("bab"), ".aca");
  EXPECT_EQ(replay_after_reading("zzz"), "aaca") << "a second power loss has taken the failed write too";
}

TEST(KeptWrites, AFlushDropsOnlyWhatWasAcknowledgedBeforeIt) {
  KeptWrites kept;
  const auto trim = [&](std::uint64_t offset) {
    IoRequest change;
    change.kind = IoRequest::Kind::zero;
    change.offset = offset;
    change.length = 1;
    kept.add(offset, change);
    return kept.mark();
  };
  const std::uint64_t first = trim(0), second = trim(1);
  trim(2);
  kept.drop(second);
  kept.drop(first);  // its reply was overtaken
  EXPECT_EQ(replayed(kept.to_replay(size)).substr(0, 4), "..T.");
  EXPECT_EQ(kept.oldest(), 2u);
}

}  // namespace kept_writes_test
}  // namespace sd::keeper
