// A short life of a store, from its creation to damage at rest. Each write replaces a whole object, so the model is
// small and a run is cheap. The rules:
//
// - A store opens after any crash, also one during its creation or growth, or after a failed sync.
// - Each object is then at a version that it has had, no older than its last flush, and has the data of that version.
// - A list names every object, and no version but the present one.
// - A store that has lost flushed writes to a damaged journal or to deleted files says so when it opens. The
//   files are deleted only after a checkpoint, and the journal is damaged only if it is at most half full.
// - A new store writes only zeros to its extent file until it has a superblock.
// - No superblock takes back the direct writes that were confirmed when the store last opened. A replay may have
//   overwritten their data, so they cannot be checked again.
// - StoreDurability holds at every step, also while the drive has no space for new files.
#pragma once
#include "core/store/journal.hpp"
#include "core/store/testing/store_bench.hpp"
#include "sim/store/run.hpp"

namespace sd::sim::store {

class ShortLife {
 public:
  ShortLife(const Plan& plan, std::uint64_t seed);

  // The first thing that was wrong.
  std::optional<std::string> run();

  // As in CrashRun.
  std::function<void(Random&, const testing::StoreBench&)> before_step;
  std::function<void(Time, const std::string&)> trace;
  std::uint64_t crashes = 0;

 private:
  struct Object {
    std::uint32_t blocks = 0;
    std::vector<Version> history{Version{}};  // since its last flush; {0, 0}: it does not exist
  };

  std::uint32_t below(std::uint64_t bound) { return static_cast<std::uint32_t>(random_.below(bound)); }
  void fail(const std::string& why) { error_ = error_.value_or(why); }
  void note(const std::string& text) const;
  Slice data_of(std::uint32_t index, Version version);
  Status on_operation(const DiskOp& op);
  void check_write(const DiskOp& op);
  [[nodiscard]] std::size_t count_files() const;
  [[nodiscard]] std::optional<journal::Super> superblock() const;

  bool step();
  void take_steps(std::uint32_t steps);
  std::optional<StoreDone> await();
  void create();
  void grow(bool is_large);
  void operate();
  void change(std::uint32_t index, bool removes);
  bool flush();
  void list();
  void crash(bool power);
  void open();
  void restart();  // perhaps after a failed sync
  void verify();
  void damage_at_rest();

  Plan plan_;
  Random random_;
  testing::StoreBench bench_;
  std::vector<Object> objects_;
  std::uint64_t writes_ = 0;
  std::uint64_t confirmed_ = 0;  // the number of a batch
  std::size_t most_files_ = SIZE_MAX;
  std::optional<std::uint32_t> good_syncs_;  // before one fails
  std::vector<std::uint64_t> batches_;       // where they were written
  std::optional<std::string> error_;
};

}  // namespace sd::sim::store
