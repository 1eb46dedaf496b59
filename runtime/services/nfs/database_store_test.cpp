// The store of files in a database does what the store in memory does, and gives each object to one file at a time.
#include "runtime/services/nfs/database_store.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "core/base/random.hpp"
#include "core/services/nfs/test_support.hpp"
#include "core/services/nfs/tree.hpp"
#include "runtime/services/catalog/crash_disk_test.hpp"

namespace sd::nfs {
namespace database_store_test {

struct Kept {
  Kept() {
    DatabaseStore::make_schema(*db);
    home = store.know({{0, "home", {}, {}}}, {}).at(0);
    root = store.exports().at(0).root;
  }
  catalog::CrashDisk disk{{}, catalog::CrashDisk::never, 1};
  std::unique_ptr<catalog::Vfs> vfs = std::move(*catalog::Vfs::open(disk));
  std::unique_ptr<catalog::Database> db = std::move(*catalog::Database::open(*vfs, 1u << 20));
  DatabaseStore store{*db, {}};
  Filesystem home;
  std::uint64_t root = 0;
};

TEST(DatabaseStore, DoesWhatTheStoreInMemoryDoes) {
  Kept kept;
  test::MemoryStore memory;
  ASSERT_EQ(memory.make_root(1), kept.root);
  Random random(3);
  const Caller caller{0, 0, {}};
  std::size_t done = 0;
  for (std::uint32_t i = 1; i <= 600; ++i) {
    const auto any = [&](Store& store, std::uint64_t pick) {  // one of the directories
      std::vector<Inode> found;
      for (std::uint64_t id = 1; id <= memory.last_inode; ++id)
        if (const auto inode = store.load(id); inode && inode->type == Type::directory) found.push_back(*inode);
      return found[pick % found.size()];
    };
    const std::uint64_t a = random.next(), b = random.next(), what = random.below(7);
    const std::string name(1, static_cast<char>('a' + random.below(5)));
    const std::string other(1, static_cast<char>('a' + random.below(5)));
    const auto act = [&](Store& store) {
      Tree tree(store, caller, {i, 0});
      const Inode from = any(store, a), to = any(store, b);
      Inode like;
      like.type = what == 1 ? Type::directory : what == 2 ? Type::link : Type::regular;
      if (what == 2) like.target = other;
      Wanted size;
      size.size = a % 10000;
      switch (what) {
        case 0:
        case 1:
        case 2: {
          const auto made = tree.create(from, name, like, {});
          return made ? Error::ok : made.error();
        }
        case 3: return tree.remove(from, name, a % 2 == 0);
        case 4: return tree.rename(from, name, to, other);
        default: {
          const auto file = tree.lookup(from, name);
          if (!file) return file.error();
          return what == 5 ? tree.link(*file, to, other) : tree.set(*file, size);
        }
      }
    };
    const Error expected = act(memory);
    ASSERT_EQ(act(kept.store), expected) << "step " << i;
    done += expected == Error::ok;
  }
  EXPECT_GT(done, 100u);
  EXPECT_FALSE(kept.db->failed()) << kept.db->failure_text();
  for (std::uint64_t id = 1; id <= memory.last_inode; ++id) {
    auto expected = memory.load(id), got = kept.store.load(id);
    ASSERT_EQ(got.has_value(), expected.has_value()) << id;
    if (!got) continue;
    got->used = expected->used = 0;
    if (id != kept.root) {
      EXPECT_EQ(*got, *expected) << id;
    }
    const auto listed = kept.store.list(id, 0, 1000), wanted = memory.list(id, 0, 1000);
    ASSERT_EQ(listed.size(), wanted.size());
    for (std::size_t i = 0; i < listed.size(); ++i) EXPECT_EQ(listed[i].name, wanted[i].name) << id;
  }
  EXPECT_EQ(kept.store.usage(1).files, memory.inodes.size());
  EXPECT_THAT(kept.store.check(kept.home), testing::IsEmpty());
}

TEST(DatabaseStore, EachObjectBelongsToOnePieceOrNone) {
  Kept kept;
  Random random(4);
  const auto file = [&](std::uint64_t id) { return *kept.store.load(id); };
  std::vector<std::uint64_t> files;
  Inode regular;
  regular.filesystem = 1;
  for (int i = 0; i < 8; ++i) files.push_back(kept.store.add(regular));
  for (int step = 0; step < 400; ++step) {
    std::uint64_t& id = files[random.below(files.size())];
    const std::uint64_t piece = random.below(30), count = 1 + random.below(9);
    switch (random.below(6)) {
      case 0: kept.store.resize(file(id), piece * piece_size); break;
      case 1:
        kept.store.erase(file(id));
        id = kept.store.add(regular);
        break;
      case 2:
        for (const Garbage& one : kept.store.garbage(3)) kept.store.recycle(one);
        break;
      default:
        kept.store.allocate(file(id), piece, count);
        kept.store.keep(
            {.inode = id, .size = 30 * std::uint64_t{piece_size}, .modified = {}, .small = {}, .outgrown = true});
    }
    std::map<std::uint64_t, std::uint64_t> owners;  // of objects
    const auto own = [&](std::uint64_t object, std::uint64_t n, std::uint64_t who) {
      for (std::uint64_t i = 0; i < n; ++i)
        EXPECT_TRUE(owners.emplace(object + i, who).second) << "step " << step << ": object " << object + i;
    };
    for (const std::uint64_t one : files) {
      std::uint64_t next = 0;
      for (const Extent& extent : kept.store.contents(one).extents) {
        EXPECT_GE(extent.piece, next) << "pieces overlap";
        next = extent.piece + extent.count;
        own(extent.object, extent.count, one);
      }
    }
    for (const Garbage& one : kept.store.garbage(1000)) own(one.object, one.count, 0);
    for (auto row = kept.db->query("SELECT object, count FROM free"); row.next();)
      own(static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)), 0);
    EXPECT_FALSE(owners.contains(0)) << "that one has the label";
    if (::testing::Test::HasFailure()) return;
  }
  EXPECT_FALSE(kept.db->failed()) << kept.db->failure_text();
}

