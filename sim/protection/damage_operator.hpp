// After the faults, reads the destroyed blocks of all VDIs until none fails. A mirror must repair each block of its
// VDIs that the other side can supply. The operator trims the others, but only once the mirror has reported damage,
// and restarts a transfer only when its error says so. A mirror that hangs in silence therefore fails the run.
// So does one that keeps advising a command which its role refuses.
#pragma once
#include <map>
#include <string>
#include <tuple>

#include "sim/protection/inventory.hpp"

namespace sd::sim::protection {

class DamageOperator {
 public:
  DamageOperator(Context& context, History& history, Clusters sites, std::array<Inventory*, 2> inventories)
      : context_(context), history_(history), sites_(sites), inventories_(inventories) {}
  // Sends what is still needed, and returns what it waits for. A cache can hide damage for a while, so it reads again
  // at each call.
  std::string poll();

 private:
  struct Probe {
    bool in_flight = false, readable = false, lost = false;
    bool trimmed = false;  // or at least tried
    Time began = 0;        // the last read
  };
  Probe& probe_of(std::size_t side, const std::string& vdi, std::uint32_t block) { return probes_[{side, vdi, block}]; }
  void read(std::size_t side, const cluster::Vdi& vdi, std::uint32_t block);
  bool inherits_loss(std::size_t side, const cluster::Vdi& vdi, Vid entry, std::uint32_t block) const;
  bool has_lost(std::size_t side, const std::string& vdi, std::uint32_t block);
  bool is_beyond_repair(std::size_t side, const cluster::Vdi& vdi, std::uint32_t block);
  void give_up(std::size_t side, const cluster::Vdi& vdi, std::uint32_t block);
  void check_advice(std::size_t side);
  void restart_transfer(std::size_t side);

  Context& context_;
  History& history_;
  Clusters sites_;
  std::array<Inventory*, 2> inventories_;
  std::map<std::tuple<std::size_t, std::string, std::uint32_t>, Probe> probes_;
  Time next_restart_ = 0;
  std::array<Time, 2> refused_since_{never, never};
};

}  // namespace sd::sim::protection
