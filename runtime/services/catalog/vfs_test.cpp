// Power cuts while a write-ahead log of several objects is deleted or truncated. A VDI's objects are on different
// nodes, so any subset of the objects changed since the last flush can survive. The test tries every subset.
#include "runtime/services/catalog/vfs.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <map>

#include "core/base/limits.hpp"
#include "runtime/services/catalog/database.hpp"

namespace sd::catalog {
namespace vfs_test {

constexpr std::uint64_t object_size = limits::object_size, log_begin = 1ull << 30, log_end = 64ull << 30;
constexpr std::int64_t rows = 200;  // of a page each

class ObjectDisk final : public BlockDevice {
 public:
  using Object = std::shared_ptr<std::string>;    // null: zeros
  using Image = std::map<std::uint64_t, Object>;  // by index

  explicit ObjectDisk(Image image = {}) : durable_(std::move(image)) {}

  // Runs `work` and returns what a power cut at any moment of it could leave.
  std::vector<Image> crashes_during(const std::function<void()>& work) {
    recording_ = true;
    work();
    record();
    recording_ = false;
    return std::exchange(crashes_, {});
  }
  std::size_t log_objects() const {
    return static_cast<std::size_t>(std::ranges::count_if(durable_, [](const auto& entry) {
      const auto& [index, object] = entry;
      return index >= log_begin / object_size && index < log_end / object_size && object && !is_zero(*object);
    }));
  }

  std::uint64_t size() const override { return least_device; }
  Status read(std::uint64_t offset, std::span<std::byte> to) override {
    for (std::size_t i = 0; i < to.size(); i += block_size)
      if (const Object object = current((offset + i) / object_size))
        std::memcpy(&to[i], object->data() + (offset + i) % object_size, block_size);
      else
        std::memset(&to[i], 0, block_size);
    return Status::ok;
  }
  Status write(std::span<const Piece> pieces) override {
    for (const auto& [offset, bytes] : pieces)
      for (std::size_t i = 0; i < bytes.size(); i += block_size)
        std::memcpy(changed((offset + i) / object_size) + (offset + i) % object_size, &bytes[i], block_size);
    return Status::ok;
  }
  Status trim(std::uint64_t offset, std::uint64_t length) override {
    for (const std::uint64_t end = offset + length; offset < end;) {
      const std::uint64_t index = offset / object_size, n = std::min(end, (index + 1) * object_size) - offset;
      if (current(index) && n == object_size) unflushed_[index] = nullptr;
      if (current(index)) std::memset(changed(index) + offset % object_size, 0, n);
      offset += n;
    }
    return Status::ok;
  }
  Status flush() override {
    if (recording_ && !unflushed_.empty()) record();
    for (auto& [index, object] : std::exchange(unflushed_, {})) durable_[index] = std::move(object);
    return Status::ok;
  }

 private:
  static bool is_zero(const std::string& bytes) { return bytes == std::string(bytes.size(), '\0'); }
  Object current(std::uint64_t index) const {
    return unflushed_.contains(index) ? unflushed_.at(index) : durable_.contains(index) ? durable_.at(index) : nullptr;
  }
  char* changed(std::uint64_t index) {
    const Object before = current(index);
    Object& object = unflushed_[index];
    if (!object)
      object = before ? std::make_shared<std::string>(*before) : std::make_shared<std::string>(object_size, '\0');
    return object->data();
  }
  void record() {
    for (std::uint64_t subset = 0; subset < 1ull << unflushed_.size(); ++subset) {
      Image& image = crashes_.emplace_back(durable_);
      std::uint64_t bits = subset;
      for (const auto& [index, object] : unflushed_)
        if (std::exchange(bits, bits >> 1) & 1) image[index] = object;
    }
  }

  Image durable_, unflushed_;
  std::vector<Image> crashes_;
  bool recording_ = false;
};

struct Opened {
  explicit Opened(ObjectDisk& disk) : vfs(Vfs::open(disk).value()), db(Database::open(*vfs, 4u << 20).value()) {}

  // Each version rewrites every row, which adds 0.8 MB to the log.
  void write_versions(std::int64_t last) {
    db->script("CREATE TABLE t (n INTEGER PRIMARY KEY, version INTEGER, filler BLOB)");
    for (std::int64_t version = 1; version <= last; ++version) {
      db->run("BEGIN");
      for (std::int64_t n = 0; n < rows; ++n) db->run("REPLACE INTO t VALUES (?, ?, zeroblob(3000))", n, version);
      db->run("COMMIT");
      commit();
    }
    ASSERT_FALSE(db->failed()) << db->failure_text();
  }
  void change_one_row() {
    EXPECT_EQ(db->run("UPDATE t SET filler = randomblob(3000) WHERE n = 0"), 1);
    commit();
  }
  void commit() {
    EXPECT_EQ(vfs->store().accept(false), Status::ok);
    EXPECT_EQ(vfs->store().commit(true), Status::ok);
  }
  void expect_version(std::int64_t version) {
    auto count = db->query("SELECT count(*) FROM t WHERE version = ?", version);
    EXPECT_EQ(count.next() ? count.integer(0) : -1, rows);
    auto check = db->query("PRAGMA integrity_check");
    EXPECT_EQ(check.next() ? check.text(0) : "", "ok");
  }

  std::unique_ptr<Vfs> vfs;
  std::unique_ptr<Database> db;
};

void expect_version_in_all(const std::vector<ObjectDisk::Image>& images, std::int64_t version) {
  for (std::size_t i = 0; i < images.size() && !::testing::Test::HasFailure(); ++i) {
    SCOPED_TRACE(testing::Message() << "image " << i << " of " << images.size());
    ObjectDisk disk(images[i]);
    Opened(disk).expect_version(version);
  }
}

constexpr std::int64_t versions = 12;

std::vector<ObjectDisk::Image> crashes_of_closing() {
  ObjectDisk disk;
  Opened opened(disk);
  opened.write_versions(versions);
  EXPECT_EQ(disk.log_objects(), 3u);
  auto images = disk.crashes_during([&] { opened.vfs->store().rest(); });
  EXPECT_EQ(disk.log_objects(), 1u);
  return images;
}

TEST(Vfs, DeletesTheLogAtomically) { expect_version_in_all(crashes_of_closing(), versions); }

TEST(Vfs, ASecondPowerCutDoesNotReviveAHalfDeletedLog) {
  for (const ObjectDisk::Image& image : crashes_of_closing()) {
    ObjectDisk disk(image);
    std::optional<Opened> opened;
    const auto reuse_log = [&] { opened.emplace(disk).change_one_row(); };
    expect_version_in_all(disk.crashes_during(reuse_log), versions);
    opened.reset();
    EXPECT_EQ(disk.log_objects(), 1u) << "the old log's space is freed";
    if (HasFailure()) return;
  }
}

TEST(Vfs, RestartsTheLogAtomically) {
  ObjectDisk disk;
  Opened opened(disk);
  opened.write_versions(versions);
  const auto restart = [&] {
    EXPECT_EQ(opened.vfs->store().checkpoint(), Status::ok);
    opened.change_one_row();
  };
  expect_version_in_all(disk.crashes_during(restart), versions);
}

}  // namespace vfs_test
}  // namespace sd::catalog
