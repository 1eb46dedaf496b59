// Scheduled backups read and store only the changed blocks.
#include "runtime/backup/archive_tasks.hpp"
#include "runtime/backup/memory_cluster_test.hpp"
#include "runtime/backup/scheduled_saves.hpp"
#include "runtime/bucket/archive_bucket.hpp"
#include "runtime/bucket/memory_bucket_test.hpp"

namespace sd::backup::backup_patches_test {

constexpr std::size_t block = limits::block_size;

class Patches : public MemoryClusterTest {
 protected:
  void fill(std::size_t blocks) {
    create("v", blocks * block);
    write("v", 0, noise(blocks * block));
    back_up();
    uploaded = 0;
  }
  std::string noise(std::size_t size) {
    std::string bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(1 + random.below(255));
    return bytes;
  }
  Archive open(ArchivePurpose purpose) { return Archive(open_archive_bucket(bucket->access(), purpose)); }
  // As a schedule that keeps two backups, and the snapshot of the last.
  void back_up(std::uint32_t verify_every_s = UINT32_MAX) {
    const std::string tag = std::to_string(++run);
    take_snapshot(vdis, "v", tag);
    Archive archive = open(ArchivePurpose::saving);
    save_run(context, vdis, archive, {"s", 1, run, false, tag, run, {}, {}, {"v"}, verify_every_s});
    uploaded += archive.added();
    if (const std::string old = std::to_string(run - 2); archive.has(old)) delete_saves(archive, {old});
    exit_code_of([&] { delete_snapshot(run - 1); });
  }
  void delete_snapshot(std::uint64_t of_run) { vdis.call(client::VdiDelete{"v@" + std::to_string(of_run)}); }
  Image restored(std::uint64_t of_run) {
    const Archive archive = open(ArchivePurpose::reading);
    const SavedDisk disk = read_save(archive, std::to_string(of_run)).disks.at(0);
    Image result{disk.size};
    for (const SavedObject& object : read_page(archive, disk, 0)) {
      std::string bytes = object.content.exists() ? archive.get(object.content) : "";
      bytes.resize(bytes.find_last_not_of('\0') + 1);
      if (!bytes.empty()) result.objects[object.index] = bytes;
    }
    return result;
  }
  Content latest() {
    const Archive archive = open(ArchivePurpose::reading);
    return read_page(archive, read_save(archive, std::to_string(run)).disks.at(0), 0).at(0).content;
  }
  std::string& file_of(const ContentHash& hash) { return bucket->objects.at("p/" + content_path(hash)); }

  std::shared_ptr<MemoryBucket> bucket = std::make_shared<MemoryBucket>();
  Random random{1};
  std::uint64_t run = 100, uploaded = 0;
};

TEST_F(Patches, NeitherTheClusterNorTheBucketSendsUnchangedBlocks) {
  constexpr std::size_t saves = 20;
  fill(256);
  const std::string whole = content_path(latest().hash);
  std::uint64_t read = 0;
  cluster.before_request = [&](const client::SdRequest& request) {
    if (const auto* each = request.get_if<client::VdiRead>()) read += each->length;
  };
  bucket->network = [&](const HttpRequest& request) -> MemoryBucket::Result {
    EXPECT_FALSE(request.path.ends_with(whole) && !request.headers.has("range"));
    return bucket->serve(request);
  };
  for (std::size_t i = 0; i < saves; ++i) {
    write("v", random.below(256) * block, noise(block));
    back_up();
  }
  bucket->network = nullptr;
  EXPECT_EQ(read, 2 * saves * block);
  EXPECT_EQ(restored(run), image("v"));
}

// The parameter is the number of changes that rewrite the whole object.
class PatchChains : public Patches, public testing::WithParamInterface<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(Changes, PatchChains, testing::Values(2, 17, 97));

TEST_P(PatchChains, AHundredBackupsUploadAtMostThreeTimesTheChanges) {
  fill(GetParam());
  for (std::size_t i = 0; i < 100; ++i) {
    write("v", i % GetParam() * block, noise(block));
    back_up();
    ASSERT_LE(latest().stored_bytes, (2 * GetParam() + 1) * block);
  }
  constexpr std::size_t manifest_bytes = 512;
  EXPECT_LE(uploaded, 100 * (3 * block + manifest_bytes));
  EXPECT_EQ(restored(run), image("v"));
}

TEST_F(Patches, AChainHasAtMost32Files) {
  Archive archive(path("archive"), ArchivePurpose::saving);
  std::string bytes = noise(8 * block);
  Content content = archive.put(bytes);
  std::size_t longest = 0;
  for (std::size_t i = 0; i < 520; ++i) {
    const Patch patch{{static_cast<std::uint16_t>(random.below(80)), noise(512)}};
    apply_patch(patch, bytes);
    content = archive.put_patch(content, patch, object_bytes).value();
    longest = std::max(longest, content.files().size());
  }
  EXPECT_EQ(longest, 32u);
  EXPECT_EQ(archive.get(content), bytes);
  EXPECT_EQ(archive.verify(content.hash), content);
}

// Without the earlier snapshot, or after a resize, a backup stores a difference. Chains then have both kinds.
TEST_F(Patches, MixWithDifferencesTrimsAndResizes) {
  fill(16);
  for (int i = 0; i < 120; ++i) {
    const Image before = image("v");
    if (random.below(8) == 0) delete_snapshot(run);
    if (i < 70)
      write("v", random.below(15 * block), noise(100));
    else
      change_randomly(random, "v", 0);
    back_up();
    ASSERT_EQ(restored(run), image("v")) << i;
    ASSERT_EQ(restored(run - 1), before) << i;
  }
}

TEST_F(Patches, ASnapshotThatHasTakenTheTagOfTheEarlierOneIsNoBase) {
  fill(8);
  write("v", 0, noise(block));
  delete_snapshot(run);
  take_snapshot(vdis, "v", std::to_string(run));
  back_up();
  EXPECT_EQ(restored(run), image("v"));
}

TEST_F(Patches, TheNextBackupRepairsThePreviousOneEvenIfTheObjectHasChanged) {
  fill(8);
  write("v", 0, noise(block));
  back_up();
  for (const auto file : {&Content::base, &Content::hash}) {
    const Image before = image("v");
    file_of(latest().*file).resize(50);
    write("v", block, noise(block));
    back_up();
    EXPECT_EQ(restored(run), image("v"));
    EXPECT_EQ(restored(run - 1), before);
  }
}

TEST_F(Patches, RotUnderAnObjectThatAlwaysChangesIsFoundWithinThePeriod) {
  fill(32);
  for (int round = 0; round < 8; ++round) {
    ContentHash whole = latest().hash;
    while (parse_content_file(file_of(whole)).generation != 0) whole = parse_content_file(file_of(whole)).base;
    file_of(whole)[20 * block] ^= 1;
    for (int i = 0; i < 4; ++i) {
      write("v", 0, noise(block));
      back_up(4);
    }
    EXPECT_EQ(restored(run), image("v"));
  }
}

TEST_F(Patches, NoChangedByteOfAPatchGivesWrongData) {
  fill(8);
  write("v", 0, std::string(512, 'x'));
  back_up();
  for (char& byte : file_of(latest().hash)) {
    byte ^= 1;
    EXPECT_NE(exit_code_of([&] { EXPECT_EQ(restored(run), image("v")); }), exit_code::system);
    byte ^= 1;
  }
}

}  // namespace sd::backup::backup_patches_test
