// The store of files in a database does what the store in memory does, and gives each object to one file at a time.
#include "runtime/services/nfs/database_store.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "core/base/random.hpp"
#include "core/services/nfs/test_support.hpp"
#include "core/services/nfs/tree.hpp"
#include "runtime/services/catalog/crash_disk_test.hpp"

namespace sd::nfs {
namespace database_store_test {

struct Kept {
  Kept() {
    DatabaseStore::make_schema(*db);
    store.follow({{"home", Blocks{}}}, 0, {});
    home = store.filesystems().at(0).anchor;
    root = home.root;
  }
  catalog::CrashDisk disk{{}, catalog::CrashDisk::never, 1};
  std::unique_ptr<catalog::Vfs> vfs = std::move(*catalog::Vfs::open(disk));
  std::unique_ptr<catalog::Database> db = std::move(*catalog::Database::open(*vfs, 1u << 20));
  DatabaseStore store{*db};
  Anchor home;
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

TEST(DatabaseStore, CountsWrittenBlocksAndReleasesEachObjectOnce) {
  Kept kept;
  Random random(4);
  Inode regular;
  regular.filesystem = 1;
  const std::uint64_t id = kept.store.add(regular);
  std::set<std::uint64_t> blocks, objects;
  for (std::uint64_t step = 0, next = first_object; step < 400; ++step) {
    const Inode file = *kept.store.load(id);
    const std::uint64_t offset = random.below(12 * std::uint64_t{piece_size}),
                        end = offset + 1 + random.below(1u << 20);
    if (random.below(8) == 0) {
      kept.store.resize(file, offset);
      blocks.erase(blocks.lower_bound(whole_blocks(offset) / file_block), blocks.end());
    } else {
      Contents contents = kept.store.contents(file);
      const std::uint64_t growth = contents.growth(offset, end);
      for (std::uint64_t piece = offset / piece_size; piece < pieces_of(end); ++piece) {
        if (contents.map.object(piece)) continue;
        kept.store.add_extents(file, {{piece, 1, next}}, next == first_object);
        contents.map.add({piece, 1, next});
        objects.insert(next++);
      }
      contents.map.on_written(offset, end);
      ASSERT_LE(contents.map.changes().size(), 2u) << "a write saves only its own pieces";
      kept.store.keep(
          {.inode = id, .size = std::max(file.size, end), .used = file.used + growth, .holes = contents.map.changes()});
      for (std::uint64_t block = offset / file_block; block * file_block < end; ++block) blocks.insert(block);
    }
    ASSERT_EQ(kept.store.filesystems().at(0).used.bytes, blocks.size() * file_block) << step;
    for (const auto& [owner, run] : kept.store.take_effects().released)
      for (std::uint64_t object = run.first; object < run.end(); ++object) ASSERT_EQ(objects.erase(object), 1u);
    std::vector<std::uint64_t> named;
    for (const services::Run& run : kept.store.slots_in_use(kept.home))
      for (std::uint64_t object = run.first; object < run.end(); ++object) named.push_back(object);
    ASSERT_THAT(named, testing::ElementsAreArray(objects));
  }
  EXPECT_FALSE(kept.db->failed()) << kept.db->failure_text();
}

// The directory "d" with files "0", "1", ...; each has one block in an object.
struct Filled : Kept {
  explicit Filled(int files) {
    db->run("BEGIN");
    Inode like;
    like.type = Type::directory;
    directory = tree.create(*store.load(root), "d", like, {})->id;
    for (int i = 0; i < files; ++i) {
      const std::string name = std::to_string(i);
      const Inode file = *tree.create(*store.load(directory), name, {}, {});
      Inode written = file;
      written.size = piece_size;
      written.used = file_block;
      store.add_extents(written, {{0, 1, home.mark++}}, true);
    }
    store.raise_mark(home.number, home.mark);
  }
  Filesystem copy() {
    const Filesystem snapshot{{store.begin_snapshot()}, "home@then", {}, {}};
    for (Walk walk; walk.table != Walk::done;) walk = store.copy_some(home.number, snapshot.anchor.number, walk);
    return snapshot;
  }
  std::int64_t rows_after_purge() {
    while (store.purge_some()) {
    }
    auto row = db->query(
        "SELECT (SELECT count(*) FROM inodes) + (SELECT count(*) FROM entries) + "
        "(SELECT count(*) FROM small) + (SELECT count(*) FROM extents) + (SELECT count(*) FROM holes)");
    return row.next() ? row.integer(0) : -1;
  }
  const Caller caller{0, 0, {}};
  Tree tree{store, caller, {}};
  std::uint64_t directory = 0;
};

TEST(DatabaseStore, ASnapshotKeepsWhatItsOriginLoses) {
  Filled kept(600);  // several steps
  const Inode note = *kept.tree.create(*kept.store.load(kept.root), "note", {}, {});
  kept.store.keep({.inode = note.id, .size = 4, .used = file_block, .small = "text"});
  const std::int64_t rows = kept.rows_after_purge();
  const Filesystem snapshot = kept.copy();
  kept.store.finish_snapshot(kept.home.number, snapshot);
  EXPECT_EQ(kept.tree.create(*kept.store.load(kept.root), "new", {}, {})->id, 604u);
  kept.store.follow({{snapshot.name, Blocks{}}}, 0, {});
  const Anchor copied = kept.store.filesystems().at(0).anchor;
  EXPECT_EQ(kept.rows_after_purge(), rows);
  EXPECT_THAT(kept.store.check(copied), testing::IsEmpty());
  const auto entries = kept.store.list(kept.store.find(copied.root, "d").value(), 0, 1000);
  EXPECT_EQ(kept.store.contents(*kept.tree.lookup(*kept.store.load(copied.root), "note")).small, "text");
  ASSERT_EQ(entries.size(), 600u);
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const Contents contents = kept.store.contents(*kept.store.load(entries[i].inode));
    EXPECT_EQ(contents.used(), file_block);
    EXPECT_EQ(contents.map.object(0), first_object + i);
  }
  kept.store.follow({}, 0, {});
  EXPECT_EQ(kept.rows_after_purge(), 0);
}

TEST(DatabaseStore, AnUnfinishedSnapshotIsNotServedAndLeavesNothing) {
  Filled kept(3);
  const std::int64_t rows = kept.rows_after_purge();
  kept.store.follow({{"home", Blocks{}}, {kept.copy().name, Blocks{}}}, 0, {});
  EXPECT_EQ(kept.store.filesystems().size(), 1u);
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
      {"UPDATE extents SET object = 1 WHERE inode = 4", "twice: 1"},
      {"UPDATE filesystems SET next_object = 2", "twice: 2"}};
  for (const auto& [damage, said] : cases) {
    Filled kept(3);
    kept.db->run(damage);
    EXPECT_THAT(kept.store.check(kept.home), testing::Contains(::testing::HasSubstr(said))) << damage;
  }
}

TEST(DatabaseStore, AReplacedNameKeepsItsPlace) {
  Filled kept(3);
  const Inode directory = *kept.store.load(kept.directory);
  const Entry before = kept.store.list(directory.id, 0, 1).at(0);
  ASSERT_EQ(kept.tree.rename(directory, "2", directory, "0"), Error::ok);
  EXPECT_THAT(kept.store.list(directory.id, 0, 1).at(0), testing::FieldsAre(before.cookie, "0", 5));
}

TEST(DatabaseStore, HolesAreNotTrustedAfterAnEarlierReleaseHasWritten) {
  Filled kept(1);
  kept.db->run("UPDATE inodes SET used = size WHERE id = 3");
  const Contents contents = kept.store.contents(*kept.store.load(3));
  EXPECT_FALSE(contents.incomplete);
  EXPECT_EQ(contents.growth(0, piece_size), 0u);
}

TEST(DatabaseStore, AnUnreadableLabelDropsNothing) {
  Filled kept(1);
  kept.store.follow({{"home", std::nullopt}}, 0, {});
  EXPECT_EQ(kept.store.filesystems().at(0).anchor, kept.home);
}

TEST(DatabaseStore, ALostFileSystemRowIsRestoredFromTheLabel) {
  Filled kept(3);
  const Filesystem before = kept.store.filesystems().at(0);
  kept.db->run("DELETE FROM filesystems");
  kept.store.follow({{"home", Blocks{{}, before.used, 0, {}, before.anchor}}}, 0, {});
  EXPECT_EQ(kept.store.filesystems().at(0).used, before.used);
  EXPECT_THAT(kept.store.check(kept.home), testing::IsEmpty());
}

TEST(DatabaseStore, RepairNamesWhatWasLostAndKeepsTheRest) {
  const std::tuple<const char*, const char*, unsigned> cases[] = {
      // damage, the first name, files left
      {"DELETE FROM inodes WHERE id = 4", "home:/d/1", 2},
      {"DELETE FROM inodes WHERE id = 2", "home:/d", 3},
      {"DELETE FROM inodes WHERE id = 1", "home:/", 3},
      {"DELETE FROM inodes; DELETE FROM sqlite_sequence", "home:/", 0},
      {"DELETE FROM extents WHERE inode = 5", "home:/d/2", 2},
      {"DELETE FROM entries WHERE inode = 2", "home:/lost+found/#2", 3},
      {"DELETE FROM entries", "home:/lost+found/#2", 3},
      {"UPDATE entries SET directory = 2 WHERE inode = 2", "home:/lost+found/#2", 3}};
  for (const auto& [damage, name, left] : cases) {
    SCOPED_TRACE(damage);
    Filled kept(3);
    kept.db->script(damage);
    EXPECT_EQ(kept.store.repair({}).at(0).name, name);
    EXPECT_THAT(kept.store.check(kept.home), testing::IsEmpty());
    EXPECT_EQ(kept.store.slots_in_use(kept.home).size(), left);
    EXPECT_TRUE(kept.store.repair({}).empty());
    EXPECT_FALSE(kept.db->failed()) << kept.db->failure_text();
  }
}

}  // namespace database_store_test
}  // namespace sd::nfs
