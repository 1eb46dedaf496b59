#include "sim/guest_errors.hpp"

namespace sd::sim {

namespace {

bool may_allocate(OpClass kind) {
  return kind == OpClass::write || kind == OpClass::fua || kind == OpClass::full_zeroes;
}

bool changes_data(OpClass kind) {
  return kind != OpClass::read && kind != OpClass::flush && kind != OpClass::status && kind != OpClass::cache;
}

}  // namespace

std::optional<Excuse> excuse_for(const GuestError& error, const Config& config, const Circumstances& seen) {
  if (error.status == Status::not_supported && error.kind == OpClass::fast_zeroes) return Excuse::not_fast;
  if (config.break_plan) return Excuse::beyond_plan;
  if (error.status == Status::no_space) {
    if ((seen.struck & bit(FaultClass::full)) != 0) return Excuse::full;
    // Any change of shared data may need a copy.
    const bool allocates = config.snapshots ? changes_data(error.kind) : may_allocate(error.kind) && !error.overwrite;
    if ((seen.struck & bit(FaultClass::tight)) != 0 && allocates) return Excuse::tight;
  } else if (error.status == Status::io_error) {
    if (error.ended - error.began >= long_wait || seen.long_absence_at > error.began) return Excuse::long_absence;
    if (changes_data(error.kind) && seen.old_retry_at > error.began && config.remembered_writes < max_recent &&
        config.upgrade != Config::Upgrade::none)
      return Excuse::old_retry;
    if (seen.damage_without_spare) return Excuse::no_spare_copy;
  }
  return std::nullopt;
}

}  // namespace sd::sim
