#include "apps/sheepfs/disk_file.hpp"

#include <algorithm>
#include <cerrno>

namespace sd::sheepfs {

namespace {

constexpr Time idle_limit = seconds(10);    // then a connection that no open file needs is closed
constexpr Time used_limit = seconds(5);     // for so long the count of used bytes is believed
constexpr std::uint64_t step = 2ull << 30;  // of a request for zeros or extents
constexpr std::size_t max_counting = 4096;  // requests for the used bytes of one disk; beyond it the nodes are asked

std::uint64_t whole_sectors(std::uint64_t bytes) {
  return (std::max<std::uint64_t>(bytes, 1) + limits::sector_size - 1) / limits::sector_size * limits::sector_size;
}

timespec now_of_day() {
  timespec t;
  ::clock_gettime(CLOCK_REALTIME, &t);
  return t;
}

}  // namespace

int to_errno(Status status) {
  switch (status) {
    case Status::ok: return 0;
    case Status::no_space: return ENOSPC;
    case Status::not_found: return ENOENT;
    case Status::invalid: return EINVAL;
    case Status::read_only: return EROFS;
    case Status::busy: return EBUSY;
    case Status::not_supported: return EOPNOTSUPP;
    default: return EIO;
  }
}

DiskFile::DiskFile(Disks& disks, const client::VdiEntry& entry, std::uint64_t number)
    : name(entry.name), inode(number), disks_(disks), vdi_(entry), size_(entry.size) {
  snapshot = entry.snapshot;
  coded_ = entry.policy != 0;
  if (snapshot) mode = 0400;
  modified = accessed = now_of_day();
  owner = ::getuid();
  group = ::getgid();
}

void DiskFile::update(const client::VdiEntry& entry) {
  // Shrinking gives a VDI that was ever used a new vid. Any other smaller size is an outdated reply.
  const bool shrunk = entry.size < size_ && (entry.vid != vdi_.vid || entry.owner == 0);
  if (shrunk) client_.reset();
  // Somebody else has resized the disk: whatever length it had here is over.
  if (shrunk || entry.size > size_) {
    length_.reset();
    size_ = entry.size;
  }
  vdi_ = VdiRef(entry);
  locked_ = entry.lock != 0;
  write_losses_ = entry.write_losses;
  coded_ = entry.policy != 0 || entry.next_policy != 0;
  updated_at = runtime::steady_now();
}

int DiskFile::check_name(asio::yield_context yield) {
  const auto entry = disks_.worker.run([&cluster = disks_.cluster, path = name] { return cluster.disk(path); }, yield);
  if (!entry && entry.error() != ENOENT) return entry.error();
  if (!entry || !is(*entry)) return ESTALE;
  update(*entry);
  return 0;
}

int DiskFile::refresh(asio::yield_context yield) {
  const auto entry = disks_.worker.run([&cluster = disks_.cluster, vdi = vdi_] { return cluster.locate(vdi); }, yield);
  if (entry) update(*entry);
  return entry ? 0 : entry.error();
}

int DiskFile::reach(std::uint64_t end, asio::yield_context yield) {
  touched_at = runtime::steady_now();
  if (reaches(end)) return 0;
  for (int attempt = 0; attempt < max_renames; ++attempt) {
    if (const int error = refresh(yield)) return error;
    if (locked_) return EBUSY;
    const std::uint64_t losses = write_losses_;
    auto made = std::make_shared<runtime::DiskClient>(
        disks_.io.get_executor(), disks_.pool,
        runtime::DiskClientOptions{
            .export_name = vdi_.name, .gateways = disks_.gateways, .max_in_flight = 128, .identity = vdi_.identity});
    const auto opened = made->open(yield);
    if (!opened && opened.error().status == Status::not_found) continue;
    if (!opened) return to_errno(opened.error().status);
    if (!reaches(end)) {  // another fiber may have been faster
      unsynced_.on_new_connection(losses, client_.use_count() > 1);
      client_ = std::move(made);
    }
    size_ = std::max(size_, opened->size);
    return 0;
  }
  return ESTALE;
}

void DiskFile::close_if_idle(Time now) {
  if (opens == 0 && now > touched_at + idle_limit) client_.reset();
}

void DiskFile::on_release() {
  if (--opens == 0 && unsynced_.forget_reported_loss()) client_.reset();
}

int DiskFile::sync(asio::yield_context yield) {
  const std::uint64_t mark = unsynced_.mark();
  for (Status status = Status::unavailable; status != Status::ok;) {
    if (const int error = reach(0, yield)) return error;
    const auto client = client_;
    status = client->flush(yield);
    if (status != Status::ok && !client->ended()) {
      if (status == Status::io_error) unsynced_.on_flush_failed();
      return to_errno(status);
    }
  }
  if (const int error = unsynced_.spans_connections() ? refresh(yield) : 0) return error;
  return unsynced_.on_flushed(mark, write_losses_) ? 0 : EIO;
}

void DiskFile::wrote(std::uint64_t end) {
  if (length_ && end > *length_) length_ = end;
  modified = now_of_day();
}

// Makes the disk large enough for bytes up to `end`, and writes `data` there durably, if there is any.
int DiskFile::extend(std::uint64_t end, std::uint64_t offset, Slice data, asio::yield_context yield) {
  const std::uint64_t wanted = whole_sectors(end);
  const int error = disks_.worker.run(
      [&cluster = disks_.cluster, vdi = vdi_, wanted, offset, data, grows = wanted > size_]() -> int {
        const auto resize = [&](std::string disk) { return client::VdiResize{std::move(disk), wanted}; };
        const auto write = [&](std::string disk) { return client::VdiWrite{std::move(disk), offset, true, {}}; };
        if (const int refused = grows ? cluster.call_on(vdi, resize) : 0) {
          // Refused if it is larger already: another write was faster.
          const auto entry = cluster.locate(vdi);
          if (!entry || entry->size < wanted) return refused == EINVAL ? EFBIG : refused;
        }
        return data.empty() ? 0 : cluster.call_on(vdi, write, data.text());
      },
      yield);
  if (error != 0) return error;
  const std::uint64_t before = length();
  size_ = std::max(size_, wanted);
  if (!length_) length_ = before;
  return 0;
}

int DiskFile::append(std::uint64_t offset, Slice data, asio::yield_context yield) {
  const std::uint64_t end = offset + data.size();
  const int error = extend(end, offset, std::move(data), yield);
  if (error == 0) wrote(end);
  return error;
}

int DiskFile::truncate(std::uint64_t to, asio::yield_context yield) {
  if (const int error = refresh(yield)) return error;
  if (to > size_) {
    if (const int error = extend(to, 0, {}, yield)) return error;
  } else if (to <= length() && to < size_) {
    // Up to the end of the VDI, because other clients may have written behind the end of the file.
    if (const int error = zero(to, size_ - to, true, yield)) return error;
  }
  length_ = to;
  if (length_ == size_) length_.reset();
  modified = now_of_day();
  return 0;
}

int DiskFile::zero(std::uint64_t offset, std::uint64_t length, bool punch, asio::yield_context yield) {
  if (const int error = reach(offset + length, yield)) return error;
  const auto client = client_;
  while (length > 0) {
    const auto piece = static_cast<std::uint32_t>(std::min(length, step - offset % step));
    const Status status = punch ? client->trim(offset, piece, yield) : client->write_zeroes(offset, piece, yield);
    if (status != Status::ok) return to_errno(status);
    on_changed(*client);
    offset += piece;
    length -= piece;
  }
  used_at_ = 0;
  modified = now_of_day();
  return 0;
}

std::expected<std::uint64_t, int> DiskFile::seek(std::uint64_t offset, bool data, asio::yield_context yield) {
  const std::uint64_t end = length();
  if (offset >= end) return std::unexpected(ENXIO);
  if (const int error = reach(end, yield)) return std::unexpected(error);
  const auto client = client_;
  while (offset < end) {
    const auto extents = client->block_status(offset, static_cast<std::uint32_t>(std::min(end - offset, step)), yield);
    if (!extents) return std::unexpected(to_errno(extents.error()));
    for (const nbd::Extent& extent : *extents) {
      if (offset >= end) break;
      if (((extent.flags & nbd::state_hole) == 0) == data) return offset;
      offset += extent.length;
    }
  }
  if (data) return std::unexpected(ENXIO);
  return end;
}

std::optional<std::uint64_t> DiskFile::count_extents(asio::yield_context yield) {
  if (length() > max_counting * step || reach(length(), yield) != 0) return std::nullopt;
  const auto client = client_;
  std::uint64_t count = 0, offset = 0;
  for (std::size_t i = 0; offset < length() && i < max_counting; ++i) {
    const auto extents =
        client->block_status(offset, static_cast<std::uint32_t>(std::min(length() - offset, step)), yield);
    if (!extents) return std::nullopt;
    for (const nbd::Extent& extent : *extents) {
      if ((extent.flags & nbd::state_hole) == 0) count += extent.length;
      offset += extent.length;
    }
  }
  return offset < length() ? std::nullopt : std::optional(count);
}

std::uint64_t DiskFile::used(asio::yield_context yield) {
  const Time now = runtime::steady_now();
  if (used_at_ != 0 && now < used_at_ + used_limit) return std::min(used_, length());
  const auto in_extents = count_extents(yield);
  std::uint64_t count = in_extents.value_or(length());
  // Block status reports whole objects of an erasure-coded VDI.
  if (count > 0 && (!in_extents || coded_)) {
    const auto allocated =
        disks_.worker.run([&cluster = disks_.cluster, vdi = vdi_] { return cluster.allocated(vdi); }, yield);
    // The figure may be old, and archivers skip the contents of a file that has no blocks.
    count = std::min(count, std::max<std::uint64_t>(allocated.value_or(count), limits::block_size));
  }
  used_ = count;
  used_at_ = now;
  return std::min(used_, length());
}

}  // namespace sd::sheepfs
