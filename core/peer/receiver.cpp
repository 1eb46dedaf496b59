#include "core/peer/receiver.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace sd::peer {

namespace {
constexpr std::size_t max_hello_size = 256;
}  // namespace

// Moves what is staged to the front of a buffer that holds at least `wanted` bytes. Old buffers may still be referenced
// by nobody but us: payload is always copied out of staging.
void Receiver::make_room(std::size_t wanted) {
  const std::size_t size = std::max(wanted, introduced_ ? staging_size : strangers_staging_size);
  if (staging_.size() < size) {
    Slice larger = pool_->allocate(size);
    if (staged() > 0) std::memcpy(larger.mutable_data(), staging_.data() + begin_, staged());
    staging_ = std::move(larger);
  } else if (begin_ > 0 && staged() > 0) {
    std::memmove(staging_.mutable_data(), staging_.data() + begin_, staged());
  }
  end_ = staged();
  begin_ = 0;
}

// The header of the frame that begins what is staged.
std::optional<FrameError> Receiver::decode_staged_header(FrameHeader& out) const {
  if (auto bad = decode_frame_header({staging_.data() + begin_, frame_header_size}, out, can_)) return bad;
  if (!introduced_ && (out.type != hello_type || out.payload_size != 0 || out.header_size > max_hello_size))
    return FrameError::not_introduced;
  if (out.type == part_type && (is_for_parts_ || out.level < parts_level || out.header_size != 0))
    return FrameError::malformed;
  return {};
}

void Receiver::begin_part() {
  part_left_ = frame_.payload_size;
  if (parts_) return;
  parts_ = std::make_unique<Receiver>(*pool_, can_);
  parts_->introduced_ = parts_->is_for_parts_ = true;
}

std::span<std::byte> Receiver::part_buffer() {
  const auto to = parts_->buffer();
  return to.first(std::min(to.size(), part_left_));
}

// Hands over what is staged of the current part.
std::optional<Message> Receiver::next_of_parts() {
  while (parts_) {
    if (auto message = parts_->next()) return message;
    error_ = parts_->error_;
    if (error_ || part_left_ == 0 || staged() == 0) break;
    const auto to = part_buffer();
    const std::size_t n = std::min(to.size(), staged());
    std::memcpy(to.data(), staging_.data() + begin_, n);
    begin_ += n;
    part_left_ -= n;
    parts_->received(n);
  }
  return {};
}

std::span<std::byte> Receiver::buffer() {
  if (receives_part()) return part_buffer();
  if (in_payload_ && payload_filled_ < payload_.size())
    return {payload_.mutable_data() + payload_filled_, payload_.size() - payload_filled_};
  if (staging_.empty() || begin_ == end_ || end_ == staging_.size()) {
    std::size_t wanted = 0;
    FrameHeader peek;
    if (skip_left_ == 0 && staged() >= frame_header_size && !decode_staged_header(peek))
      wanted = frame_header_size + peek.header_size;
    make_room(std::max(wanted, staged() + 1));
  }
  // Between parts, read the header alone: the bytes after it can then go straight to their payload.
  const bool between_parts = staged() == 0 && skip_left_ == 0 && parts_ && parts_->in_payload_;
  return {staging_.mutable_data() + end_, between_parts ? frame_header_size : staging_.size() - end_};
}

void Receiver::received(std::size_t n) {
  if (receives_part()) {
    part_left_ -= n;
    parts_->received(n);
    return;
  }
  if (in_payload_ && payload_filled_ < payload_.size())
    payload_filled_ += n;
  else
    end_ += n;
  SD_ASSERT(end_ <= staging_.size() && payload_filled_ <= payload_.size(),
            "no more bytes than the buffer holds are received");
}

std::optional<Message> Receiver::next() {
  auto message = parse();
  if (!message && begin_ == end_) {
    staging_ = {};
    begin_ = end_ = 0;
  }
  return message;
}

bool Receiver::skip() {
  const std::size_t n = std::min<std::size_t>(skip_left_, staged());
  begin_ += n;
  skip_left_ -= static_cast<std::uint32_t>(n);
  return skip_left_ == 0;
}

std::optional<Message> Receiver::parse() {
  if (error_) return {};
  while (!in_payload_) {
    if (auto message = next_of_parts()) return message;
    if (error_ || !skip() || staged() < frame_header_size) return {};
    if (auto bad = decode_staged_header(frame_)) {
      error_ = bad;
      return {};
    }
    if (staged() < frame_header_size + frame_.header_size) return {};
    header_.assign(reinterpret_cast<const char*>(staging_.data() + begin_ + frame_header_size), frame_.header_size);
    begin_ += frame_header_size + frame_.header_size;
    if (frame_.type == part_type) {
      begin_part();
      continue;
    }
    if (frame_.payload_size > 0 && !pool_->has_room(frame_.payload_size)) {
      skip_left_ = frame_.payload_size;
      ++dropped_;
      continue;
    }
    in_payload_ = true;
    payload_ = pool_->allocate(frame_.payload_size);
    payload_filled_ = std::min<std::size_t>(staged(), frame_.payload_size);
    if (payload_filled_ > 0) {
      std::memcpy(payload_.mutable_data(), staging_.data() + begin_, payload_filled_);
      begin_ += payload_filled_;
    }
  }
  if (payload_filled_ < payload_.size()) return {};
  return finish();
}

std::optional<Message> Receiver::finish() {
  Message message;
  const auto header = std::as_bytes(std::span(header_.data(), header_.size()));
  in_payload_ = false;
  payload_filled_ = 0;
  if (auto bad = decode(frame_, header, std::exchange(payload_, {}), message)) {
    error_ = bad;
    return {};
  }
  introduced_ = true;
  return message;
}

}  // namespace sd::peer
