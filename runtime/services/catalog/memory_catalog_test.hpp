// A catalog in memory that runs on the test's thread, on a device that can be full or damaged.
#pragma once
#include <gtest/gtest.h>

#include <cstring>
#include <deque>
#include <set>

#include "core/base/random.hpp"
#include "runtime/services/catalog/catalog.hpp"

namespace sd::catalog {

struct MemoryDevice final : BlockDevice {
  std::uint64_t size() const override { return least_device; }
  Status read(std::uint64_t offset, std::span<std::byte> to) override {
    ++reads;
    for (std::size_t i = 0; i < to.size(); i += block_size) {
      if (damaged.contains(offset + i)) return Status::io_error;
      if (const auto at = blocks.find(offset + i); at != blocks.end())
        std::memcpy(&to[i], at->second.data(), block_size);
      else
        std::memset(&to[i], 0, block_size);
    }
    return Status::ok;
  }
  Status write(std::span<const Piece> pieces) override {
    Status status = Status::ok;
    writes += pieces.size();
    for (const auto& [offset, bytes] : pieces)
      for (std::size_t i = 0; i < bytes.size(); i += block_size) {
        if (full && (!blocks.contains(offset + i) || shared.contains(offset + i))) {
          status = Status::no_space;
          if (!applies_refused) continue;
        }
        std::memcpy(blocks[offset + i].data(), &bytes[i], block_size);
        damaged.erase(offset + i);
        shared.erase(offset + i);
        ++written_blocks;
      }
    return status;
  }
  Status flush() override { return Status::ok; }
  Status trim(std::uint64_t offset, std::uint64_t length) override {
    blocks.erase(blocks.lower_bound(offset), blocks.lower_bound(offset + length));
    damaged.erase(damaged.lower_bound(offset), damaged.lower_bound(offset + length));
    return Status::ok;
  }

  void snapshot() {
    for (const auto& [offset, block] : blocks) shared.insert(offset);
  }
  // The offset of the first page of the database that contains the text.
  std::uint64_t find(std::string_view text) const {
    for (auto at = blocks.lower_bound(database_offset); at != blocks.end(); ++at)
      if (std::string_view(reinterpret_cast<const char*>(at->second.data()), block_size).contains(text))
        return at->first;
    ADD_FAILURE() << text << " is not stored";
    return 0;
  }

  std::map<std::uint64_t, Page> blocks;  // by offset, as the two sets
  std::set<std::uint64_t> damaged, shared;
  bool full = false, applies_refused = false;
  std::uint64_t reads = 0, writes = 0, written_blocks = 0;
};

// Has the shape of the S3 gateway's tables. It works on a copy of the device, as a successor after a crash would.
class MemoryCatalog {
 public:
  explicit MemoryCatalog(const MemoryDevice& image = {}, CatalogOptions options = {})
      : device(std::make_shared<MemoryDevice>(image)) {
    options.worker = worker_;
    options.clock = [this] { return now_; };
    opened = Catalog::open(device, create_tables, options);
  }
  ~MemoryCatalog() {
    if (opened) (*opened)->close();
    drain();
  }

  static void create_tables(Database& db) {
    db.script(
        "CREATE TABLE IF NOT EXISTS objects (body INTEGER, key TEXT PRIMARY KEY, headers) WITHOUT ROWID;"
        "CREATE TABLE IF NOT EXISTS bodies (id INTEGER PRIMARY KEY AUTOINCREMENT, bytes)");
  }
  static std::string key(int n) { return "key" + std::to_string(Random(static_cast<unsigned>(n)).next()) + "."; }
  static std::string mark(int n) { return "body " + std::to_string(n) + "."; }
  static Catalog::Work put(int n, std::size_t size) {
    return [=](Database& db) {
      db.run("INSERT INTO bodies (bytes) VALUES (?)", std::string(size, 'x') + mark(n));
      db.run("INSERT INTO objects VALUES (?, ?, zeroblob(160))", db.last_row_id(), key(n));
    };
  }
  static Catalog::Work get(int n) {
    return [=](Database& db) {
      auto row = db.query("SELECT bytes FROM objects JOIN bodies ON id = body WHERE key = ?", key(n));
      if (!row.next()) return db.give_up(Status::not_found);
      if (!row.text(0).ends_with(mark(n))) db.give_up(Status::invalid);
    };
  }
  static Catalog::Work remove(int begin, int end) {
    return [=](Database& db) {
      for (int n = begin; n < end; ++n) {
        db.run("DELETE FROM bodies WHERE id = (SELECT body FROM objects WHERE key = ?)", key(n));
        db.run("DELETE FROM objects WHERE key = ?", key(n));
      }
    };
  }

  template <typename... Works>
  std::vector<Status> batch(Works... works) {
    std::vector<Status> statuses;
    (opened.value()->submit(std::move(works), [&](Status status) { statuses.push_back(status); }), ...);
    drain();
    return statuses;
  }
  Status run(Catalog::Work work) { return batch(std::move(work)).at(0); }
  void fill(int begin, int end, std::size_t size, int per_commit = 16) {
    for (int n = begin; n < end; ++n) {
      opened.value()->submit(put(n, size), [](Status status) { EXPECT_EQ(status, Status::ok); });
      if ((n + 1) % per_commit == 0) drain();
    }
    drain();
  }
  int count(int begin, int end, Status status = Status::ok) {
    int found = 0;
    for (int n = begin; n < end; ++n) found += run(get(n)) == status;
    return found;
  }
  std::string value(const char* sql) {
    std::string text;
    run([&](Database& db) {
      if (auto row = db.query(sql); row.next()) text = row.text(0);
    });
    return text;
  }
  void idle() {
    now_ += seconds(1);
    opened.value()->confirm([](Status status) { EXPECT_EQ(status, Status::ok); });
    drain();
  }
  void drain() {
    for (; !worker_->jobs.empty(); worker_->jobs.pop_front()) worker_->jobs.front()();
  }

  std::shared_ptr<MemoryDevice> device;
  std::expected<std::unique_ptr<Catalog>, std::string> opened;

 private:
  struct Queue final : services::Worker {
    void post(std::move_only_function<void()> job) override { jobs.push_back(std::move(job)); }
    std::deque<std::move_only_function<void()>> jobs;
  };
  std::shared_ptr<Queue> worker_ = std::make_shared<Queue>();
  Time now_ = 0;
};

}  // namespace sd::catalog
