// Requests that delete VDIs or use the trash.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

// How long the trash keeps this VDI if a request asks for `keep_s`, which may be usual_keep_s.
std::uint32_t trash_time_s(const cluster::State& state, const cluster::Vdi& vdi, std::uint32_t keep_s);

class TrashRequests {
 public:
  explicit TrashRequests(Call& call) : call_(call) {}

  void on(const VdiDelete& request);
  void on(VdiReplace& request);
  void on(TrashRetention& request);
  void on(TrashList& request);
  void on(TrashRestore& request);
  void on(TrashPurge& request);

 private:
  Call& call_;
};

}  // namespace sd::client
