// The operator of one cluster's VDIs, groups, schedules and trash. During the faults it sends random requests without
// waiting for replies, also such as the cluster must refuse. The checkers learn the outcomes from the log.
#pragma once
#include <string>
#include <vector>

#include "sim/protection/cluster.hpp"

namespace sd::sim::protection {

class VdiOperator {
 public:
  VdiOperator(Context& context, Cluster& site) : context_(context), site_(site) {}

  // These two send what is still needed, and return what they wait for.
  std::string set_up(bool with_vdis);
  std::string delete_everything();
  void begin();

 private:
  const Names& any_group();
  std::string any_vdi() { return context_.any_of(any_group()); }
  std::string any_tag(const std::string& vdi);
  std::string fresh(const std::string& prefix) { return prefix + std::to_string(++last_name_); }
  std::uint32_t any_keep_s();

  void snapshot() { snapshot_of(any_group()); }
  void snapshot_of(const Names& vdis);
  void annotate();
  void roll_back();
  void clone();
  void remove();
  void restore();
  void protect();
  void resize();
  void convert();
  void flatten();
  void schedule(const std::string& name, const std::string& destination);

  Context& context_;
  Cluster& site_;
  std::uint64_t last_name_ = 0;
};

}  // namespace sd::sim::protection
