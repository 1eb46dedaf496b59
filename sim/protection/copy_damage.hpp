// Destroys blocks of either side's VDIs in all their copies, and waits until the mirror has repaired them.
#pragma once
#include <set>

#include "sim/protection/cluster.hpp"

namespace sd::sim::protection {

class CopyDamage {
 public:
  CopyDamage(Context& context, Clusters sites) : context_(context), sites_(sites) {}
  void begin();
  std::string waiting_for();

 private:
  void strike(Cluster& site, std::uint64_t offset);

  Context& context_;
  Clusters sites_;
  std::set<std::string> readable_;  // since the faults ended
};

}  // namespace sd::sim::protection
