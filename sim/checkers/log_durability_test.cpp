// The cluster log, the identity file and a new journal on the simulated disk: the process dies after any operation,
// syncs fail, and the power goes. What one start has shown, every later start must show.
#include "sim/checkers/log_durability.hpp"

#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "core/control/identity.hpp"
#include "core/raft/raft_log.hpp"
#include "sim/machines/disk.hpp"

namespace sd::sim {
namespace log_durability_test {

class Machine {
 public:
  explicit Machine(std::uint64_t seed) : decisions_(seed), random_(seed), disk_(pool_, decisions_, {}) {}

  // The first thing that was wrong; empty if nothing was.
  std::string run(void (Machine::*process)()) {
    for (int start = 0; start < 40 && error_.empty(); ++start) {
      disk_.config.sync_error_per_thousand = random_.below(2) == 0 ? 200 : 0;
      operations_left_ = random_.below(30);
      (this->*process)();
      ops_.clear();
      random_.below(4) == 0 ? disk_.power_lost() : disk_.process_died();
      if (error_.empty()) error_ = disk_.durability.violation();
    }
    return error_;
  }

  void log_process() {
    raft::RaftLog log(pool_, 5);
    const auto on_disk = [&](DiskDone&& done) {
      log.on_disk(0, std::move(done), ops_);
      disk_.log_durability.check(log.durable(), disk_.durability);
    };
    log.open(ops_);
    const bool alive = perform(on_disk);
    if (log.reason().contains("damaged")) error_ = log.reason();
    if (!alive || !log.ready()) return;
    const raft::Term stored = log.take().term;
    if (stored < promised_) error_ = "a term is forgotten";
    for (promised_ = stored;; ++promised_) {
      if (random_.below(3) == 0)
        log.rewrite(1, promised_ + 1, 0, {}, {});
      else
        log.set_hard_state(promised_ + 1, 0);
      log.submit(ops_);
      if (!perform(on_disk) || log.failed()) return;
    }
  }

  void identity_process() {
    control::Identity identity(random_.next());
    identity.start(ops_);
    perform([&](DiskDone&& done) { identity.on_disk(std::move(done), pool_, random_, ops_); });
    if (identity.progress() != control::Identity::Progress::ready) return;
    if (starts_of(identity.incarnation()) <= promised_) error_ = "an incarnation is forgotten";
    promised_ = starts_of(identity.incarnation());
  }

  void store_process() {
    StoreOptions options;
    options.journal_bytes = min_journal_bytes;
    if (promised_ == 0) operations_left_ = random_.below(12);  // while the journal is created
    Store store(options, pool_, random_.next());
    StoreEffects effects;
    const auto take_effects = [&] {
      store.flush_batch(0, effects);
      for (DiskOp& op : std::exchange(effects.disk, {})) ops_.push_back(std::move(op));
    };
    const auto on_disk = [&](DiskDone&& done) {
      store.on_disk(0, std::move(done), effects);
      take_effects();
    };
    store.open(0, effects);
    take_effects();
    if (!perform(on_disk) || !store.ready()) return;
    store.write(0, 1, Oid::data(1, static_cast<std::uint32_t>(++promised_)), {1, 1}, {}, 0, pool_.zeros(512), effects);
    take_effects();
    perform(on_disk);
  }

 private:
  // False: the process dies here.
  bool perform(const auto& on_disk) {
    while (!ops_.empty()) {
      const auto started = disk_.start(0, std::move(ops_.front()));
      ops_.erase(ops_.begin());
      if (operations_left_-- == 0) return false;
      on_disk(disk_.finish(started.slot));
    }
    return true;
  }

  BufferPool pool_;
  Decisions decisions_;
  Random random_;
  SimDisk disk_;
  std::vector<DiskOp> ops_;
  std::uint64_t operations_left_ = 0;
  std::uint64_t promised_ = 0;
  std::string error_;
};

std::string first_error(void (Machine::*process)()) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed)
    if (std::string error = Machine(seed).run(process); !error.empty()) return error;
  return {};
}

TEST(FailedSyncs, TheClusterLogForgetsNothing) { EXPECT_EQ(first_error(&Machine::log_process), ""); }
TEST(FailedSyncs, TheIdentityForgetsNothing) { EXPECT_EQ(first_error(&Machine::identity_process), ""); }
TEST(FailedSyncs, AJournalIsDurableBeforeItIsUsed) { EXPECT_EQ(first_error(&Machine::store_process), ""); }

#ifdef SD_SIM_BUGS
TEST(FailedSyncs, PlantedBugsAreFound) {
  for (const SimBug bug :
       {SimBug::cached_log, SimBug::log_before_entry, SimBug::raft_skip_persist, SimBug::cached_identity}) {
    planted_bug = bug;
    const std::string error =
        first_error(bug == SimBug::cached_identity ? &Machine::identity_process : &Machine::log_process);
    planted_bug = SimBug::count;
    EXPECT_NE(error, "") << bug_name(bug);
  }
}
#endif

}  // namespace log_durability_test
}  // namespace sd::sim
