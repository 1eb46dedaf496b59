#include "runtime/services/catalog/vfs.hpp"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <atomic>
#include <cstring>

namespace sd::catalog {

struct Vfs::Registered {
  sqlite3_vfs vfs{};
  std::string name;
};

// What SQLite calls. `pAppData` of the VFS is the Vfs.
struct VfsMethods {
  struct OpenFile {
    sqlite3_file base;
    Vfs* vfs;
  };
  static Vfs& of(sqlite3_file* f) { return *reinterpret_cast<OpenFile*>(f)->vfs; }
  static sqlite3_vfs* system() { return sqlite3_vfs_find(nullptr); }

  // The stored header says "WAL", which is true of the device. SQLite must not look for a log of its own.
  enum class Mode : std::uint8_t { journal = 1, wal = 2 };
  static void set_mode(Page& first, Mode mode) { first[18] = first[19] = static_cast<std::byte>(mode); }
  static PageNumber page_at(sqlite3_int64 offset) { return static_cast<PageNumber>(offset / block_size + 1); }

  static int close(sqlite3_file*) { return SQLITE_OK; }
  static int read(sqlite3_file* f, void* to, int size, sqlite3_int64 offset) {
    const auto length = static_cast<std::size_t>(size), within = static_cast<std::size_t>(offset % block_size);
    if (within + length > block_size) return SQLITE_CORRUPT;  // the header names another page size
    if (page_at(offset) > of(f).store().header().pages) {
      std::memset(to, 0, length);
      return SQLITE_IOERR_SHORT_READ;
    }
    Page page;
    if (const Status status = of(f).store().read(page_at(offset), page); status != Status::ok) {
      of(f).failure_ = status;
      // After an I/O error SQLite would end the transaction, and a check could not go on past the damage.
      return status == Status::damaged ? SQLITE_CORRUPT_VTAB : SQLITE_IOERR_READ;
    }
    if (page_at(offset) == 1) set_mode(page, Mode::journal);
    std::memcpy(to, &page[within], length);
    return SQLITE_OK;
  }
  static int write(sqlite3_file* f, const void* from, int size, sqlite3_int64 offset) {
    if (size != block_size || offset % block_size != 0) return SQLITE_CORRUPT;
    Page& page = of(f).store().write(page_at(offset));
    std::memcpy(page.data(), from, block_size);
    if (offset == 0) set_mode(page, Mode::wal);
    return SQLITE_OK;
  }
  static int truncate(sqlite3_file*, sqlite3_int64) { return SQLITE_OK; }  // the header has the size
  static int sync(sqlite3_file*, int) { return SQLITE_OK; }
  static int file_size(sqlite3_file* f, sqlite3_int64* size) {
    *size = sqlite3_int64{of(f).store().header().pages} * block_size;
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
    if (!name) return system()->xOpen(system(), name, f, flags, out_flags);
    if (!(flags & SQLITE_OPEN_MAIN_DB)) return SQLITE_CANTOPEN;
    *reinterpret_cast<OpenFile*>(f) = {{&methods}, &of(vfs)};
    if (out_flags) *out_flags = flags;
    return SQLITE_OK;
  }
  static int remove(sqlite3_vfs*, const char*, int) { return SQLITE_OK; }
  static int access(sqlite3_vfs*, const char*, int, int* exists) {
    *exists = 0;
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

Vfs::Vfs(std::unique_ptr<PageStore> store) : store_(std::move(store)), registered_(std::make_unique<Registered>()) {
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

std::expected<std::unique_ptr<Vfs>, std::string> Vfs::open(BlockDevice& device, std::uint64_t seed) {
  if (sqlite3_initialize() != SQLITE_OK) return std::unexpected("cannot initialize SQLite");
  auto store = PageStore::open(device, seed);
  if (!store) return std::unexpected(std::move(store.error()));
  return std::unique_ptr<Vfs>(new Vfs(std::move(*store)));
}

}  // namespace sd::catalog
