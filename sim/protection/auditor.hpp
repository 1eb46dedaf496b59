// Reads each VDI and snapshot of a cluster when it appears, and others at random, for History to judge.
// A block may fail only if Losses excuses it.
#pragma once
#include <set>
#include <string>

#include "sim/protection/inventory.hpp"

namespace sd::sim::protection {

class Auditor {
 public:
  Auditor(Context& context, Cluster& site, History& history, Inventory& inventory);
  void read_everything();
  std::string waiting_for() const;  // what `read_everything` has yet to read

 private:
  void want(const cluster::Vdi& vdi, Time delay);
  bool must_be_repaired(const cluster::Vdi& vdi) const;
  // From cell `first` to the end, in requests of `step` cells within that region.
  void read(std::uint64_t identity, std::uint32_t first, std::uint32_t step = region_cells);

  Context& context_;
  Cluster& site_;
  History& history_;
  Inventory& inventory_;
  std::set<std::uint64_t> reading_;
  std::string last_error_;
};

}  // namespace sd::sim::protection
