// Where a call goes. One connection carries calls for many file systems, so this is decided for each call.
#pragma once
#include "core/base/slice.hpp"
#include "core/services/nfs/mount.hpp"

namespace sd::nfs {

struct Message {
  Call call;
  Slice record;

  XdrReader arguments() const { return XdrReader(record.bytes().subspan(call.arguments_at)); }
  bool is(Procedure procedure) const;
  bool is(MountProcedure procedure) const;
  // Another call with the same xid and credentials.
  Message with(BufferPool& pool, Procedure procedure, std::string_view encoded) const;
  Message with(BufferPool& pool, MountProcedure procedure, std::string_view path) const;
};

// The handles of an NFS call: two for RENAME and LINK, else one. The views lie in the record.
struct Operands {
  struct One {
    std::string_view handle{};
    std::optional<std::string_view> name{};  // of an entry in that directory
  };
  One first{};
  std::optional<One> second{};
};
std::optional<Operands> operands_of(const Message& message);  // nothing if the arguments are malformed

struct Triage {
  std::string reply{};                           // not empty: the call needs no file system, and this is its reply
  std::optional<services::CatalogId> catalog{};  // nothing: a MOUNT call, or a call about `/` (root.hpp)
};
Triage triage(const Message& message);

// Of a whole reply to an NFS call or to MNT.
Error status_in(std::string_view reply);

// "home" for "/home/a"; empty for "/".
std::string_view first_component(std::string_view path);

// Below format level 4, a relayed connection begins with a call of this program, in plain. It has no reply.
inline constexpr std::uint32_t relay_program = 0x20736400;
struct RelayRecord {
  Endpoint client{};
  std::string secret{};  // of the holder
};
std::string encode_relay_record(const RelayRecord& relay);  // with its record mark
std::optional<RelayRecord> decode_relay_record(const Message& message);

}  // namespace sd::nfs
