// The writes that turn one version of an object into another.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/volume/layer.hpp"

namespace sd::mirror {

// Some blocks of an object. The others are zeros.
class SparseObject {
 public:
  void add(std::uint32_t offset, std::string bytes);  // `offset` is that of a block
  std::string_view block(std::uint32_t offset) const;
  // Of these blocks within the first `length` bytes, as client::MirrorDigestBlocks gives it.
  std::string digest(const Blocks& blocks, std::uint64_t length) const;

 private:
  std::map<std::uint32_t, std::string> runs_;  // of whole blocks
};

struct Delta {
  struct Write {  // as in client::MirrorWrite
    std::uint8_t extents = 0;
    std::string data;
  };
  std::vector<Write> writes;
  Blocks written;
  std::uint64_t changed_bytes = 0;
};

// Compares these blocks within the first `length` bytes. Without `before` they all count as changed. A write carries
// at most `max_bytes` of blocks, or one block.
Delta delta_of(const SparseObject* before, const SparseObject& after, const Blocks& blocks, std::uint64_t length,
               std::size_t max_bytes);

}  // namespace sd::mirror
