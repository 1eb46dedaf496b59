#include "core/base/slice.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>

#include "core/base/assert.hpp"

namespace sd {

namespace {

// Blocks come in powers of two, so a returned block fits a later request of about its size.
constexpr std::size_t smallest_block = 64;
constexpr std::size_t page = 4096;

std::uint32_t class_of(std::size_t size) {
  const std::size_t rounded = std::bit_ceil(size < smallest_block ? smallest_block : size);
  return static_cast<std::uint32_t>(std::countr_zero(rounded) - std::countr_zero(smallest_block));
}

// A lock for a few instructions: blocks may come back from another thread. The machines themselves never wait on it.
class SpinLock {
 public:
  void lock() {
    while (flag_.test_and_set(std::memory_order_acquire)) {
    }
  }
  void unlock() { flag_.clear(std::memory_order_release); }

 private:
  std::atomic_flag flag_;
};

}  // namespace

struct BufferPool::Impl {
  SpinLock lock;
  BlockSource* source = nullptr;
  std::array<detail::Block*, 40> free{};
  std::size_t keep_bytes = 0;
  std::size_t limit = SIZE_MAX;
  std::size_t kept_bytes = 0;
  std::array<std::size_t, 40> kept_of_class{};
  std::size_t outstanding = 0;
  std::size_t outstanding_bytes = 0;
  std::shared_ptr<std::atomic<std::size_t>> shared;  // the sum of `announced` over the pools that share the limit
  std::size_t announced = 0;

  // The outstanding bytes of those pools.
  std::size_t taken() {
    constexpr std::size_t step = 1u << 20;
    if (!shared) return outstanding_bytes;
    if (outstanding_bytes >= announced + step || outstanding_bytes + step <= announced)
      shared->fetch_add(outstanding_bytes - std::exchange(announced, outstanding_bytes), std::memory_order_relaxed);
    return shared->load(std::memory_order_relaxed) - announced + outstanding_bytes;
  }

  std::size_t read(const std::size_t& count) {
    lock.lock();
    const std::size_t value = count;
    lock.unlock();
    return value;
  }

  detail::Block* pop(std::size_t size_class) {
    detail::Block* block = free[size_class];
    free[size_class] = block->next_free;
    kept_bytes -= block->capacity;
    kept_of_class[size_class] -= block->capacity;
    return block;
  }

  // Makes room for one more unused block at the cost of the class that holds most, if that holds more than the block's
  // own: after many small blocks, large ones must find room too. Returns what to destroy, as a list.
  detail::Block* make_room(const detail::Block& wanted) {
    detail::Block* dropped = nullptr;
    while (kept_bytes + wanted.capacity > keep_bytes) {
      const auto most = static_cast<std::size_t>(std::ranges::max_element(kept_of_class) - kept_of_class.begin());
      if (kept_of_class[most] <= kept_of_class[wanted.size_class] + wanted.capacity) break;
      detail::Block* block = pop(most);
      block->next_free = dropped;
      dropped = block;
    }
    return dropped;
  }

  // Unused blocks that are one too many beside what is handed out, as a list.
  detail::Block* shrink() {
    detail::Block* dropped = nullptr;
    while (taken() + kept_bytes > limit && kept_bytes > 0) {
      detail::Block* block =
          pop(static_cast<std::size_t>(std::ranges::max_element(kept_of_class) - kept_of_class.begin()));
      block->next_free = dropped;
      dropped = block;
    }
    return dropped;
  }

  void destroy_all(detail::Block* list) {
    while (list) destroy(std::exchange(list, list->next_free));
  }

  bool is_of_source(std::size_t capacity) const { return source && source->has(capacity); }

  std::byte* new_memory(std::size_t capacity) {
    if (is_of_source(capacity)) return source->take(capacity);
    return static_cast<std::byte*>(std::aligned_alloc(capacity < page ? smallest_block : page, capacity));
  }

  void destroy(detail::Block* block) {
    if (is_of_source(block->capacity))
      source->give_back(block->memory, block->capacity);
    else
      std::free(block->memory);
    delete block;
  }
};

namespace detail {

void release(Block* block) {
  if (block->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  auto& impl = *block->pool->impl_;
  impl.lock.lock();
  --impl.outstanding;
  impl.outstanding_bytes -= block->capacity;
  detail::Block* dropped = impl.make_room(*block);
  const bool keep = impl.taken() + impl.kept_bytes + block->capacity <= impl.limit &&
                    impl.kept_bytes + block->capacity <= impl.keep_bytes;
  if (keep) {
    block->next_free = impl.free[block->size_class];
    impl.free[block->size_class] = block;
    impl.kept_bytes += block->capacity;
    impl.kept_of_class[block->size_class] += block->capacity;
  }
  impl.lock.unlock();
  if (!keep) impl.destroy(block);
  impl.destroy_all(dropped);
}

}  // namespace detail

BufferPool::BufferPool(std::size_t keep_bytes, std::size_t limit, BlockSource* source)
    : impl_(std::make_unique<Impl>()) {
  impl_->source = source;
  impl_->keep_bytes = keep_bytes;
  impl_->limit = limit;
}

BufferPool::~BufferPool() {
  SD_ASSERT(impl_->outstanding == 0, "every buffer is returned before its pool ends");
  for (auto* block : impl_->free) impl_->destroy_all(block);
}

void BufferPool::share_limit_with(BufferPool& first) {
  if (!first.impl_->shared) first.impl_->shared = std::make_shared<std::atomic<std::size_t>>(0);
  impl_->shared = first.impl_->shared;
}

Slice BufferPool::allocate(std::size_t size) {
  if (size == 0) return {};
  const std::uint32_t size_class = class_of(size);
  const std::size_t capacity = smallest_block << size_class;
  impl_->lock.lock();
  detail::Block* block = impl_->free[size_class] ? impl_->pop(size_class) : nullptr;
  ++impl_->outstanding;
  impl_->outstanding_bytes += capacity;
  detail::Block* dropped = impl_->shrink();
  impl_->lock.unlock();
  impl_->destroy_all(dropped);
  if (!block) {
    block = new detail::Block;
    block->size_class = size_class;
    block->capacity = capacity;
    block->pool = this;
    block->memory = impl_->new_memory(capacity);
    SD_ASSERT(block->memory != nullptr, "memory is available for a bounded number of buffers");
  }
  block->next_free = nullptr;
  block->references.store(1, std::memory_order_relaxed);
  Slice slice;
  slice.block_ = block;
  slice.at_ = block->memory;
  slice.size_ = size;
  return slice;
}

Slice BufferPool::copy_of(std::span<const std::byte> bytes) {
  Slice slice = allocate(bytes.size());
  if (!bytes.empty()) std::memcpy(slice.mutable_data(), bytes.data(), bytes.size());
  return slice;
}

Slice BufferPool::copy_of(std::string_view text) { return copy_of(std::as_bytes(std::span(text.data(), text.size()))); }

Slice BufferPool::zeros(std::size_t size) {
  Slice slice = allocate(size);
  if (size > 0) std::memset(slice.mutable_data(), 0, size);
  return slice;
}

bool BufferPool::has_room(std::size_t size) const {
  const std::size_t taken = outstanding_bytes();
  return taken <= impl_->limit && size <= impl_->limit - taken;
}

std::size_t BufferPool::outstanding() const { return impl_->read(impl_->outstanding); }

std::size_t BufferPool::outstanding_bytes() const {
  impl_->lock.lock();
  const std::size_t bytes = impl_->taken();
  impl_->lock.unlock();
  return bytes;
}

}  // namespace sd
