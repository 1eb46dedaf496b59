// Calls and replies of ONC RPC, version 2 (RFC 5531), as far as NFS needs them.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/services/nfs/xdr.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t nobody = 65534;

// Who calls, as the client says (AUTH_SYS). Whoever says nothing (AUTH_NONE) is nobody.
struct Caller {
  std::uint32_t uid = nobody, gid = nobody;
  std::vector<std::uint32_t> groups;  // others that it belongs to, 16 at most
  bool is_in(std::uint32_t group) const;
};

struct Call {
  std::uint32_t xid = 0, program = 0, version = 0, procedure = 0;
  Caller caller;
  std::size_t arguments_at = 0;  // in the record
};

// What becomes of a record: a call; or a reply, if it is one that cannot be served; or neither: it is no call at all,
// and the stream is to be closed.
struct ParsedCall {
  std::optional<Call> call;
  std::string rejection;
};
ParsedCall parse_call(std::span<const std::byte> record);

// How a call ended before its program had a say (accept_stat).
enum class Accepted : std::uint32_t {
  success = 0,
  no_program = 1,
  no_version = 2,
  no_procedure = 3,
  garbage = 4,
  system_error = 5
};
// The beginning of a reply; after `success` the results follow.
void put_reply(std::string& out, std::uint32_t xid, Accepted how);
std::string reply_head(const Call& call, Accepted how = Accepted::success);
inline constexpr std::size_t reply_head_size = 24;
// The beginning of a call without credentials; the arguments follow.
std::string call_head(std::uint32_t xid, std::uint32_t program, std::uint32_t version, std::uint32_t procedure);
// A reply to a version that is not served, with those that are.
std::string wrong_version(std::uint32_t xid, std::uint32_t lowest, std::uint32_t highest);

// Flavours of authentication (RFC 5531, 8.2).
inline constexpr std::uint32_t auth_none = 0, auth_sys = 1;

}  // namespace sd::nfs
