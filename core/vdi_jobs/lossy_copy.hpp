// Copies an object with lost blocks for a conversion (docs/design/lost-data.md): reads it block by block, marks the
// target lost as a whole, and then writes what could be read.
#pragma once
#include <bitset>
#include <optional>

#include "core/base/redundancy.hpp"
#include "core/volume/io.hpp"

namespace sd {

class LossyCopy {
 public:
  // `size`: the bytes of the object that lie inside the VDI.
  LossyCopy(BufferPool& pool, std::uint32_t size, Redundancy target);

  // Reads are for the source, other requests for the target. Offsets are within the object. The copy is complete when
  // there is no next request and none is in flight.
  std::optional<IoRequest> next();
  // Returns ok, or why the copy has failed.
  Status on_done(std::uint64_t offset, Status status, const Payload& payload);
  std::size_t lost_blocks() const { return lost_.count(); }

 private:
  std::optional<IoRequest> read_of(std::uint32_t block) const;
  std::optional<IoRequest> write_of(std::uint32_t block) const;
  std::optional<IoRequest> row_of(std::uint32_t row) const;
  std::optional<IoRequest> request_at(std::uint32_t position) const;

  BufferPool& pool_;
  std::uint32_t size_;
  Redundancy target_;
  Slice data_;
  std::bitset<limits::blocks_per_object> lost_;
  std::uint32_t pass_ = 0, position_ = 0, in_flight_ = 0;
};

}  // namespace sd
