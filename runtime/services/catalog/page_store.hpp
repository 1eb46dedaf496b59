// The database as SQLite sees it: pages on a block device, changed atomically through a write-ahead log. A changed page
// passes four stages (docs/design/catalog.md gives the reasons):
//
//   write()       in the open transaction, which can be dropped alone
//   accept()      in the batch; all space that it will need is taken
//   commit()      in the log, with the whole batch
//   checkpoint()  in the database
//
// Failures are `no_space`, `damaged` (of reads) or `unavailable`. After `unavailable` the store is lost.
#pragma once
#include <string>

#include "runtime/services/catalog/log.hpp"
#include "runtime/services/catalog/page_cache.hpp"
#include "runtime/services/catalog/page_space.hpp"

namespace sd::catalog {

class PageStore {
 public:
  // A device of zeros is an empty database. Opening needs no space. The error is a sentence.
  static std::expected<std::unique_ptr<PageStore>, std::string> open(BlockDevice& device, std::uint64_t seed);
  void set_cache_size(std::size_t bytes) { cache_.set_capacity(bytes); }
  bool lost() const { return lost_; }

  DatabaseHeader header() const;
  Status read(PageNumber number, Page& to);
  Page& write(PageNumber number);  // the caller fills it

  bool has_transaction() const { return !transaction_.empty(); }
  // Whether the log has space for the batch and the transaction. If not, a commit and a checkpoint may make some.
  bool fits_in_log();
  // A transaction that grows the database must leave the reserve whole, unless `may_use_reserve`.
  Status accept(bool may_use_reserve);
  void drop_transaction() { transaction_.clear(); }

  bool has_batch() const { return !batch_.empty(); }
  // After no_space the batch is dropped, and no later holder will find it. `durable` also covers earlier commits.
  Status commit(bool durable);

  // The following need an empty batch.
  std::uint64_t log_frames() const { return log_.frames(); }
  PageNumber freed_since_checkpoint() const;
  Status checkpoint();  // nothing else changes the pages that were in use at the previous one
  // Checkpoints, and brings the reserve to its size. Until the next commit, nothing depends on the log.
  Status rest();
  bool has_untrimmed() const { return !lost_ && space_->has_untrimmed(); }
  void trim_some() { checked(space_->trim_some()); }

  void repair_from_cache() { checked(cache_.repair_device()); }

 private:
  PageStore(BlockDevice& device, std::uint64_t seed) : device_(device), log_(device, seed), cache_(device) {}
  Status checked(Status status);
  Status read_committed(PageNumber number, Page& to);
  Status allocate_reserve();

  BlockDevice& device_;
  Log log_;
  PageCache cache_;
  std::unique_ptr<PageSpace> space_;
  Pages transaction_, batch_, logged_;
  DatabaseHeader accepted_, committed_, checkpointed_;
  bool lost_ = false;
};

// The sentence for damage that keeps a catalog from opening.
std::string needs_salvage(std::string_view part);

}  // namespace sd::catalog
