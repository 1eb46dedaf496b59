// A guest on vhost-user (vhost_vm.hpp). A VDI's first guest holds its lock, and the others only read.
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

void Guest::boot_on_vhost() {
  fences_ = false;
  gateway_ = static_cast<MachineId>(choose(world_.gateways()));
  connecting_since_ = world_.now;
  vhost_ = std::make_unique<VhostVm>(
      world_, VhostVm::Options{name_ + "-" + std::to_string(++last_stream_), export_name_,
                               number_ % world_.config.guests_per_vdi != 0, gateway_, [this](Time at) { wake(at); }});
  wake(world_.now + 1);
}

void Guest::step_on_vhost() {
  if (!host_lost_power_) vhost_->step(effects_.completions);
  gateway_ = vhost_->host();
  if (world_.nodes[gateway_]->running()) connecting_since_ = world_.now;
  if (!std::exchange(host_lost_power_, false) && world_.now < connecting_since_ + timeout_) return take(effects_);
  // The VM is restarted elsewhere. Its requests cannot take effect once the new one has been served.
  effects_.clear();
  for (const Op& op : open_) vm_.lost.push_back({op.id, export_name_, gateway_, 0, last_stream_ + 1});
  drop("its host has failed");
  boot_on_vhost();
}

}  // namespace sd::sim
