// Destroys blocks of the secondary's VDIs in all their copies, and waits until the mirror has repaired them.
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
  void strike(Cluster& site);

  Context& context_;
  Clusters sites_;
  std::set<std::string> readable_;  // the secondary's VDIs, since the faults ended
};

}  // namespace sd::sim::protection
