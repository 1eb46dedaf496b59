#include "core/nbd/replies.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"

namespace sd::nbd {

namespace {
constexpr std::size_t zeros_size = 256u << 10;
}

void Replies::flush_scratch() {
  output_.append_copy(scratch_);
  scratch_.clear();
}

// Leaves the header in scratch_, for the caller to go on with.
void Replies::chunk_header(const Slot& slot, Chunk type, std::uint16_t flags, std::uint32_t length) {
  BigEndianWriter out(scratch_);
  out.u32(agreed_.extended ? extended_reply_magic : structured_reply_magic);
  out.u16(flags);
  out.u16(static_cast<std::uint16_t>(type));
  out.u64(slot.cookie);
  if (agreed_.extended) {
    out.u64(slot.offset);
    out.u64(length);
  } else {
    out.u32(length);
  }
}

void Replies::status(const Slot& slot, Error error, std::string_view message) {
  BigEndianWriter out(scratch_);
  if (!agreed_.structured) {
    out.u32(simple_reply_magic);
    out.u32(static_cast<std::uint32_t>(error));
    out.u64(slot.cookie);
  } else if (error == Error::ok) {
    chunk_header(slot, Chunk::none, chunk_done, 0);
  } else {
    chunk_header(slot, Chunk::error, chunk_done, static_cast<std::uint32_t>(6 + message.size()));
    out.u32(static_cast<std::uint32_t>(error));
    out.u16(static_cast<std::uint16_t>(message.size()));
    out.raw(message);
  }
  flush_scratch();
}

void Replies::keepalive() {
  chunk_header({}, Chunk::keepalive, 0, 0);
  flush_scratch();
}

void Replies::put_zeros(std::uint64_t size) {
  if (zeros_.empty()) zeros_ = pool_.zeros(zeros_size);
  while (size > 0) {
    const std::size_t n = std::min<std::uint64_t>(size, zeros_size);
    output_.append(zeros_.part(0, n));
    size -= n;
  }
}

void Replies::data_header(const Slot& slot, std::uint64_t offset, std::uint32_t length, bool last) {
  BigEndianWriter out(scratch_);
  if (agreed_.structured) {
    chunk_header(slot, Chunk::offset_data, last ? chunk_done : 0, 8 + length);
    out.u64(offset);
  } else {
    out.u32(simple_reply_magic);
    out.u32(0);
    out.u64(slot.cookie);
  }
  flush_scratch();
}

void Replies::hole_chunk(const Slot& slot, std::uint64_t offset, std::uint32_t length, bool last) {
  chunk_header(slot, Chunk::offset_hole, last ? chunk_done : 0, 12);
  BigEndianWriter out(scratch_);
  out.u64(offset);
  out.u32(length);
  flush_scratch();
}

void Replies::read(const Slot& slot, std::span<const Slice> data) {
  if (data.empty()) {
    const ReadPart hole{.data = {}, .zeros = slot.length};
    return read(slot, std::span(&hole, 1));
  }
  std::uint64_t total = 0;
  for (const auto& slice : data) total += slice.size();
  SD_ASSERT(total == slot.length, "the answer to a read is as long as was asked for");
  data_header(slot, slot.offset, slot.length, true);
  for (const auto& slice : data) output_.append(slice);
}

void Replies::read(const Slot& slot, std::span<const ReadPart> parts) {
  std::uint64_t total = 0, zeros = 0;
  for (const auto& part : parts) {
    SD_ASSERT(part.data.empty() || part.zeros == 0, "a part of a read is either data or a hole");
    total += part.data.size() + part.zeros;
    zeros += part.zeros;
  }
  SD_ASSERT(total == slot.length, "the answer to a read is as long as was asked for");
  if (!agreed_.structured || (slot.one_chunk && zeros > 0 && zeros < total)) {
    data_header(slot, slot.offset, slot.length, true);
    for (const auto& part : parts) part.data.empty() ? put_zeros(part.zeros) : output_.append(part.data);
    return;
  }
  // One chunk for each run of parts of one kind.
  std::uint64_t at = slot.offset;
  for (std::size_t i = 0; i < parts.size();) {
    const bool hole = parts[i].zeros > 0;
    std::size_t end = i;
    std::uint32_t length = 0;
    for (; end < parts.size() && (parts[end].zeros > 0) == hole; ++end)
      length += hole ? parts[end].zeros : static_cast<std::uint32_t>(parts[end].data.size());
    if (length > 0) {
      const bool last = at + length == slot.offset + slot.length;
      if (hole) {
        hole_chunk(slot, at, length, last);
      } else {
        data_header(slot, at, length, last);
        for (; i < end; ++i) output_.append(parts[i].data);
      }
    }
    at += length;
    i = end;
  }
}

// A chunk for each context that the client has selected.
void Replies::blocks(const Slot& slot, std::span<const Extent> extents, std::span<const Extent> changes,
                     std::span<const Extent> depths) {
  const Extent allocated{.length = slot.length, .flags = 0}, changed{.length = slot.length, .flags = state_changed};
  const Extent own{.length = slot.length, .flags = 1};
  if (extents.empty()) extents = std::span(&allocated, 1);
  if (changes.empty()) changes = std::span(&changed, 1);
  if (depths.empty()) depths = std::span(&own, 1);
  unsigned left = agreed_.contexts();
  if (agreed_.tells_allocation) extents_chunk(slot, allocation_context_id, extents, --left == 0);
  if (agreed_.tells_changes) extents_chunk(slot, changes_context_id, changes, --left == 0);
  if (agreed_.tells_depth) extents_chunk(slot, depth_context_id, depths, --left == 0);
}

void Replies::extents_chunk(const Slot& slot, std::uint32_t context, std::span<const Extent> extents, bool last) {
  // Descriptors are written in place into a pooled buffer, large enough for all of them unmerged.
  const std::size_t most = slot.one_chunk ? 1 : max_extents_per_reply;
  const std::size_t size = agreed_.extent_size();
  Slice body = pool_.allocate(std::min(most, extents.size()) * size);
  std::size_t count = 0;
  std::uint32_t left = slot.length;
  Extent current;
  const auto put = [&] {
    const std::uint32_t words[2] = {swap_unless(current.length, std::endian::big),
                                    swap_unless(current.flags, std::endian::big)};
    const std::uint32_t wide[4] = {0, words[0], 0, words[1]};
    std::memcpy(body.mutable_data() + count++ * size, agreed_.extended ? &wide[0] : &words[0], size);
  };
  for (const auto& extent : extents) {
    if (extent.length == 0 || left == 0) continue;
    const std::uint32_t length = std::min(extent.length, left);
    if (current.length > 0 && current.flags == extent.flags) {
      current.length += length;
    } else {
      if (current.length > 0) {
        if (count + 1 == most) break;
        put();
      }
      current = {.length = length, .flags = extent.flags};
    }
    left -= length;
  }
  SD_ASSERT(current.length > 0, "the answer to a block status request covers something");
  put();
  body.shrink(count * size);

  chunk_header(slot, agreed_.extended ? Chunk::block_status_extended : Chunk::block_status, last ? chunk_done : 0,
               static_cast<std::uint32_t>((agreed_.extended ? 8 : 4) + body.size()));
  BigEndianWriter out(scratch_);
  out.u32(context);
  if (agreed_.extended) out.u32(static_cast<std::uint32_t>(count));
  flush_scratch();
  output_.append(std::move(body));
}

}  // namespace sd::nbd
