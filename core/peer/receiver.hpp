// The receiving end of a peer connection: bytes in, messages out.
//
// Small frames are gathered in a staging buffer and their payload is copied once (4 KB cost less than a system call);
// the rest of a larger payload is received straight into its own buffer, which starts on a 4 KB boundary and can go to
// a disk as it is.
//
// The first frame must be a Hello: a stranger costs a small staging buffer, whatever lengths it claims. Between frames
// there is none at all.
//
// The parts of a large frame go to a second receiver, which sees them as one stream.
//
// A payload for which the pool has no room is dropped with its message, as a link drops what does not fit into its
// queue: whoever sent it asks again. To stop reading instead would keep heartbeats, and the answers that would free
// memory, from coming in.
#pragma once
#include <memory>
#include <optional>
#include <span>

#include "core/peer/message.hpp"

namespace sd::peer {

class Receiver {
 public:
  explicit Receiver(BufferPool& pool, const Levels& can = {}) : pool_(&pool), can_(can) {}
  void use_pool(BufferPool& pool) { pool_ = &pool; }

  // Where the next bytes of the stream go; never empty.
  std::span<std::byte> buffer();
  // n bytes were put there. Then call `next` until it yields nothing.
  void received(std::size_t n);
  // The next whole message. nullopt: none yet, or `error()` says why there never will be.
  std::optional<Message> next();
  const std::optional<FrameError>& error() const { return error_; }
  // Messages, for lack of memory.
  std::uint64_t dropped() const { return dropped_ + (parts_ ? parts_->dropped_ : 0); }

 private:
  static constexpr std::size_t staging_size = 64u << 10, strangers_staging_size = 1u << 10;
  BufferPool* pool_;
  const Levels can_;
  Slice staging_;  // [begin_, end_) holds received bytes that were not consumed
  std::size_t begin_ = 0, end_ = 0;
  bool in_payload_ = false;  // the frame's headers are parsed; payload_ is being filled
  FrameHeader frame_;
  std::string header_;
  Slice payload_;
  std::size_t payload_filled_ = 0;
  std::uint32_t skip_left_ = 0;  // of a payload that is dropped
  std::uint64_t dropped_ = 0;
  std::optional<FrameError> error_;
  bool introduced_ = false;  // a Hello came
  std::unique_ptr<Receiver> parts_;
  std::size_t part_left_ = 0;  // bytes that are yet to go to parts_
  bool is_for_parts_ = false;  // parts do not nest

  std::size_t staged() const { return end_ - begin_; }
  bool receives_part() const { return part_left_ > 0 && staged() == 0; }
  std::span<std::byte> part_buffer();
  void begin_part();
  std::optional<Message> next_of_parts();
  void make_room(std::size_t wanted);
  std::optional<FrameError> decode_staged_header(FrameHeader& out) const;
  std::optional<Message> parse();
  bool skip();  // what is left of a payload that is dropped; true: nothing is
  std::optional<Message> finish();
};

}  // namespace sd::peer
