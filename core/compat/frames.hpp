// The client protocol (port 7000): the codec between frames and the values of core/api.
//
// A frame is a 4-byte big-endian length and a body. A request's body is RequestHeader, a u32 variant number, the
// variant's fields; a response's is SdResponse; all in bincode (see bincode.hpp). Variants 0-67 are those of
// sheepdog-rs v0.10.0, so its clients work; those from 1000 up are this project's own, and their senders say proto_ver
// 0x10 in the header (and may be answered with Failure). Variant 2000 is an envelope: core/api/envelope.hpp.
//
// The data of a write is always the last field. It is kept out of the head, so that a receiver can put it into buffers
// of its own.
#pragma once
#include <span>
#include "core/api/protocol.hpp"
#include "core/compat/bincode.hpp"

namespace sd::client {

inline constexpr std::size_t max_plain_body = 16u << 10;  // of a request without data: two strings and some numbers

static_assert(max_plain_body > 2 * wire::max_string + 64);
static_assert(max_io + max_plain_body < limits::max_client_frame);
inline constexpr std::size_t header_size = 9;
inline constexpr std::size_t min_body = header_size + 4;
inline constexpr std::uint32_t envelope_variant = 2000;
inline constexpr std::size_t max_tagged_body = 2 * max_plain_body;

// The body of a request (without the frame's length). The data of a write is its payload followed by `data`.
std::string encode_request(const RequestHeader& header, const SdRequest& request, std::string_view data = {});
// Whether releases up to 0.2.0 have a format that keeps all of the request. Only then may it be sent without `tagged`.
bool has_positional_form(const SdRequest& request);
// Four bytes of length, then the body.
std::string frame(std::string_view body);

// What the first bytes of a request's body tell about how to receive the rest.
struct HeadPlan {
  enum class Kind : std::uint8_t {
    need,         // look again when `size` bytes are there
    whole,        // no data: the head is the whole body
    data,         // the head is `size` bytes, all that follows is data
    unsupported,  // skip the rest and answer no_support
    malformed,    // skip the rest and answer invalid_parms
  } kind = Kind::need;
  std::size_t size = 0;  // of the head, at most max_tagged_body
};
// `so_far` holds at least min_body bytes of a body of `body_size` bytes.
HeadPlan plan_head(std::span<const std::byte> so_far, std::size_t body_size);

struct DecodedRequest {
  RequestHeader header;
  SdRequest request;
};
// `head` is what plan_head asked for; `data` what followed it. Nothing if malformed.
std::optional<DecodedRequest> decode_request(std::span<const std::byte> head, Payload data = {});
// The header alone; `head` holds at least header_size bytes.
RequestHeader decode_header(std::span<const std::byte> head);
inline constexpr std::uint32_t failure_variant = 1000;

std::string encode_response(const SdResponse& response);  // the body
// The body up to and without the bytes of a Data result of `size` bytes, for a sender that has them in slices.
std::string encode_data_head(std::uint8_t proto_ver, std::uint32_t epoch, std::uint32_t id, std::uint64_t size);
std::optional<SdResponse> decode_response(std::string_view body);

// StatCluster, ClusterInfo.
struct ReferenceClusterInfo {
  enum class State : std::uint32_t { ok, wait_for_format, wait_for_join, shutdown, killed, count_ };
  std::uint8_t proto_ver = 0x09;
  bool disable_recovery = false;
  std::uint32_t epoch = 0;
  std::uint64_t ctime = 0;  // not kept here: 0
  std::uint16_t flags = 0;
  std::uint8_t nr_copies = 0, copy_policy = 0;
  State status = State::ok;
  std::string default_store;
  std::vector<SdNode> nodes;
};
std::string encode(const ReferenceClusterInfo& info);
std::optional<ReferenceClusterInfo> decode_cluster_info(std::string_view bytes);

// ReadObj of an inode. Every entry of the map names the VDI itself: unwritten objects read as zeros.
struct ReferenceInode {
  struct Gref {
    std::uint32_t generation = 0, count = 0;
    static void fields(auto& s, auto&& f) { f(s.generation, s.count); }
  };
  std::string name, tag;
  std::uint64_t create_time = 0, snap_ctime = 0, vm_clock_nsec = 0, vdi_size = 0, vm_state_size = 0;
  std::uint8_t copy_policy = 0, store_policy = 0, nr_copies = 0, block_size_shift = 22;
  std::uint32_t snap_id = 1, vdi_id = 0, parent_vdi_id = 0, btree_counter = 0;
  std::uint64_t mapped = 0;  // entries of data_vdi_id, each holding vdi_id; followed by an empty gref
};
inline constexpr std::uint64_t max_inline_objects = 1u << 20;  // the reference's inode maps no more
std::string encode(const ReferenceInode& inode);

// ReadVdis: one bit for each of 2^24 vids, vid v in byte v / 8 under the mask 1 << v % 8. The reference's daemon fills
// its bitmap from the other end of each byte, but its clients (and the original C sheepdog) read it this way.
std::string vdi_bitmap(std::span<const Vid> in_use);

}  // namespace sd::client
