// The bytes that travel with a message: a few slices, one after the other.
#pragma once
#include <algorithm>
#include <boost/container/small_vector.hpp>

#include "core/base/slice.hpp"

namespace sd {

using Payload = boost::container::small_vector<Slice, 2>;

inline std::size_t total_size(const Payload& payload) {
  std::size_t size = 0;
  for (const Slice& slice : payload) size += slice.size();
  return size;
}

// A range of the bytes, without a copy. It is shorter if the payload ends first.
inline Payload part_of(const Payload& payload, std::size_t offset, std::size_t length) {
  Payload part;
  for (const Slice& slice : payload) {
    const std::size_t skipped = std::min(offset, slice.size());
    const std::size_t taken = std::min(length, slice.size() - skipped);
    if (taken > 0) part.push_back(slice.part(skipped, taken));
    offset -= skipped;
    length -= taken;
  }
  return part;
}

// One slice with all the bytes: the payload's own if it has but one, else a copy.
inline Slice joined(const Payload& payload, BufferPool& pool) {
  if (payload.empty()) return {};
  if (payload.size() == 1) return payload.front();
  Slice whole = pool.allocate(total_size(payload));
  std::byte* at = whole.mutable_data();
  for (const Slice& slice : payload) {
    std::memcpy(at, slice.data(), slice.size());
    at += slice.size();
  }
  return whole;
}

}  // namespace sd
