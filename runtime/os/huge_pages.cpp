#include "runtime/os/huge_pages.hpp"

#include <sys/mman.h>

namespace sd::runtime {

namespace {

void unmap(std::span<std::byte> bytes) {
  if (!bytes.empty()) ::munmap(bytes.data(), bytes.size());
}

// Whole huge pages. Older kernels do not align a mapping, so more is asked for and the ends are cut off.
std::byte* map_huge(std::size_t size) {
  constexpr std::size_t page = HugePages::page;
  void* const mapped = ::mmap(nullptr, size + page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  const std::span all(static_cast<std::byte*>(mapped), size + page);
  const std::size_t before = -reinterpret_cast<std::uintptr_t>(mapped) % page;
  unmap(all.first(before));
  unmap(all.subspan(before + size));
  ::madvise(all.data() + before, size, MADV_HUGEPAGE);
  return all.data() + before;
}

}  // namespace

HugePages::~HugePages() {
  unmap(rest_);
  for (const auto& [start, numbers] : unused_) unmap({start, page});
}

std::byte* HugePages::take(std::size_t size) {
  if (size >= page) return map_huge(size);
  const std::scoped_lock lock(mutex_);
  if (size == small) return take_small();
  if (rest_.size() < size) {
    std::byte* const fresh = map_huge(page);
    if (!fresh) return nullptr;
    unmap(std::exchange(rest_, {fresh, page}));
  }
  return std::exchange(rest_, rest_.subspan(size)).data();
}

void HugePages::give_back(std::byte* block, std::size_t size) {
  if (size != small) return unmap({block, size});
  const std::scoped_lock lock(mutex_);
  give_back_small(block);
}

// Always from the lowest page, so that the others can become empty.
std::byte* HugePages::take_small() {
  if (unused_.empty()) {
    std::byte* const fresh = map_huge(page);
    if (!fresh) return nullptr;
    for (std::uint16_t number = page / small; number-- > 0;) unused_[fresh].push_back(number);
  }
  auto& [start, numbers] = *unused_.begin();
  std::byte* const block = start + numbers.back() * small;
  numbers.pop_back();
  if (numbers.empty()) unused_.erase(unused_.begin());
  return block;
}

// One page stays, empty or not: a single block that comes and goes must not cost a page each time.
void HugePages::give_back_small(std::byte* block) {
  const std::size_t offset = reinterpret_cast<std::uintptr_t>(block) % page;
  std::byte* const start = block - offset;
  auto& numbers = unused_[start];
  numbers.push_back(static_cast<std::uint16_t>(offset / small));
  if (numbers.size() < page / small || unused_.size() == 1) return;
  unused_.erase(start);
  unmap({start, page});
}

}  // namespace sd::runtime
