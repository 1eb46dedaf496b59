// SQLite on a block device: its three files (database, write-ahead log, rollback journal) lie in fixed ranges of the
// device, and a sync is a flush.
//
//   block 0    which device this is, and the sizes of the files: one sector, so it is written whole or not at all
//   block 1    who holds the catalog (holder.hpp)
//   4 MB       rollback journal: used once, while the database is made
//   1 GB       write-ahead log
//   64 GB      database, to the end of the device
//
// Sizes of database and log are rounded up to 1 MB there, as SQLite allows (SQLITE_FCNTL_CHUNK_SIZE): a commit need not
// write block 0.
//
// SQLite requires deletion to be atomic: the beginning of an old log, replayed over the checkpointed database, corrupts
// it. So a file shrinks by one durable write of its size, and is trimmed only afterwards. Its first block is trimmed
// last. An empty log whose first block holds data therefore marks an interrupted deletion, which `open` finishes.
#pragma once
#include <array>
#include <expected>
#include <memory>
#include <string>

#include "runtime/services/catalog/device_file.hpp"
#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

inline constexpr std::uint64_t least_device = 128ull << 30;  // what is not written takes no space
inline constexpr std::uint64_t holder_offset = block_size;

class Vfs {
 public:
  // A device of zeros becomes an empty database. The device must outlive this. The error is a sentence.
  static std::expected<std::unique_ptr<Vfs>, std::string> open(BlockDevice& device);
  ~Vfs();
  Vfs(const Vfs&) = delete;
  Vfs& operator=(const Vfs&) = delete;

  // For sqlite3_open_v2, where the database's name is "catalog". One connection at a time.
  const char* name() const;
  // From now on a commit is on the device when it is done, but durable only after the next flush: a loss of power may
  // undo it, with all that follow it. The database stays whole in any case.
  void flush_commits(bool now) { flushes_commits_ = now; }
  // Makes all commits durable that are not.
  Status flush();

  // The last failure of the device; ok if there was none.
  Status failure() const { return failure_; }

  enum File : std::size_t { journal, log, database, files };

 private:
  friend struct VfsMethods;
  struct Registered;

  explicit Vfs(BlockDevice& device);
  Status sync(File file);
  Status truncate(File file, std::uint64_t size);
  Status erase(File file, std::uint64_t end);
  Status finish_log_deletion();
  Status write_sizes(const std::array<std::uint64_t, files>& sizes);
  std::array<std::uint64_t, files> sizes_to_keep() const;
  int result(Status status);  // SQLite's code

  BlockDevice& device_;
  std::array<DeviceFile, files> files_;
  std::array<std::uint64_t, files> kept_{};  // sizes, as block 0 has them
  bool flushes_commits_ = true, unflushed_ = false;
  Status failure_ = Status::ok;
  std::unique_ptr<Registered> registered_;
};

}  // namespace sd::catalog
