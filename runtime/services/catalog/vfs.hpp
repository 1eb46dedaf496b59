// Gives SQLite a PageStore as its database file. SQLite keeps its rollback journal in memory, and writes only when a
// transaction commits. Nothing reaches the device until the owner has the store accept and commit those pages.
#pragma once
#include <expected>
#include <memory>
#include <string>

#include "runtime/services/catalog/page_store.hpp"

namespace sd::catalog {

class Vfs {
 public:
  // As PageStore::open. The device must outlive this.
  static std::expected<std::unique_ptr<Vfs>, std::string> open(BlockDevice& device, std::uint64_t seed = 0);
  ~Vfs();
  Vfs(const Vfs&) = delete;
  Vfs& operator=(const Vfs&) = delete;

  // For sqlite3_open_v2. One connection at a time.
  const char* name() const;
  PageStore& store() { return *store_; }
  // Why the last failed read did; ok if there was none.
  Status failure() const { return failure_; }

 private:
  friend struct VfsMethods;
  struct Registered;
  explicit Vfs(std::unique_ptr<PageStore> store);

  std::unique_ptr<PageStore> store_;
  Status failure_ = Status::ok;
  std::unique_ptr<Registered> registered_;
};

}  // namespace sd::catalog
