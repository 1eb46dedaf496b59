#include "runtime/services/catalog/vfs.hpp"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <string_view>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::catalog {

namespace {

constexpr std::uint64_t magic = 0x3130676f6c746163ull;  // "catlog01"
constexpr std::uint64_t journal_begin = 4ull << 20, log_begin = 1ull << 30, database_begin = 64ull << 30;
constexpr std::uint64_t size_step = 1ull << 20;
constexpr std::size_t record_size = 8 + 3 * 8 + 4;
static_assert(record_size <= 512, "one sector is written whole or not at all");

// The size that block 0 records for a file of `size` bytes.
std::uint64_t recorded_size(Vfs::File file, std::uint64_t size) {
  return file == Vfs::journal ? size : (size + size_step - 1) / size_step * size_step;
}

}  // namespace

struct Vfs::Registered {
  sqlite3_vfs vfs{};
  std::string name;
};

// What SQLite calls. `pAppData` of the VFS is the Vfs.
struct VfsMethods {
  struct OpenFile {
    sqlite3_file base;
    Vfs* vfs;
    Vfs::File file;
  };
  static OpenFile& open_file(sqlite3_file* f) { return *reinterpret_cast<OpenFile*>(f); }
  static DeviceFile& file(sqlite3_file* f) { return open_file(f).vfs->files_[open_file(f).file]; }
  static sqlite3_vfs* system() { return sqlite3_vfs_find(nullptr); }

  static int close(sqlite3_file*) { return SQLITE_OK; }
  static int read(sqlite3_file* f, void* to, int size, sqlite3_int64 offset) {
    DeviceFile& from = file(f);
    const auto n = static_cast<std::size_t>(size);
    const auto at = static_cast<std::uint64_t>(offset);
    const Status status = from.read(at, {static_cast<std::byte*>(to), n});
    if (status != Status::ok) return open_file(f).vfs->result(status) | (SQLITE_IOERR_READ & ~SQLITE_IOERR);
    return at + n > from.size() ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
  }
  static int write(sqlite3_file* f, const void* from, int size, sqlite3_int64 offset) {
    Vfs& vfs = *open_file(f).vfs;
    const Status status = file(f).write(static_cast<std::uint64_t>(offset),
                                        {static_cast<const std::byte*>(from), static_cast<std::size_t>(size)});
    if (!file(f).is_dirty()) vfs.unflushed_ = true;  // it was too much to keep, and has been sent
    return vfs.result(status);
  }
  static int truncate(sqlite3_file* f, sqlite3_int64 size) {
    OpenFile& open = open_file(f);
    return open.vfs->result(open.vfs->truncate(open.file, static_cast<std::uint64_t>(size)));
  }
  static int sync(sqlite3_file* f, int) { return open_file(f).vfs->result(open_file(f).vfs->sync(open_file(f).file)); }
  static int file_size(sqlite3_file* f, sqlite3_int64* size) {
    *size = static_cast<sqlite3_int64>(file(f).size());
    return SQLITE_OK;
  }
  // Whoever holds the device holds the files.
  static int lock(sqlite3_file*, int) { return SQLITE_OK; }
  static int check_lock(sqlite3_file*, int* taken) {
    *taken = 0;
    return SQLITE_OK;
  }
  static int control(sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; }
  static int sector_size(sqlite3_file*) { return block_size; }
  static int characteristics(sqlite3_file*) { return SQLITE_IOCAP_POWERSAFE_OVERWRITE; }

