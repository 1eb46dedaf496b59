#include "runtime/backup/archive_tasks.hpp"

#include "runtime/backup/memory_cluster_test.hpp"

namespace sd::backup {
namespace archive_tasks_test {

// The helpers return an exit code.
class ArchiveTasks : public MemoryClusterTest {
 protected:
  int with_archive(Archive::Purpose purpose, const std::function<void(Archive&)>& work) {
    return exit_code_of([&] {
      Archive archive(path("archive"), purpose);
      work(archive);
    });
  }
  int save(const std::string& name, std::int64_t verify_every_s = Scrutiny::default_period_s) {
    return with_archive(Archive::Purpose::saving,
                        [&](Archive& to) { added += save_disks(context, vdis, to, name, {}, verify_every_s).added; });
  }
  int load(const std::string& name, const LoadWish& wish = {}) {
    return with_archive(Archive::Purpose::reading,
                        [&](Archive& from) { load_disks(context, vdis, from, read_save(from, name), wish); });
  }
  int check(const std::string& name) {
    return with_archive(Archive::Purpose::reading,
                        [&](Archive& from) { check_disks(context, from, chosen(read_save(from, name).disks, {})); });
  }
  int prune(const std::vector<std::string>& names) {
    return with_archive(Archive::Purpose::removing, [&](Archive& from) { delete_saves(from, names); });
  }
  void delete_all_vdis() {
    for (const auto& vdi : all_vdis(vdis)) vdis.call(client::VdiDelete{vdi.name});
  }
  void make_two_vdis() {
    for (const std::string name : {"v", "w"}) {
      create(name, 4096);
      write(name, 0, "data of " + name);
    }
  }
  std::vector<std::string> content_files() const {
    std::vector<std::string> files;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(path("archive/contents")))
      if (entry.is_regular_file()) files.push_back(entry.path());
    return files;
  }
  std::string noise(std::size_t size) {
    std::string bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(1 + random_.below(255));
    return bytes;
  }
  // Without a trace in the listing, unless the size changes.
  void rot(const std::string& file, const std::string& bytes) {
    const auto time = std::filesystem::last_write_time(file);
    put_file(file, bytes);
    std::filesystem::last_write_time(file, time);
  }
  std::string largest_file() const {
    return std::ranges::max(content_files(), {},
                            [](const std::string& file) { return std::filesystem::file_size(file); });
  }

  std::uint64_t added = 0;

