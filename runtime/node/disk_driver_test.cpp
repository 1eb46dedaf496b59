// One suite for every engine, with and without encryption: all must keep the contract of core/file_io/disk.hpp on a
// real file system.
#include "runtime/node/disk_driver.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <set>
#include <sstream>

#include "runtime/node/data_directory.hpp"
#include "runtime/node/disk_engine.hpp"

namespace sd::runtime {
namespace disk_driver_test {

using Kind = DiskOp::Kind;

struct Setup {
  const char* name;
  DiskEngineKind engine;
  bool direct, in_place, encrypted = false;
};

std::shared_ptr<const secure::DataKey> some_key() {
  auto key = std::make_shared<secure::DataKey>();
  for (std::size_t i = 0; i < key->size; ++i) key->bytes[i] = static_cast<unsigned char>(i * 37 + 11);
  return key;
}

class Disk : public ::testing::TestWithParam<Setup> {
 protected:
  void SetUp() override {
    // a real disk where there is one: O_DIRECT on tmpfs hides alignment errors
    char name[] = "/var/tmp/sd-disk-XXXXXX";
    ASSERT_NE(::mkdtemp(name), nullptr);
    path_ = name;
    auto directory = DataDirectory::open(path_, "");
    ASSERT_TRUE(directory) << directory.error();
    reopen();
  }
  void TearDown() override {
    disk_.reset();
    done_.clear();
    EXPECT_EQ(pool_.outstanding(), 0u) << "an operation kept its buffers";
    std::filesystem::remove_all(path_);
  }
  void reopen(std::size_t max_open_files = 512) {
    disk_.reset();
    const auto& setup = GetParam();
    auto made = DiskDriver::create(
        {path_, "", setup.direct, setup.engine, max_open_files, setup.in_place, setup.encrypted ? some_key() : nullptr},
        pool_, Log::none());
    ASSERT_TRUE(made) << made.error();
    disk_ = std::move(*made);
  }

