// Dispatches calls, and performs those about names and attributes.

#include <algorithm>

#include "core/services/nfs/tree.hpp"
#include "runtime/services/nfs/filesystems.hpp"
#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

services::ServiceKind service_kind(std::uint16_t port) {
  return {"NFS", services::nfs_prefix, DatabaseStore::make_schema,
          [port](services::Host& host, services::CatalogId id, std::shared_ptr<catalog::Catalog> opened) {
            return std::make_shared<Service>(host, id, std::move(opened), port);
          }};
}

Service::Service(services::Host& host, services::CatalogId id, std::shared_ptr<catalog::Catalog> catalog,
                 std::uint16_t port)
    : host_(host), env_(host.env()), id_(id), catalog_(std::move(catalog)), port_(port) {
  change_verifier();
}

FileTime Service::time_of_day() const {
  const Time now = env_.wall_time();
  return {static_cast<std::uint32_t>(now / seconds(1)), static_cast<std::uint32_t>(now % seconds(1))};
}

Error Service::error_of(Status status) {
  switch (status) {
    case Status::ok: return Error::ok;
    case Status::no_space: return Error::nospc;
    case Status::busy:
    case Status::unavailable:
    case Status::read_only:
    case Status::not_found: return Error::jukebox;  // only a missing label makes a file system stale
    default: return Error::io;
  }
}

std::optional<Reply> Service::answer(Fiber& fiber, const Call& call, const Slice& record, const Endpoint& client) {
  if (unloaded_ != Error::ok && (call.program == nfs_program || call.procedure == 1))  // 1 is MNT
    return Reply{refusal(call, call.program == nfs_program ? unloaded_ : Error::io), {}};
  Request request{call, record, client};
  if (call.program == nfs_program)
    if (const auto handle = decode_handle(request.arguments().opaque(max_handle), exports_->key))
      request.volume = volume(handle->filesystem);
  const auto procedure = static_cast<Procedure>(call.procedure);
  Volume* changed = procedure == Procedure::write || is_change(procedure) ? request.volume.get() : nullptr;
  // After a stall, an old measurement must not refuse the call.
  if (changed && changed->free.value_or(max_transfer) < max_transfer && env_.now() > changed->measured_at + seconds(2))
    measure_space(fiber);
  while (changed && changed->frozen) changed->changed.wait(fiber);
  if (changed) ++changed->changing;
  Reply reply = dispatch(fiber, request);
  if (changed && --changed->changing == 0) changed->changed.notify_all();
  if (lost()) return std::nullopt;
  return reply;
}

Reply Service::dispatch(Fiber& fiber, const Request& request) {
  if (request.call.program == nfs_program) {
    switch (static_cast<Procedure>(request.call.procedure)) {
      case Procedure::read: return read(fiber, request);
      case Procedure::write: return write(fiber, request);
      case Procedure::commit: return commit(fiber, request);
      case Procedure::getattr:
      case Procedure::access:
        if (auto known = attributes(request)) return {std::move(*known), {}};
        break;
      default: break;
    }
  }
  auto reply = names(fiber, request);
  return {reply ? std::move(*reply) : refusal(request.call, reply.error()), {}};
}

// A SETATTR or CREATE that would resize a file is deferred, and performed again with that file locked.
std::expected<std::string, Error> Service::names(Fiber& fiber, const Request& request) {
  auto done = perform(fiber, request, nullptr);
  while (done && done->resize) {
    const Resize wanted = *done->resize;
    const auto file = hot(fiber, wanted.file);
    if (!file && file.error() != Error::stale) return std::unexpected(file.error());
    if (file) {
      (*file)->lock(fiber);
      done = resize(fiber, request, *file, wanted.size);
      (*file)->unlock();
    } else {
      done = perform(fiber, request, nullptr);
    }
  }
  if (!done) return std::unexpected(done.error());
  return std::move(done->reply);
}

// The result has a `resize` if the call was deferred again.
std::expected<Service::Performed, Error> Service::resize(Fiber& fiber, const Request& request, const FilePtr& file,
                                                         std::uint64_t size) {
  if (size > file->inode.size)
    if (const Error error = clear_tail(fiber, *file); error != Error::ok) return std::unexpected(error);
  while (file->saving > 0) file->gate.wait(fiber);
  if (file->gone) return perform(fiber, request, nullptr);
  auto done = perform(fiber, request, file);
  if (!done || done->resize.value_or(Resize{}).file.inode != file->inode.id) return done;
  done->resize.reset();
  if (file->gone) return done;
  const bool shrinks = size < std::exchange(file->inode.size, size);
  file->accepted_size = size;
  if (shrinks) file->truncate(size);
  file->count_space();
  if (shrinks && !file->small) {
    file->stale_tail = true;
    clear_tail(fiber, *file);  // frees the space; after a failure it is retried before the file grows
  }
  return done;
}

