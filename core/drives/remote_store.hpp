// The store of a disk that another loop runs (store_loop.hpp), as the node's own loop sees it.
//
// Calls become orders, and reports become answers. Questions that cannot wait are answered from the last reports.
//
// It promises what Store does, and:
// - `holds`, `strips` and `objects` name an object from the first call that may create it until a report says that it
//   is gone and no such call is under way. So all calls for an object go to the same disk, however late reports are.
// - A call is carried out only if the store has not read its journal anew since the view that it was made by.
// - When the store fails or is given up, every call is answered at once: its loop may hang with the disk.
#pragma once
#include <map>

#include "core/base/slot_table.hpp"
#include "core/drives/loop_messages.hpp"

namespace sd::disks {

class RemoteStore final : public DiskStore {
 public:
  // Appends to `orders`, which must outlive it.
  RemoteStore(std::uint8_t loop, const StoreOptions& options, std::uint64_t random_seed, std::vector<LoopOrder>& orders)
      : loop_(loop), open_{options, random_seed}, orders_(orders) {}

  std::uint8_t loop() const { return loop_; }
  void on_report(LoopReport&& report, StoreEffects& effects);

  void open(Time now, StoreEffects& effects) override;
  bool ready() const override { return view_.ready; }
  bool failed() const override { return view_.failed; }
  void call(Time now, StoreCall&& call, StoreEffects& effects) override;
  void give_up_sync(ObjectKey key) override;
  void give_up(Time now, std::string why, StoreEffects& effects) override;
  void set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint64_t free_inodes) override;
  void grow(std::uint64_t extent_bytes, bool may_move_log) override;
  std::uint64_t space_left() const override { return view_.space_left; }
  std::vector<Oid> objects_from(Oid from, std::size_t most) const override;
  std::vector<std::uint8_t> strips(Oid oid) const override;
  bool holds(Oid oid) const override;
  StoreStats stats() const override;
  void start_census(Time now, StoreEffects& effects) override;
  void accept_loss(Time now, StoreEffects& effects) override;
  AllocationPage allocations(Oid from, Oid until, std::size_t most) const override;

 private:
  struct UnderWay {
    std::uint64_t ticket = 0;
    ObjectKey key;
    bool may_create = false;
  };
  struct Known {
    bool stored = false;
    Allocation allocation{.known = true};
    std::uint32_t creating = 0;  // calls under way
  };

  void order(auto&& what);
  void on_answer(LoopReport::Answer&& answer, StoreEffects& effects);
  void on_contents(const LoopReport::Contents& keys);
  void close(StoreEffects& effects);

  const std::uint8_t loop_;
  const LoopOrder::Open open_;
  std::vector<LoopOrder>& orders_;
  StoreView view_;
  SlotTable<UnderWay> calls_;
  std::map<ObjectKey, Known> known_;  // each is stored, or may be soon
};

}  // namespace sd::disks
