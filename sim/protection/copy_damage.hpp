// Destroys blocks of either side's mirrored VDIs in all their copies, whatever the roles are, and whether or not the
// other side has them. Each cluster's Losses records them.
#pragma once
#include "sim/protection/cluster.hpp"

namespace sd::sim::protection {

class CopyDamage {
 public:
  CopyDamage(Context& context, Clusters sites) : context_(context), sites_(sites) {}
  void begin();

 private:
  void strike(Cluster& site);
  void strike_vdi(Cluster& site, const std::string& name);
  void strike_conversion(Cluster& site, const Transition& change);
  void strike_cut(Cluster& site, const Transition& change);
  void destroy(Cluster& site, const cluster::Vdi& entry, std::uint32_t block);

  Context& context_;
  Clusters sites_;
  bool spares_unsent_ = false;  // an unsent block stops the transfers, and with them the repairs
};

}  // namespace sd::sim::protection
