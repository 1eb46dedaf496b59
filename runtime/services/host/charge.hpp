// The charge of a data VDI: the bytes with which it counts against its pool's quota. It is kept in the cluster log.
//
// The holder raises it in steps before it stores more, so most writes only compare two numbers. If the pool has no
// quota, no write waits for the log, and the charge follows in the background.
#pragma once
#include "runtime/services/host/host.hpp"

namespace sd::services {

// Owned by a shared_ptr. A `total` is all that the service stores for the VDI, including writes in flight.
class Charge : public std::enable_shared_from_this<Charge> {
 public:
  Charge(Host& host, std::string vdi) : host_(host), vdi_(std::move(vdi)) {}

  // If this returns true, the caller must count its new bytes before it waits again.
  bool admits(std::uint64_t total);
  // Call admits() again afterwards. Fails with `forbidden` over the quota, or with `unavailable`.
  Status raise(Fiber& fiber, std::uint64_t total);
  // Call it after attaching and then about every second. It corrects the charge in the background.
  void on_measured(std::uint64_t total);

 private:
  void correct(Fiber& fiber);

  Host& host_;
  const std::string vdi_;
  Mutex requests_;
  std::uint64_t total_ = 0;
  std::uint64_t granted_ = 0;              // with a quota, the charge is at least this
  std::optional<std::uint64_t> recorded_;  // the total for which the charge is known to have no spare bytes
  Time check_at_ = 0;
  bool unlimited_ = false;  // as last seen
  bool grew_ = false;       // since the last correction
  bool correcting_ = false;
};

}  // namespace sd::services
