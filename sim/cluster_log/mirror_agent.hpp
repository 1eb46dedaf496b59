// One side's agent and operator of a mirror between two logs. Cuts with one serial must read the same on both sides,
// and so must the VDIs after an orderly switch-over.
#pragma once
#include "sim/cluster_log/log.hpp"

namespace sd::sim::cluster_log {

class MirrorAgent {
 public:
  MirrorAgent(Context& context, Log& own, Log& peer) : context_(context), own_(own), peer_(peer) {}
  void create();
  void step();

 private:
  void operate(const cluster::Mirror& mirror);
  void fail_over_with_new_member(const cluster::Mirror& mirror);
  void discard_changes(const cluster::Mirror& mirror);
  void begin_transfer(const cluster::Mirror& mirror, const cluster::MirrorCut& cut);
  void send_object(const cluster::MirrorTransfer& transfer);
  std::string compare(const cluster::Mirror& mirror, const cluster::Mirror& other) const;

  Context& context_;
  Log &own_, &peer_;
  std::uint64_t ticket_ = 0;
  std::pair<std::uint64_t, std::uint64_t> sending_;  // ticket and object
};

}  // namespace sd::sim::cluster_log
