// READ, WRITE and COMMIT: the contents of files.

#include <algorithm>
#include <cstring>

#include "core/services/nfs/tree.hpp"
#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {

constexpr std::size_t max_hot_files = 16384, max_small_bytes = 64u << 20;
constexpr std::uint64_t ahead = 8;  // pieces that a file gets at a time, once it has one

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

// --- Hot files

std::expected<Service::FilePtr, Error> Service::hot(std::uint64_t inode, Fiber& fiber) {
  for (;;) {
    const auto at = files_.find(inode);
    if (at != files_.end()) {
      const FilePtr file = at->second;
      if (!file->busy) return file;
      file->gate.wait(fiber);
      continue;
    }
    const auto file = std::make_shared<File>();
    file->busy = true;
    files_.emplace(inode, file);
    struct Loaded {
      std::optional<Inode> inode;
      Contents contents;
    };
    auto loaded = run(
        [inode](DatabaseStore& store) {
          Loaded all{store.load(inode), {}};
          if (all.inode && all.inode->type == Type::regular) all.contents = store.contents(inode);
          return all;
        },
        fiber, When::stored);
    const bool usable = loaded && loaded->inode && loaded->inode->type == Type::regular;
    if (usable) {
      file->inode = *loaded->inode;
      file->small = std::move(loaded->contents.small);
      if (file->small) small_bytes_ += file->small->size();
      for (const Extent& extent : loaded->contents.extents) {
        file->extents.emplace(extent.piece, extent);
        file->zeros_from = (extent.piece + extent.count) * piece_size;
      }
    } else if (!file->gone) {
      forget(inode);
    }
    file->free();
    if (!loaded) return std::unexpected(loaded.error());
    if (!loaded->inode) return std::unexpected(Error::stale);
    if (!usable) return std::unexpected(loaded->inode->type == Type::directory ? Error::isdir : Error::inval);
    if (!file->gone) return file;
  }
}

std::expected<Service::Asked, Error> Service::ask(std::span<const std::byte> bytes, const Call& call,
                                                  const Endpoint& client, bool changes, Fiber& fiber) {
  const auto handle = permitted(bytes, client, changes);
  if (!handle) return std::unexpected(handle.error());
  const Caller caller = exports_->find(handle->filesystem)->squashed(call.caller);
  const auto file = hot(handle->inode, fiber);
  if (!file) return std::unexpected(file.error());
  return Asked{*file, caller};
}

void Service::mark_dirty(const FilePtr& file) {
  if (!std::exchange(file->dirty, true)) dirty_.push_back(file);
}

void Service::evict(Fiber& fiber) {
  if (files_.size() <= max_hot_files && small_bytes_ <= max_small_bytes) return;
  std::vector<FilePtr> unflushed;
  for (const auto& [inode, file] : files_)
    if (file->unflushed) unflushed.push_back(file);
  for (const FilePtr& file : unflushed) make_durable(file, fiber);
  unflushed.clear();
  small_bytes_ = 0;
  std::erase_if(files_, [&](const auto& entry) {
    const File& file = *entry.second;
    if (!file.dirty && !file.busy && !file.unflushed && entry.second.use_count() == 1) return true;
    if (file.small) small_bytes_ += file.small->size();
    return false;
  });
}

// --- READ

std::optional<Reply> Service::read(const Call& call, XdrReader in, const Endpoint& client, Fiber& fiber) {
  const auto handle = in.opaque(max_handle);
  const std::uint64_t offset = in.u64();
  const std::uint32_t count = std::min(in.u32(), max_transfer);
  if (in.failed()) return garbage(call);
  const auto asked = ask(handle, call, client, false, fiber);
  Error error = asked ? Error::ok : asked.error();
  // Whoever opened a file may go on reading it, whatever its mode has become; the owner stands for that.
  if (asked && asked->caller.uid != asked->file->inode.uid && !allowed(asked->file->inode, asked->caller, may_read) &&
      !allowed(asked->file->inode, asked->caller, may_execute))
    error = Error::acces;
  Slice data;
  std::uint32_t size = 0;
  bool end = true;
  if (error == Error::ok) {
    const std::uint64_t length = asked->file->inode.size;
    size = offset >= length ? 0 : static_cast<std::uint32_t>(std::min<std::uint64_t>(count, length - offset));
    end = offset + size >= length;
    if (size > 0) error = read_contents(*asked->file, offset, size, data, fiber);
  }
  if (lost()) return std::nullopt;
  Reply reply = begin(call, error);
  XdrWriter out(reply.head);
  put_optional(out, asked ? std::optional(asked->file->inode) : std::nullopt);
  if (error != Error::ok) return reply;
  out.u32(size);
  out.boolean(end);
  out.u32(size);
  reply.data = std::move(data);
  return reply;
}

