// Extent images in files. scripts/tests/drives/test-extent.sh has the cases that need a block device.
#include "runtime/node/extent_image.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "core/base/crc32c.hpp"
#include "runtime/node/disk_driver.hpp"
#include "runtime/node/drive.hpp"
#include "runtime/secure/disk_key.hpp"

namespace sd::runtime {
namespace extent_image_test {

namespace fs = std::filesystem;
using Kind = DiskOp::Kind;
constexpr std::uint32_t block = 4096;
constexpr FileKind region_kinds[] = {FileKind::trial, FileKind::journal, FileKind::extents};

TEST(ExtentLabels, EveryChangedByteIsNoticed) {
  const std::string bytes = encode_label({7, divide_image(1u << 30, 64u << 20), "key"});
  EXPECT_EQ(encode_label(decode_label(bytes).value()), bytes);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string changed = bytes;
    changed[at] ^= 1;
    ASSERT_FALSE(decode_label(changed)) << at;
    ASSERT_FALSE(decode_label(bytes.substr(0, at))) << at;
  }
}

TEST(ExtentLabels, ImpossibleSizesAndNewerVersionsAreRefused) {
  for (const std::uint64_t size : {0ull, 4097ull, ~0ull << 20}) {
    EXPECT_FALSE(decode_label(encode_label({1, {size, 1u << 30}, ""})));
    EXPECT_FALSE(decode_label(encode_label({1, {1u << 30, size}, ""})));
  }
  std::string bytes = encode_label({1, {1u << 30, 1u << 30}, ""});
  bytes[12] = 2;
  const std::uint32_t crc = crc32c(bytes.data() + 12, bytes.size() - 12);
  std::memcpy(bytes.data() + 8, &crc, sizeof crc);
  const auto found = decode_label(bytes);
  EXPECT_TRUE(!found && found.error() == NoLabel::newer);
}

TEST(ExtentLabels, RegionsAreDisjointAndAvoidBothEnds) {
  for (const std::uint64_t size : {min_image_bytes, 3 * min_image_bytes + 512, max_image_bytes}) {
    const ExtentLabel label{1, divide_image(size, 256u << 20), ""};
    std::uint64_t end = extent_label_offsets[1] + extent_label_bytes;
    for (const FileKind kind : {FileKind::identity, FileKind::trial, FileKind::journal, FileKind::extents}) {
      const Region region = label.region(kind).value();
      EXPECT_GE(region.offset, end);
      end = region.offset + region.size;
    }
    EXPECT_LE(end + image_tail_bytes, size);
  }
}

class ExtentDirectory : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(path_.data()), nullptr); }
  void TearDown() override { fs::remove_all(path_); }

  // Empty, or the error.
  std::string open() {
    drive_ = {};
    auto opened = open_data_drive(path_, options_, Log::none());
    if (!opened) return opened.error();
    drive_ = *opened;
    return {};
  }
  void put(const std::string& name) { std::ofstream(path_ + "/" + name) << "something"; }
  void damage(std::uint64_t offset) {
    std::fstream(image_path(path_)).seekp(static_cast<std::streamoff>(offset + 20)) << "damage";
  }

  std::string path_ = "/var/tmp/sd-extent-XXXXXX";
  DriveOptions options_{.layout = StoreLayout::extent, .image_bytes = min_image_bytes, .timeout = {}};
  Drive drive_;
};

TEST_F(ExtentDirectory, KeepsItsStoreWhateverTheOptionsSay) {
  ASSERT_EQ(open(), "");
  const std::uint64_t id = drive_.image->label().id;
  EXPECT_FALSE(ExtentImage::open(image_path(path_), ExtentImage::Access::read)) << "it is locked";
  for (const DriveOptions& other : {DriveOptions{}, {StoreLayout::tree}, {StoreLayout::extent, 2 * min_image_bytes}}) {
    options_ = other;
    ASSERT_EQ(open(), "");
    ASSERT_TRUE(drive_.image);
    EXPECT_EQ(drive_.image->label().id, id);
  }
}

TEST_F(ExtentDirectory, GrowsToALargerSizeIfThereIsSpaceAndNeverShrinks) {
  ASSERT_EQ(open(), "");
  const ExtentDrive before = drive_.image->label().sizes;
  for (const std::uint64_t bytes : {2 * min_image_bytes, min_image_bytes, max_image_bytes, std::uint64_t{0}}) {
    options_.image_bytes = bytes;
    ASSERT_EQ(open(), "");
    EXPECT_EQ(drive_.image->size(), 2 * min_image_bytes);
    EXPECT_EQ(drive_.image->label().sizes.journal_bytes, before.journal_bytes);
    EXPECT_EQ(drive_.image->label().sizes.extent_bytes, before.extent_bytes + min_image_bytes);
  }
  struct stat status{};
  ASSERT_EQ(::fstat(drive_.image->fd(), &status), 0);
  EXPECT_GE(static_cast<std::uint64_t>(status.st_blocks) * 512, 2 * min_image_bytes);
}

