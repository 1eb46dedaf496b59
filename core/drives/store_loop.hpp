// The stores that run in a shard other than 0.
//
// It knows nothing of the cluster. It carries out the orders of shard 0 in their order, and reports (loop_messages.hpp,
// remote_store.hpp). Its own shard may also call a store directly, but only for an object that is there.
//
// How to drive it: hand it orders, results of the disks and ticks, as many as there are; then call end_step. Perform
// `disk`, and send `reports` to shard 0: those of one step together.
#pragma once
#include <functional>
#include <map>

#include "core/base/slot_table.hpp"
#include "core/drives/loop_messages.hpp"

namespace sd {

class StoreLoop {
 public:
  struct Effects {
    std::vector<DiskOp> disk;
    std::vector<LoopReport> reports;
    std::vector<StoreDone> direct;  // results of direct calls
  };

  explicit StoreLoop(BufferPool& pool) : pool_(pool) {}

  void on_order(Time now, LoopOrder&& order, Effects& out);
  bool holds(std::uint8_t disk, ObjectKey key) const;  // and is ready
  void call_directly(Time now, std::uint8_t disk, StoreCall&& call, Effects& out);
  void on_disk(Time now, DiskDone&& done, Effects& out);
  void tick(Time now, Effects& out);  // harmless if early
  void end_step(Time now, Effects& out);
  Time next_deadline() const;

  // For those who check what is inside.
  void each(const std::function<void(std::uint8_t disk, const Store& store)>& look) const;

 private:
  struct Call {
    std::uint64_t ticket = 0;  // the sender's
    ObjectKey key;
    bool direct = false, changes = false;
  };
  struct Disk {
    Disk(const LoopOrder::Open& open, BufferPool& pool)
        : number(open.options.disk), store(open.options, pool, open.random_seed) {}
    std::uint8_t number;
    Store store;
    SlotTable<Call> calls;
    StoreView told;
    bool news = false;  // worth a view
    // Direct calls do not wake shard 0 each. It learns of them at this time, and of the objects that they changed.
    Time report_at = never;
    std::vector<ObjectKey> changed;
  };

  void call(Time now, Disk& disk, LoopOrder::Call&& order);
  void collect(Disk& disk, Effects& out);
  static void tell(Disk& disk, Effects& out);

  BufferPool& pool_;
  std::map<std::uint8_t, Disk> disks_;
  StoreEffects effects_;  // empty between calls
};

}  // namespace sd
