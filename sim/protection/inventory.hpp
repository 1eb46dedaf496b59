// Connects a cluster's VDIs and snapshots to History. It derives each new one from the meaning of the command that made
// it, never from its parent in the cluster state. It also checks creation times, and that a group command changes all
// its VDIs or none.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "sim/protection/cluster.hpp"
#include "sim/protection/history.hpp"

namespace sd::sim::protection {

class Inventory {
 public:
  Inventory(Context& context, Cluster& site, History& history);
  // By Vdi::known_as, also after the deletion.
  Timeline& timeline(std::uint64_t identity) const { return *timelines_.at(identity); }
  Image& image(std::uint64_t identity) const { return *images_.at(identity); }

 private:
  struct Unsealed {
    cluster::DiskId entry;
    Image* image = nullptr;  // or ...
    Write* shrink = nullptr;
    bool ends_writes = false;  // its VDI has been read-only since the cut
  };
  void on_transition(const Transition& change);
  Image& take_image(const Transition& change, const std::string& vdi, Cut& cut);
  Image* mirrored_image(const std::string& name);
  void add_snapshot(const Transition& change, const cluster::Vdi& snapshot, Cut& cut);
  Image* base_of(const Transition& change, const cluster::Vdi& vdi);
  void follow_vdi(const Transition& change, const cluster::Vdi& vdi);
  void follow_seals(const cluster::State& state);
  void check_group(const Transition& change);
  void check_time(const Transition& change, const cluster::Vdi& vdi);

  Context& context_;
  Cluster& site_;
  History& history_;
  std::map<std::uint64_t, Timeline*> timelines_;
  std::map<std::uint64_t, Image*> images_;
  std::vector<Unsealed> unsealed_;
};

}  // namespace sd::sim::protection
