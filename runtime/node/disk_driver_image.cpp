// The part of DiskDriver for files that are regions of an extent image.
#include <algorithm>
#include <cerrno>

#include "core/base/limits.hpp"
#include "runtime/node/disk_driver.hpp"
#include "runtime/node/extent_image.hpp"

namespace sd::runtime {

// A directory keeps the node's own files beside the image.
bool DiskDriver::is_in_image(FileKind kind) const {
  return options_.image && (options_.image->is_device() || (kind != FileKind::identity && kind != FileKind::raft));
}

std::string DiskDriver::path_of(const FileId& file) const {
  return is_in_image(file.kind) ? options_.image->path() : files_.path(file);
}

void DiskDriver::begin_in_image(DiskTask* task, std::vector<DiskDone>& done) {
  using Kind = DiskOp::Kind;
  DiskOp& op = task->op;
  task->image = options_.image.get();
  task->fd = task->image->fd();
  if (op.kind == Kind::sync_directory || (op.kind == Kind::remove && op.file.kind == FileKind::trial))
    return finish(task, 0, done);
  const auto region = task->image->region(op.file.kind);
  if (!region) return finish(task, op.kind == Kind::list ? 0 : ENOENT, done);
  if (op.kind == Kind::sync) {
    if (!task->image->needs_sync()) return finish(task, 0, done);
    task->call = DiskTask::Call::sync_image;
    if (for_syncs_.fd >= 0) task->fd = for_syncs_.fd;
    return to_engine(task);
  }
  if (op.kind != Kind::read && op.kind != Kind::write && (op.kind != Kind::punch || op.file.kind != FileKind::extents))
    return finish(task, EOPNOTSUPP, done);

  const std::uint64_t left = region->size - std::min(op.offset, region->size);
  if (op.kind == Kind::read && op.length > left) op.length = static_cast<std::uint32_t>(left);
  std::uint64_t length = op.kind == Kind::write ? 0 : op.length;
  for (const Slice& slice : op.slices) length += slice.size();
  // Also where sectors are smaller, so that every drive behaves the same.
  if (length > left || (op.offset | length) % limits::block_size != 0) return finish(task, EINVAL, done);
  task->offset += region->offset;
  if (op.kind != Kind::punch) return begin_transfer(task, done);
  if (length == 0 || !task->image->can_discard()) return finish(task, 0, done);
  task->call = DiskTask::Call::discard;
  task->remaining = length;
  to_engine(task);
}

// Copies a write whose buffers O_DIRECT would reject. The driver's own buffers are aligned.
void DiskDriver::align_buffers(DiskTask& task) {
  std::uintptr_t bits = 0;
  for (const iovec& part : task.iov) bits |= reinterpret_cast<std::uintptr_t>(part.iov_base) | part.iov_len;
  if ((bits & (task.image->alignment() - 1)) == 0) return;
  SD_ASSERT(task.data.empty(), "the pool aligns whole blocks");
  task.data = pool_.allocate(task.remaining);
  std::byte* at = task.data.mutable_data();
  for (const Slice& slice : task.op.slices) at = std::copy_n(slice.data(), slice.size(), at);
  task.iov.assign(1, {task.data.mutable_data(), task.data.size()});
}

}  // namespace sd::runtime
