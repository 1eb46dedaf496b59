#include "core/services/nfs/protocol.hpp"

namespace sd::nfs {

Wanted read_wanted(XdrReader& in) {
  Wanted wanted;
  if (in.boolean()) wanted.mode = in.u32() & 07777;
  if (in.boolean()) wanted.uid = in.u32();
  if (in.boolean()) wanted.gid = in.u32();
  if (in.boolean()) wanted.size = in.u64();
  const auto time = [&in](Wanted::Time& how, FileTime& to) {
    const std::uint32_t number = in.u32();
    if (number > 2) in.fail();
    how = static_cast<Wanted::Time>(number);
    if (how == Wanted::Time::given) to = read_time(in);
  };
  time(wanted.accessed, wanted.accessed_to);
  time(wanted.modified, wanted.modified_to);
  return wanted;
}

FileTime read_time(XdrReader& in) {
  FileTime time;
  time.seconds = in.u32();
  time.nanoseconds = in.u32();
  return time;
}

void put_time(XdrWriter& out, FileTime time) {
  out.u32(time.seconds);
  out.u32(time.nanoseconds);
}

void put_attributes(XdrWriter& out, const Inode& inode) {
  out.u32(static_cast<std::uint32_t>(inode.type));
  out.u32(inode.mode);
  out.u32(inode.links);
  out.u32(inode.uid);
  out.u32(inode.gid);
  out.u64(inode.size);
  out.u64(inode.used);
  out.u32(inode.major);
  out.u32(inode.minor);
  out.u64(inode.filesystem);
  out.u64(inode.id);
  put_time(out, inode.accessed);
  put_time(out, inode.modified);
  put_time(out, inode.changed);
}

void put_optional(XdrWriter& out, const std::optional<Inode>& inode) {
  out.boolean(inode.has_value());
  if (inode) put_attributes(out, *inode);
}

void put_changes(XdrWriter& out, const std::optional<Before>& before, const std::optional<Inode>& after) {
  out.boolean(before.has_value());
  if (before) {
    out.u64(before->size);
    put_time(out, before->modified);
    put_time(out, before->changed);
  }
  put_optional(out, after);
}

Before before_of(const Inode& inode) { return {inode.size, inode.modified, inode.changed}; }

}  // namespace sd::nfs
