// Performs a node's disk operations (the contract is core/file_io/disk.hpp) on the files of its data directory.
//
// Used by one thread. `start` only notes the operation; `poll` makes the system calls and hands out results, so a
// result never arrives inside the call that asked for it. What the page cache can take or give at once is done in
// place, which saves two switches of thread for each small operation; everything else goes to an engine (io_uring, or
// threads).
//
// With `direct`, object and journal files bypass the page cache, and so do writes to objects that are marked
// `uncached`. But a write to an object takes the way of those that are under way in its file, and operations that are
// not aligned to 4096 bytes always use the cache.
//
// Linux reports a write-back error to one sync only, so the syncs of a file run one at a time. A failed sync is never
// retried. An operation that lacks descriptors, memory or a kernel worker has not failed, and is retried.
// Where the file system cannot punch holes, zeros are written.
//
// With `image`, the store's files are regions of it. Offsets and lengths are multiples of 4096 then, and slices of any
// alignment bypass the page cache. A punch is a discard on a device, and does nothing in a file.
//
// With `key`, files hold nothing in plain. What is written is encrypted into a buffer of its own, since the caller's
// may be shared; what is read is decrypted in place. Holes and torn writes look as they do without a key
// (runtime/secure/data_cipher.hpp). Offsets, and lengths of writes, are multiples of 512 then.
#pragma once
#include <chrono>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/base/latencies.hpp"
#include "core/file_io/disk.hpp"
#include "runtime/node/disk_engine.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/os/log.hpp"
#include "runtime/secure/data_cipher.hpp"

namespace sd::runtime {

enum class DiskEngineKind : std::uint8_t { automatic, uring, threads };

struct DiskDriverOptions {
  std::string directory;
  std::string journal_directory;  // empty: `journal` inside `directory`
  bool direct = false;
  DiskEngineKind engine = DiskEngineKind::automatic;
  std::size_t max_open_files = 512;
  bool in_place = true;                                      // off: everything goes to the engine (for tests)
  std::shared_ptr<const secure::DataKey> key = nullptr;      // null: nothing is encrypted
  std::shared_ptr<std::atomic<bool>> tree_wanted = nullptr;  // see FileCache::follow
  std::shared_ptr<ExtentImage> image = nullptr;              // null: a file store
  // The reactor's ring. Null: the driver has an engine of its own.
  std::shared_ptr<Uring> ring = nullptr;
  // The last process may have seen a sync fail. The first sync_and_evict of each file then writes its cached pages
  // again, which keeps acknowledged writes that exist only there.
  bool after_error = false;
};

class DiskDriver {
 public:
  // Chooses the engine. The pool must outlive the driver. The error is a sentence for the user.
  static std::expected<std::unique_ptr<DiskDriver>, std::string> create(DiskDriverOptions options, BufferPool& pool,
                                                                        Log log);
  DiskDriver(DiskDriverOptions options, BufferPool& pool, Log log, std::unique_ptr<DiskEngine> engine);
  ~DiskDriver();  // waits for what is in flight and drops the results
  DiskDriver(const DiskDriver&) = delete;
  DiskDriver& operator=(const DiskDriver&) = delete;

  // For a block device and the reactor's ring. It makes no call that can block, and takes only what `may_try`. What the
  // kernel cannot start at once is appended to `refused`, for the caller to empty.
  static std::unique_ptr<DiskDriver> create_nowait(DiskDriverOptions options, BufferPool& pool, Log log);
  bool may_try(const DiskOp& op) const;
  std::vector<DiskOp>& refused() { return refused_; }

  void start(DiskOp&& op);
  // Starts noted operations until they sum up to `budget` bytes, then appends every result there is. Never blocks for
  // long.
  void poll(std::vector<DiskDone>& done, std::size_t budget);
  // There are operations that `poll` has not started.
  bool pending() const { return !noted_.empty(); }
  // There are operations that wait for descriptors or memory; no failure of the disk. `poll` tries again
  // after `starved_retry`.
  bool starved() const { return !starved_.empty(); }
  static constexpr auto starved_retry = std::chrono::milliseconds(100);
  // Operations the engine has not returned.
  std::size_t in_flight() const { return in_flight_.size(); }
  // How long the oldest of them has been there; 0: there is none.
  std::chrono::nanoseconds oldest() const;
  // How long syncs of files have taken since the start.
  const Latencies& syncs() const { return syncs_; }
  // Readable when an operation in flight has ended: call `poll`. Operations on the reactor's ring wake the reactor
  // instead; -1 if there can be no others.
  int wait_fd() const { return engine_->wait_fd(); }
  const char* engine_name() const { return engine_->name(); }

 private:
  DiskTask* new_task(DiskOp&& op);
  void recycle(DiskTask* task);
  void begin(DiskOp&& op, std::vector<DiskDone>& done);
  bool is_in_image(FileKind kind) const;
  std::string path_of(const FileId& file) const;
  void begin_in_image(DiskTask* task, std::vector<DiskDone>& done);
  void align_buffers(DiskTask& task);
  void sync_next_directory(DiskTask* task, std::vector<DiskDone>& done);
  void begin_transfer(DiskTask* task, std::vector<DiskDone>& done);
  bool goes_past_cache(const DiskOp& op) const;
  Slice encrypted(const DiskOp& write);
  bool transfer_in_place(DiskTask& task);
  bool advance(DiskTask& task);
  void to_engine(DiskTask* task);
  void left_engine(DiskTask* task);
  void on_ended(DiskTask* task, std::vector<DiskDone>& done);
  void finish(DiskTask* task, int error, std::vector<DiskDone>& done);
  void refuse(DiskTask* task);
  void starve(DiskTask* task, int error);
  bool replace_by_file(const FileId& file);
  void begin_again(std::vector<DiskDone>& done);
  bool salvage_object(const DiskTask& task, int error);
  void begin_sync(DiskTask* task);
  void end_sync(DiskTask* task, std::vector<DiskDone>& done);
  void write_zeros(DiskTask* task, std::vector<DiskDone>& done);
  Status status_of(const DiskOp& op, int error);

  DiskDriverOptions options_;
  BufferPool& pool_;
  Log log_;
  FileCache files_;
  OpenFile for_syncs_;  // see ExtentImage::open_for_syncs
  std::unique_ptr<DiskEngine> engine_;
  std::optional<secure::DataCipher> cipher_;
  std::vector<DiskOp> noted_, starved_;
  std::size_t next_noted_ = 0;  // those before it have begun
  bool batching_ = false;       // reads go to the engine together
  std::vector<DiskOp> again_;   // on a salvaged file, or after the sync that they waited for
  std::vector<DiskOp> waiting_syncs_;
  std::set<FileId> given_up_;
  std::set<FileId> rescued_;   // at most the files that an opening reads
  std::set<FileId> unsynced_;  // their last sync lacked memory
  std::vector<DiskOp> refused_;
  enum class Nowait : std::uint8_t { off, on, unsupported } nowait_ = Nowait::off;
  std::vector<DiskTask*> ended_;
  std::vector<std::unique_ptr<DiskTask>> idle_;  // kept for reuse
  std::vector<DiskTask*> in_flight_;             // in the engine
  Latencies syncs_;
  std::uint64_t starved_until_ = 0;           // nanoseconds
  std::uint64_t writes_in_engine_until_ = 0;  // nanoseconds; see transfer_in_place
};

}  // namespace sd::runtime
