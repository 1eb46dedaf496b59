// One disk as a file that can be read, written, cut off and extended.
//
// A disk's size is a multiple of 512 and never shrinks; a file's is any number. So the file has a length of its own as
// soon as something here cuts it off or makes it, for as long as sheepfs is mounted. Behind that length the disk holds
// zeros, so that it reads as zeros when the file is extended again.
//
// A file is bound to its VDI's identity. It follows the VDI through renames and snapshots, and fails with ESTALE or EIO
// once the VDI is deleted or rolled back. It never reaches another VDI that has taken the name.
#pragma once
#include <time.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "apps/sheepfs/cluster.hpp"
#include "apps/sheepfs/unsynced_writes.hpp"
#include "core/base/slice.hpp"
#include "runtime/client/disk_client.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/os/fiber.hpp"

namespace sd::sheepfs {

namespace asio = boost::asio;

// What all files share.
struct Disks {
  asio::io_context& io;
  BufferPool& pool;
  runtime::Worker& worker;
  Cluster& cluster;  // only on the worker
  std::vector<runtime::Gateway> gateways;
};

int to_errno(Status status);

// Belongs to the thread of the loop. Functions that take a fiber's `yield` may wait; they return 0 or an errno.
class DiskFile {
 public:
  DiskFile(Disks& disks, const client::VdiEntry& entry, std::uint64_t inode);

  bool is(const client::VdiEntry& entry) const { return vdi_.is(entry); }
  // What the cluster says of the disk now.
  void update(const client::VdiEntry& entry);
  // Updates the file if `name` still belongs to its VDI. ESTALE if not, on which the kernel looks the path up again.
  int check_name(asio::yield_context yield);
  // A file that was just made is empty, though its disk is not.
  void begin_empty() { length_ = 0; }

  std::uint64_t length() const { return length_.value_or(size_); }
  std::uint64_t disk_size() const { return size_; }

  // Connects, unless there is a connection that knows the disk up to `end`: one that is older than a new size refuses
  // what lies behind the old one.
  int reach(std::uint64_t end, asio::yield_context yield);
  bool reaches(std::uint64_t end) const { return is_open() && client_->info().size >= end; }
  // Whoever has something under way keeps it: there may be another one later.
  const std::shared_ptr<runtime::DiskClient>& client() const { return client_; }
  bool is_open() const { return client_ && !client_->ended(); }
  void close_if_idle(Time now);
  void close() { client_.reset(); }
  void on_release();  // of one open file

  // Writes beyond the end of the disk, which is made larger.
  int append(std::uint64_t offset, Slice data, asio::yield_context yield);
  void wrote(std::uint64_t end);  // notes that something was written up to there
  void on_changed(const runtime::DiskClient& through) { unsynced_.on_changed(&through == client_.get()); }
  int sync(asio::yield_context yield);
  int truncate(std::uint64_t length, asio::yield_context yield);
  int zero(std::uint64_t offset, std::uint64_t length, bool punch, asio::yield_context yield);
  // The next data, or the next hole, from `offset` on; the length counts as a hole. The error is an errno.
  std::expected<std::uint64_t, int> seek(std::uint64_t offset, bool data, asio::yield_context yield);
  // Bytes that are no holes, as of some seconds ago at most.
  std::uint64_t used(asio::yield_context yield);

  std::string name;  // in /vdi; the VDI's own name differs after a rename by another client
  const std::uint64_t inode;
  std::uint64_t lookups = 0;  // that the kernel has yet to forget
  std::uint32_t opens = 0;
  Time updated_at = 0, touched_at = 0;
  mode_t mode = 0600;
  bool snapshot = false;  // it cannot be written
  uid_t owner = 0;
  gid_t group = 0;
  timespec modified{}, accessed{};

 private:
  // By block status; nothing if the VDI is locked, does not reply, is very large, or has too many extents.
  std::optional<std::uint64_t> count_extents(asio::yield_context yield);
  int refresh(asio::yield_context yield);
  int extend(std::uint64_t end, std::uint64_t offset, Slice data, asio::yield_context yield);

  Disks& disks_;
  VdiRef vdi_;
  bool locked_ = false;  // a connection would have to wait for the holder
  bool coded_ = false;
  std::uint64_t size_;                   // of the disk
  std::optional<std::uint64_t> length_;  // of the file, if it is not the disk's; never more than that
  std::shared_ptr<runtime::DiskClient> client_;
  std::uint64_t write_losses_ = 0;  // see client::VdiEntry
  UnsyncedWrites unsynced_;
  std::uint64_t used_ = 0;
  Time used_at_ = 0;
};

}  // namespace sd::sheepfs
