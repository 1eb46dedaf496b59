#include "core/peer/message.hpp"

#include <algorithm>

#include "core/base/crc32c.hpp"
#include "core/base/fields.hpp"
#include "core/base/limits.hpp"

namespace sd::peer {

namespace {

constexpr std::uint32_t old_release_frame_magic = 0x31504453;  // "SDP1"

Payload* mutable_payload(Message& message) { return const_cast<Payload*>(payload_of(message)); }

bool names_a_shard(const Message& message) {
  return std::visit(
      [](const auto& m) {
        if constexpr (requires { m.shard; })
          return m.shard != 0;
        else
          return false;
      },
      message);
}

}  // namespace

const Payload* payload_of(const Message& message) {
  return std::visit(
      []<typename M>(const M& m) -> const Payload* {
        if constexpr (requires { m.payload; })
          return &m.payload;
        else
          return nullptr;
      },
      message);
}

bool is_about_objects(const Message& message) {
  return std::holds_alternative<ObjectRequest>(message) || std::holds_alternative<ObjectReply>(message) ||
         std::holds_alternative<GatewayRequest>(message) || std::holds_alternative<GatewayReply>(message) ||
         std::holds_alternative<TrialRequest>(message) || std::holds_alternative<TrialReply>(message) ||
         std::holds_alternative<TrimsQuery>(message);
}

void encode(const Message& message, std::string& out, Level level) {
  // The request has shown that the cluster is at that level, although this node's log does not say so yet.
  if (level < shards_level && names_a_shard(message)) level = shards_level;
  const std::size_t start = out.size();
  const Payload* payload = payload_of(message);
  std::uint32_t payload_crc = 0;
  std::size_t payload_size = 0;
  if (payload) {
    for (const Slice& slice : *payload) payload_crc = crc32c(slice.bytes(), payload_crc);
    payload_size = total_size(*payload);
  }
  Writer w(out);
  const auto* hello = std::get_if<Hello>(&message);
  {
    constexpr std::uint32_t below = 0;  // the header's length and two CRCs
    FieldWriter f(w, level);
    f(frame_magic, hello ? hello->level : level, static_cast<std::uint8_t>(message.index()));
    f(hello ? hello->can.oldest : Level{0}, hello ? hello->can.newest : Level{0});
    f(below, static_cast<std::uint32_t>(payload_size), payload_crc, below, below);
    std::visit(f, message);
  }
  const std::uint32_t header_size = static_cast<std::uint32_t>(out.size() - start - frame_header_size);
  std::memcpy(out.data() + start + 8, &header_size, 4);
  const std::uint32_t header_crc = crc32c(out.data() + start + frame_header_size, header_size);
  std::memcpy(out.data() + start + 20, &header_crc, 4);
  const std::uint32_t fixed_crc = crc32c(out.data() + start, frame_header_size - 4);
  std::memcpy(out.data() + start + frame_header_size - 4, &fixed_crc, 4);
}

std::array<std::byte, frame_header_size> part_header(std::size_t size, Level level) {
  std::array<std::byte, frame_header_size> header{};
  const auto put = [&](std::size_t at, std::uint32_t value) { std::memcpy(header.data() + at, &value, 4); };
  put(0, frame_magic);
  header[4] = std::byte{level};
  header[5] = std::byte{part_type};
  put(12, static_cast<std::uint32_t>(size));
  put(frame_header_size - 4, crc32c(header.data(), frame_header_size - 4));
  return header;
}

std::string_view to_string(FrameError error) {
  switch (error) {
    case FrameError::bad_magic: return "not the Sheepdog peer protocol";
    case FrameError::unknown_level:
      return "a message at a format level that this program does not support; see `dog upgrade status`";
    case FrameError::too_large: return "frame larger than allowed";
    case FrameError::bad_checksum: return "checksum mismatch";
    case FrameError::malformed: return "malformed message";
    case FrameError::not_introduced: return "no handshake";
    case FrameError::old_release:
      return "it runs release 1739b1e (0.1.0), which cannot form a cluster with this release. Stop the old nodes and "
             "copy their VDIs with `dog upgrade migrate DIR...` (docs/migrate.md)";
  }
  return "unknown frame error";
}

std::optional<FrameError> decode_frame_header(std::span<const std::byte> bytes, FrameHeader& out, const Levels& can) {
  Reader r(bytes);
  if (const std::uint32_t magic = r.u32(); magic != frame_magic)
    return magic == old_release_frame_magic ? FrameError::old_release : FrameError::bad_magic;
  out.level = r.u8();
  out.type = r.u8();
  out.can.oldest = r.u8();
  out.can.newest = r.u8();
  out.header_size = r.u32();
  out.payload_size = r.u32();
  out.payload_crc = r.u32();
  out.header_crc = r.u32();
  const std::uint32_t fixed_crc = r.u32();
  if (r.failed()) return FrameError::malformed;
  if (fixed_crc != crc32c(bytes.first(frame_header_size - 4))) return FrameError::bad_checksum;
  if (out.type != hello_type && !can.hold(out.level)) return FrameError::unknown_level;
  if (out.header_size > limits::max_peer_header || out.payload_size > limits::max_nbd_payload)
    return FrameError::too_large;
  return {};
}

std::optional<FrameError> decode(const FrameHeader& frame, std::span<const std::byte> header, Slice payload,
                                 Message& out) {
  if (crc32c(header) != frame.header_crc) return FrameError::bad_checksum;
  if (!payload.empty() && crc32c(payload.bytes()) != frame.payload_crc) return FrameError::bad_checksum;
  if (!emplace_alternative(out, frame.type)) return FrameError::malformed;
  Reader r(header);
  std::visit([&](auto& m) { read_fields(r, m, frame.level); }, out);
  if (!r.complete()) return FrameError::malformed;
  if (auto* hello = std::get_if<Hello>(&out)) {
    hello->level = frame.level;
    hello->can = frame.can;
  }
  if (payload.empty()) return {};
  Payload* slot = mutable_payload(out);
  if (!slot) return FrameError::malformed;
  slot->push_back(std::move(payload));
  return {};
}

}  // namespace sd::peer
