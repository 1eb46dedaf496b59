// The drives of a simulated node: which store each has, their free space, and drives that are plugged or replaced.
#include <algorithm>

#include "core/base/assert.hpp"
#include "core/store/extent/meta_delta.hpp"
#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// While one node's syncs are slow, no erasure-coded write commits, and every drive reserves space for each.
std::uint64_t most_pending_bytes(const Config& config) {
  constexpr FaultSet slow_syncs =
      bit(FaultClass::slow_disk) | bit(FaultClass::stall) | bit(FaultClass::hang) | bit(FaultClass::slow_node);
  if (config.data_strips == 1 || (config.faults & slow_syncs) == 0) return 0;
  const std::uint64_t objects = 2 * config.workload.regions.size() * config.vdis;
  return objects * peer::max_pending * store_detail::max_base_blocks * limits::block_size;
}

// More than the VDIs of a run can store on one drive.
std::uint64_t most_stored_bytes(const Config& config) {
  std::uint64_t bytes = 0;
  for (const Region& region : config.workload.regions)
    bytes += std::uint64_t{region.sectors} * 512 + limits::chunk_size;
  const std::uint64_t entries =
      config.vdis + (config.snapshots ? 16 : 0) + (config.operates ? 4 : 0) + (config.pools ? 8 : 0);
  // Below level 4, a large trim writes whole strips. A liar writes anywhere.
  const bool whole_objects = config.upgrade != Config::Upgrade::none || (config.faults & bit(FaultClass::evil)) != 0;
  if (whole_objects) bytes = 2 * config.workload.regions.size() * limits::object_size;
  return entries * bytes + most_pending_bytes(config);
}

}  // namespace

ExtentDrive NodeMachine::draw_store(std::uint8_t number) {
  const Config& config = world_.config;
  const bool old_release = options_.levels.newest == config.old_release() || config.upgrade == Config::Upgrade::back;
  if (!config.extents || (old_release && config.old_release() < pools_level) || options_.vnodes == 0) return {};
  const bool first_of_cluster = id_ == 0 && number == 0;
  if (!first_of_cluster && !world_.decisions.chance(Site::extents, config.extent_percent, 100)) return {};
  const std::uint64_t bytes = std::max(most_stored_bytes(config) + config.extent_spare_bytes, min_extent_bytes);
  return {options_.journal_bytes, bytes - bytes % limits::block_size};
}

void NodeMachine::open_drive(std::uint8_t number) {
  if (!disk.is_formatted(number)) disk.format(number, draw_store(number));
  const ExtentDrive sizes = disk.extents(number);
  if (sizes.extent_bytes == 0) return;
  world_.trace(
      name_, "drive " + std::to_string(number) + " has " + std::to_string(sizes.extent_bytes >> 10) + " KB of extents");
  node_->use_extents(number, sizes);
}

// The operator also adds it to the command line.
void NodeMachine::attach(const Effects::Attach& drive) {
  if (drive.setup.salvage) {
    const bool is_own = drive.path.starts_with("/disk");
    const SimDisk& source = is_own ? disk : world_.nodes[std::stoul(drive.path.substr(1))]->disk;
    disk.add_copy(*source.image(), static_cast<std::uint8_t>(drive.path.back() - '0'), drive.number);
    node_->use_extents(drive.number, disk.extents(drive.number));
    return node_->on_attached(local(now()), drive.number, {}, effects_);
  }
  // A plugged drive must keep its number at the next start, but a salvage may have taken that one.
  if (drive.number != drives())
    return node_->on_attached(local(now()), drive.number, "this machine takes no drive before a restart", effects_);
  options_.disks.push_back({drive_path(drive.number), {}});
  unconfirmed_plugs_.insert(drive.number);
  // The drives of a machine share one capacity. A new one must not use up the reserve of the others.
  if (disk.config.capacity < world_.config.disk.capacity) disk.config.capacity += options_.journal_bytes + (1U << 20);
  open_drive(drive.number);
  report_space(drive.number, false);
  node_->on_attached(local(now()), drive.number, {}, effects_);
}

