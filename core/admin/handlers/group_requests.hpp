// Requests about groups of VDIs.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class GroupRequests {
 public:
  explicit GroupRequests(Call& call) : call_(call) {}

  void on(GroupEdit& request);
  void on(GroupList& request);
  void on(GroupSnapshot& request);
  void on(GroupRollback& request) { roll_back(request, Waiting::Answer::success); }
  void on(GroupClone& request);
  void roll_back(const GroupRollback& request, Waiting::Answer answer);

 private:
  // Of each name with `suffix` appended. Replies with an error and returns nothing if one is missing.
  std::optional<std::vector<cluster::DiskId>> targets(const std::vector<std::string>& names, const std::string& suffix);

  Call& call_;
};

}  // namespace sd::client
