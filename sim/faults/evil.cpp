#include "sim/faults/evil.hpp"

#include <algorithm>

#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

constexpr std::size_t enough_voters = 3;

// Of the machine's first disk, or of its next one.
NodeId id_of(MachineId machine, bool next) { return (next ? 2000 : 1000) + machine; }
std::string certificate_of(MachineId machine, bool next) { return "node-" + std::to_string(id_of(machine, next)); }

}  // namespace

Evil::Evil(World& world)
    : world_(world),
      node_(static_cast<MachineId>(world.decisions.choose(Site::evil, world.config.nodes))),
      true_ones_((1u << world.decisions.choose(Site::evil, 10)) - 1),
      about_log_(world.decisions.choose(Site::evil, 4) == 0) {
  for (const auto& machine : world.nodes) machine->certify(keys_of(machine->id(), false));
}

// What a machine shows and believes, before and after the liar's certificate was revoked.
FakeKeys Evil::keys_of(MachineId machine, bool revoked) const {
  FakeKeys keys;
  for (MachineId other = 0; other < world_.config.nodes; ++other)
    keys.believed.insert(certificate_of(other, revoked && other == node_));
  keys.own = certificate_of(machine, revoked && machine == node_);
  keys.node = id_of(machine, revoked && machine == node_);
  return keys;
}

NodeId Evil::id() const { return id_of(node_, false); }

void Evil::poll() {
  if (lies_ || is_out_) return;
  std::size_t voters = 0;
  for (const auto& machine : world_.nodes) {
    if (!machine->running()) return;
    voters += machine->node()->status(machine->local_time()).voter;
  }
  if (voters < enough_voters) return;
  lies_ = has_lied_ = true;
  world_.trace("evil", "node " + std::to_string(node_) + " begins to lie");
  for (const auto& [id, member] : world_.nodes.front()->node()->state().members)
    if (member.up && id != this->id()) honest_.emplace(id, member.incarnation);
}

void Evil::put_out() {
  world_.trace("evil", "node " + std::to_string(node_) + " is put out, and comes back as a new one");
  lies_ = false;
  is_out_ = true;
  for (const auto& machine : world_.nodes)
    if (machine->id() != node_) machine->certify(keys_of(machine->id(), true));
  NodeMachine& machine = *world_.nodes[node_];
  machine.die(true);
  machine.wipe();
  machine.certify(keys_of(node_, true));
  machine.start();
}

bool Evil::restore_disks() {
  NodeMachine& node = *world_.nodes.front();
  if (!node.running() || world_.now < next_order_) return false;
  const Config& config = world_.config;
  const cluster::State& state = node.node()->state();
  const auto new_name = [](std::uint32_t disk) { return "restored" + std::to_string(disk); };
  std::vector<cluster::CommandBody> orders;
  for (std::uint32_t disk = 0; disk < config.vdis; ++disk)
    if (!state.find(new_name(disk)))
      orders.emplace_back(cluster::CreateVdi{new_name(disk), config.workload.vdi_sectors * 512, 0, 0});
  if (orders.empty() && !over_) {
    std::vector<std::unique_ptr<DeviceModel>> models;
    for (std::uint32_t disk = 0; disk < config.vdis; ++disk)
      models.push_back(std::make_unique<DeviceModel>(config.vdis + disk + 1, config.workload.vdi_sectors));
    for (std::uint32_t i = 0; i < world_.guests.size(); ++i) {
      const std::uint32_t disk = i / config.guests_per_vdi;
      world_.guests[i]->attach(new_name(disk), *models[disk]);
      if (i % config.guests_per_vdi == 0) world_.guests[i]->begin_rewrite();
    }
    former_models_ = std::exchange(world_.models, std::move(models));
    over_ = true;
  }
  // Snapshots and clones may have been changed too.
  for (const auto& [vid, old] : state.vdis)
    if (over_ && (old.is_disk() || old.is_snapshot()) && !old.name.starts_with("restored"))
      orders.emplace_back(cluster::DeleteVdi{old.disk()});
  if (orders.empty()) return true;
  for (cluster::CommandBody& order : orders) node.order(std::move(order));
  next_order_ = world_.now + milliseconds(500);
  return false;
}

// In runs that know no other fault nobody has a reason to be taken out, but who gave up: see Checkers::on_fatal.
void Evil::check(const NodeMachine& machine) {
  if (!lies_ || world_.config.faults != bit(FaultClass::evil)) return;
  const cluster::State& state = machine.node()->state();
  const auto gave_up = [this](NodeId id) {
    return std::ranges::none_of(world_.nodes, [&](const auto& other) {
      return id_of(other->id(), false) == id && other->running() && !other->stopping() && other->incarnations() == 1;
    });
  };
  if (machine.id() == node_ && machine.standing().leader)  // a leader can evict nodes by silence alone
    std::erase_if(honest_, [&](const auto& each) { return !state.is_up(each.first, each.second); });
  for (const auto& [id, incarnation] : honest_)
    if (!state.is_up(id, incarnation) && !gave_up(id))
      world_.fail(Violation::Class::safety, "node " + id_text(id) + " was put out of the cluster by a lie");
}

}  // namespace sd::sim
