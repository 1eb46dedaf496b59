// Reads each VDI and snapshot of a cluster when it appears, and others at random, for History to judge.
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
  bool may_stay_damaged(std::uint64_t identity, const Reply& reply) const;
  void read(std::uint64_t identity, std::uint32_t first);

  Context& context_;
  Cluster& site_;
  History& history_;
  Inventory& inventory_;
  std::set<std::uint64_t> reading_;
  std::string last_error_;
};

}  // namespace sd::sim::protection
