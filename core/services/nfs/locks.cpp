#include "core/services/nfs/locks.hpp"

namespace sd::nfs {

std::string answer_lock(const Call& call, std::span<const std::byte> record) {
  enum : std::uint8_t { null, test, lock, cancel, unlock, share = 20, unshare, unmonitored_lock, free_all };
  constexpr std::uint32_t done = 0, denied_no_locks = 2, max_cookie = 1024;
  if (call.version != lock_version) return wrong_version(call.xid, lock_version, lock_version);
  std::uint32_t status = done;
  switch (call.procedure) {
    case null:
    case free_all: return reply_head(call);
    case test:
    case lock:
    case share:
    case unmonitored_lock: status = denied_no_locks; break;
    case cancel:  // Linux retries it unless it succeeds
    case unlock:
    case unshare: break;
    default: return reply_head(call, Accepted::no_procedure);
  }
  XdrReader in(record.subspan(call.arguments_at));
  const std::string_view cookie = in.text(max_cookie);
  if (in.failed()) return reply_head(call, Accepted::garbage);
  std::string reply = reply_head(call);
  XdrWriter out(reply);
  out.opaque(cookie);
  out.u32(status);
  if (call.procedure == share || call.procedure == unshare) out.u32(0);  // the sequence number
  return reply;
}

}  // namespace sd::nfs