std::expected<Service::Performed, Error> Service::perform(Fiber& fiber, const Request& request, const FilePtr& locked) {
  const Call& call = request.call;
  const auto procedure = call.program == nfs_program ? static_cast<Procedure>(call.procedure) : Procedure::null;
  const When when = is_change(procedure) ? When::durable : When::stored;
  DatabaseStore::Context context{request.volume ? request.volume->free : std::nullopt, locked ? locked->inode.id : 0};
  if (request.volume) context.pool_limit = request.volume->pool_limit;
  context.removes = procedure == Procedure::remove || procedure == Procedure::rmdir;
  bool names_only = false;
  const auto work = [&, exports = exports_, now = time_of_day()](DatabaseStore& store) -> Performed {
    if (call.program == mount_program)
      return {mounts_.answer(call, request.record.bytes(), store, *exports, request.client), {}, {}};
    store.set_context(context);
    Procedures procedures(store, *exports, request.client, now);
    if (names_only) procedures.omit_attributes();
    return {procedures.answer(call, request.record.bytes()), procedures.take_changed(), store.last_resize()};
  };
  const std::uint64_t writes_before = writes_, failed_before = failed_saves_;
  // Files that cannot be saved, for lack of space or because of damage, must not fail calls about other files. Nor may
  // they use up the reserve that a full catalog keeps for removals.
  const bool full = catalog_full_ || context.free == 0u;
  std::expected<Performed, Error> done;
  if (!full) done = run(fiber, when, work, take_dirty());
  if (full || (failed_saves_ != failed_before && (!done || !is_change(procedure)))) {
    if (locked && (locked->gone || locked->saving > 0)) return std::unexpected(Error::jukebox);
    for (const auto& [id, file] : files_)
      if (file != locked && (file->dirty || file->saving > 0)) context.unsaved.emplace(id, file->inode);
    done = run(fiber, when, work, locked ? std::vector{locked} : std::vector<FilePtr>{});
  }
  names_only = !done && done.error() == Error::io && procedure == Procedure::readdirplus;
  if (names_only) done = run(fiber, when, work);
  if (done)
    for (const Inode& inode : done->changed) adopt(inode, writes_before);
  return done;
}

// A hot file takes over changed attributes, except those that writes have set since the change was submitted.
void Service::adopt(const Inode& changed, std::uint64_t writes_before) {
  const FilePtr file = loaded(changed.id);
  if (!file) return;
  const Inode before = std::exchange(file->inode, changed);
  file->inode.size = before.size;
  file->inode.used = before.used;
  if (file->last_write <= writes_before) return;
  file->inode.modified = before.modified;
  file->inode.changed = before.changed;
}

// GETATTR and ACCESS of files that are hot.
std::optional<std::string> Service::attributes(const Request& request) {
  const Call& call = request.call;
  XdrReader in = request.arguments();
  const auto handle = permitted(in.opaque(max_handle), request.client, false);
  const std::uint32_t wanted = static_cast<Procedure>(call.procedure) == Procedure::access ? in.u32() : 0;
  const FilePtr file = handle ? loaded(handle->inode) : nullptr;
  if (in.failed() || !file || file->volume != request.volume) return std::nullopt;
  const Inode inode = file->visible();
  const Export* exported = exports_->find(inode.filesystem);
  std::string reply;
  put_reply(reply, call.xid, Accepted::success);
  XdrWriter out(reply);
  out.u32(0);
  if (static_cast<Procedure>(call.procedure) == Procedure::access) {
    put_optional(out, inode);
    out.u32(granted(inode, exported->squashed(call.caller), exported->read_only, wanted));
  } else {
    put_attributes(out, inode);
  }
  return reply;
}

std::expected<Handle, Error> Service::permitted(std::span<const std::byte> bytes, const Endpoint& client,
                                                bool changes) const {
  const auto handle = decode_handle(bytes, exports_->key);
  if (!handle) return std::unexpected(exports_->error_of_invalid(bytes));
  const Export* exported = exports_->find(handle->filesystem);
  if (!exported) return std::unexpected(Error::stale);
  if (!exported->open_to(client)) return std::unexpected(Error::acces);
  if (changes && exported->read_only) return std::unexpected(Error::rofs);
  return *handle;
}

}  // namespace sd::nfs
