#include "runtime/services/catalog/retire_ids.hpp"

#include "core/base/sim_bug.hpp"
#include "runtime/services/catalog/database.hpp"
#include "runtime/services/catalog/page_store.hpp"
#include "runtime/services/catalog/vfs.hpp"

namespace sd::catalog {

Status retire_ids(BlockDevice& device, Time since_1970) {
  constexpr std::size_t cache_bytes = 1u << 20;
  if (SD_BUG(restore_keeps_ids)) return Status::ok;
  const auto vfs = Vfs::open(device);
  if (!vfs) return Status::damaged;
  const auto opened = Database::open(**vfs, cache_bytes);
  if (!opened) return Status::damaged;
  Database& db = **opened;
  const auto has_table = [&](std::string_view name) {
    return db.query("SELECT 1 FROM sqlite_schema WHERE name = ?", name).next();
  };
  const bool is_nfs = has_table("inodes");
  if (!is_nfs && !has_table("uploads")) return db.failure();
  db.run("BEGIN");
  if (is_nfs) {
    // The next holder draws another key.
    db.run("UPDATE OR REPLACE settings SET name = 'former handles' WHERE name = 'handles'");
  } else {
    const auto next = static_cast<std::int64_t>(since_1970 / microseconds(1));
    if (db.run("UPDATE sqlite_sequence SET seq = max(seq, ?) WHERE name = 'contents'", next) == 0)
      db.run("INSERT INTO sqlite_sequence VALUES ('contents', ?)", next);
  }
  db.run("COMMIT");
  PageStore& store = (*vfs)->store();
  if (!db.failed()) db.give_up(store.accept(true));
  if (!db.failed()) db.give_up(store.commit(false));
  if (!db.failed()) db.give_up(store.rest());
  return is_damage(db.failure()) ? Status::damaged : db.failure();
}

}  // namespace sd::catalog