Error Service::read_contents(File& file, std::uint64_t offset, std::uint32_t size, Slice& data, Fiber& fiber) {
  if (file.small) {
    data = pool_.zeros(size);
    if (offset < file.small->size())
      std::memcpy(data.mutable_data(), file.small->data() + offset,
                  std::min<std::uint64_t>(size, file.small->size() - offset));
    return Error::ok;
  }
  auto on = volume(file.inode.filesystem);
  if (!on) return Error::stale;
  // A snapshot may be deleted while it is read. That is no reason to stop serving.
  const auto failure = [this, &file, snapshot = is_snapshot(on->filesystem.name)](Status status) {
    return !volume(file.inode.filesystem) || (snapshot && status == Status::not_found) ? Error::stale
                                                                                       : error_of(status);
  };
  for (std::uint32_t done = 0; done < size;) {
    const std::uint64_t at = offset + done;
    const auto n = static_cast<std::uint32_t>(std::min<std::uint64_t>(size - done, piece_size - at % piece_size));
    const auto object = file.object(at / piece_size);
    if (n == size) {  // nearly always
      if (!object) {
        data = pool_.zeros(size);
        return Error::ok;
      }
      auto read = on->read(*object * piece_size + at % piece_size, n, fiber);
      if (!read) return failure(read.error());
      data = std::move(*read);
      return Error::ok;
    }
    if (data.empty()) data = pool_.zeros(size);
    if (object) {
      const auto read = on->read(*object * piece_size + at % piece_size, n, fiber);
      if (!read) return failure(read.error());
      std::memcpy(data.mutable_data() + done, read->data(), n);
      if (!(on = volume(file.inode.filesystem))) return Error::stale;
    }
    done += n;
  }
  return Error::ok;
}

// --- WRITE

std::optional<Reply> Service::write(const Call& call, XdrReader in, const Slice& record, const Endpoint& client,
                                    Fiber& fiber) {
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
    again = false;
    const auto asked = ask(handle, call, client, true, fiber);
    error = asked ? Error::ok : asked.error();
    if (!asked) break;
    const FilePtr file = asked->file;
    before = before_of(file->inode);
    if (asked->caller.uid != file->inode.uid && !allowed(file->inode, asked->caller, may_write)) error = Error::acces;
    if (error == Error::ok && (offset > max_file_size || offset + data.size() > max_file_size)) error = Error::fbig;
    if (error == Error::ok && !data.empty() && asked->caller.uid != 0) error = take_powers(*file, fiber);
    if (error == Error::ok && !data.empty()) error = write_contents(file, offset, data, fiber);
    again = file->gone && error == Error::ok && !lost();  // cut off or released meanwhile: look again
    if (error == Error::ok && !again && stable != Stable::unstable) error = make_durable(file, fiber);
    after = file->inode;
  }
  if (lost()) return std::nullopt;
  Reply reply = begin(call, error);
  XdrWriter out(reply.head);
  put_changes(out, before, after);
  if (error != Error::ok) return reply;
  out.u32(static_cast<std::uint32_t>(bytes.size()));
  out.u32(static_cast<std::uint32_t>(stable == Stable::unstable ? Stable::unstable : Stable::file));
  out.u64(verifier_);
  return reply;
}

Error Service::take_powers(File& file, Fiber& fiber) {
  const std::uint32_t mode = without_powers(file.inode);
  if (mode == file.inode.mode) return Error::ok;
  const auto saved = run_and_save(
      [id = file.inode.id, mode](DatabaseStore& store) {
        if (auto inode = store.load(id)) {
          inode->mode = mode;
          store.save(*inode);
        }
        return true;
      },
      fiber, When::stored);
  if (!saved) return saved.error();
  file.inode.mode = mode;
  return Error::ok;
}