  static Vfs& of(sqlite3_vfs* vfs) { return *static_cast<Vfs*>(vfs->pAppData); }
  static Vfs::File by_name(std::string_view name) {
    return name.ends_with("-wal") ? Vfs::log : name.ends_with("-journal") ? Vfs::journal : Vfs::database;
  }
  static int open(sqlite3_vfs* vfs, const char* name, sqlite3_file* f, int flags, int* out_flags) {
    static constexpr sqlite3_io_methods methods = {
        .iVersion = 1,  // without shared memory: the database is opened exclusively
        .xClose = close,
        .xRead = read,
        .xWrite = write,
        .xTruncate = truncate,
        .xSync = sync,
        .xFileSize = file_size,
        .xLock = lock,
        .xUnlock = lock,
        .xCheckReservedLock = check_lock,
        .xFileControl = control,
        .xSectorSize = sector_size,
        .xDeviceCharacteristics = characteristics,
        .xShmMap = nullptr,
        .xShmLock = nullptr,
        .xShmBarrier = nullptr,
        .xShmUnmap = nullptr,
        .xFetch = nullptr,
        .xUnfetch = nullptr,
    };
    // What is too large to sort in memory goes to a file of this machine.
    if (!name || !(flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_JOURNAL)))
      return system()->xOpen(system(), name, f, flags, out_flags);
    OpenFile& opened = open_file(f);
    opened = {{&methods}, &of(vfs), by_name(name)};
    if (out_flags) *out_flags = flags;
    return SQLITE_OK;
  }
  static int remove(sqlite3_vfs* vfs, const char* name, int) {
    return of(vfs).result(of(vfs).truncate(by_name(name), 0));
  }
  static int access(sqlite3_vfs* vfs, const char* name, int, int* result) {
    *result = of(vfs).files_[by_name(name)].size() > 0;
    return SQLITE_OK;
  }
  static int full_pathname(sqlite3_vfs*, const char* name, int size, char* out) {
    sqlite3_snprintf(size, out, "%s", name);
    return SQLITE_OK;
  }
  static int randomness(sqlite3_vfs*, int size, char* out) { return system()->xRandomness(system(), size, out); }
  static int sleep(sqlite3_vfs*, int microseconds) { return system()->xSleep(system(), microseconds); }
  static int current_time(sqlite3_vfs*, double* out) { return system()->xCurrentTime(system(), out); }
  static int last_error(sqlite3_vfs*, int, char*) { return 0; }
};

Vfs::Vfs(BlockDevice& device)
    : device_(device),
      files_{DeviceFile(device, journal_begin, log_begin - journal_begin, false),
             DeviceFile(device, log_begin, database_begin - log_begin, true),
             DeviceFile(device, database_begin, device.size() - database_begin, false)},
      registered_(std::make_unique<Registered>()) {
  static std::atomic<unsigned> count = 0;
  registered_->name = fmt::format("sheepdog-{}", ++count);
  sqlite3_vfs& vfs = registered_->vfs;
  vfs.iVersion = 1;
  vfs.szOsFile = std::max<int>(sizeof(VfsMethods::OpenFile), VfsMethods::system() ? VfsMethods::system()->szOsFile : 0);
  vfs.mxPathname = 512;
  vfs.zName = registered_->name.c_str();
  vfs.pAppData = this;
  vfs.xOpen = VfsMethods::open;
  vfs.xDelete = VfsMethods::remove;
  vfs.xAccess = VfsMethods::access;
  vfs.xFullPathname = VfsMethods::full_pathname;
  vfs.xRandomness = VfsMethods::randomness;
  vfs.xSleep = VfsMethods::sleep;
  vfs.xCurrentTime = VfsMethods::current_time;
  vfs.xGetLastError = VfsMethods::last_error;
  sqlite3_vfs_register(&vfs, 0);
}

Vfs::~Vfs() { sqlite3_vfs_unregister(&registered_->vfs); }

const char* Vfs::name() const { return registered_->name.c_str(); }

std::expected<std::unique_ptr<Vfs>, std::string> Vfs::open(BlockDevice& device) {
  if (sqlite3_initialize() != SQLITE_OK) return std::unexpected("cannot initialize SQLite");
  if (device.size() < least_device)
    return std::unexpected(
        fmt::format("the VDI has {} GiB, but a catalog needs {}", device.size() >> 30, least_device >> 30));
  std::array<std::byte, block_size> block;
  if (const Status status = device.read(0, block); status != Status::ok)
    return std::unexpected(fmt::format("cannot read the VDI: {}", to_string(status)));
  std::unique_ptr<Vfs> vfs(new Vfs(device));
  if (std::ranges::all_of(block, [](std::byte b) { return b == std::byte{0}; })) return vfs;
  const std::string_view bytes(reinterpret_cast<const char*>(block.data()), record_size);
  Reader in(bytes);
  const bool known = in.u64() == magic;
  for (std::uint64_t& size : vfs->kept_) size = in.u64();
  if (!known || in.u32() != crc32c(bytes.data(), record_size - 4))
    return std::unexpected("the VDI does not hold a catalog, or holds one of another version");
  for (std::size_t i = 0; i < files; ++i) vfs->files_[i].set_size(vfs->kept_[i]);
  if (const Status status = vfs->finish_log_deletion(); status != Status::ok)
    return std::unexpected(fmt::format("cannot erase the old write-ahead log: {}", to_string(status)));
  return vfs;
}

