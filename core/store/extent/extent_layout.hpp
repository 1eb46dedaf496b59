// All objects in extents of one file or device. See docs/design/extent-store.md.
#pragma once
#include <array>

#include "core/store/extent/direct_writes.hpp"
#include "core/store/extent/extent_growth.hpp"
#include "core/store/extent/extent_log_reader.hpp"
#include "core/store/extent/extent_upkeep.hpp"
#include "core/store/extent/extent_write_back.hpp"
#include "core/store/extent/read_cache.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

class ExtentLayout final : public Layout {
 public:
  ExtentLayout(Context& context, ObjectCache& cache, JournalWriter& journal, const PendingUpdates& pending,
               Changes& changes);
  // Derives the limits for loaded objects from StoreOptions::memory_bytes.
  static void divide_memory(StoreOptions& options);

  void open(journal::Super& super, bool is_new) override;
  bool opened() const override { return growth_.done(); }
  void reserve(const DirectData& data) override;
  bool covers(const Object&, std::uint64_t sequence) const override { return sequence <= area_.root.through; }
  void end_replay() override;

  void load(Object& o, bool) override { metadata_.load(o); }
  void on_load(Object& o, DiskDone&& done, bool replaying) override;

  FileId data_file(ObjectKey) const override { return extent_file; }
  std::uint64_t offset_of(std::uint64_t address) const override { return area_.data_offset(address); }
  extent::Range find(const Object& o, std::uint32_t first, std::uint32_t count) const override {
    return o.extents.map.find(first, count);
  }
  Slice peek(const Object& o, extent::Range& range, bool use_cache) override;
  void cache(std::uint64_t address, const Slice& verified) override { read_cache_.insert(address, verified.bytes()); }

  Admission admit(const Object& o, const Op& op, std::size_t blocks) override;
  Slice write_direct(Object& o, const journal::Record& record, std::span<const Slice> data) override;
  void map(Object& o, std::uint32_t first, std::uint32_t count) override;
  void map_direct(Object& o, std::uint32_t first, const DirectData& data) override;
  void unmap(Object& o, std::uint32_t first, std::uint32_t count) override;
  void reset(Object& o) override;
  void changed(Object& o, const journal::Record& record) override;
  void forget_pending(const DirectData& data) override;

  void freeze(Object& o) override { write_back_.add(o); }
  void write_back(Object&) override { write_back_.ready(); }
  void on_written(std::uint32_t low, std::uint32_t middle, const DiskDone& done, WriteBack& round) override {
    write_back_.on_written(low, middle, done, round);
  }
  bool wants_checkpoint() const override { return checkpoint_due_ || budget_.wants_checkpoint(); }
  std::unique_ptr<Checkpoint> begin_checkpoint(std::uint64_t through, const journal::Point& tail,
                                               std::vector<Object*> changed) override;
  void end_checkpoint() override;

  void on_disk(Tag tag, std::uint32_t low, DiskDone&& done) override;
  void tick() override { checkpoint_due_ = upkeep_.tick() || growth_.wants_checkpoint() || checkpoint_due_; }
  Time next_deadline() const override {
    return growth_.wants_checkpoint() && !checkpoint_due_ ? context_.now : upkeep_.next_deadline();
  }
  std::uint64_t space_left() const override;
  void describe(StoreStats& stats) const override;
  std::string_view check_space() const override;

 private:
  void go_on_opening(const DiskDone& done);
  extent::Ranges pending_ranges() const;
  std::uint64_t take_block(const extent::ExtentMap& extents, std::uint32_t block);
  void start_discards();

  Context& context_;
  ObjectCache& cache_;
  JournalWriter& journal_;
  const PendingUpdates& pending_;
  ExtentArea area_;
  ExtentLog log_{context_, area_, cache_};
  ExtentLogReader reader_{context_, area_, cache_};
  ExtentGrowth growth_{context_, area_, log_};
  journal::ExtentRoot* opening_root_ = nullptr;  // in the superblock that was passed to open()
  ExtentMetadata metadata_{context_, area_, cache_, log_};
  ExtentBudget budget_;
  ExtentUpkeep upkeep_;
  DirectWrites direct_{context_, area_, journal_};
  extent::ReadCache read_cache_;
  ExtentWriteBack write_back_;
  std::array<std::optional<extent::Range>, 2> discards_;  // in flight
  bool checkpoint_due_ = false;                           // even if no object has changed
};

}  // namespace sd::store_detail