 private:
  Random random_{1};
};

TEST_F(ArchiveTasks, LoadsEachVdiIntoItsPoolWithItsLimits) {
  cluster.pools.pools = {{.name = "fast"}};
  create("v", 4096);
  create_in_pool(vdis, "w", 4096, "fast", {});
  vdis.call(client::VdiSet{"w", {.limits = cluster::IoLimits{.iops = 100}}});
  vdis.call(client::SetMinCopies{"w", 2});
  ASSERT_EQ(save("one"), 0);
  delete_all_vdis();
  ASSERT_EQ(load("one"), 0);
  EXPECT_EQ(settings_of(vdis, "v"), VdiSettings{});
  EXPECT_EQ(settings_of(vdis, "w"), (VdiSettings{"fast", {.iops = 100}, 2}));
  LoadWish wish;
  wish.prefix = "new-";
  wish.pool = "fast";
  ASSERT_EQ(load("one", wish), 0);
  EXPECT_EQ(settings_of(vdis, "new-v").pool, "fast");
}

class ArchiveHistory : public ArchiveTasks, public testing::WithParamInterface<unsigned> {};
INSTANTIATE_TEST_SUITE_P(Seeds, ArchiveHistory, testing::Range(0u, 3u));

TEST_P(ArchiveHistory, EachSaveLoadsAfterOthersAreDeleted) {
  Random random(GetParam());
  std::map<std::string, std::map<std::string, Image>> model;  // by save
  create("v", 2 * object_bytes + 8192);
  for (unsigned day = 0; day < 4; ++day) {
    const std::string name = std::to_string(day);
    for (int i = 0; i < 4; ++i) change_randomly(random, "v", day);
    take_snapshot(vdis, "v", name);
    if (day == 0) vdis.call(client::VdiClone{"v@0", "clone"});
    for (const char* vdi : {"v", "clone"}) change_randomly(random, vdi, 0);
    model[name] = cluster.images();
    ASSERT_EQ(save(name), 0);
  }
  while (!model.empty()) {
    const auto next = model.extract(std::next(model.begin(), static_cast<int>(random.below(model.size()))));
    delete_all_vdis();
    ASSERT_EQ(load(next.key()), 0);
    ASSERT_EQ(cluster.images(), next.mapped()) << next.key();
    ASSERT_EQ(prune({next.key()}), 0);
  }
  EXPECT_TRUE(content_files().empty());
}

TEST_F(ArchiveTasks, ALaterSaveReadsOnlyChanges) {
  make_two_vdis();
  ASSERT_EQ(save("1"), 0);
  write("w", 0, "new");
  EXPECT_EQ(count_requests<client::VdiRead>([&] { EXPECT_EQ(save("2"), 0); }), 1);
}

TEST_F(ArchiveTasks, VdisAreCutTogetherIfTheClusterCan) {
  for (int i = 0; i < 65; ++i) create(std::to_string(i), 4096);
  EXPECT_EQ((count_requests<client::GroupSnapshot, client::VdiSnapshot>([&] { EXPECT_EQ(save("1"), 0); })), 2);
  cluster.old_release = true;
  EXPECT_EQ(count_requests<client::VdiSnapshot>([&] { EXPECT_EQ(save("2"), 0); }), 65);
  EXPECT_EQ(cluster.images().size(), 65u);
}

TEST_F(ArchiveTasks, AVdiDeletedBeforeTheCutIsLeftOut) {
  make_two_vdis();
  at_request<client::GroupSnapshot>(1, [&] { vdis.call(client::VdiDelete{"v"}); });
  ASSERT_EQ(save("1"), 0);
  const auto saved = cluster.images();
  delete_all_vdis();
  ASSERT_EQ(load("1"), 0);
  EXPECT_EQ(cluster.images(), saved);
}

TEST_F(ArchiveTasks, ADifferenceWithoutItsBaseIsNotReused) {
  const std::string old(8192, 'a'), changed = old + "b";
  Archive archive(path("archive"), Archive::Purpose::saving);
  const Content base = archive.put(old), difference = archive.put(changed, base);
  ASSERT_EQ(difference.base, base.hash);
  archive.keep("1", difference);
  archive.remove_others({key_of(difference.hash)});  // as an interrupted deletion may leave it
  archive.keep("2", archive.put(changed));
  EXPECT_EQ(archive.get(difference), changed);
}

TEST_F(ArchiveTasks, DamageToAnyFileIsFoundAndLoadsNothing) {
  make_two_vdis();
  ASSERT_EQ(save("1"), 0);
  delete_all_vdis();
  ASSERT_EQ(content_files().size(), 5u);
  for (const std::string& file : content_files()) {
    const std::string good = file_bytes(file);
    std::string flipped = good;
    flipped[good.size() / 2] ^= '\xff';
    for (const std::string& bad : {flipped, good.substr(0, good.size() - 1), std::string()}) {
      put_file(file, bad);
      EXPECT_EQ(check("1"), exit_code::failed);
      EXPECT_EQ(load("1"), exit_code::failed);
      EXPECT_TRUE(cluster.images().empty());
    }
    put_file(file, good);
  }
  EXPECT_EQ(check("1"), 0);
}

TEST_F(ArchiveTasks, ASaveIsWholeWhicheverFileWasLostBefore) {
  make_two_vdis();
  ASSERT_EQ(save("first"), 0);
  for (int round = 0; const std::string& file : content_files()) {
    std::filesystem::remove(file);
    const std::string name = std::to_string(++round);
    ASSERT_EQ(save(name), 0);
    EXPECT_EQ(check(name), 0);
  }
}

TEST_F(ArchiveTasks, ASaveIsWholeWhicheverFileWasCutOrOverwrittenBefore) {
  make_two_vdis();
  ASSERT_EQ(save("first"), 0);
  for (int round = 0; const std::string& file : content_files())
    for (const bool cut : {true, false}) {
      const std::string bytes = file_bytes(file), name = std::to_string(++round);
      if (cut) {
        rot(file, bytes.substr(0, bytes.size() - 1));
      } else {
        put_file(file, bytes.substr(0, 6) + std::string(bytes.size() - 6, 'x'));
        std::filesystem::last_write_time(file, std::filesystem::file_time_type::clock::now() + std::chrono::hours(1));
      }
      ASSERT_EQ(save(name), 0);
      EXPECT_EQ(check(name), 0);
    }
}

TEST_F(ArchiveTasks, ASaveThatVerifiesRepairsSilentDamage) {
  create("v", 8192);
  write("v", 0, noise(8192));
  take_snapshot(vdis, "v", "s");
  ASSERT_EQ(save("1"), 0);
  rot(largest_file(), std::string(file_bytes(largest_file())).replace(99, 3, "rot"));
  ASSERT_EQ(check("1"), exit_code::failed);
  ASSERT_EQ(save("2", 0), 0);
  EXPECT_EQ(check("2") + check("1"), 0);
}

TEST(Scrutiny, EachContentIsDueOnceInAPeriod) {
  for (ContentKey key = 0; key < 200; key += 7) {
    int due = 0;
    for (std::int64_t at = 1234; at < 1234 + 100; at += 10) due += Scrutiny{0, at, at + 10, 100}.is_due(key) ? 1 : 0;
    EXPECT_EQ(due, 1);
    EXPECT_FALSE((Scrutiny{0, 50, 40, 100}.is_due(key)));
    EXPECT_TRUE((Scrutiny{0, 50, 5000, 100}.is_due(key)));
  }
}

TEST_F(ArchiveTasks, LoadsWhatIsLeftOfADamagedSave) {
  create("v", 2 * object_bytes);
  write("v", 0, noise(8192));
  write("v", object_bytes, "kept");
  take_snapshot(vdis, "v", "s");
  write("v", 0, std::string(8192, 'n'));
  ASSERT_EQ(save("1"), 0);
  auto expected = cluster.images();
  expected.at("v@s").objects.erase(0);
  delete_all_vdis();
  put_file(largest_file(), "");
  std::vector<LostRange> lost;
  LoadWish wish;
  wish.lost = &lost;
  ASSERT_EQ(load("1", wish), 0);
  EXPECT_EQ(cluster.images(), expected);
  ASSERT_EQ(lost.size(), 1u);
  EXPECT_EQ(std::tuple(lost[0].disk, lost[0].offset, lost[0].length), std::tuple("v@s", 0u, object_bytes));
}

// The parameter is the number of changes that rewrite the whole object. Each save but the last is deleted.
class ArchiveChains : public ArchiveTasks, public testing::WithParamInterface<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(Changes, ArchiveChains, testing::Values(2, 17, 48, 97));

TEST_P(ArchiveChains, AHundredSavesAddAtMostThreeTimesTheChanges) {
  constexpr std::size_t change = 4096, saves = 100;
  create("v", GetParam() * change);
  write("v", 0, noise(GetParam() * change));
  ASSERT_EQ(save("0"), 0);
  added = 0;
  for (std::size_t i = 1; i <= saves; ++i) {
    write("v", i % GetParam() * change, noise(change));
    ASSERT_EQ(save(std::to_string(i)) + prune({std::to_string(i - 1)}), 0);
  }
  EXPECT_LE(added, 3 * saves * change);
  const auto saved = cluster.images();
  delete_all_vdis();
  ASSERT_EQ(load("100"), 0);
  EXPECT_EQ(cluster.images(), saved);
}

TEST_F(ArchiveTasks, AChainHasAtMost32Files) {
  Archive archive(path("archive"), Archive::Purpose::saving);
  std::string bytes = noise(1u << 16);
  Content content = archive.put(bytes);
  std::size_t longest = 0;
  for (std::size_t i = 0; i < 520; ++i) {
    ++bytes[i];
    content = archive.put(bytes, content, true);
    longest = std::max(longest, content.files().size());
  }
  EXPECT_EQ(longest, 32u);
  EXPECT_EQ(archive.get(content), bytes);
}

TEST_F(ArchiveTasks, ASaveAtLevel4NeedsTwoFilesForAnObject) {
  cluster.level = 4;
  create("v", 65536);
  write("v", 0, noise(65536));
  for (unsigned i = 0; i < 3; ++i) {
    write("v", i, "x");
    ASSERT_EQ(save(std::to_string(i)), 0);
  }
  const Archive archive(path("archive"), Archive::Purpose::reading);
  const SavedDisk disk = read_save(archive, "2").disks.at(0);
  EXPECT_EQ(archive.get(disk.pages.at(0)).size(), 80u) << "the format of release 0.2.0";
  EXPECT_EQ(archive.verify(read_page(archive, disk, 0).at(0).content.hash)->files().size(), 2u);
}

TEST_F(ArchiveTasks, ADamagedSaveBlocksDeletionsUntilItIsDeleted) {
  make_two_vdis();
  for (const char* name : {"1", "2", "3"}) ASSERT_EQ(save(name), 0);
  put_file(path("archive/saves/2"), "");
  EXPECT_EQ(prune({"1"}), exit_code::failed);
  EXPECT_EQ(prune({"2"}), 0);
  EXPECT_EQ(prune({"1"}), 0);
  EXPECT_EQ(check("3"), 0);
}

TEST_F(ArchiveTasks, InterruptionLeavesNothingBehind) {
  make_two_vdis();
  const auto before = cluster.images();
  at_request<client::VdiRead>(1, interrupt);
  EXPECT_EQ(save("1"), interrupted);
  EXPECT_EQ(cluster.images(), before);
  EXPECT_TRUE(content_files().empty());
  ASSERT_EQ(save("1"), 0);
  delete_all_vdis();
  at_request<client::VdiWrite>(1, interrupt);
  EXPECT_EQ(load("1"), interrupted);
  EXPECT_TRUE(cluster.images().empty());
}

TEST_F(ArchiveTasks, ReplacesOnlyUnusedVdisAfterConfirmation) {
  make_two_vdis();
  const auto saved = cluster.images();
  ASSERT_EQ(save("1"), 0);
  write("v", 0, "newer");
  const auto newer = cluster.images();
  EXPECT_EQ(load("1"), exit_code::exists);
  LoadWish wish;
  wish.replace = true;
  wish.confirm = [](std::size_t) { throw CommandError(exit_code::usage, "refused"); };
  attached = {{"w", "a guest"}};
  EXPECT_EQ(load("1", wish), exit_code::in_use);
  attached.clear();
  EXPECT_EQ(load("1", wish), exit_code::usage);
  EXPECT_EQ(cluster.images(), newer);
  wish.confirm = [](std::size_t count) { EXPECT_EQ(count, 2u); };
  EXPECT_EQ(load("1", wish), 0);
  EXPECT_EQ(cluster.images(), saved);
}

TEST_F(ArchiveTasks, DeletesAllNamedSavesOrNone) {
  make_two_vdis();
  ASSERT_EQ(save("1"), 0);
  EXPECT_EQ(prune({"1", "unknown"}), exit_code::missing);
  EXPECT_EQ(check("1"), 0);
  EXPECT_EQ(prune({"1", "1"}), 0);
  EXPECT_TRUE(content_files().empty());
}

TEST_F(ArchiveTasks, AHugeVdiCostsWhatItHolds) {
  create("v", 1ull << 46);
  write("v", 50ull << 40, "far");
  const auto saved = cluster.images();
  EXPECT_LT((count_requests<client::VdiMap, client::VdiSources>([&] { EXPECT_EQ(save("1"), 0); })), 100);
  delete_all_vdis();
  ASSERT_EQ(load("1"), 0);
  EXPECT_EQ(cluster.images(), saved);
}

}  // namespace archive_tasks_test
}  // namespace sd::backup