std::array<std::uint64_t, Vfs::files> Vfs::sizes_to_keep() const {
  return {recorded_size(journal, files_[journal].size()), recorded_size(log, files_[log].size()),
          recorded_size(database, files_[database].size())};
}

Status Vfs::write_sizes(const std::array<std::uint64_t, files>& sizes) {
  if (sizes == kept_) return Status::ok;
  std::string record;
  Writer out(record);
  out.u64(magic);
  for (const std::uint64_t size : sizes) out.u64(size);
  out.u32(crc32c(record.data(), record.size()));
  record.resize(block_size);
  const BlockDevice::Piece piece{0, std::as_bytes(std::span(record))};
  if (const Status status = device_.write({&piece, 1}); status != Status::ok) return status;
  kept_ = sizes;
  return Status::ok;
}

Status Vfs::sync(File synced) {
  // A commit appends to the log and does nothing else. What begins a new log has to be durable before what follows, and
  // a log before it is copied into the database: SQLite syncs it once more, when nothing is left to be sent.
  const bool commits = synced == log && files_[log].is_dirty() && !files_[log].is_dirty(0) &&
                       !files_[journal].is_dirty() && !files_[database].is_dirty();
  // Nearly always this is all that there is to be made durable: one way to the disk and back.
  if (commits && flushes_commits_ && !unflushed_ && sizes_to_keep() == kept_) return files_[log].write_back(true);
  for (DeviceFile& file : files_)
    if (const Status status = file.write_back(); status != Status::ok) return status;
  // A journal counts once its size is known, so that comes after it.
  if (files_[journal].size() > kept_[journal])
    if (const Status status = device_.flush(); status != Status::ok) return status;
  if (const Status status = write_sizes(sizes_to_keep()); status != Status::ok) return status;
  unflushed_ = true;
  return commits && !flushes_commits_ ? Status::ok : flush();
}

Status Vfs::flush() {
  if (!unflushed_) return Status::ok;
  const Status status = device_.flush();
  unflushed_ = status != Status::ok;
  return status;
}

Status Vfs::truncate(File file, std::uint64_t size) {
  size = recorded_size(file, size);
  if (size >= files_[file].size()) return Status::ok;
  const std::uint64_t end = std::max(files_[file].size(), kept_[file]);
  auto sizes = kept_;  // the other files may have grown by data that are not durable yet
  sizes[file] = std::min(sizes[file], size);
  if (const Status status = write_sizes(sizes); status != Status::ok) return status;
  files_[file].truncate(size);
  if (const Status status = device_.flush(); status != Status::ok) return status;
  if (size == 0) return erase(file, end);
  const Status status = files_[file].trim(size, end);
  return status == Status::ok ? device_.flush() : status;
}

// Zeroes the first `end` bytes of a file whose size 0 is durable.
Status Vfs::erase(File file, std::uint64_t end) {
  Status status = files_[file].trim(block_size, end);
  if (status == Status::ok) status = device_.flush();
  if (status == Status::ok) status = files_[file].trim(0, block_size);
  return status == Status::ok ? device_.flush() : status;
}

// Otherwise a power cut could keep the size of the next log and lose its header, which would revive the old log. The
// other files need no such care: a journal is durable before its size is, and a journal covers the database's creation.
Status Vfs::finish_log_deletion() {
  const auto stale = files_[log].has_stale_head();
  if (!stale) return stale.error();
  if (!*stale) return Status::ok;
  const Status status = device_.flush();  // the previous holder may have died before its size 0 was durable
  return status == Status::ok ? erase(log, database_begin - log_begin) : status;
}

int Vfs::result(Status status) {
  if (status == Status::ok) return SQLITE_OK;
  failure_ = status;
  return status == Status::no_space ? SQLITE_FULL : SQLITE_IOERR;
}

}  // namespace sd::catalog
