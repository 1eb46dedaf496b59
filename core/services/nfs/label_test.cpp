#include "core/services/nfs/label.hpp"

#include <gtest/gtest.h>

namespace sd::nfs {
namespace label_test {

TEST(NfsLabel, TheCatalogSurvivesARewriteByAnEarlierRelease) {
  Label placed;
  placed.id = 77;
  placed.catalog = 15;
  const std::string stored = encode(placed);
  Label seen;  // by a release that knows only the id
  seen.id = Reader(std::as_bytes(std::span(stored)).subspan(8)).u64();
  const std::string rewritten = encode(seen);
  EXPECT_EQ(decode_label(std::as_bytes(std::span(rewritten))), placed);
}

TEST(Label, OnlyDisksOfLabelsAreFileSystems) {
  for (const char* name : {"home", "a.b", "home@monday"}) {
    EXPECT_EQ(filesystem_on(disk_of(name)), name);
    EXPECT_FALSE(filesystem_on(data_disk_of(name)));
    EXPECT_FALSE(filesystem_on(disk_of(name) + "@backup"));
  }
  for (const char* disk : {"home", ".fs.", ".fs..catalog", ".fs.a+b", ".fs..snapshot.a"})
    EXPECT_FALSE(filesystem_on(disk)) << disk;
}

TEST(Label, AnAnswerFitsItsBlockAndCountsOnlyIfWhole) {
  const Answer answer{6, std::vector(100, std::string(1000, 'x'))};
  std::string disk = encode(Label{}) + encode(Used{}) + encode_request(7) + encode(answer);
  const auto read = [&] { return decode_blocks(std::as_bytes(std::span(disk))).value(); };
  EXPECT_EQ(read().answer.request, 6u);
  EXPECT_FALSE(read().answer.problems.empty());
  disk[answer_offset + 100] ^= 1;
  EXPECT_EQ(read().answer.request, 0u);
  EXPECT_EQ(read().request, 7u);
}

}  // namespace label_test
}  // namespace sd::nfs