// The directory "d" with files "0", "1", ...; each holds its name, and has an object.
struct Filled : Kept {
  explicit Filled(int files) {
    db->run("BEGIN");
    Inode like;
    like.type = Type::directory;
    directory = tree.create(*store.load(root), "d", like, {})->id;
    for (int i = 0; i < files; ++i) {
      const std::string name = std::to_string(i);
      const Inode file = *tree.create(*store.load(directory), name, {}, {});
      store.keep({file.id, name.size(), {}, name, false});
      store.allocate(file, 0, 1);
    }
  }
  Filesystem copy() {
    const Filesystem snapshot{store.begin_snapshot(), "home@then", {}, {}};
    for (Walk walk; walk.table != Walk::done;) walk = store.copy_some(home.number, snapshot.number, walk);
    return snapshot;
  }
  std::int64_t rows_after_purge() {
    while (store.purge_some()) {
    }
    auto row = db->query(
        "SELECT (SELECT count(*) FROM inodes) + (SELECT count(*) FROM entries) + "
        "(SELECT count(*) FROM small) + (SELECT count(*) FROM extents)");
    return row.next() ? row.integer(0) : -1;
  }
  const Caller caller{0, 0, {}};
  Tree tree{store, caller, {}};
  std::uint64_t directory = 0;
};

TEST(DatabaseStore, ASnapshotKeepsWhatItsOriginLoses) {
  Filled kept(600);  // several steps
  const std::int64_t rows = kept.rows_after_purge();
  const Filesystem snapshot = kept.copy();
  kept.store.finish_snapshot(kept.home.number, snapshot);
  EXPECT_EQ(kept.tree.create(*kept.store.load(kept.root), "new", {}, {})->id, 603u);
  kept.store.know({snapshot}, {});
  EXPECT_EQ(kept.rows_after_purge(), rows);
  EXPECT_THAT(kept.store.check(snapshot), testing::IsEmpty());
  const auto entries = kept.store.list(kept.store.find(kept.store.exports().at(0).root, "d").value(), 0, 1000);
  ASSERT_EQ(entries.size(), 600u);
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const Contents contents = kept.store.contents(entries[i].inode);
    EXPECT_EQ(contents.small, entries[i].name);
    EXPECT_EQ(contents.extents.at(0).object, first_object + i);
  }
  kept.store.know({}, {});
  EXPECT_EQ(kept.rows_after_purge(), 0);
}

TEST(DatabaseStore, AnUnfinishedSnapshotIsNotServedAndLeavesNothing) {
  Filled kept(3);
  const std::int64_t rows = kept.rows_after_purge();
  EXPECT_EQ(kept.store.know({kept.home, kept.copy()}, {}).size(), 1u);
  EXPECT_EQ(kept.rows_after_purge(), rows);
  EXPECT_THAT(kept.store.check(kept.home), testing::IsEmpty());
}

TEST(DatabaseStore, ACheckFindsEachKindOfDamage) {
  const std::pair<const char*, const char*> cases[] = {
      {"DELETE FROM inodes WHERE id = 3", "entries without a file: 1"},
      {"UPDATE entries SET directory = 2 WHERE inode = 2", "unreachable files: 4"},
      {"UPDATE inodes SET links = 2 WHERE id = 4", "link count: 1, for example inode 4"},
      {"UPDATE inodes SET parent = 2 WHERE id = 2", "subdirectory count: 1"},
      {"UPDATE filesystems SET used = 1", "byte totals"},
      {"INSERT INTO free VALUES (1, 1, 2, 1)", "twice: 1"},
      {"UPDATE filesystems SET next_object = 2", "twice: 2"},
      {"DELETE FROM extents WHERE inode = 5", "(neither used nor free): 1"}};
  for (const auto& [damage, said] : cases) {
    Filled kept(3);
    kept.db->run(damage);
    EXPECT_THAT(kept.store.check(kept.home), testing::Contains(::testing::HasSubstr(said))) << damage;
  }
}

}  // namespace database_store_test
}  // namespace sd::nfs
