#include "core/vdi_jobs/lossy_copy.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/ec/geometry.hpp"

namespace sd {

namespace lossy_copy {
// A drive's read error may pass, so the passes before the mark all read.
constexpr std::uint32_t marking_pass = 3, writing_pass = marking_pass + 1;
constexpr std::uint32_t max_reads = 256, max_writes = 16;
constexpr std::size_t block = limits::block_size;

IoRequest request_for(IoRequest::Kind kind, std::uint64_t offset, std::uint64_t length) {
  IoRequest request;
  request.kind = kind;
  request.offset = offset;
  request.length = length;
  return request;
}
}  // namespace lossy_copy

LossyCopy::LossyCopy(BufferPool& pool, std::uint32_t size, Redundancy target)
    : pool_(pool), size_(size), target_(target), data_(pool.zeros(limits::object_size)) {
  for (std::size_t at = 0; at < size; at += lossy_copy::block) lost_.set(at / lossy_copy::block);
}

std::optional<IoRequest> LossyCopy::next() {
  using namespace lossy_copy;
  while (pass_ <= writing_pass && in_flight_ < (pass_ < marking_pass ? max_reads : max_writes)) {
    if (position_ == limits::blocks_per_object) {
      if (in_flight_ > 0) break;
      position_ = 0;
      ++pass_;
    } else if (auto request = request_at(position_++)) {
      ++in_flight_;
      return request;
    }
  }
  return std::nullopt;
}

std::optional<IoRequest> LossyCopy::request_at(std::uint32_t position) const {
  if (pass_ < lossy_copy::marking_pass) return read_of(position);
  if (pass_ == lossy_copy::writing_pass) return target_.coded() ? row_of(position) : write_of(position);
  if (position > 0 || lost_.none() || SD_BUG(convert_lost_to_zeros)) return std::nullopt;
  return lossy_copy::request_for(IoRequest::Kind::lose, 0, limits::object_size);
}

Status LossyCopy::on_done(std::uint64_t offset, Status status, const Payload& payload) {
  --in_flight_;
  if (pass_ >= lossy_copy::marking_pass) return status;
  if (status != Status::ok) return status == Status::damaged ? Status::ok : status;
  if (pass_ > 0) return Status::io_error;  // then the other errors may pass too
  const Slice bytes = joined(payload, pool_);
  std::memcpy(data_.mutable_data() + offset, bytes.data(), std::min(bytes.size(), lossy_copy::block));
  lost_.reset(offset / lossy_copy::block);
  return Status::ok;
}

std::optional<IoRequest> LossyCopy::read_of(std::uint32_t block) const {
  if (!lost_.test(block)) return std::nullopt;
  const std::uint32_t offset = block * limits::block_size;
  return lossy_copy::request_for(IoRequest::Kind::read, offset, std::min(limits::block_size, size_ - offset));
}

std::optional<IoRequest> LossyCopy::write_of(std::uint32_t block) const {
  if (lost_.test(block)) return std::nullopt;
  Slice bytes = data_.part(block * lossy_copy::block, lossy_copy::block);
  const bool hole = is_zero(bytes.bytes());
  IoRequest request = lossy_copy::request_for(hole ? IoRequest::Kind::zero : IoRequest::Kind::write,
                                              block * lossy_copy::block, lossy_copy::block);
  if (!hole) request.payload.push_back(std::move(bytes));
  return request;
}

std::optional<IoRequest> LossyCopy::row_of(std::uint32_t row) const {
  using lossy_copy::block;
  const ec::Geometry geometry(target_);
  const std::size_t in_strip = row * block;
  if (in_strip >= geometry.strip_size()) return std::nullopt;
  const std::size_t first = in_strip / geometry.unit() * geometry.stripe() + in_strip % geometry.unit();
  IoRequest request = lossy_copy::request_for(IoRequest::Kind::put_row, first, block);
  Slice blocks = pool_.zeros(target_.data * block);
  bool any = false;
  for (std::size_t strip = 0; strip < target_.data; ++strip) {
    const std::size_t place = first + strip * geometry.unit();
    if (place < limits::object_size) {  // the rest is padding
      if (lost_.test(place / block)) continue;
      std::memcpy(blocks.mutable_data() + strip * block, data_.data() + place, block);
      any = true;
    }
    request.row_strips |= static_cast<std::uint16_t>(1u << strip);
  }
  if (!any) return std::nullopt;
  request.payload.push_back(std::move(blocks));
  return request;
}

}  // namespace sd