Error Service::write_contents(const FilePtr& file, std::uint64_t offset, const Slice& data, Fiber& fiber) {
  const std::uint64_t end = offset + data.size();
  auto on = volume(file->inode.filesystem);
  if (!on) return Error::stale;
  if (cluster_.total != 0) {                                               // else this node stores nothing
    cluster_.free -= std::min<std::uint64_t>(cluster_.free, data.size());  // until the node says how much it is
    if (cluster_.free == 0) return Error::nospc;
  }
  if (end > file->inode.size && on->filesystem.label.quota != 0) {
    const std::uint64_t more = end - std::max(offset, file->inode.size);
    if (on->filesystem.used.bytes + more > on->filesystem.label.quota) return Error::dquot;
    on->filesystem.used.bytes += more;  // until the catalog says how much it is
  }
  const auto wrote = [&] {
    file->inode.size = std::max(file->inode.size, end);
    file->inode.used = std::max(file->inode.used, (file->inode.size + 4095) / 4096 * 4096);
    file->inode.modified = file->inode.changed = time_of_day();
    mark_dirty(file);
  };
  if (file->small && end <= small_file) {
    if (file->small->size() < end) {
      small_bytes_ += end - file->small->size();
      file->small->resize(end);
    }
    std::memcpy(file->small->data() + offset, data.data(), data.size());
    file->small_dirty = true;
    wrote();
    return Error::ok;
  }
  if (const Error error = give_objects(file, offset, end, fiber); error != Error::ok || file->gone) return error;
  if (const Error error = zero_behind_end(*file, offset, fiber); error != Error::ok || file->gone) return error;
  // The size changes only if the write succeeds. Until then, a write further on must not zero this range.
  const auto in_flight = file->write_ends.insert(end);
  const Error error = write_objects(file, offset, data, fiber);
  file->write_ends.erase(in_flight);
  if (error == Error::ok && !file->gone) wrote();
  return error;
}

Error Service::write_objects(const FilePtr& file, std::uint64_t offset, const Slice& data, Fiber& fiber) {
  const std::uint64_t end = offset + data.size();
  std::shared_ptr<Volume> on;
  file->zeros_from = std::max(file->zeros_from, end);
  file->unflushed = true;
  for (std::size_t done = 0; done < data.size();) {
    const std::uint64_t at = offset + done;
    const std::size_t n = std::min<std::uint64_t>(data.size() - done, piece_size - at % piece_size);
    const auto object = file->object(at / piece_size);
    if (!object || file->gone || !(on = volume(file->inode.filesystem))) return Error::ok;  // it was cut off there
    const Status status = on->write(*object * piece_size + at % piece_size, data.part(done, n), fiber);
    file->unflushed = true;  // a flush may have begun before it was there
    if (status != Status::ok) return error_of(status);
    done += n;
  }
  return Error::ok;
}

// Makes sure that the range has objects. Contents that were in the catalog go to the first one.
Error Service::give_objects(const FilePtr& file, std::uint64_t offset, std::uint64_t end, Fiber& fiber) {
  const std::uint64_t first = offset / piece_size, last = (end - 1) / piece_size;
  const auto complete = [&] {
    for (std::uint64_t piece = first; piece <= last; ++piece)
      if (!file->object(piece)) return false;
    return !file->small;
  };
  while (file->busy && !file->gone) {
    file->gate.wait(fiber);
  }
  if (file->gone || complete()) return Error::ok;
  file->busy = true;
  // A file that grows gets some ahead: what is not written takes no space.
  const bool grows = last > 0 && end > file->inode.size;
  const std::uint64_t count = last - first + 1 + (grows ? ahead : 0);
  auto extents = run(
      [inode = file->inode, first, count, moves = file->small && !file->small->empty()](DatabaseStore& store) {
        if (moves) store.allocate(inode, 0, 1);
        store.allocate(inode, first, count);
        return store.contents(inode.id).extents;
      },
      fiber);
  Error error = extents ? Error::ok : extents.error();
  if (extents && !file->gone) {
    const bool left_over = file->small && !file->extents.empty();  // of a server that failed: they hold anything
    file->extents.clear();
    for (const Extent& extent : *extents) file->extents.emplace(extent.piece, extent);
    auto on = volume(file->inode.filesystem);
    Status status = on ? Status::ok : Status::not_found;
    for (const Extent& extent : *extents)
      for (std::uint64_t i = 0; left_over && status == Status::ok && i < extent.count; ++i)
        status = on->trim((extent.object + i) * piece_size, piece_size, fiber);
    // Durably: these bytes may be committed, and the catalog drops them with its next change.
    if (status == Status::ok && file->small && !file->small->empty())
      status = on->write(*file->object(0) * piece_size, pool_.copy_of(*file->small), fiber, true);
    if (status == Status::ok && file->small) {
      file->zeros_from = file->small->size();
      small_bytes_ -= std::min(small_bytes_, file->small->size());
      file->small.reset();
      file->small_dirty = false;
      file->outgrown = file->unflushed = true;
      mark_dirty(file);
    }
    error = error_of(status);
  }
  file->free();
  return error;
}