  void wait(std::size_t results) {
    while (done_.size() < results) {
      disk_->poll(done_, SIZE_MAX);
      if (done_.size() >= results) break;
      pollfd p{disk_->wait_fd(), POLLIN, 0};
      ASSERT_EQ(::poll(&p, 1, 10'000), 1) << "no completion within 10 s";
    }
  }
  DiskDone run(DiskOp op) {
    done_.clear();
    op.tag = ++tag_;
    disk_->start(std::move(op));
    wait(1);
    EXPECT_EQ(done_.size(), 1u);
    EXPECT_EQ(done_[0].tag, tag_);
    return std::move(done_[0]);
  }
  DiskDone write(FileId file, std::uint64_t offset, std::vector<Slice> slices) {
    return run({Kind::write, file, 0, offset, 0, std::move(slices)});
  }
  DiskDone read(FileId file, std::uint64_t offset, std::uint32_t length) {
    return run({Kind::read, file, 0, offset, length, {}});
  }
  DiskDone simple(Kind kind, FileId file, std::uint64_t offset = 0, std::uint32_t length = 0) {
    return run({kind, file, 0, offset, length, {}});
  }
  Slice pattern(std::size_t size, unsigned seed) {
    Slice slice = pool_.allocate(size);
    for (std::size_t i = 0; i < size; ++i)
      slice.mutable_data()[i] = static_cast<std::byte>((i * 7 + i / 4096 + seed) & 0xff);
    return slice;
  }
  // As they are in the file system.
  std::string raw(const std::string& name) const {
    std::ostringstream text;
    text << std::ifstream(path_ + "/" + name, std::ios::binary).rdbuf();
    return text.str();
  }
  static bool same(const Slice& a, const Slice& b) {
    return a.size() == b.size() && std::memcmp(a.data(), b.data(), a.size()) == 0;
  }

  BufferPool pool_;
  std::string path_;
  std::unique_ptr<DiskDriver> disk_;
  std::vector<DiskDone> done_;
  std::uint64_t tag_ = 0;
};

const FileId object{FileKind::object, 0, 0x00ab000000000001};

TEST_P(Disk, ReadsBackWhatWasWrittenFromSeveralSlices) {
  const Slice whole = pattern(64 << 10, 1);
  ASSERT_EQ(write(object, 8192, {whole.part(0, 4096), whole.part(4096, 8192), whole.from(12288)}).status, Status::ok);
  const auto back = read(object, 8192, 64 << 10);
  ASSERT_EQ(back.status, Status::ok);
  EXPECT_TRUE(same(back.data, whole));
  EXPECT_EQ(reinterpret_cast<std::uintptr_t>(back.data.data()) % 4096, 0u);
  const auto hole = read(object, 0, 8192);
  EXPECT_TRUE(same(hole.data, pool_.zeros(8192)));
}

TEST_P(Disk, WritesMoreSlicesThanOneSystemCallTakes) {
  const Slice whole = pattern(1100 * 4096, 2);
  std::vector<Slice> slices;
  for (std::size_t i = 0; i < 1100; ++i) slices.push_back(whole.part(i * 4096, 4096));
  ASSERT_EQ(write(object, 0, std::move(slices)).status, Status::ok);
  EXPECT_TRUE(same(read(object, 0, 1100 * 4096).data, whole));
}

TEST_P(Disk, SectorsAreWrittenAndReadByThemselves) {
  const Slice whole = pattern(10 * 4096, 3);
  ASSERT_EQ(write(object, 4096, {whole}).status, Status::ok);
  const Slice part = pattern(9 * 512, 4);
  ASSERT_EQ(write(object, 4096 + 5 * 512, {part.part(0, 512), part.from(512)}).status, Status::ok);
  EXPECT_TRUE(same(read(object, 4096, 5 * 512).data, whole.part(0, 5 * 512)));
  EXPECT_TRUE(same(read(object, 4096 + 5 * 512, 9 * 512).data, part));
  EXPECT_TRUE(same(read(object, 4096 + 6 * 512, 512).data, part.part(512, 512)));
  EXPECT_TRUE(same(read(object, 4096 + 14 * 512, 1 << 20).data, whole.from(14 * 512)));
}

// Only whole sectors can be encrypted.
class PlainDisk : public Disk {};

TEST_P(PlainDisk, UnalignedOperationsWorkToo) {
  const FileId journal{FileKind::journal, 0, 0};
  const Slice whole = pattern(10'000, 3);
  ASSERT_EQ(write(journal, 100, {whole}).status, Status::ok);
  EXPECT_TRUE(same(read(journal, 101, 5000).data, whole.part(1, 5000)));
  // Beside an aligned write to the same file.
  const Slice block = pattern(4096, 4);
  ASSERT_EQ(write(journal, 4096, {block}).status, Status::ok);
  EXPECT_TRUE(same(read(journal, 4000, 96).data, whole.part(3900, 96)));
  EXPECT_TRUE(same(read(journal, 4096, 4096).data, block));
  EXPECT_TRUE(same(read(journal, 8192, 1908).data, whole.from(8092)));
}

TEST_P(Disk, WritesPastTheCacheAndThroughItGoToTheSameFile) {
  const FileId file{FileKind::object, 0, 7};
  const Slice before = pattern(3 * 4096, 1), past = pattern(4096, 2), unaligned = pattern(512, 3);
  ASSERT_EQ(write(file, 0, {before}).status, Status::ok);
  ASSERT_TRUE(same(read(file, 0, 3 * 4096).data, before));  // in the cache now
  DiskOp op{Kind::write, file, 0, 4096, 0, {past}};
  op.uncached = true;
  ASSERT_EQ(run(op).status, Status::ok);
  op.offset = 8192;
  op.slices = {unaligned};
  ASSERT_EQ(run(op).status, Status::ok);
  EXPECT_TRUE(same(read(file, 0, 4096).data, before.part(0, 4096)));
  EXPECT_TRUE(same(read(file, 4096, 4096).data, past));
  EXPECT_TRUE(same(read(file, 8192, 512).data, unaligned));
}

// Notes for each task whether it goes past the cache.
class WatchedEngine final : public DiskEngine {
 public:
  explicit WatchedEngine(std::vector<bool>& direct) : direct_(direct) {}
  const char* name() const override { return engine_->name(); }
  void queue(DiskTask* task) override {
    direct_.push_back((::fcntl(task->fd, F_GETFL) & O_DIRECT) != 0);
    engine_->queue(task);
  }
  void submit() override { engine_->submit(); }
  void reap(std::vector<DiskTask*>& ended) override { engine_->reap(ended); }
  int wait_fd() const override { return engine_->wait_fd(); }

 private:
  std::vector<bool>& direct_;
  std::unique_ptr<DiskEngine> engine_ = make_thread_engine(1);
};

TEST_P(Disk, NoFileIsWrittenPastTheCacheAndThroughItAtOnce) {
  std::vector<bool> direct;
  disk_ = std::make_unique<DiskDriver>(DiskDriverOptions{path_, "", false, DiskEngineKind::threads, 512, false}, pool_,
                                       Log::none(), std::make_unique<WatchedEngine>(direct));
  // Pairs of the object's number and `uncached`, all under way at the same time.
  const auto ways = [&](std::initializer_list<std::pair<std::uint64_t, bool>> writes) {
    done_.clear();
    std::uint64_t offset = 0;
    for (const auto& [id, uncached] : writes)
      disk_->start({Kind::write, {FileKind::object, 0, id}, 0, offset += 4096, 0, {pattern(4096, 1)}, uncached});
    wait(writes.size());
    return std::exchange(direct, {});
  };
  const int probe = ::open((path_ + "/probe").c_str(), O_RDWR | O_CREAT | O_DIRECT, 0600);
  if (probe < 0) GTEST_SKIP() << "this file system has no O_DIRECT";
  ::close(probe);
  EXPECT_EQ(ways({{1, true}, {1, false}, {2, false}}), (std::vector{true, true, false}));
  EXPECT_EQ(ways({{1, false}, {1, true}, {2, true}}), (std::vector{false, false, true}));
}

TEST_P(Disk, AReadAtTheEndIsShort) {
  const Slice whole = pattern(4096 + (GetParam().encrypted ? 1024 : 700), 5);
  ASSERT_EQ(write(object, 0, {whole}).status, Status::ok);
  const auto back = read(object, 4096, 8192);
  EXPECT_EQ(back.status, Status::ok);
  EXPECT_TRUE(same(back.data, whole.from(4096)));
  EXPECT_TRUE(same(read(object, 0, 65536).data, whole));
  const auto beyond = read(object, 1 << 20, 4096);
  EXPECT_EQ(beyond.status, Status::ok);
  EXPECT_TRUE(beyond.data.empty());
}

TEST_P(Disk, AMissingFileIsNotFoundExceptWhereItIsMade) {
  EXPECT_EQ(read(object, 0, 4096).status, Status::not_found);
  EXPECT_EQ(simple(Kind::sync, object).status, Status::not_found);
  EXPECT_EQ(simple(Kind::punch, object, 0, 4096).status, Status::not_found);
  EXPECT_EQ(simple(Kind::remove, object).status, Status::ok);
  EXPECT_EQ(simple(Kind::truncate, object, 12288).status, Status::ok);
  EXPECT_TRUE(same(read(object, 0, 65536).data, pool_.zeros(12288)));
}

TEST_P(Disk, ARemovedFileIsGoneAndANewOneIsEmpty) {
  ASSERT_EQ(write(object, 0, {pattern(8192, 6)}).status, Status::ok);
  ASSERT_EQ(simple(Kind::remove, object).status, Status::ok);
  EXPECT_EQ(read(object, 0, 4096).status, Status::not_found);
  ASSERT_EQ(write(object, 4096, {pattern(4096, 7)}).status, Status::ok);
  EXPECT_TRUE(same(read(object, 0, 4096).data, pool_.zeros(4096)));
}

TEST_P(Disk, APunchedRangeReadsAsZerosAndTheSizeStays) {
  const Slice whole = pattern(4 * 4096, 8);
  ASSERT_EQ(write(object, 0, {whole}).status, Status::ok);
  ASSERT_EQ(simple(Kind::punch, object, 4096, 3 * 4096).status, Status::ok);
  EXPECT_TRUE(same(read(object, 0, 4096).data, whole.part(0, 4096)));
  EXPECT_TRUE(same(read(object, 4096, 65536).data, pool_.zeros(3 * 4096)));
}

TEST_P(Disk, TruncateCutsAndExtends) {
  const Slice whole = pattern(8192, 9);
  ASSERT_EQ(write(object, 0, {whole}).status, Status::ok);
  ASSERT_EQ(simple(Kind::truncate, object, 4096).status, Status::ok);
  EXPECT_TRUE(same(read(object, 0, 8192).data, whole.part(0, 4096)));
  ASSERT_EQ(simple(Kind::truncate, object, 8192).status, Status::ok);
  EXPECT_TRUE(same(read(object, 4096, 4096).data, pool_.zeros(4096)));
}

TEST_P(Disk, SyncsFilesAndDirectories) {
  ASSERT_EQ(write(object, 0, {pattern(4096, 10)}).status, Status::ok);
  EXPECT_EQ(simple(Kind::sync, object).status, Status::ok);
  for (const auto kind :
       {FileKind::identity, FileKind::raft, FileKind::journal, FileKind::object, FileKind::object_meta})
    EXPECT_EQ(simple(Kind::sync_directory, {kind, 0, 0}).status, Status::ok);
}

TEST_P(Disk, AReadLeavesTheTimeOfAccessAlone) {
  ASSERT_EQ(write(object, 0, {pattern(4096, 1)}).status, Status::ok);
  const std::string path = path_ + "/obj/" + object_path(layout_of(path_), object);
  const timespec long_ago[2] = {{1000, 0}, {0, UTIME_OMIT}};
  ASSERT_EQ(::utimensat(AT_FDCWD, path.c_str(), long_ago, 0), 0);
  ASSERT_EQ(read(object, 0, 4096).status, Status::ok);
  struct stat after{};
  ASSERT_EQ(::stat(path.c_str(), &after), 0);
  EXPECT_EQ(after.st_atime, 1000);
}

TEST_P(Disk, FilesHaveTheNamesOfTheLayoutAndAreListedInOrder) {
  const std::vector<FileId> objects = {
      {FileKind::object, 0, 1}, {FileKind::object, 0, 0x80ab000000000000}, {FileKind::object, 2, 1}};
  for (const FileId& file : objects) ASSERT_EQ(write(file, 0, {pattern(512, 1)}).status, Status::ok);
  ASSERT_EQ(write({FileKind::object_meta, 2, 1}, 0, {pattern(512, 1)}).status, Status::ok);
  ASSERT_EQ(write({FileKind::raft, 0, 1}, 0, {pattern(512, 1)}).status, Status::ok);
  ASSERT_EQ(write({FileKind::identity, 0, 0}, 0, {pattern(512, 1)}).status, Status::ok);
  ASSERT_EQ(write({FileKind::journal, 0, 0}, 0, {pattern(512, 1)}).status, Status::ok);
  for (const char* name : {"obj/0000000000000001", "obj/80ab000000000000", "obj/0000000000000001_02",
                           "meta/0000000000000001_02", "raft/log.1", "node", "journal/journal"})
    EXPECT_EQ(::access((path_ + "/" + name).c_str(), F_OK), 0) << name;
  for (const char* stray : {"obj/tmp", "obj/000000000000000g", "obj/0000000000000001_00", "obj/0000000000000001x02"})
    ::close(::open((path_ + "/" + stray).c_str(), O_CREAT | O_WRONLY, 0644));
  auto sorted = objects;
  std::sort(sorted.begin(), sorted.end());
  EXPECT_EQ(simple(Kind::list, {FileKind::object, 0, 0}).files, sorted);
  EXPECT_EQ(simple(Kind::list, {FileKind::raft, 0, 0}).files, (std::vector<FileId>{{FileKind::raft, 0, 1}}));
  EXPECT_EQ(simple(Kind::list, {FileKind::object_meta, 0, 0}).files.size(), 1u);
  EXPECT_EQ(simple(Kind::list, {FileKind::identity, 0, 0}).files.size(), 1u);
}

// The data of guests, whatever the mask of whoever starts a node.
TEST_P(Disk, NobodyElseMayReadWhatIsStored) {
  const mode_t mask = ::umask(0);
  const std::string path = path_ + "/fresh";
  ASSERT_TRUE(DataDirectory::open(path, ""));
  ASSERT_EQ(write(object, 0, {pattern(4096, 1)}).status, Status::ok);
  ASSERT_EQ(write({FileKind::journal, 0, 0}, 0, {pattern(4096, 1)}).status, Status::ok);
  ::umask(mask);
  for (const auto& entry : std::filesystem::recursive_directory_iterator(path_)) {
    struct stat s;
    ASSERT_EQ(::stat(entry.path().c_str(), &s), 0);
    EXPECT_EQ(s.st_mode & 077, 0u) << entry.path();
  }
}

TEST_P(Disk, ALinkInPlaceOfAnObjectIsNotFollowed) {
  ASSERT_EQ(write({FileKind::object, 0, 2}, 0, {pattern(4096, 1)}).status, Status::ok);
  ASSERT_EQ(::symlink("0000000000000002", (path_ + "/obj/0000000000000003").c_str()), 0);
  EXPECT_TRUE(read({FileKind::object, 0, 3}, 0, 4096).data.empty());
  EXPECT_EQ(write({FileKind::object, 0, 3}, 0, {pattern(4096, 2)}).status, Status::ok);
  EXPECT_TRUE(same(read({FileKind::object, 0, 2}, 0, 4096).data, pattern(4096, 1)));
}

// Somebody made it, or the file system was repaired. One object is damaged then; the disk has not failed.
TEST_P(Disk, ADirectoryInPlaceOfAnObjectIsPutAsideForAnEmptyFile) {
  for (const FileKind kind : {FileKind::object, FileKind::object_meta}) {
    const FileId readable{kind, 0, 1}, written{kind, 0, 2}, removed{kind, 0, 3}, synced{kind, 0, 4};
    const std::string folder = path_ + (kind == FileKind::object ? "/obj/" : "/meta/");
    for (const char* name : {"0000000000000001", "0000000000000002", "0000000000000003", "0000000000000004"})
      std::filesystem::create_directories(folder + name + "/kept");
    std::filesystem::create_directories(folder + "0000000000000001.damaged/taken");
    const auto found = read(readable, 0, 4096);
    EXPECT_EQ(found.status, Status::ok);
    EXPECT_TRUE(found.data.empty());
    EXPECT_EQ(write(written, 4096, {pattern(4096, 1)}).status, Status::ok);
    EXPECT_TRUE(same(read(written, 4096, 4096).data, pattern(4096, 1)));
    EXPECT_EQ(simple(Kind::sync, synced).status, Status::ok);
    EXPECT_EQ(simple(Kind::remove, removed).status, Status::ok);
    EXPECT_EQ(simple(Kind::list, {kind, 0, 0}).files, (std::vector<FileId>{readable, written, synced}));
    EXPECT_TRUE(std::filesystem::exists(folder + "0000000000000001.damaged.1/kept")) << "nothing is deleted";
    EXPECT_TRUE(std::filesystem::exists(folder + "0000000000000002.damaged/kept"));
    EXPECT_TRUE(std::filesystem::exists(folder + "0000000000000003.damaged/kept"));
  }
}

TEST_P(Disk, ManyOperationsOnMoreFilesThanMayBeOpen) {
  reopen(8);
  constexpr std::size_t files = 200, rounds = 5;
  for (std::size_t round = 0; round < rounds; ++round) {
    done_.clear();
    for (std::size_t i = 0; i < files; ++i)
      disk_->start({Kind::write,
                    {FileKind::object, 0, i},
                    i,
                    round * 4096,
                    0,
                    {pattern(4096, static_cast<unsigned>(i + round))}});
    wait(files);
    for (const DiskDone& d : done_) ASSERT_EQ(d.status, Status::ok);
  }
  done_.clear();
  for (std::size_t i = 0; i < files; ++i)
    for (std::size_t round = 0; round < rounds; ++round)
      disk_->start({Kind::read, {FileKind::object, 0, i}, i * rounds + round, round * 4096, 4096, {}});
  wait(files * rounds);
  for (const DiskDone& d : done_)
    ASSERT_TRUE(same(d.data, pattern(4096, static_cast<unsigned>(d.tag / rounds + d.tag % rounds)))) << d.tag;
  EXPECT_EQ(disk_->in_flight(), 0u);
  std::size_t open_files = 0;
  for ([[maybe_unused]] const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) ++open_files;
  EXPECT_LT(open_files, 60u) << "the cache of open files is bounded";
}

// No descriptor is left while it lives, save those that others of this process close.
class NoDescriptors {
 public:
  NoDescriptors() {
    ::getrlimit(RLIMIT_NOFILE, &before_);
    const int lowest_free = ::open("/dev/null", O_RDONLY);
    ::close(lowest_free);
    ::rlimit none{static_cast<rlim_t>(lowest_free), before_.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &none);
  }
  ~NoDescriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  ::rlimit before_{};
};

TEST_P(Disk, OpenFilesGiveWayToOthersWhenNoDescriptorIsLeft) {
  for (std::uint64_t i = 0; i < 20; ++i)
    ASSERT_EQ(write({FileKind::object, 0, i}, 0, {pattern(4096, 1)}).status, Status::ok);
  const NoDescriptors none;
  EXPECT_EQ(write({FileKind::object, 0, 100}, 0, {pattern(4096, 2)}).status, Status::ok);
  EXPECT_EQ(simple(Kind::list, {FileKind::object, 0, 0}).files.size(), 21u);
  EXPECT_EQ(simple(Kind::sync_directory, {FileKind::object, 0, 0}).status, Status::ok);
}

TEST_P(Disk, WithoutAnyDescriptorOperationsWaitAndDoNotFail) {
#ifdef SD_SANITIZES_ADDRESS
  GTEST_SKIP() << "the sanitizer's check of virtual calls needs a descriptor itself, and takes its lack for an error";
#endif
  {
    const NoDescriptors none;
    disk_->start({Kind::write, object, 1, 0, 0, {pattern(4096, 1)}});
    disk_->start({Kind::write, {FileKind::object, 0, 2}, 2, 0, 0, {pattern(4096, 2)}});
    disk_->start({Kind::sync_directory, {FileKind::object, 0, 0}, 3, 0, 0, {}});
    disk_->start({Kind::list, {FileKind::object_meta, 0, 0}, 4, 0, 0, {}});
    const auto enough = std::chrono::steady_clock::now() + 3 * DiskDriver::starved_retry;
    while (std::chrono::steady_clock::now() < enough) disk_->poll(done_, SIZE_MAX);
    EXPECT_TRUE(disk_->starved());
    EXPECT_TRUE(done_.empty());
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (done_.size() < 4 && std::chrono::steady_clock::now() < deadline) disk_->poll(done_, SIZE_MAX);
  ASSERT_EQ(done_.size(), 4u);
  for (const DiskDone& done : done_) EXPECT_EQ(done.status, Status::ok) << done.tag;
  EXPECT_FALSE(disk_->starved());
  EXPECT_TRUE(same(read(object, 0, 4096).data, pattern(4096, 1)));
}

TEST_P(Disk, ABudgetLeavesOperationsForTheNextTurn) {
  for (int i = 0; i < 8; ++i)
    disk_->start({Kind::write, object, 0, static_cast<std::uint64_t>(i) * 65536, 0, {pattern(65536, 1)}});
  disk_->poll(done_, 65536);
  EXPECT_TRUE(disk_->pending());
  wait(8);
  EXPECT_FALSE(disk_->pending());
}

TEST_P(Disk, EndsWithOperationsInFlight) {
  for (std::uint64_t i = 0; i < 50; ++i) disk_->start({Kind::write, object, i, i << 20, 0, {pattern(1 << 20, 1)}});
  disk_->poll(done_, SIZE_MAX);
  done_.clear();
  disk_.reset();  // TearDown checks that every buffer came back
}

TEST_P(Disk, AFullDeviceIsNoSpace) {
  // A device of its own, as a link to /dev/full would not be followed. SickDisk has the same for everybody.
  if (::mknod((path_ + "/obj/0000000000000009").c_str(), S_IFCHR | 0600, makedev(1, 7)) != 0)
    GTEST_SKIP() << "only root makes devices";
  EXPECT_EQ(write({FileKind::object, 0, 9}, 0, {pattern(512, 1)}).status, Status::no_space);
}

TEST_P(Disk, AnythingElseIsAnIoError) {
  ASSERT_TRUE(std::filesystem::create_directory(path_ + "/journal/journal"));
  EXPECT_EQ(write({FileKind::journal, 0, 0}, 0, {pattern(512, 1)}).status, Status::io_error);
  std::filesystem::remove_all(path_ + "/obj");
  EXPECT_EQ(write(object, 0, {pattern(512, 1)}).status, Status::io_error);
  EXPECT_EQ(simple(Kind::list, {FileKind::object, 0, 0}).status, Status::io_error);
}

class EncryptedDisk : public Disk {};

TEST_P(EncryptedDisk, TellsNothingAndLeavesTheCallersBytes) {
  const Slice block = pattern(4096, 1), same_block = pattern(4096, 1);
  ASSERT_EQ(write(object, 0, {block, block}).status, Status::ok);
  ASSERT_EQ(write({FileKind::object, 1, object.id}, 0, {block}).status, Status::ok);
  ASSERT_EQ(write({FileKind::object_meta, 0, object.id}, 0, {block}).status, Status::ok);
  ASSERT_EQ(write({FileKind::journal, 0, 0}, 0, {block}).status, Status::ok);
  ASSERT_EQ(write({FileKind::raft, 0, 0}, 0, {block}).status, Status::ok);
  EXPECT_TRUE(same(block, same_block));
  std::set<std::string> seen;
  std::size_t blocks = 0;
  for (const char* name :
       {"obj/00ab000000000001", "obj/00ab000000000001_01", "meta/00ab000000000001", "journal/journal", "raft/log.0"}) {
    const std::string bytes = raw(name);
    for (std::size_t at = 0; at < bytes.size(); at += 16, ++blocks) {
      seen.insert(bytes.substr(at, 16));
      EXPECT_EQ(block.text().find(bytes.substr(at, 16)), std::string_view::npos) << name << " at " << at;
    }
  }
  EXPECT_EQ(blocks, 6u * 256);
  EXPECT_EQ(seen.size(), blocks) << "the same bytes look different in each place";
}

TEST_P(EncryptedDisk, ATornWriteLeavesOldAndNewSectors) {
  const Slice before = pattern(8192, 1), after = pattern(8192, 2);
  ASSERT_EQ(write(object, 0, {before}).status, Status::ok);
  const std::string old = raw("obj/00ab000000000001");
  ASSERT_EQ(write(object, 0, {after}).status, Status::ok);
  disk_.reset();
  // The third and the eleventh sector did not get there; the fifth was never written.
  std::fstream file(path_ + "/obj/00ab000000000001", std::ios::in | std::ios::out | std::ios::binary);
  for (const std::size_t sector : {2, 10}) file.seekp(sector * 512).write(old.data() + sector * 512, 512);
  file.seekp(4 * 512).write(std::string(512, '\0').data(), 512);
  file.close();
  reopen();
  const Slice found = read(object, 0, 8192).data;
  ASSERT_EQ(found.size(), 8192u);
  for (std::size_t sector = 0; sector < 16; ++sector) {
    const Slice expected =
        sector == 4 ? pool_.zeros(512) : (sector == 2 || sector == 10 ? before : after).part(sector * 512, 512);
    EXPECT_TRUE(same(found.part(sector * 512, 512), expected)) << sector;
  }
}

// Some system calls fail, as on a disk with bad blocks; the rest go to threads.
class SickEngine final : public DiskEngine {
 public:
  explicit SickEngine(std::function<int(const DiskTask&)> error) : error_(std::move(error)) {}
  const char* name() const override { return "sick"; }
  void queue(DiskTask* task) override {
    if ((task->result = -error_(*task)) != 0)
      ended_.push_back(task);
    else
      inner_->queue(task);
  }
  void submit() override { inner_->submit(); }
  void reap(std::vector<DiskTask*>& ended) override {
    ended.insert(ended.end(), ended_.begin(), ended_.end());
    ended_.clear();
    inner_->reap(ended);
  }
  int wait_fd() const override { return inner_->wait_fd(); }

 private:
  std::function<int(const DiskTask&)> error_;
  std::unique_ptr<DiskEngine> inner_ = make_thread_engine(1);
  std::vector<DiskTask*> ended_;
};

class SickDisk : public ::testing::Test {
 protected:
  SickDisk() {
    char name[] = "/tmp/sd-sick-XXXXXX";
    path_ = ::mkdtemp(name);
    std::filesystem::create_directories(path_ + "/obj");
    std::filesystem::create_directories(path_ + "/journal");
    disk_ = std::make_unique<DiskDriver>(DiskDriverOptions{path_, path_ + "/journal", false, {}, 512, false}, pool_,
                                         Log::none(), std::make_unique<SickEngine>([this](const DiskTask& task) {
                                           const auto at = bad_.find(task.op.file);
                                           return at != bad_.end() && at->second.contains(task.op.kind) ? error_ : 0;
                                         }));
  }
  ~SickDisk() override {
    disk_.reset();
    std::filesystem::remove_all(path_);
  }
  Status run(Kind kind, FileId file) {
    DiskOp op{kind, file, 1, 0, 4096, {}};
    if (kind == Kind::write) op.slices.push_back(pool_.zeros(4096));
    if (kind == Kind::sync) op.length = 0;
    disk_->start(std::move(op));
    std::vector<DiskDone> done;
    while (done.empty()) {
      for (int i = 0; i < 4 && done.empty(); ++i) disk_->poll(done, SIZE_MAX);  // failures are there at once
      pollfd p{disk_->wait_fd(), POLLIN, 0};
      if (done.empty() && ::poll(&p, 1, 10'000) != 1) return Status::busy;
    }
    return done.front().status;
  }
  void spoil(FileId file, std::set<Kind> kinds) { bad_[file] = std::move(kinds); }
  void use_engine(std::function<int(const DiskTask&)> error) {
    disk_.reset();
    disk_ = std::make_unique<DiskDriver>(DiskDriverOptions{path_, path_ + "/journal", false, {}, 512, false}, pool_,
                                         Log::none(), std::make_unique<SickEngine>(std::move(error)));
  }
  void fail_first(DiskTask::Call call, int error) {
    use_engine([call, error](const DiskTask& task) mutable { return task.call == call ? std::exchange(error, 0) : 0; });
  }
  DiskOp filled(FileId file, std::uint64_t offset, char fill) {
    return {Kind::write, file, 0, offset, 4096, {pool_.copy_of(std::string(4096, fill))}};
  }
  // Starts them together, tagged from 0. The results are in the order of completion.
  std::vector<DiskDone> results(std::vector<DiskOp> ops) {
    for (std::size_t i = 0; i < ops.size(); ++i) {
      ops[i].tag = i;
      disk_->start(std::move(ops[i]));
    }
    std::vector<DiskDone> done;
    for (int turn = 0; turn < 1000 && done.size() < ops.size(); ++turn) {
      disk_->poll(done, SIZE_MAX);
      pollfd p{disk_->wait_fd(), POLLIN, 0};
      if (done.size() < ops.size()) ::poll(&p, 1, 20);  // injected failures do not wake it
    }
    EXPECT_EQ(done.size(), ops.size());
    return done;
  }
  std::string contents(FileId file) {
    return std::string(results({{Kind::read, file, 0, 0, 1 << 20, {}}}).at(0).data.text());
  }

  BufferPool pool_;
  std::string path_;
  std::map<FileId, std::set<Kind>> bad_;
  int error_ = EIO;
  std::unique_ptr<DiskDriver> disk_;
};

TEST_F(SickDisk, WithoutSpaceNothingIsPutAside) {
  const FileId file{FileKind::object, 0, 1};
  ASSERT_EQ(run(Kind::write, file), Status::ok);
  error_ = ENOSPC;
  spoil(file, {Kind::write});
  EXPECT_EQ(run(Kind::write, file), Status::no_space);
  EXPECT_FALSE(std::filesystem::exists(path_ + "/obj/0000000000000001.damaged"));
  spoil(file, {});
  EXPECT_EQ(run(Kind::write, file), Status::ok);
}

TEST_F(SickDisk, AFileThatCannotBeWrittenIsPutAsideOnce) {
  const FileId bad{FileKind::object, 0, 1}, other{FileKind::object, 0, 2};
  ASSERT_EQ(run(Kind::write, bad), Status::ok);
  ASSERT_EQ(run(Kind::write, other), Status::ok);
  int failures = 1;
  disk_.reset();
  disk_ = std::make_unique<DiskDriver>(DiskDriverOptions{path_, path_ + "/journal", false, {}, 512, false}, pool_,
                                       Log::none(), std::make_unique<SickEngine>([&](const DiskTask& task) {
                                         return task.op.file == bad && failures-- > 0 ? EIO : 0;
                                       }));
  EXPECT_EQ(run(Kind::write, bad), Status::ok) << "on a copy";
  EXPECT_TRUE(std::filesystem::exists(path_ + "/obj/0000000000000001.damaged"));
  EXPECT_EQ(run(Kind::sync, bad), Status::ok);
  EXPECT_EQ(run(Kind::write, other), Status::ok);
  failures = 1;
  EXPECT_EQ(run(Kind::write, bad), Status::io_error) << "it is the disk";
}

TEST_F(SickDisk, WritesThatFailTogetherCountOnce) {
  const FileId bad{FileKind::object, 0, 1};
  int failures = 3;
  disk_.reset();
  disk_ = std::make_unique<DiskDriver>(
      DiskDriverOptions{path_, path_ + "/journal", false, {}, 512, false}, pool_, Log::none(),
      std::make_unique<SickEngine>([&](const DiskTask&) { return failures-- > 0 ? EIO : 0; }));
  for (std::uint64_t i = 0; i < 3; ++i) disk_->start({Kind::write, bad, i, i * 4096, 4096, {pool_.zeros(4096)}});
  std::vector<DiskDone> done;
  for (disk_->poll(done, SIZE_MAX); done.size() < 3; disk_->poll(done, SIZE_MAX)) {
    pollfd p{disk_->wait_fd(), POLLIN, 0};
    ASSERT_EQ(::poll(&p, 1, 10'000), 1);
  }
  for (const DiskDone& each : done) EXPECT_EQ(each.status, Status::ok);
  EXPECT_EQ(std::filesystem::file_size(path_ + "/obj/0000000000000001"), 3 * 4096u);
}

TEST_F(SickDisk, ASyncThatFailsOnceIsReportedAndOldBlocksStay) {
  for (const FileKind kind : {FileKind::object, FileKind::object_meta}) {
    const FileId bad{kind, 0, 1};
    std::filesystem::create_directories(path_ + "/meta");
    fail_first(DiskTask::Call::fdatasync, EIO);
    ASSERT_EQ(results({filled(bad, 4096, 'a')}).at(0).status, Status::ok);
    EXPECT_EQ(run(Kind::sync, bad), Status::io_error);
    EXPECT_EQ(contents(bad), std::string(4096, '\0') + std::string(4096, 'a'));
  }
}

TEST_F(SickDisk, AWriteThatFailsKeepsOldBlocksAndWritesInFlight) {
  const FileId bad{FileKind::object, 0, 1};
  ASSERT_EQ(results({filled(bad, 0, 'a')}).at(0).status, Status::ok);
  fail_first(DiskTask::Call::writev, EIO);
  for (const DiskDone& done : results({filled(bad, 4096, 'b'), filled(bad, 8192, 'c')}))
    EXPECT_EQ(done.status, Status::ok);
  EXPECT_EQ(contents(bad), std::string(4096, 'a') + std::string(4096, 'b') + std::string(4096, 'c'));
}

// Linux gives the error to one of two concurrent syncs, and the other one succeeds.
TEST_F(SickDisk, TheSyncsOfAFileRunOneAtATime) {
  const FileId journal{FileKind::journal, 0, 0};
  ASSERT_EQ(run(Kind::write, journal), Status::ok);
  std::vector<std::size_t> in_flight;
  use_engine([&](const DiskTask&) {
    in_flight.push_back(disk_->in_flight());
    return 0;
  });
  const DiskOp sync{Kind::sync, journal, 0, 0, 0, {}};
  const std::vector<DiskDone> done = results({sync, sync, sync});
  EXPECT_EQ(in_flight, (std::vector<std::size_t>{1, 1, 1}));
  for (std::size_t i = 0; i < done.size(); ++i) EXPECT_EQ(done[i].tag, i);
}

TEST_F(SickDisk, WithoutHolePunchingZerosAreWritten) {
  const FileId file{FileKind::object, 0, 1};
  results({filled(file, 0, 'a'), filled(file, 4096, 'b')});
  use_engine([](const DiskTask& task) { return task.call == DiskTask::Call::punch ? EOPNOTSUPP : 0; });
  for (const DiskDone& done :
       results({{Kind::punch, file, 0, 4096, 65536, {}}, {Kind::punch, file, 0, 1 << 20, 4096, {}}})) {
    EXPECT_EQ(done.status, Status::ok);
    EXPECT_EQ(done.kind, Kind::punch);
  }
  EXPECT_EQ(contents(file), std::string(4096, 'a') + std::string(4096, '\0'));
}

TEST_F(SickDisk, TheJournalHasNoOtherCopy) {
  const FileId journal{FileKind::journal, 0, 0};
  spoil(journal, {Kind::write});
  EXPECT_EQ(run(Kind::write, journal), Status::io_error);
}

TEST_F(SickDisk, ADiskWithManyFilesThatCannotBeWrittenHasFailed) {
  std::size_t lost = 0;
  std::map<FileId, int> failures;
  disk_.reset();
  disk_ = std::make_unique<DiskDriver>(
      DiskDriverOptions{path_, path_ + "/journal", false, {}, 512, false}, pool_, Log::none(),
      std::make_unique<SickEngine>([&](const DiskTask& task) { return failures[task.op.file]++ == 0 ? EIO : 0; }));
  for (std::uint64_t id = 1; id <= 20; ++id) lost += run(Kind::write, {FileKind::object, 0, id}) == Status::ok ? 1 : 0;
  EXPECT_EQ(lost, 16u);
}

class TreeDisk : public SickDisk {
 protected:
  void open(std::optional<StoreLayout> wanted) {
    std::filesystem::create_directories(path_ + "/meta");
    const auto layout = arrange(path_, wanted);
    ASSERT_TRUE(layout) << layout.error();
    const auto note = [this](const DiskTask& task) {
      if (task.call != DiskTask::Call::fsync) return 0;
      synced_ += std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(task.fd)).filename().native() + " ";
      return std::exchange(sync_error_, 0);
    };
    disk_ = std::make_unique<DiskDriver>(DiskDriverOptions{path_, path_ + "/journal", false, {}, 512, false}, pool_,
                                         Log::none(), std::make_unique<SickEngine>(note));
  }
  std::string sync() {
    run(Kind::sync_directory, {FileKind::object, 0, 0});
    return std::exchange(synced_, {});
  }
  std::vector<FileId> listed() {
    std::vector<DiskDone> done;
    disk_->start({Kind::list, {FileKind::object, 0, 0}, 1, 0, 0, {}});
    disk_->poll(done, SIZE_MAX);
    return done.at(0).files;
  }

  const FileId one_{FileKind::object, 0, Oid::data(0xab, 1).value},
      strip_{FileKind::object, 2, Oid::data(0xcd, 1).value};
  std::string synced_;
  int sync_error_ = 0;
};

TEST_F(TreeDisk, SyncsEachDirectoryThatHasChanged) {
  open(StoreLayout::tree);
  for (const FileId& file : {one_, strip_}) ASSERT_EQ(run(Kind::write, file), Status::ok);
  EXPECT_EQ(sync(), "0000cd 0000ab obj ");
  ASSERT_EQ(run(Kind::write, one_), Status::ok);
  EXPECT_EQ(sync(), "obj ");
  ASSERT_EQ(run(Kind::remove, one_), Status::ok);
  sync_error_ = ENOSPC;
  EXPECT_EQ(sync(), "0000ab ");
  EXPECT_EQ(sync(), "0000ab obj ") << "what failed is still to be done";
}

TEST_F(TreeDisk, AChangeDuringASyncNeedsAnother) {
  FileCache files(path_, path_ + "/journal", StoreLayout::tree, false, 8);
  files.note_change(one_);
  const ChangedBranch begun = files.changed_branches(FileKind::object).at(0);
  files.note_change(one_);
  files.note_synced(begun);
  EXPECT_EQ(files.changed_branches(FileKind::object).size(), 1u);
}

TEST_F(TreeDisk, AConversionThatWasCutOffIsFinishedAndCanBeUndone) {
  for (const FileId& file : {one_, strip_}) ASSERT_EQ(run(Kind::write, file), Status::ok);
  open(StoreLayout::tree);
  std::filesystem::rename(path_ + "/obj/0000cd/000000cd00000001_02", path_ + "/obj/000000cd00000001_02");
  for (const auto wanted : {std::optional<StoreLayout>(), std::optional(StoreLayout::plain)}) {
    open(wanted);
    EXPECT_EQ(listed(), (std::vector{one_, strip_}));
    EXPECT_EQ(run(Kind::read, strip_), Status::ok);
    EXPECT_EQ(std::filesystem::exists(path_ + "/obj/0000cd"), !wanted);
  }
}

TEST_F(TreeDisk, NoObjectIsMovedOverAnother) {
  open(StoreLayout::tree);
  ASSERT_EQ(run(Kind::write, one_), Status::ok);
  std::ofstream(path_ + "/obj/000000ab00000001") << "older";
  EXPECT_FALSE(arrange(path_, {}));
  EXPECT_EQ(std::filesystem::file_size(path_ + "/obj/0000ab/000000ab00000001"), 4096u);
}

constexpr Setup plain[] = {
    {"uring", DiskEngineKind::uring, false, true},           {"uring_only", DiskEngineKind::uring, false, false},
    {"uring_direct", DiskEngineKind::uring, true, true},     {"threads", DiskEngineKind::threads, false, true},
    {"threads_only", DiskEngineKind::threads, false, false}, {"threads_direct", DiskEngineKind::threads, true, true}};
constexpr Setup encrypted[] = {{"encrypted", DiskEngineKind::uring, false, true, true},
                               {"encrypted_direct", DiskEngineKind::uring, true, true, true},
                               {"encrypted_threads", DiskEngineKind::threads, false, false, true}};
const auto name_of = [](const auto& param) { return param.param.name; };

INSTANTIATE_TEST_SUITE_P(Engines, Disk, ::testing::ValuesIn(plain), name_of);
INSTANTIATE_TEST_SUITE_P(EncryptingEngines, Disk, ::testing::ValuesIn(encrypted), name_of);
INSTANTIATE_TEST_SUITE_P(Engines, PlainDisk, ::testing::ValuesIn(plain), name_of);
INSTANTIATE_TEST_SUITE_P(Engines, EncryptedDisk, ::testing::ValuesIn(encrypted), name_of);

}  // namespace disk_driver_test
}  // namespace sd::runtime
