// Requests that list VDIs and snapshots.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class ListRequests {
 public:
  explicit ListRequests(Call& call) : call_(call) {}

  void on(VdiList& request);
  void on(VdiRange& request);
  void on(VdiTree& request);
  // Each of these gives one part of VdiStatus.
  void on(VdiDetails& request);
  void on(VdiPins& request);
  void on(WeakVdis& request);
  void on(DegradedVdis& request);

 private:
  void add_status(VdiPage& page, bool by_name);

  Call& call_;
};

}  // namespace sd::client
