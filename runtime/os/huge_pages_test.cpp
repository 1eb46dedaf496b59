#include "runtime/os/huge_pages.hpp"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <algorithm>
#include <set>
#include <thread>

#include "core/base/random.hpp"

namespace sd::runtime {
namespace huge_pages_test {

bool is_mapped(const std::byte* at) {
  unsigned char resident = 0;
  at -= reinterpret_cast<std::uintptr_t>(at) % static_cast<std::uintptr_t>(::getpagesize());
  return ::mincore(const_cast<std::byte*>(at), 1, &resident) == 0;
}

// Each page of a block is marked when it is taken, and still has the mark when it is dropped.
void use(BufferPool& pool, std::uint64_t seed) {
  Random random(seed);
  std::vector<std::pair<Slice, std::byte>> held(1500);
  for (int step = 0; step < 10'000; ++step) {
    auto& [slice, mark] = held[random.below(held.size())];
    for (std::size_t at = 0; at < slice.size(); at += 4096) ASSERT_EQ(slice.data()[at], mark) << "step " << step;
    slice = pool.allocate(random.below(100) > 0 ? 4096 : 4096u << random.below(11));
    mark = static_cast<std::byte>(random.next());
    ASSERT_EQ(reinterpret_cast<std::uintptr_t>(slice.data()) % 4096, 0u);
    for (std::size_t at = 0; at < slice.size(); at += 4096) slice.mutable_data()[at] = mark;
  }
}

TEST(HugePages, BlocksDoNotOverlapWhateverThreadTakesThem) {
  HugePages pages;
  BufferPool pool(1u << 20, SIZE_MAX, &pages);
  const std::jthread other(use, std::ref(pool), 1);
  use(pool, 2);
}

TEST(HugePages, LargeBlocksShareAPageAndGoBackOneByOne) {
  constexpr std::size_t half = HugePages::page / 2;
  HugePages pages;
  std::byte* const first = pages.take(half);
  std::byte* const second = pages.take(half);
  EXPECT_EQ(reinterpret_cast<std::uintptr_t>(first) % HugePages::page, 0u);
  EXPECT_EQ(second, first + half);
  pages.give_back(first, half);
  EXPECT_FALSE(is_mapped(first));
  EXPECT_TRUE(is_mapped(second));
  pages.give_back(second, half);
}

TEST(HugePages, PagesOfSmallBlocksGoBackButForOne) {
  constexpr std::size_t per_page = HugePages::page / HugePages::small;
  HugePages pages;
  std::vector<std::byte*> blocks;
  for (std::size_t i = 0; i < 3 * per_page; ++i) blocks.push_back(pages.take(HugePages::small));
  EXPECT_EQ(std::set(blocks.begin(), blocks.end()).size(), blocks.size());
  for (std::byte* block : blocks) pages.give_back(block, HugePages::small);
  EXPECT_EQ(std::ranges::count_if(blocks, is_mapped), std::ptrdiff_t{per_page});
}

}  // namespace huge_pages_test
}  // namespace sd::runtime