void NodeMachine::report_space(std::uint8_t number, bool crowded) {
  // Drives are weighted by size, so a file store beside an extent store must not be far larger.
  std::uint64_t total = disk.extents(number).extent_bytes;
  for (std::uint8_t other = 0; other < drives() && total == 0; ++other) total = disk.extents(other).extent_bytes;
  // On a small drive, 1% would be too little for the guests' writes.
  crowded = crowded && (total == 0 || total >= 1u << 30);
  if (total == 0)
    total = disk.config.capacity;
  else if (disk.extents(number).extent_bytes == 0)
    total += options_.journal_bytes;
  const std::uint64_t free = disk.config.capacity - std::min(disk.used(), disk.config.capacity);
  node_->set_space(std::min(free, crowded ? total / 100 : total), total, number);
}

void NodeMachine::enlarge_drive(std::uint8_t number, std::uint32_t percent) {
  const std::uint64_t bytes = disk.extents(number).extent_bytes;
  if (bytes == 0) return;
  disk.enlarge(number, bytes + bytes / limits::block_size * percent / 100 * limits::block_size);
  if (node_) open_drive(number);
}

void NodeMachine::tell_space() {
  if (!node_) return;
  if (!unconfirmed_plugs_.empty())
    for (const DiskStatus& drive : node_->status(local_time()).disks)
      if (drive.state == DiskStatus::State::used) unconfirmed_plugs_.erase(drive.number);
  const std::uint32_t count = std::max<std::uint32_t>(world_.config.disks, drives());
  std::uint32_t roomy = count;
  for (std::uint32_t number = 0; number < count; ++number) {
    // One that is nearly full gives objects to the others. In the end all stay where they are.
    const bool crowded = count > 1 && world_.crowds_drives && !world_.healed() &&
                         world_.decisions.choose(Site::disks, 4) == 0 &&
                         roomy > 1;  // if all were, the node would go without copies
    roomy -= crowded;
    if (world_.config.drives_grow && now() < seconds(60) && !world_.healed() && number < drives() &&
        world_.decisions.chance(Site::extents, now() < seconds(6) ? 8 : 1, 32))
      enlarge_drive(static_cast<std::uint8_t>(number), world_.decisions.chance(Site::extents, 1, 2) ? 10 : 60);
    report_space(static_cast<std::uint8_t>(number), crowded);
  }
  node_->set_disk_delay(local(now()), disk.oldest(now()), effects_);
  after_step(13);
}

// Only a drive that loses durable data may cost a whole store. If the node then stops, it gets new drives.
void NodeMachine::on_log(std::string_view line) {
  if (world_.tracing()) world_.trace(name_, "log: " + std::string(line));
  if (line.contains("a retried write arrived too late"))
    (line.starts_with("VDI ") ? world_.circumstances.detached_retry_at : world_.circumstances.old_retry_at) =
        world_.now;
  if (disk.stats().flipped_bits > 0 || (world_.faults && id_ == world_.faults->bad_disk()))
    world_.circumstances.reported.note(line);
  if (line.contains("is older than when it was last used") && (world_.circumstances.struck & damaging_faults) == 0 &&
      disk.stats().injected_errors + disk.stats().flipped_bits + disk.stats().aimed_damage == 0 &&
      (world_.config.faults & bit(FaultClass::evil)) == 0)
    world_.fail(Violation::Class::safety, name_ + " takes an intact drive for an old one");
  if (!line.contains("cannot open the extent store:")) return;
  store_is_lost_ = true;
  constexpr FaultSet causes = bit(FaultClass::lying_sync) | bit(FaultClass::lost_write);
  if ((world_.config.faults & causes) == 0 || id_ != world_.faults->bad_disk())
    world_.fail(Violation::Class::durability, name_ + " has lost a store on a sound drive: " + std::string(line));
}

void NodeMachine::check_extents() {
  const auto check = [this](std::uint8_t number, const Store& store) {
    if (const std::string_view broken = check_space(store); !broken.empty())
      world_.fail(Violation::Class::leak, name_ + ", drive " + std::to_string(number) + ": " + std::string(broken));
  };
  NodeInvariants::each_store(*node_, check);
  each_store_of_workers(check);
}

}  // namespace sd::sim