TEST_F(ExtentDirectory, AnInterruptedGrowthIsCompletedAndClearsTheNewEnd) {
  ASSERT_EQ(open(), "");
  const std::string old_label = encode_label(drive_.image->label());
  constexpr std::uint64_t bytes = min_image_bytes + 3 * region_unit + block;
  fs::resize_file(image_path(path_), bytes);
  damage(bytes - block);
  for (const int new_labels : {2, 1, 0}) {
    ASSERT_EQ(open(), "");
    for (const std::uint64_t offset : std::span(extent_label_offsets).subspan(new_labels))
      std::fstream(image_path(path_)).seekp(static_cast<std::streamoff>(offset)) << old_label;
    ASSERT_EQ(open(), "");
    for (const std::uint64_t offset : extent_label_offsets)
      EXPECT_EQ(decode_label(*drive_.image->read({offset, extent_label_bytes})).value().image_bytes(), bytes - block);
  }
  EXPECT_TRUE(drive_.image->read({bytes - image_tail_bytes, image_tail_bytes}) == std::string(image_tail_bytes, '\0'));
}

TEST_F(ExtentDirectory, AFileStoreIsNeitherConvertedNorWiped) {
  put("node");
  ASSERT_EQ(open(), "");
  EXPECT_FALSE(drive_.image);
  options_.wipe = true;
  EXPECT_TRUE(open().contains("only devices and extent stores"));
}

TEST_F(ExtentDirectory, AnInterruptedCreationIsCompleted) {
  put("extents.new");
  ASSERT_EQ(open(), "");
  fs::remove(path_ + "/meta");
  ASSERT_EQ(open(), "");
  EXPECT_TRUE(has_extent_mark(path_));
  EXPECT_FALSE(fs::exists(path_ + "/extents.new"));
}

TEST_F(ExtentDirectory, OneLabelRepairsTheOtherAndAWipeReplacesBoth) {
  ASSERT_EQ(open(), "");
  for (const std::size_t copy : {0u, 1u, 0u}) {
    damage(extent_label_offsets[copy]);
    ASSERT_EQ(open(), "");
  }
  for (const std::uint64_t offset : extent_label_offsets) damage(offset);
  EXPECT_TRUE(open().contains("damaged"));
  options_.wipe = true;
  EXPECT_EQ(open(), "");
  put("raft/log.0");
  EXPECT_TRUE(open().contains("never wiped"));
}

TEST_F(ExtentDirectory, LostPartsAreNotMistakenForANewDrive) {
  ASSERT_EQ(open(), "");
  damage(drive_.image->label().region(FileKind::journal)->offset);
  EXPECT_TRUE(open().contains("identity"));
  put("node");
  ASSERT_EQ(open(), "");
  EXPECT_FALSE(drive_.image->is_gone());
  fs::resize_file(image_path(path_), min_image_bytes / 2);
  EXPECT_TRUE(drive_.image->is_gone());
  EXPECT_TRUE(open().contains("has shrunk"));
  fs::remove(image_path(path_));
  EXPECT_TRUE(open().contains("cannot open"));
}

