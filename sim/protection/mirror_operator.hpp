// The operator of the mirror: switches over, forces promotions and resolves split brains.
#pragma once
#include <string>

#include "sim/protection/cluster.hpp"

namespace sd::sim::protection {

class MirrorOperator {
 public:
  MirrorOperator(Context& context, Clusters sites) : context_(context), sites_(sites) {}
  void begin();

  // These send what is still needed, and return what they wait for.
  std::string set_up();
  std::string restore_roles();  // one primary and one secondary; a split brain must first show on both sides
  std::string delete_mirror();

 private:
  client::MirrorSet remote_of(const Cluster& site) const;
  Cluster& peer_of(const Cluster& site) const { return *sites_[&site == sites_[0] ? 1 : 0]; }
  void intervene(Cluster& site);
  void demote(Cluster& site);
  void promote(Cluster& site);
  void change_members(Cluster& site);
  void free_name(Cluster& site);
  void allow_shrink(Cluster& site);

  Context& context_;
  Clusters sites_;
  std::size_t loser_ = 0;  // of a split brain
};

}  // namespace sd::sim::protection
