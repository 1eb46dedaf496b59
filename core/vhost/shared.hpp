// Access to memory that another process uses at the same time.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace sd::vhost {

inline bool is_aligned(const std::byte* at, std::size_t alignment) {
  return reinterpret_cast<std::uintptr_t>(at) % alignment == 0;
}

// `at` must be aligned for T. Stores become visible in program order, also if this process is killed between them.
template <typename T>
T load(std::byte* at) {
  return std::atomic_ref(*reinterpret_cast<T*>(at)).load(std::memory_order_acquire);
}
template <typename T>
void store(std::byte* at, T value) {
  std::atomic_ref(*reinterpret_cast<T*>(at)).store(value, std::memory_order_release);
}

// A private copy. The fence keeps the compiler from reading the original again after the copy was validated.
template <typename T>
T copy_once(const std::byte* at) {
  T value;
  std::memcpy(&value, at, sizeof value);
  std::atomic_signal_fence(std::memory_order_seq_cst);
  return value;
}

}  // namespace sd::vhost
