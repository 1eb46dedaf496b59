#include "core/services/nfs/rpc.hpp"

#include <algorithm>

namespace sd::nfs {

namespace {

constexpr std::uint32_t rpc_version = 2, message_call = 0, message_reply = 1;
constexpr std::uint32_t reply_accepted = 0, reply_denied = 1;
constexpr std::uint32_t denied_version = 0, denied_credentials = 1;
constexpr std::uint32_t bad_credentials = 1, too_weak = 5;
constexpr std::size_t max_auth = 400, max_machine_name = 255, max_groups = 16;  // the standard's

std::string denied(std::uint32_t xid, std::uint32_t why, std::uint32_t first,
                   std::optional<std::uint32_t> second = {}) {
  std::string out;
  XdrWriter reply(out);
  reply.u32(xid);
  reply.u32(message_reply);
  reply.u32(reply_denied);
  reply.u32(why);
  reply.u32(first);
  if (second) reply.u32(*second);
  return out;
}

bool read_caller(std::span<const std::byte> body, Caller& caller) {
  XdrReader in(body);
  in.u32();  // a stamp
  in.opaque(max_machine_name);
  caller.uid = in.u32();
  caller.gid = in.u32();
  const std::uint32_t groups = in.count(max_groups);
  for (std::uint32_t i = 0; i < groups && !in.failed(); ++i) caller.groups.push_back(in.u32());
  return !in.failed();
}

}  // namespace

bool Caller::is_in(std::uint32_t group) const {
  return group == gid || std::ranges::find(groups, group) != groups.end();
}

ParsedCall parse_call(std::span<const std::byte> record) {
  XdrReader in(record);
  Call call;
  call.xid = in.u32();
  const std::uint32_t type = in.u32(), version = in.u32();
  if (in.failed() || type != message_call) return {};
  if (version != rpc_version) return {{}, denied(call.xid, denied_version, rpc_version, rpc_version)};
  call.program = in.u32();
  call.version = in.u32();
  call.procedure = in.u32();
  const std::uint32_t flavour = in.u32();
  const auto credentials = in.opaque(max_auth);
  in.u32();  // the verifier, which these flavours do not use
  in.opaque(max_auth);
  if (in.failed()) return {{}, denied(call.xid, denied_credentials, bad_credentials)};
  if (flavour != auth_none && flavour != auth_sys) return {{}, denied(call.xid, denied_credentials, too_weak)};
  if (flavour == auth_sys && !read_caller(credentials, call.caller))
    return {{}, denied(call.xid, denied_credentials, bad_credentials)};
  call.arguments_at = in.position();
  return {std::move(call), {}};
}

void put_reply(std::string& out, std::uint32_t xid, Accepted how) {
  XdrWriter reply(out);
  reply.u32(xid);
  reply.u32(message_reply);
  reply.u32(reply_accepted);
  reply.u32(auth_none);
  reply.u32(0);
  reply.u32(static_cast<std::uint32_t>(how));
}

std::string reply_head(const Call& call, Accepted how) {
  std::string out;
  put_reply(out, call.xid, how);
  return out;
}

std::string call_head(std::uint32_t xid, std::uint32_t program, std::uint32_t version, std::uint32_t procedure) {
  std::string out;
  for (const std::uint32_t word :
       {xid, message_call, rpc_version, program, version, procedure, auth_none, 0u, auth_none, 0u})
    XdrWriter(out).u32(word);
  return out;
}

std::string wrong_version(std::uint32_t xid, std::uint32_t lowest, std::uint32_t highest) {
  std::string out;
  put_reply(out, xid, Accepted::no_version);
  XdrWriter reply(out);
  reply.u32(lowest);
  reply.u32(highest);
  return out;
}

}  // namespace sd::nfs
