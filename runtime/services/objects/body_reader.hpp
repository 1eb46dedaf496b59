// Reads a body from any catalog, and verifies it against its rows before it returns a byte of a block.
#pragma once
#include <deque>

#include "core/services/http/digest.hpp"
#include "runtime/services/objects/bodies.hpp"

namespace sd::http {

// A range of the bytes that the extents describe.
std::vector<Extent> cut_extents(std::span<const Extent> extents, ByteRange range);

// Local extents must be pinned while this reads.
class BodyReader {
 public:
  BodyReader(ObjectStore& store, std::vector<Extent> extents);

  // The next bytes, valid until the next call; empty at the end. Throws Unavailable.
  std::span<const std::byte> next(Fiber& fiber);

 private:
  struct Transfer {
    Extent wanted;
    std::uint64_t begin = 0;  // in the piece, of `data`
    std::optional<services::Vdi::Data> data{};
    services::Signal finished{};
  };
  void start_next();
  std::span<const std::byte> verified(const Transfer& transfer);

  ObjectStore& store_;
  std::vector<Extent> extents_;
  std::size_t next_ = 0;
  std::deque<std::shared_ptr<Transfer>> queue_;
  std::shared_ptr<Transfer> current_;
  // A body without checksums is verified by its ETag, before its last bytes are returned, if all of it is read.
  std::map<std::int64_t, std::uint64_t> wanted_of_content_;
  std::optional<Digest> md5_;
  std::uint64_t hashed_ = 0;
};

}  // namespace sd::http
