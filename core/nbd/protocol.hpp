// Numbers of the NBD protocol (https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md). Everything on the
// wire is big-endian. Names follow the standard, without the NBD_ prefix. Extended headers are described in the branch
// extension-ext-header there.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/limits.hpp"
#include "core/base/status.hpp"

namespace sd::nbd {

inline constexpr std::uint64_t init_magic = 0x4e42444d41474943;    // "NBDMAGIC"
inline constexpr std::uint64_t option_magic = 0x49484156454f5054;  // "IHAVEOPT"
inline constexpr std::uint64_t option_reply_magic = 0x0003e889045565a9;
inline constexpr std::uint32_t request_magic = 0x25609513;
inline constexpr std::uint32_t simple_reply_magic = 0x67446698;
inline constexpr std::uint32_t structured_reply_magic = 0x668e33ef;
inline constexpr std::uint32_t extended_request_magic = 0x21e41c71;
inline constexpr std::uint32_t extended_reply_magic = 0x6e8a278c;

inline constexpr std::size_t greeting_size = 18;
inline constexpr std::size_t option_header_size = 16;
inline constexpr std::size_t option_reply_header_size = 20;
inline constexpr std::size_t request_header_size = 28;
inline constexpr std::size_t simple_reply_size = 16;
inline constexpr std::size_t chunk_header_size = 20;
inline constexpr std::size_t extended_header_size = 32;  // of requests and of replies

// Bounds of our own, all at least what the standard asks for.
inline constexpr std::size_t max_string = 4096;           // the standard's bound for names and messages
inline constexpr std::size_t max_option_data = 8u << 10;  // a name, and far more queries than there are contexts
// per connection; a client may ask for each export of a long list
inline constexpr std::uint32_t max_options = 4096;
// Option replies that may wait to be sent before further options are looked at, or further exports listed.
inline constexpr std::size_t max_handshake_output = 64u << 10;
// Of a WRITE_ZEROES that is carried out as writes (NO_HOLE): what may be under way at once.
inline constexpr std::uint32_t zeroing_window = 16u << 20;
inline constexpr std::size_t max_extents_per_reply = 4096;  // a client asks again for what a reply did not cover
// What is looked at of a BLOCK_STATUS of 4 GB or more. A multiple of every block size.
inline constexpr std::uint32_t long_status_length = 0xffff0000;
inline constexpr std::size_t staging_size = 64u << 10;
inline constexpr std::size_t handshake_staging_size = 512;  // to begin with
// shorter rests are cheaper to copy than to receive on their own
inline constexpr std::size_t direct_receive_from = 16u << 10;
static_assert(option_header_size + max_option_data <= staging_size, "an option is parsed in one piece");

namespace handshake_flag {
inline constexpr std::uint16_t fixed_newstyle = 1 << 0, no_zeroes = 1 << 1;  // the same bits in the client's answer
}

namespace transmission_flag {
inline constexpr std::uint16_t has_flags = 1 << 0, read_only = 1 << 1, send_flush = 1 << 2, send_fua = 1 << 3,
                               send_trim = 1 << 5, send_write_zeroes = 1 << 6, send_df = 1 << 7,
                               can_multi_conn = 1 << 8, send_cache = 1 << 10, send_fast_zero = 1 << 11;
}

enum class Option : std::uint32_t {
  export_name = 1,
  abort = 2,
  list = 3,
  starttls = 5,
  info = 6,
  go = 7,
  structured_reply = 8,
  list_meta_context = 9,
  set_meta_context = 10,
  extended_headers = 11,
  resume = 0x5344,  // this server's extension: 64 bits, the Info::position of an earlier connection
};

enum class OptionReply : std::uint32_t {
  ack = 1,
  server = 2,
  info = 3,
  meta_context = 4,
  error_unsupported = 0x80000001,
  error_policy = 0x80000002,
  error_invalid = 0x80000003,
  error_tls_required = 0x80000005,
  error_unknown = 0x80000006,
  error_shutdown = 0x80000007,
  error_too_big = 0x80000009,
  error_extended_headers_required = 0x8000000a,
};

// `identity` is this server's extension, sent only on request: 64 bits, ExportInfo::identity.
// `keepalives` is another: it has no reply, and asks for Chunk::keepalive.
// `wait_for_space` has no reply either, and asks that requests wait instead of failing while the cluster is full.
// `resumes` has no reply, and says that the client has unflushed writes from an earlier connection. If they were lost,
// its requests fail. Without Option::resume they date from when its holder took the lock.
// `position`: 64 bits, ExportInfo::position.
enum class Info : std::uint16_t {
  export_ = 0,
  name = 1,
  description = 2,
  block_size = 3,
  identity = 0x5344,
  keepalives = 0x5345,
  wait_for_space = 0x5346,
  resumes = 0x5347,
  position = 0x5348
};

// The numbers are the wire's; `disconnect` never reaches a driver.
enum class Command : std::uint8_t {
  read = 0,
  write = 1,
  disconnect = 2,
  flush = 3,
  trim = 4,
  cache = 5,
  write_zeroes = 6,
  block_status = 7
};

namespace command_flag {
inline constexpr std::uint16_t fua = 1 << 0, no_hole = 1 << 1, df = 1 << 2, req_one = 1 << 3, fast_zero = 1 << 4,
                               payload_length = 1 << 5;
}

enum class Chunk : std::uint16_t {
  none = 0,
  offset_data = 1,
  offset_hole = 2,
  block_status = 5,
  block_status_extended = 6,
  keepalive = 0x5344,  // empty, and of no request: requests are waiting for the VDI's I/O limit
  error = 0x8001,
  error_offset = 0x8002
};
inline constexpr std::uint16_t chunk_done = 1;

enum class Error : std::uint32_t {
  ok = 0,
  eperm = 1,
  eio = 5,
  enomem = 12,
  einval = 22,
  enospc = 28,
  eoverflow = 75,
  enotsup = 95,
  eshutdown = 108
};

// What a failed request is told. ENOTSUP is reserved for refusing FAST_ZERO, which the session does itself.
constexpr Error to_error(Status status) {
  switch (status) {
    case Status::ok: return Error::ok;
    case Status::no_space: return Error::enospc;
    case Status::invalid:
    case Status::not_supported: return Error::einval;
    case Status::shutting_down: return Error::eshutdown;
    case Status::read_only:
    case Status::locked: return Error::eperm;
    default: return Error::eio;
  }
}

// The nearest status; unknown codes count as EINVAL, as the standard advises clients.
constexpr Status to_status(Error error) {
  switch (error) {
    case Error::ok: return Status::ok;
    case Error::eperm: return Status::read_only;
    case Error::eio: return Status::io_error;
    case Error::enomem: return Status::busy;
    case Error::enospc: return Status::no_space;
    case Error::enotsup: return Status::not_supported;
    case Error::eshutdown: return Status::shutting_down;
    default: return Status::invalid;
  }
}

inline constexpr const char* allocation_context = "base:allocation";
inline constexpr std::uint32_t allocation_context_id = 1;       // in this server's replies
inline constexpr std::uint32_t state_hole = 1, state_zero = 2;  // flags of base:allocation

// This server's own: followed by the tag of a snapshot of the exported disk, it tells what has changed since then.
// Flags are as those of QEMU's dirty bitmaps.
inline constexpr std::string_view changes_context = "sheepdog:changed-since:";
inline constexpr std::uint32_t changes_context_id = 2;
inline constexpr std::uint32_t state_changed = 1;

// QEMU's (docs/interop/nbd.rst there). Flags are a number: 0 nobody has data, 1 the export, 2 its parent, and so on.
inline constexpr std::string_view depth_context = "qemu:allocation-depth";
inline constexpr std::uint32_t depth_context_id = 3;

struct Extent {
  std::uint32_t length = 0;
  std::uint32_t flags = 0;  // state_hole | state_zero; or state_changed; or a depth
  friend bool operator==(const Extent&, const Extent&) = default;
};

}  // namespace sd::nbd
