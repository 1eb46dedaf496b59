// A guest on vhost-user (vhost_vm.hpp). Without an HA manager, a VDI's first guest holds its lock and the others read.
#include "sim/checkers/checkers.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

void Guest::boot_on_vhost() {
  fences_ = false;
  gateway_ = pinned_ ? *pinned_ : static_cast<MachineId>(choose(world_.gateways()));
  connecting_since_ = world_.now;
  begin_session(world_.checkers->lost_through(export_name_.substr(0, export_name_.find('?'))) + 1);
  const std::size_t query = export_name_.find('?');
  const std::string holder = query != std::string::npos ? export_name_.substr(export_name_.rfind('=') + 1)
                             : number_ % world_.config.guests_per_vdi == 0 ? "vm"
                                                                           : "";
  vhost_ = std::make_unique<VhostVm>(
      world_, VhostVm::Options{name_ + "-" + std::to_string(++last_stream_), export_name_.substr(0, query), holder,
                               gateway_, [this](Time at) { wake(at); }});
  wake(world_.now + 1);
}

// If its node knows, its requests cannot take effect once the next VM has been served.
void Guest::end_on_vhost(const char* why, bool node_knows) {
  gateway_ = vhost_->host();
  if (node_knows) told_ = last_stream_;
  for (const Op& op : open_)
    vm_.lost.push_back({op.id, export_name_, gateway_, last_stream_, node_knows ? last_stream_ + 1 : 0});
  drop(why);
  end_session();
  vhost_.reset();
  host_lost_power_ = false;
}

void Guest::step_on_vhost() {
  if (!host_lost_power_) vhost_->step(effects_.completions);
  gateway_ = vhost_->host();
  if (world_.nodes[gateway_]->running()) connecting_since_ = world_.now;
  if (!host_lost_power_ && world_.now < connecting_since_ + timeout_) return take(effects_);
  effects_.clear();
  end_on_vhost("its host has failed", true);
  boot_on_vhost();
}

}  // namespace sd::sim
