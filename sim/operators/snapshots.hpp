// Snapshots and clones of the guests' disks, taken while those are used and things go wrong. Somebody reads each of
// them more than once, writes to the clones, and deletes them in the end. What is read is judged by what the disk was
// when the snapshot was taken (DeviceModel::begin_cut). With Config::chains several exist at a time, and VDIs are
// flattened in between.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "sim/guests/guest.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim {

class Snapshots {
 public:
  Snapshots(World& world, MachineId viewer);
  ~Snapshots();

  void begin();   // the cluster is ready
  void poll();    // every 20 ms or so
  void finish();  // nothing goes wrong any more: looks once more, and comes to an end
  bool idle() const { return step_ == Step::off && (!flattener_ || flattener_->done()); }
  std::string waiting_for() const;
  bool on_timer(MachineId machine);  // false: it is not its viewer

 private:
  enum class Step : std::uint8_t { off, resting, taking, looking, deleting };
  struct Kept {
    std::string name;
    bool clone = false;
    DeviceModel* model = nullptr;
  };

  std::uint64_t choose(std::uint64_t bound);
  void enter(Step step, Time length);
  const cluster::State* state() const;  // of a node that runs
  void order(cluster::CommandBody body);
  void go_on();
  void take();
  void revisit();
  void flatten();
  void begin_looking();
  void ask_for_it();
  void look();
  void remove();

  World& world_;
  MachineId viewer_id_;
  std::unique_ptr<Guest> viewer_;
  Step step_ = Step::off;
  Time until_ = 0, again_ = 0;
  bool finishing_ = false;
  std::uint32_t taken_ = 0, looks_ = 0;
  std::uint32_t disk_ = 0;  // of the guests'
  bool clone_ = false;
  std::string name_, tag_;
  DeviceModel* model_ = nullptr;
  DeviceModel* deleted_ = nullptr;  // the viewer still has it
  std::vector<std::size_t> asked_;
  std::vector<Kept> kept_;
  MachineId flattener_id_ = 0;
  std::unique_ptr<Admin> flattener_;
};

}  // namespace sd::sim
