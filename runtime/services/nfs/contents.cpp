// READ, WRITE and COMMIT: the contents of files.

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/services/nfs/tree.hpp"
#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {

enum class Stable : std::uint32_t { unstable, data, file };

Reply begin(const Call& call, Error error) {
  Reply reply;
  put_reply(reply.head, call.xid, Accepted::success);
  XdrWriter(reply.head).u32(static_cast<std::uint32_t>(error));
  return reply;
}

Reply garbage(const Call& call) {
  Reply reply;
  put_reply(reply.head, call.xid, Accepted::garbage);
  return reply;
}

}  // namespace

std::expected<Service::Asked, Error> Service::ask(Fiber& fiber, const Request& request,
                                                  std::span<const std::byte> bytes, bool changes) {
  const auto handle = permitted(bytes, request.client, changes);
  if (!handle) return std::unexpected(handle.error());
  const Caller caller = exports_->find(handle->filesystem)->squashed(request.call.caller);
  const auto file = hot(fiber, *handle);
  if (!file) return std::unexpected(file.error());
  return Asked{*file, caller};
}

Reply Service::read(Fiber& fiber, const Request& request) {
  const Call& call = request.call;
  XdrReader in = request.arguments();
  const auto handle = in.opaque(max_handle);
  const std::uint64_t offset = in.u64();
  const std::uint32_t count = std::min(in.u32(), max_transfer);
  if (in.failed()) return garbage(call);
  const auto asked = ask(fiber, request, handle, false);
  Error error = asked ? Error::ok : asked.error();
  // Whoever opened a file may go on reading it, whatever its mode has become; the owner stands for that.
  if (asked && asked->caller.uid != asked->file->inode.uid && !allowed(asked->file->inode, asked->caller, may_read) &&
      !allowed(asked->file->inode, asked->caller, may_execute))
    error = Error::acces;
  Slice data;
  std::uint32_t size = 0;
  bool end = true;
  if (error == Error::ok) {
    const std::uint64_t length = asked->file->visible().size;
    size = offset >= length ? 0 : static_cast<std::uint32_t>(std::min<std::uint64_t>(count, length - offset));
    end = offset + size >= length;
    if (size > 0) error = read_contents(fiber, *asked->file, offset, size, data);
  }
  Reply reply = begin(call, error);
  XdrWriter out(reply.head);
  put_optional(out, asked ? std::optional(asked->file->visible()) : std::nullopt);
  if (error != Error::ok) return reply;
  out.u32(size);
  out.boolean(end);
  out.u32(size);
  reply.data = std::move(data);
  return reply;
}

Reply Service::write(Fiber& fiber, const Request& request) {
  const Call& call = request.call;
  XdrReader in = request.arguments();
  const Slice& record = request.record;
  const auto handle = in.opaque(max_handle);
  const std::uint64_t offset = in.u64();
  in.u32();  // the count, which the data tell too
  const auto stable = static_cast<Stable>(in.count(2));
  const auto bytes = in.opaque(max_transfer);
  if (in.failed()) return garbage(call);
  const Slice data =
      bytes.empty() ? Slice() : record.part(static_cast<std::size_t>(bytes.data() - record.data()), bytes.size());
  std::optional<Before> before;
  std::optional<Inode> after;
  Error error = Error::ok;
  for (bool again = true; again;) {
    const auto asked = ask(fiber, request, handle, true);
    error = asked ? Error::ok : asked.error();
    if (!asked) break;
    const FilePtr file = asked->file;
    before = before_of(file->visible());
    if (asked->caller.uid != file->inode.uid && !allowed(file->inode, asked->caller, may_write)) error = Error::acces;
    if (error == Error::ok && (offset > max_file_size || offset + data.size() > max_file_size)) error = Error::fbig;
    if (error == Error::ok && !data.empty() && asked->caller.uid != 0) error = take_powers(fiber, *file);
    if (stable != Stable::unstable && file->stable_writes++ == 0) file->accepted_size = file->inode.size;
    if (error == Error::ok && !data.empty()) error = write_contents(fiber, file, offset, data);
    if (error == Error::ok && stable != Stable::unstable) {
      const std::uint64_t earlier_saves = file->saves;
      error = make_durable(fiber, file);
      // A later save, for another call, may have stored this write after all.
      if (error == Error::nospc && !SD_BUG(nfs_refuses_stored_write)) {
        file->lock(fiber);
        file->unlock();
        if (file->last_good_save > earlier_saves && flush(fiber, *file) == Error::ok)
          error = stored_ ? error_of(transact(fiber, When::durable, {}, nullptr)) : Error::ok;
      }
      if (error != Error::ok && offset + data.size() > before->size) {
        file->await_unlocked(fiber);
        discard(*file, file->inode.id);  // a refused write must not change the size, so the row's counts again
        break;
      }
    }
    if (stable != Stable::unstable) --file->stable_writes;
    if (error == Error::ok && !data.empty())
      file->accepted_size = std::max(file->accepted_size, std::min(file->inode.size, offset + data.size()));
    again = file->gone && error == Error::ok;  // removed or discarded meanwhile
    after = file->visible();
  }
  Reply reply = begin(call, error);
  XdrWriter out(reply.head);
  put_changes(out, before, after);
  if (error != Error::ok) return reply;
  out.u32(static_cast<std::uint32_t>(bytes.size()));
  out.u32(static_cast<std::uint32_t>(stable == Stable::unstable ? Stable::unstable : Stable::file));
  out.u64(verifier_);
  return reply;
}

Error Service::take_powers(Fiber& fiber, File& file) {
  if (without_powers(file.inode) == file.inode.mode) return Error::ok;
  const auto saved = run(fiber, When::stored, [id = file.inode.id](DatabaseStore& store) {
    if (auto inode = store.load(id)) {
      inode->mode = without_powers(*inode);
      store.save(*inode);
    }
  });
  if (!saved) return saved.error();
  file.inode.mode = without_powers(file.inode);
  return Error::ok;
}

Reply Service::commit(Fiber& fiber, const Request& request) {
  const Call& call = request.call;
  XdrReader in = request.arguments();
  const auto handle = in.opaque(max_handle);
  in.u64();  // where, and how much: everything is made durable
  in.u32();
  if (in.failed()) return garbage(call);
  const auto asked = ask(fiber, request, handle, true);
  const auto before = asked ? std::optional(before_of(asked->file->visible())) : std::nullopt;
  const Error error = asked ? make_durable(fiber, asked->file) : asked.error();
  Reply reply = begin(call, error);
  XdrWriter out(reply.head);
  put_changes(out, before, asked ? std::optional(asked->file->visible()) : std::nullopt);
  if (error == Error::ok) out.u64(verifier_);
  return reply;
}

}  // namespace sd::nfs
