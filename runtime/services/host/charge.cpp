#include "runtime/services/host/charge.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::services {

namespace {

constexpr std::uint64_t charge_unit = 1u << 20, unlimited_charge_step = 64u << 20, max_charge_step = 1u << 30;
constexpr unsigned charge_attempts = 4;
// A request that timed out, or that a former holder sent, may still change the charge.
constexpr Time charge_check_interval = seconds(10);

// Adds a small part of the remaining quota for each step, so that other VDIs of the pool are not refused early.
std::uint64_t charge_for(std::uint64_t total, std::uint64_t limit, unsigned steps) {
  if (total >= limit) return total;
  const std::uint64_t bytes = total + steps * std::min((limit - total) / 16, max_charge_step);
  return std::min(limit, (bytes + charge_unit - 1) / charge_unit * charge_unit);
}

}  // namespace

bool Charge::admits(std::uint64_t total) {
  if (total > granted_ && host_.level() >= services_level && !SD_BUG(pool_service_skips_charge)) return false;
  total_ = total;
  grew_ = true;
  return true;
}

Status Charge::raise(Fiber& fiber, std::uint64_t total) {
  const auto lock = requests_.lock(fiber);
  Cluster& cluster = host_.env().cluster();
  for (unsigned attempt = 0; total > granted_; ++attempt) {
    const auto allowance = cluster.allowance(fiber, vdi_);
    if (allowance) unlimited_ = !allowance->limit;
    if (unlimited_) {
      granted_ = total + unlimited_charge_step;
      break;
    }
    if (!allowance) return Status::unavailable;
    const std::uint64_t limit = allowance->limit.value_or(0), wanted = charge_for(total, limit, 1);
    if (total > limit || attempt == charge_attempts) return Status::forbidden;
    recorded_.reset();
    if (const auto charged = cluster.charge(fiber, vdi_, wanted, false))
      granted_ = wanted;
    else if (charged.error().status != Status::no_space)  // otherwise another VDI took the quota first
      return Status::unavailable;
  }
  return Status::ok;
}

void Charge::on_measured(std::uint64_t total) {
  total_ = total;
  if (host_.level() < services_level || (!grew_ && recorded_ == total && host_.env().now() < check_at_)) return;
  if (std::exchange(correcting_, true)) return;
  host_.env().spawn([self = shared_from_this()](Fiber& fiber) {
    self->correct(fiber);
    self->correcting_ = false;
  });
}

void Charge::correct(Fiber& fiber) {
  Environment& env = host_.env();
  auto lock = requests_.lock(fiber);
  const auto allowance = env.cluster().allowance(fiber, vdi_);
  if (!allowance) return;
  unlimited_ = !allowance->limit;
  const std::uint64_t total = total_, limit = allowance->limit.value_or(UINT64_MAX);
  const bool growing = std::exchange(grew_, false);
  recorded_.reset();
  if (growing && unlimited_ && env.now() < check_at_) return;
  const std::uint64_t wanted = std::clamp(allowance->charged, charge_for(total, limit, 0),
                                          charge_for(total, limit, growing && !unlimited_ ? 2 : 0));
  granted_ = std::min({granted_, wanted, allowance->charged, limit});
  if (unlimited_) lock.reset();
  if (wanted != allowance->charged && !env.cluster().charge(fiber, vdi_, wanted, true)) return;
  if (!growing) recorded_ = total;
  check_at_ = env.now() + charge_check_interval;
}

}  // namespace sd::services
