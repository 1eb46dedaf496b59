// Payload bytes: reference-counted, pooled, and passed along by slices instead of copies.
//
// A BufferPool hands out blocks whose memory starts on a 4 KB boundary, so that a payload received from the network can
// go to a disk opened with O_DIRECT as it is. When the last slice of a block is gone the block returns to its pool; in
// steady state nothing is allocated. The counts are atomic, so a slice may be dropped on another thread than the one
// that made it; a pool itself may be used from one thread at a time only, except for the return of blocks.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "core/base/assert.hpp"

namespace sd {

class BufferPool;

namespace detail {
struct Block {
  std::atomic<std::uint32_t> references{0};
  std::uint32_t size_class = 0;
  std::size_t capacity = 0;
  std::byte* memory = nullptr;
  BufferPool* pool = nullptr;
  Block* next_free = nullptr;
};
void release(Block* block);
}  // namespace detail

// A range of a block. Copying a slice shares the bytes. An empty slice holds no block.
class Slice {
 public:
  Slice() = default;
  Slice(const Slice& other) : block_(other.block_), at_(other.at_), size_(other.size_) {
    if (block_) block_->references.fetch_add(1, std::memory_order_relaxed);
  }
  Slice(Slice&& other) noexcept
      : block_(std::exchange(other.block_, nullptr)),
        at_(std::exchange(other.at_, nullptr)),
        size_(std::exchange(other.size_, 0)) {}
  Slice& operator=(Slice other) noexcept {
    std::swap(block_, other.block_);
    std::swap(at_, other.at_);
    std::swap(size_, other.size_);
    return *this;
  }
  ~Slice() {
    if (block_) detail::release(block_);
  }

  const std::byte* data() const { return at_; }
  // Only for the maker of the bytes, before the slice is shared.
  std::byte* mutable_data() { return at_; }
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  std::span<const std::byte> bytes() const { return {at_, size_}; }
  std::string_view text() const { return {reinterpret_cast<const char*>(at_), size_}; }

  // The part [offset, offset + size), which must lie inside; shares the block.
  Slice part(std::size_t offset, std::size_t size) const {
    SD_ASSERT(offset <= size_ && size <= size_ - offset, "a part lies inside its slice");
    Slice result = *this;
    result.at_ += offset;
    result.size_ = size;
    return result;
  }
  Slice from(std::size_t offset) const { return part(offset, size_ - offset); }
  void shrink(std::size_t size) {
    SD_ASSERT(size <= size_, "a slice only shrinks");
    size_ = size;
  }

 private:
  friend class BufferPool;
  detail::Block* block_ = nullptr;
  std::byte* at_ = nullptr;
  std::size_t size_ = 0;
};

// Where a pool gets blocks, if not from the heap. Any thread may call. Sizes are powers of two.
class BlockSource {
 public:
  virtual bool has(std::size_t size) const = 0;  // always the same for one size
  // Starts on a 4 KB boundary. Null: there is no memory.
  virtual std::byte* take(std::size_t size) = 0;
  virtual void give_back(std::byte* block, std::size_t size) = 0;

 protected:
  ~BlockSource() = default;
};

class BufferPool {
 public:
  // Keeps at most this many bytes of unused blocks for reuse; more are given back to the system. `limit` is for
  // `has_room`, and with blocks handed out, unused ones never take more. `source` must outlive the pool.
  explicit BufferPool(std::size_t keep_bytes = 32u << 20, std::size_t limit = SIZE_MAX, BlockSource* source = nullptr);
  ~BufferPool();  // every slice must be gone
  BufferPool(const BufferPool&) = delete;
  BufferPool& operator=(const BufferPool&) = delete;

  // From now on the blocks of each count towards the limit of both, and of all others that share with `first`. Each
  // learns of the others in steps of 1 MB, so their threads rarely touch the same memory. Call it before they start.
  void share_limit_with(BufferPool& first);

  // Uninitialised bytes, starting on a 4 KB boundary (64 bytes for sizes below 4 KB). size 0 gives an empty slice.
  Slice allocate(std::size_t size);
  Slice copy_of(std::span<const std::byte> bytes);
  Slice copy_of(std::string_view text);
  Slice zeros(std::size_t size);

  // Whether so much more may be taken by whoever can do without. `allocate` itself never refuses: what has begun is
  // carried through, and those who begin have bounds of their own.
  bool has_room(std::size_t size) const;

  // Blocks handed out and not yet returned; 0 once everything is cleaned up (the leak check of the tests).
  std::size_t outstanding() const;
  std::size_t outstanding_bytes() const;  // including those of the pools that share the limit

 private:
  friend void detail::release(detail::Block*);
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd
