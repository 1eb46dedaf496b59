// The part of Bodies that concerns pools: their quotas, and the data VDIs that exist only while buckets use them.
#include <algorithm>

#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/object_store.hpp"
#include "runtime/services/objects/store_contents.hpp"

namespace sd::http {

namespace {
constexpr Time unused_scan_interval = seconds(20);  // finds the VDIs of requests that took effect after their timeout
constexpr Time max_measure_pause = seconds(10);
}  // namespace

// --- Quotas

std::shared_ptr<Claim> Bodies::claim(Fiber& fiber, const Bucket& bucket, std::uint64_t bytes) {
  const auto disk = std::ranges::find(disks_, bucket.disk(), [](const auto& each) { return each.second.setting; });
  auto made = std::make_shared<Claim>(disk == disks_.end() ? nullptr : disk->second.usage);
  extend(fiber, *made, bytes);
  return made;
}

void Bodies::extend(Fiber& fiber, Claim& claimed, std::uint64_t bytes) {
  if (!claimed.usage || bytes <= claimed.bytes) return;
  DiskUsage& usage = *claimed.usage;
  const std::uint64_t more = bytes - claimed.bytes;
  for (bool measured = false; !usage.charge->admits(usage.total() + more);) {
    const Status status = usage.charge->raise(fiber, usage.total() + more);
    if (status == Status::forbidden && !std::exchange(measured, true))
      measure(fiber);  // counts recent deletions
    else if (status != Status::ok)
      throw Unavailable(status);
  }
  usage.claimed += more;
  claimed.bytes = bytes;
}

// Fibers continue in the order of their transactions, so no bytes are both measured and claimed.
bool Bodies::measure(Fiber& fiber) {
  std::map<std::string, std::uint64_t> bytes;
  if (store_.submit(fiber, [&](catalog::Database& db) { bytes = store::bytes_by_disk(db); }) != Status::ok)
    return false;
  for (const auto& [number, disk] : disks_) disk.usage->stored = bytes[disk.setting];
  return true;
}

void Bodies::update_charges(Fiber& fiber) {
  const Time began = store_.env().now();
  if (began < measure_at_ || !measure(fiber) || stopped_) return;
  measure_at_ = began + std::min(20 * (store_.env().now() - began), max_measure_pause);
  for (const auto& [number, disk] : disks_) disk.usage->charge->on_measured(disk.usage->total());
}

// --- Data VDIs

std::string Bodies::use_pool_disk(Fiber& fiber, const std::string& wish) {
  scan_at_ = 0;  // in case the bucket is not created
  for (const auto& [number, disk] : disks_)
    if (disk.setting.starts_with(wish) && disk.setting.find('.', wish.size()) == std::string::npos) return disk.setting;
  const std::string fresh = store_.env().random_text(8);
  const std::string stamp = store_.run(fiber, [&](catalog::Database& db) { return store::disk_stamp(db, fresh); });
  std::string setting = wish + store_.env().random_text(8) + stamp;
  if (const auto made = create(fiber, setting); !made) throw Unavailable(made.error().status, made.error().text);
  if (!use_disk(fiber, setting, true)) throw Unavailable(Status::unavailable);
  return setting;
}

void Bodies::on_bucket_removed(Fiber& fiber) {
  if (std::ranges::any_of(disks_, [](const auto& disk) { return storage_of(disk.second.setting).has_value(); }))
    scan_disks(fiber);
}

void Bodies::delete_unused_disks(Fiber& fiber) {
  if (store_.host().level() >= services::services_level && store_.env().now() >= scan_at_) scan_disks(fiber);
}

void Bodies::scan_disks(Fiber& fiber) {
  const auto lock = disks_mutex_.lock(fiber);
  const std::string prefix = data_vdi_name(store_.id(), std::string(pool_disk_prefix));
  const auto vdis = store_.env().cluster().list_vdis(fiber, prefix);
  bool done = vdis.has_value();
  for (const std::string& vdi : vdis.value_or(std::vector<std::string>()))
    if (!vdi.contains('@')) done &= delete_if_unused(fiber, std::string(pool_disk_prefix) + vdi.substr(prefix.size()));
  scan_at_ = done ? store_.env().now() + unused_scan_interval : 0;
}

// False if it should be tried again soon.
bool Bodies::delete_if_unused(Fiber& fiber, const std::string& setting) {
  bool used = true;
  const Status status = store_.submit(fiber, [&](catalog::Database& db) {
    used = !store::is_own_disk(db, setting) || store::is_disk_used(db, setting);
  });
  if (status != Status::ok || used) return true;
  const auto disk = std::ranges::find(disks_, setting, [](const auto& each) { return each.second.setting; });
  if (disk != disks_.end()) {
    // Readers of deleted objects, and uploads to a deleted bucket, finish first.
    if (stopped_ || disk->second.vdi->pending_slots() > 0 || disk->second.usage.use_count() > 1) return false;
    disk->second.vdi->detach();
    disks_.erase(disk);
  }
  // This commit follows the listing, so it proves that the VDI is not one that a later holder created.
  return store_.submit(fiber, [&](catalog::Database& db) { store::remove_disk(db, setting); }) == Status::ok &&
         store_.env().cluster().delete_vdi(fiber, data_vdi_name(store_.id(), setting)).has_value();
}

}  // namespace sd::http
