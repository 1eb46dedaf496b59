// What goes wrong, and when: draws a fault of an enabled class now and then, and undoes it after a while.
//
// The plan stays within what must be survivable. Nodes lose data or leave only when no object lacks a copy, and at most
// copies - 1 of them at once (with one copy, processes may be killed, since their disks keep what they had written);
// loss of power of all nodes, or of all but one, may come at any time and is told to the models; after a drive has
// lied about a sync, it counts as the loss of that drive. Everything else (cuts, pauses, slowness) may come at any time
// and in any combination. At most one node of a run has a bad disk. A zone or a rack is lost only if every pool
// survives that.
//
// A fault that a word has named, and that has not struck in the first third of the run, is tried again and again.
// That may go on for 30 s after the random faults, when the cluster has recovered enough to survive it.
//
// Aimed faults are several faults in the one order that a random plan hardly finds.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/cluster/state.hpp"
#include "sim/config.hpp"
#include "sim/event_queue.hpp"
#include "sim/machines/disk.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class Admin;
class World;

class Faults {
 public:
  explicit Faults(World& world);
  ~Faults();
  void begin(Time until);
  Time end() const { return until_; }  // that time, or later if forced faults have yet to strike
  void on_event(const Event& event);
  bool on_timer(MachineId machine);  // false: that machine is not its own
  void heal_all();                   // ends every fault, starts every node
  void all_lose_power(Time longest_outage);
  void acknowledge_doubts();
  std::uint32_t bad_disk() const { return bad_disk_; }
  // With break_plan: a loss was allowed that the cluster need not survive.
  bool exceeded_plan() const { return exceeded_plan_; }
  bool was_active_since(Time time) const;
  std::uint64_t count() const { return count_; }
  FaultSet struck() const { return struck_; }  // the classes that have had their effect

 private:
  struct Active {
    FaultClass kind{};
    std::uint32_t targets = 0;  // nodes, by bit; for a guest's cut its number
    std::uint32_t other = 0;
    bool used = false;
  };
  void schedule_next();
  void strike(FaultClass kind);
  void retry_forced();
  bool apply(FaultClass kind);
  void undo(Active& fault);
  bool any_active(FaultSet classes) const;
  bool permits(bool survivable);
  bool may_lose();
  bool may_forget();
  bool may_lose_drive_too() const;
  bool storage_loses_power();
  bool lose_zone();
  bool lose_rack();
  bool lose_domain(const std::string& name, std::uint32_t targets);
  bool relabel();
  void wipe_one();
  void lose_disk();
  void take_drive_back(const Active& fault);
  void damage_journal();
  void await_journal_recovery(Active& fault);
  bool plug_drive();
  void drain_drive(std::uint32_t node);
  void save_image();
  void go_on_with_image(Active& fault);
  void keep(FaultClass kind, std::uint32_t targets, std::uint32_t other, Time length);
  bool failing_disk();
  void lose_nodes(FaultClass kind);
  bool lone_witness();
  bool isolate_owner(FaultClass kind);
  bool leave_behind();
  bool relay();
  bool rot_blocks();
  bool slow_node();
  bool slow_link_of_owner();
  void set_slowness(std::uint32_t node, bool of_drives, std::uint32_t factor);
  bool hang_disk();
  void end_hang(Active& fault);
  bool cut_off_with_leader();
  bool dark_takeover();
  void go_on_with_takeover(Active& fault);
  void rot_before_return(std::uint32_t returning);
  bool order(cluster::CommandBody body);
  bool drain(FaultClass kind);
  void undrain(Active& fault);
  void go_on_replacing(Active& fault);
  bool lose_majority();
  void lose_all_but_survivors();
  void go_on_alone(Active& fault);
  std::uint32_t owner() const;  // of a disk, as a node that serves knows it; config.nodes: none
  void narrow(std::uint32_t node, std::uint32_t kb_per_second);
  void cut(std::uint32_t from_nodes, std::uint32_t to_nodes, bool blocked);
  std::uint64_t choose(std::uint64_t bound);
  std::uint32_t any_node();
  Time any_length();

  World& world_;
  std::unique_ptr<Admin> drive_admin_;  // plugs and drains drives
  std::vector<Active> active_;
  std::vector<FaultClass> classes_;
  Time random_until_ = 0, until_ = 0;
  Time hung_since_ = 0;
  Time active_at_ = 0;  // when a fault last struck or ended
  std::uint32_t bad_disk_ = 0;
  std::uint64_t count_ = 0;
  FaultSet struck_ = 0;
  bool rotted_ = false;
  std::uint64_t left_behind_at_ = 0;  // log index
  std::uint64_t lost_group_ = 0;      // whose majority was lost last
  bool wiped_ = false;
  bool lied_ = false;  // a drive may hold data that it has reported as durable, and that is not
  bool exceeded_plan_ = false;
  std::shared_ptr<const SimDisk::Image> image_;
};

}  // namespace sd::sim
