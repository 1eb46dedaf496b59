// Payload buffers from transparent huge pages (madvise(2), MADV_HUGEPAGE), where the system has them.
// A megabyte is then one piece for a direct write instead of 256, and the processor seldom walks its page tables.
//
// Large blocks are cut from a page one after the other, and each is unmapped by itself; the kernel splits such a page
// when it needs the memory. Blocks of 4 KB have pages of their own, which go back when they are empty. On the heap each
// would take 8 KB, to be aligned.
#pragma once
#include <cstdint>
#include <map>
#include <mutex>
#include <span>
#include <vector>

#include "core/base/slice.hpp"

namespace sd::runtime {

class HugePages final : public BlockSource {
 public:
  static constexpr std::size_t page = 2u << 20, small = 4096, least_large = 128u << 10;

  ~HugePages();  // every block must be back
  bool has(std::size_t size) const override { return size == small || size >= least_large; }
  std::byte* take(std::size_t size) override;
  void give_back(std::byte* block, std::size_t size) override;

 private:
  std::byte* take_small();
  void give_back_small(std::byte* block);

  std::mutex mutex_;
  std::span<std::byte> rest_;                                // of the page that large blocks are cut from
  std::map<std::byte*, std::vector<std::uint16_t>> unused_;  // numbers of small blocks, by page; none is empty
};

}  // namespace sd::runtime
