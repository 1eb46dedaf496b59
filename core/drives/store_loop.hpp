// A further loop of a node: the stores of some of its disks, with their journals, checksums and system calls.
//
// It knows nothing of the cluster. The node's own loop decides who may ask what, and in which order; this one carries
// that out in the same order, and reports (loop_messages.hpp, remote_store.hpp).
//
// How to drive it: hand it orders, results of the disks and ticks, as many as there are; then call end_step. Perform
// `disk`, and give `reports` to Node::on_reports: those of one step in one call.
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
  };

  explicit StoreLoop(BufferPool& pool) : pool_(pool) {}

  void on_order(Time now, LoopOrder&& order, Effects& out);
  void on_disk(Time now, DiskDone&& done, Effects& out);
  void tick(Time now, Effects& out);  // harmless if early
  void end_step(Time now, Effects& out);
  Time next_deadline() const;

  // For those who check what is inside.
  void each(const std::function<void(std::uint8_t disk, const Store& store)>& look) const;

 private:
  struct Disk {
    Disk(const LoopOrder::Open& open, BufferPool& pool)
        : number(open.options.disk), store(open.options, pool, open.random_seed) {}
    std::uint8_t number;
    Store store;
    SlotTable<std::pair<std::uint64_t, ObjectKey>> calls;  // with their senders' tickets
    StoreView told;
    bool news = false;  // worth a view
  };

  void call(Time now, Disk& disk, LoopOrder::Call&& order);
  void collect(Disk& disk, Effects& out);
  static void tell(Disk& disk, Effects& out);

  BufferPool& pool_;
  std::map<std::uint8_t, Disk> disks_;
  StoreEffects effects_;  // empty between calls
};

}  // namespace sd