// A file that becomes longer reads as zeros between its old end and what is written.
Error Service::zero_behind_end(File& file, std::uint64_t until, Fiber& fiber) {
  until = std::min(until, file.zeros_from);
  const std::uint64_t end = std::max(file.inode.size, file.write_ends.empty() ? 0 : *file.write_ends.rbegin());
  for (std::uint64_t at = end; at < until && !file.gone && !file.small;) {
    const std::uint64_t n = std::min(until - at, piece_size - at % piece_size);
    auto on = volume(file.inode.filesystem);
    if (!on) return Error::stale;
    if (const auto object = file.object(at / piece_size)) {
      const Status status = on->trim(*object * piece_size + at % piece_size, static_cast<std::uint32_t>(n), fiber);
      if (status != Status::ok) return error_of(status);
      file.unflushed = true;
    }
    at += n;
  }
  return Error::ok;
}

void Service::before_resize(const Call& call, const Slice& record, const Endpoint& client, Fiber& fiber) {
  XdrReader in(record.bytes().subspan(call.arguments_at));
  const auto handle = permitted(in.opaque(max_handle), client, true);
  const Wanted wanted = read_wanted(in);
  if (in.failed() || !handle || !wanted.size) return;
  const auto file = hot(handle->inode, fiber);
  if (file && *wanted.size > (*file)->inode.size) zero_behind_end(**file, *wanted.size, fiber);
}

// --- COMMIT

// Contents first: what the catalog says of a file is true after any failure. What others are about to make durable is
// not yet: the disk and the catalog are asked once more, and answer in order.
Error Service::make_durable(const FilePtr& file, Fiber& fiber) {
  if (file->unflushed || file->flushing > 0) {
    auto on = volume(file->inode.filesystem);
    if (!on) return Error::stale;
    file->unflushed = false;
    ++file->flushing;
    const Status status = on->flush(fiber);
    --file->flushing;
    if (status != Status::ok) file->unflushed = true;
    if (status != Status::ok) return error_of(status);
  }
  if (!file->dirty && file->saving == 0 && !stored_) return Error::ok;
  const auto saved = run_and_save([](DatabaseStore&) { return true; }, fiber);
  return saved ? Error::ok : saved.error();
}

std::optional<Reply> Service::commit(const Call& call, XdrReader in, const Endpoint& client, Fiber& fiber) {
  const auto handle = in.opaque(max_handle);
  in.u64();  // where, and how much: everything is made durable
  in.u32();
  if (in.failed()) return garbage(call);
  const auto asked = ask(handle, call, client, true, fiber);
  const auto before = asked ? std::optional(before_of(asked->file->inode)) : std::nullopt;
  const Error error = asked ? make_durable(asked->file, fiber) : asked.error();
  if (lost()) return std::nullopt;
  Reply reply = begin(call, error);
  XdrWriter out(reply.head);
  put_changes(out, before, asked ? std::optional(asked->file->inode) : std::nullopt);
  if (error == Error::ok) out.u64(verifier_);
  return reply;
}

}  // namespace sd::nfs
