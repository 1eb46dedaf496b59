// A high-availability manager and its virtual machines (Config::holders). The guests of each VDI take turns as its one
// VM: each start has a holder name of its own, reconnects and resends as QEMU does, and sometimes migrates live.
//
// The manager is as wrong as a real one can be: it replaces VMs that are alive and writing. A replaced VM goes on
// trying, through every node, until its guest is needed again. With Config::registers, it registers each VM and
// unregisters the one before, as the CSI driver does.
//
// Checked: once the new VM has had its first reply, no request of a replaced VM takes effect or is answered with
// success (Guest::fence_replaced), and it cannot attach again. A VM that was not replaced never gets EPERM.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/cluster/state.hpp"
#include "sim/guests/guest.hpp"

namespace sd::sim {

class HaManager {
 public:
  explicit HaManager(World& world);

  void begin();   // in place of Guest::start for the run's guests
  void poll();    // every 20 ms or so
  void finish();  // the first guest of each VDI becomes its last VM, and the others are switched off
  bool idle() const;
  std::string waiting_for() const;

 private:
  enum class Step : std::uint8_t { running, transferring, booting, migrating, done };
  struct Vm {
    std::uint32_t vdi = 0;
    Step step = Step::running;
    Time next = 0;
    std::uint32_t guest = 0, target = 0;  // of the VDI's guests: where it runs, and where it is to run
    std::uint32_t starts = 1;
    std::size_t first_read = 0;  // of the guest that boots
    std::string prefix = "vm";
    std::string group;  // of its registrations
    std::string holder() const { return prefix + std::to_string(starts); }
    std::string previous() const { return prefix + std::to_string(starts - 1); }
  };

  std::uint64_t choose(std::uint64_t bound);
  Guest& guest(const Vm& vm, std::uint32_t number);
  void poll(Vm& vm);
  void act(Vm& vm);
  // Nothing if the new VM has the lock to itself in that state.
  std::optional<cluster::CommandBody> next_command(const Vm& vm, const cluster::State& state,
                                                   const cluster::Vdi& vdi) const;
  void transfer(Vm& vm);
  void boot(Vm& vm);
  void rest(Vm& vm);

  World& world_;
  std::vector<Vm> vms_;
  bool finishing_ = false;
};

}  // namespace sd::sim
