// The bytes of replies to requests: simple ones, or chunks when structured replies or extended headers were agreed on.
#pragma once
#include <span>
#include <string>
#include <string_view>

#include "core/base/out_queue.hpp"
#include "core/nbd/effects.hpp"

namespace sd::nbd {

// What client and server have agreed on.
struct Agreement {
  bool structured = false;          // replies
  bool extended = false;            // headers; replies are structured then
  std::uint32_t minimum_block = 1;  // offsets and lengths are multiples of it
  bool block_size_told = false;
  bool keepalives = false;
  bool waits_for_space = false;
  bool resumes = false;
  std::uint64_t position = 0;                                                 // from which; 0: unknown
  bool tells_allocation = false, tells_changes = false, tells_depth = false;  // of blocks

  unsigned contexts() const { return unsigned{tells_allocation} + unsigned{tells_changes} + unsigned{tells_depth}; }
  std::size_t extent_size() const { return extended ? 16 : 8; }  // in a reply
};

// What a reply needs to know of its request.
struct Slot {
  Command command = Command::read;
  bool one_chunk = false;    // DF: one content chunk; REQ_ONE: one extent
  std::uint64_t cookie = 0;  // the client's handle
  std::uint64_t offset = 0;
  std::uint32_t length = 0;  // of a read or a block_status
  std::size_t cost = 0;      // its share of Session::in_flight_bytes()
};

class Replies {
 public:
  Replies(BufferPool& pool, OutQueue& output, const Agreement& agreed)
      : pool_(pool), output_(output), agreed_(agreed) {}

  void status(const Slot& slot, Error error, std::string_view message);
  void success(const Slot& slot) { status(slot, Error::ok, {}); }
  // As Session::reply and reply_parts are given it.
  void read(const Slot& slot, std::span<const Slice> data);
  void read(const Slot& slot, std::span<const ReadPart> parts);
  // As Session::reply_extents is given them.
  void blocks(const Slot& slot, std::span<const Extent> extents, std::span<const Extent> changes,
              std::span<const Extent> depths);
  void keepalive();

 private:
  void chunk_header(const Slot& slot, Chunk type, std::uint16_t flags, std::uint32_t length);
  void data_header(const Slot& slot, std::uint64_t offset, std::uint32_t length, bool last);
  void hole_chunk(const Slot& slot, std::uint64_t offset, std::uint32_t length, bool last);
  void extents_chunk(const Slot& slot, std::uint32_t context, std::span<const Extent> extents, bool last);
  void put_zeros(std::uint64_t size);
  void flush_scratch();

  BufferPool& pool_;
  OutQueue& output_;
  const Agreement& agreed_;
  std::string scratch_;  // headers are built here
  Slice zeros_;          // made when first needed
};

}  // namespace sd::nbd
