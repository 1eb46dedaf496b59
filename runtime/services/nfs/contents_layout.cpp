// Moves the bytes of a file, and gives it objects.
//
// A size may reach the catalog before the data that it covers are flushed. So a file grows only while everything beyond
// its size is durably zero: then neither a crash nor a failed write can show bytes that were truncated or refused.
#include <algorithm>
#include <cstring>

#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {
constexpr std::uint64_t pieces_ahead = 8;  // for a file that is appended to; unwritten objects take no space
}

Error Service::read_contents(Fiber& fiber, File& file, std::uint64_t offset, std::uint32_t size, Slice& data) {
  if (file.small) {
    data = env_.pool().zeros(size);
    if (offset < file.small->size())
      std::memcpy(data.mutable_data(), file.small->data() + offset,
                  std::min<std::uint64_t>(size, file.small->size() - offset));
    return Error::ok;
  }
  const Error error = file.transfer(offset, offset + size, [&](std::uint64_t from, std::uint64_t at, std::uint32_t n) {
    auto part = fiber.wait_for<services::Vdi::Data>([&](auto done) { file.data->read(from, n, std::move(done)); });
    if (!part) return part.error();
    if (n == size) {  // nearly always
      data = std::move(*part);
    } else {
      if (data.empty()) data = env_.pool().zeros(size);
      std::memcpy(data.mutable_data() + (at - offset), part->data(), n);
    }
    return Status::ok;
  });
  if (data.empty()) data = env_.pool().zeros(size);
  return error;
}

// If the file is gone afterwards, the write may not have happened.
Error Service::write_contents(Fiber& fiber, const FilePtr& file, std::uint64_t offset, const Slice& data) {
  const std::uint64_t end = offset + data.size();
  Volume& on = *file->volume;
  std::uint64_t growth = 0;
  while (true) {
    file->await_unlocked(fiber);
    if (file->gone) return Error::ok;
    growth = file->growth(offset, end);
    const std::uint64_t total = on.filesystem.used.bytes + on.reserved + growth, quota = on.filesystem.label.quota;
    if (growth > 0 && quota != 0 && total > quota) return Error::dquot;
    if (growth == 0 || on.charge->admits(total)) break;
    if (const Status status = on.charge->raise(fiber, total); status != Status::ok)
      return status == Status::forbidden ? Error::dquot : Error::jukebox;
  }
  const bool stays_small = file->small && end <= small_file;
  if (growth > on.free.value_or(growth) || (stays_small && catalog_full_ && small_bytes_ > max_small_bytes))
    return Error::nospc;
  if (on.free) *on.free -= growth;  // until the next measurement
  if (stays_small) {
    small_bytes_ += growth;
    if (file->small->size() < end) file->small->resize(end);
    std::memcpy(file->small->data() + offset, data.data(), data.size());
  } else {
    on.reserved += growth;
    const Error error = write_objects(fiber, *file, offset, data);
    on.reserved -= growth;
    if (error != Error::ok || file->gone) return error;
    if (growth > 0) file->map.on_written(offset, end);
  }
  file->inode.size = std::max(file->inode.size, end);
  file->inode.modified = file->inode.changed = time_of_day();
  file->last_write = ++writes_;
  file->count_space();
  mark_dirty(file);
  return Error::ok;
}

Error Service::write_objects(Fiber& fiber, File& file, std::uint64_t offset, const Slice& data) {
  const std::uint64_t end = offset + data.size();
  Error error = allocate(fiber, file, offset, end);
  if (error == Error::ok && file.stale_tail && end > file.inode.size) {
    file.lock(fiber);
    error = clear_tail(fiber, file);
    file.unlock();
  }
  if (error != Error::ok || file.gone) return error;
  error = file.transfer(offset, end, [&](std::uint64_t to, std::uint64_t at, std::uint32_t n) {
    if (file.gone) return Status::ok;
    return fiber.wait_for<Status>([&](auto done) { file.data->write(to, data.part(at - offset, n), std::move(done)); });
  });
  file.unflushed = true;
  if (error != Error::ok) undo_write(fiber, file, offset, end);
  return error;
}

