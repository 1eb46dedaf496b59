// A script in place of the control plane. It keeps the promise on which the I/O path relies: a node serves only while
// it holds a lease, and is removed only without one.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class Leader {
 public:
  // Lets all hosts join, and formats the cluster.
  Leader(Context& context, Cluster& cluster);
  void tick();

 private:
  void watch(Host& at);
  void join(const Host& at);
  void remove(const cluster::Member& member);
  void mark_clean();
  void purge();

  Context& context_;
  Cluster& cluster_;
  const cluster::State& state_ = cluster_.state();
  const std::uint32_t slowness_ = 1 + context_.below(4);  // ticks for each step of `watch`, on average
};

}  // namespace sd::sim::io_path