class ExtentRegions : public ExtentDirectory, public ::testing::WithParamInterface<std::tuple<DiskEngineKind, bool>> {
 protected:
  void SetUp() override {
    ExtentDirectory::SetUp();
    ASSERT_EQ(open(), "");
    if (std::get<bool>(GetParam())) drive_.key = secure::draw_data_key().value();
    make_driver();
  }
  // `uring` stands for the reactor's ring, and `automatic` for one of the driver's own.
  void make_driver() {
    if (std::get<0>(GetParam()) == DiskEngineKind::uring) ring_ = Uring::create().value();
    driver_ = DiskDriver::create({.directory = path_,
                                  .journal_directory = "",
                                  .engine = std::get<0>(GetParam()),
                                  .key = drive_.key,
                                  .image = drive_.image,
                                  .ring = ring_},
                                 pool_, Log::none())
                  .value();
  }
  DiskDone run(Kind kind, FileKind file, std::uint64_t offset = 0, std::uint32_t length = 0,
               std::vector<Slice> slices = {}) {
    driver_->start({kind, {file}, 0, offset, length, std::move(slices)});
    return wait_for(1).front();
  }
  std::vector<DiskDone> wait_for(std::size_t results) {
    std::vector<DiskDone> done;
    for (driver_->poll(done, SIZE_MAX); done.size() < results; driver_->poll(done, SIZE_MAX)) {
      if (ring_) ring_->start();
      pollfd wait{ring_ ? ring_->fd() : driver_->wait_fd(), POLLIN, 0};
      EXPECT_NE(::poll(&wait, 1, 60'000), 0);
      if (ring_) ring_->submit();
    }
    return done;
  }
  Status write(FileKind file, std::uint64_t offset, const std::string& text) {
    return run(Kind::write, file, offset, 0, {pool_.copy_of(text)}).status;
  }

  BufferPool pool_;
  std::shared_ptr<Uring> ring_;
  std::unique_ptr<DiskDriver> driver_;
};

TEST_P(ExtentRegions, NoOperationLeavesItsRegion) {
  const std::string data(block, 'x');
  for (const FileKind kind : region_kinds) {
    const Region region = drive_.image->label().region(kind).value();
    const std::uint64_t last = region.size - block;
    EXPECT_EQ(run(Kind::read, kind, 0, block).data.text(), std::string(block, '\0'));
    EXPECT_EQ(write(kind, last, data), Status::ok);
    EXPECT_EQ(drive_.image->read({region.offset + last, block}) == data, !drive_.key);
    EXPECT_EQ(run(Kind::read, kind, last, 2 * block).data.text(), data);
    EXPECT_EQ(write(kind, last, data + data), Status::io_error);
    EXPECT_EQ(write(kind, 0ull - block, data), Status::io_error);
    EXPECT_EQ(write(kind, 512, data), Status::io_error);
    EXPECT_EQ(run(Kind::punch, kind, last, 2 * block).status, Status::io_error);
    EXPECT_EQ(run(Kind::truncate, kind).status, Status::io_error);
  }
  EXPECT_EQ(run(Kind::remove, FileKind::trial).status, Status::ok);
  EXPECT_EQ(write(FileKind::object, 0, data), Status::io_error);
}

TEST_P(ExtentRegions, SlicesNeedNoAlignmentAndMayBeMany) {
  std::string text;
  while (text.size() < 5u << 20) text += std::to_string(text.size());
  const Slice all = pool_.copy_of(text);
  for (const auto& [start, size] : {std::pair(0u, block), {512u, 512u}, {3u, 1536u}}) {
    std::vector<Slice> slices(1200);
    for (std::size_t i = 0; i < slices.size(); ++i) slices[i] = all.part(start + i * size, size);
    const std::uint32_t length = 1200 * size;
    ASSERT_EQ(run(Kind::write, FileKind::extents, block, 0, slices).status, Status::ok);
    EXPECT_TRUE(run(Kind::read, FileKind::extents, block, length).data.text() == text.substr(start, length));
  }
}

TEST_P(ExtentRegions, AFileStaysPreallocated) {
  EXPECT_EQ(run(Kind::punch, FileKind::extents, 0, 32u << 20).status, Status::ok);
  struct stat status{};
  ASSERT_EQ(::fstat(drive_.image->fd(), &status), 0);
  EXPECT_GE(static_cast<std::uint64_t>(status.st_blocks) * 512, min_image_bytes);
}

TEST_P(ExtentRegions, AFailedSyncFailsLaterOnesOfEveryRegionAndDriver) {
  EXPECT_EQ(run(Kind::sync, FileKind::journal).status, Status::ok);
  OpenFile real, unsyncable;
  real.fd = ::fcntl(drive_.image->fd(), F_DUPFD_CLOEXEC, 0);
  unsyncable.fd = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  if (real.fd < 0 || unsyncable.fd < 0) FAIL() << "cannot open a descriptor";
  for (const auto& open : std::filesystem::directory_iterator("/proc/self/fd")) {  // a driver may have its own
    std::error_code ignored;
    const int fd = std::stoi(open.path().filename());
    if (fd != real.fd && std::filesystem::equivalent(open.path(), drive_.image->path(), ignored))
      ::dup2(unsyncable.fd, fd);
  }
  for (const FileKind kind : region_kinds) driver_->start({Kind::sync, {kind}, 0, 0, 0, {}});
  for (const DiskDone& done : wait_for(std::size(region_kinds))) EXPECT_EQ(done.status, Status::io_error);
  ::dup2(real.fd, drive_.image->fd());
  make_driver();
  for (const FileKind kind : region_kinds) EXPECT_EQ(run(Kind::sync, kind).status, Status::io_error);
}

INSTANTIATE_TEST_SUITE_P(Engines, ExtentRegions,
                         ::testing::Combine(::testing::Values(DiskEngineKind::automatic, DiskEngineKind::uring,
                                                              DiskEngineKind::threads),
                                            ::testing::Bool()));

}  // namespace extent_image_test
}  // namespace sd::runtime