// A failed write may have stored some of its bytes. Those in holes would be visible, and would not be counted.
void Service::undo_write(Fiber& fiber, File& file, std::uint64_t offset, std::uint64_t end) {
  file.stale_tail = true;
  file.lock(fiber);
  for (std::uint64_t at = offset; at < end; at = whole_blocks(at + 1)) {
    const std::uint64_t first = at;
    while (at < end && file.map.growth(at, at + 1) > 0) at = whole_blocks(at + 1);
    if (at > first) zero(fiber, file, first, std::min(at, end));
  }
  clear_tail(fiber, file);
  file.unlock();
}

Error Service::zero(Fiber& fiber, File& file, std::uint64_t offset, std::uint64_t end) {
  return file.transfer(offset, end, [&](std::uint64_t to, std::uint64_t, std::uint32_t n) {
    if (file.gone) return Status::ok;
    const auto status = fiber.wait_for<Status>([&](auto done) { file.data->trim(to, n, std::move(done)); });
    file.unflushed = true;
    return status;
  });
}

// The file is locked.
Error Service::clear_tail(Fiber& fiber, File& file) {
  if (!file.stale_tail) return Error::ok;
  Error error = zero(fiber, file, file.inode.size, max_file_size);
  if (error == Error::ok) error = flush(fiber, file);
  file.stale_tail = error != Error::ok;
  return error;
}

// Makes sure that the range has objects. The file must not be busy.
Error Service::allocate(Fiber& fiber, File& file, std::uint64_t offset, std::uint64_t end) {
  std::vector<Extent> wanted;
  if (file.small && !file.small->empty() && offset >= piece_size) wanted.push_back({0, 1});
  for (std::uint64_t piece = offset / piece_size; piece < pieces_of(end); ++piece)
    if (file.small || !file.map.object(piece)) wanted.push_back({piece, 1});
  if (wanted.empty()) return Error::ok;
  if (Extent& last = wanted.back();
      last.piece > 0 && file.map.object(last.piece - 1) && !file.map.next_piece(last.piece))
    last.count += pieces_ahead;
  const auto save_mark = [this, number = file.inode.filesystem](Fiber& own, std::uint64_t mark) {
    return transact(own, When::durable, {}, [&](DatabaseStore& store) { store.raise_mark(number, mark); });
  };
  std::uint64_t count = 0;
  for (Extent& extent : wanted) extent.object = std::exchange(count, count + extent.count);
  file.busy = true;
  const auto slots = file.data->take(fiber, count, save_mark);
  Error error = slots ? Error::ok : error_of(slots.error());
  if (slots) {
    for (Extent& extent : wanted) extent.object += slots->first;
    error = add_extents(fiber, file, wanted);
    if (error != Error::ok && !lost()) file.data->retire(*slots);  // a lost catalog may have the rows
  }
  file.unlock();
  return file.gone ? Error::ok : error;
}

// Contents that were in the catalog move to the first extent. They may be committed, so they are flushed first.
Error Service::add_extents(Fiber& fiber, File& file, const std::vector<Extent>& extents) {
  const bool outgrown = file.small.has_value();
  if (file.small && !file.small->empty()) {
    const Slice bytes = env_.pool().copy_of(*file.small);
    const auto status = fiber.wait_for<Status>(
        [&](auto done) { file.data->write(extents[0].object * piece_size, bytes, std::move(done)); });
    file.unflushed = true;
    if (const Error error = status == Status::ok ? flush(fiber, file) : error_of(status); error != Error::ok)
      return error;
  }
  if (file.gone) return Error::stale;
  const bool releases = outgrown && file.map.allocated() > 0;
  const auto added = run(fiber, releases ? When::durable : When::stored, [&, inode = file.inode](DatabaseStore& store) {
    return store.add_extents(inode, extents, outgrown);
  });
  if (!added.value_or(false)) return added ? Error::stale : added.error();
  if (outgrown) file.map.truncate(0);
  for (const Extent& extent : extents) file.map.add(extent);
  if (outgrown) file.map.on_written(0, file.inode.used);
  file.small.reset();
  return Error::ok;
}

}  // namespace sd::nfs
