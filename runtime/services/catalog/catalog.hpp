// A database on a disk of the cluster, for programs whose requests change it in small steps: SQLite on a thread of its
// own, and one flush for all that waits (group commit).
//
// How to use it:
//   1. Attach the disk exclusively: `DiskDevice` (disk_device.hpp), or any BlockDevice. Whoever has it is the only one.
//   2. `Catalog::open(device, schema)`. What was committed is there, what was not is gone.
//   3. `submit(work, done)` from any thread. `work` runs on the catalog's thread, in a transaction of its own;
//      `done` is told, on that thread, once it is durable. Work reads what earlier work wrote.
//      With `When::stored` it is told earlier: no death of nodes undoes the work then, but a loss of power of all of
//      them may, with all that followed it. The next work that is to be durable makes that durable, too.
//   4. Work that fails (see Database), needs a damaged page (`damaged`) or needs space that the cluster lacks
//      (`no_space`) is undone alone. After any failure but `unavailable` the work is not committed and never will be.
//      Work that deletes more rows than it inserts may use a reserve, so it succeeds on a full cluster.
//   5. `lost` after a failure of the disk: nothing is served any more, make a new Catalog, here or on another node.
//   6. Call confirm() each second while there is no work. An idle catalog uses that to empty its log.
//
// Another node may take the disk while this one is paused or cut off, and caches would go on serving old data. So the
// holder has a lease: BlockDevice::check_attached proves that it still has the disk, and the proof counts
// for `lease_time` from the start of that call. A new holder waits longer than that before it changes anything.
#pragma once
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "core/base/status.hpp"
#include "core/services/host/election.hpp"
#include "runtime/services/catalog/database.hpp"
#include "runtime/services/env/block_device.hpp"
#include "runtime/services/env/task.hpp"

namespace sd::catalog {

using services::lease_time;

struct CatalogOptions {
  std::size_t cache_bytes = 64u << 20;         // for pages, filled on demand; those in the log come on top
  std::size_t max_batch = 256;                 // pieces of work in one commit
  std::size_t max_waiting = 8192;              // more are refused with `busy`
  std::shared_ptr<services::Worker> worker{};  // the catalog's thread; null: a new one
  std::function<Time()> clock{};               // null: the system's
  std::uint64_t checkpoint_frames = 4096;      // log length; up to four times that for a large database
};

class Catalog {
 public:
  using Work = std::move_only_function<void(Database&)>;
  using Done = std::move_only_function<void(Status)>;

  // `schema` runs once, first, in a transaction of its own. It may take as long as the disk needs. The error is a
  // sentence.
  static std::expected<std::unique_ptr<Catalog>, std::string> open(std::shared_ptr<BlockDevice> device, Work schema,
                                                                   const CatalogOptions& options = {});
  ~Catalog();  // closes it
  // Refuses new work. The worker finishes what was submitted and then releases the device.
  void close();

  enum class When : std::uint8_t { durable, stored };
  void submit(Work work, Done done, When when = When::durable);
  // The disk failed, or is attached elsewhere: all work is refused with `unavailable`.
  bool lost() const;

  // Before a request is served from a cache, either has_lease() must be true or confirm() must report ok. Submitted
  // work needs neither: it runs only under the lease. Any thread may call them.
  bool has_lease() const;
  void confirm(Done done);

  // Nothing is written to the device from `done` until resume() gets the same nonzero token; work waits meanwhile.
  // A pause also checkpoints and begins a hold: until release(), checkpoints are put off, so that the database can be
  // copied (copy.hpp). The hold is broken by another pause, or if the log cannot grow or gets too long.
  void pause(std::uint64_t token, Done done);
  bool resume(std::uint64_t token);   // false if that pause is not in force
  bool release(std::uint64_t token);  // false if the hold was broken; confirm() afterwards rules out a takeover
  bool is_held() const;               // from a pause's `done` until the hold is released or broken
  std::uint64_t operations() const;   // pieces of work so far

 private:
  struct Impl;
  Catalog(std::shared_ptr<services::Worker> worker, std::shared_ptr<Impl> impl);
  std::shared_ptr<services::Worker> worker_;
  std::shared_ptr<Impl> impl_;
};

}  // namespace sd::catalog
