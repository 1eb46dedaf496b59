#include "sim/operators/ha_manager.hpp"

#include <algorithm>

#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

HaManager::HaManager(World& world) : world_(world) {}

std::uint64_t HaManager::choose(std::uint64_t bound) { return world_.decisions.choose(Site::holders, bound); }

Guest& HaManager::guest(const Vm& vm, std::uint32_t number) {
  return *world_.guests[vm.vdi * world_.config.guests_per_vdi + number];
}

void HaManager::begin() {
  for (std::uint32_t vdi = 0; vdi < world_.config.vdis; ++vdi) {
    Vm& vm = vms_.emplace_back();
    vm.vdi = vdi;
    for (std::uint32_t number = 0; number < world_.config.guests_per_vdi; ++number) guest(vm, number).switch_off();
    if (world_.config.registers) {
      vm.prefix = "ha~vm";
      vm.group = choose(2) == 0 ? "" : "shared";
      vm.step = Step::transferring;
    } else {
      guest(vm, 0).run_as(vm.holder());
      rest(vm);
    }
  }
}

void HaManager::finish() { finishing_ = true; }

bool HaManager::idle() const {
  return std::ranges::all_of(vms_, [](const Vm& vm) { return vm.step == Step::done; });
}

std::string HaManager::waiting_for() const {
  static constexpr std::string_view names[] = {"runs", "waits for its lock", "boots", "migrates", "is the last"};
  std::string text = "HA manager:";
  for (const Vm& vm : vms_) text += " " + vm.holder() + " " + std::string(names[static_cast<std::size_t>(vm.step)]);
  return text;
}

void HaManager::rest(Vm& vm) {
  vm.guest = vm.target;
  vm.step = Step::running;
  vm.next = world_.now + choose(seconds(4));
}

void HaManager::poll() {
  for (Vm& vm : vms_) poll(vm);
}

void HaManager::poll(Vm& vm) {
  switch (vm.step) {
    case Step::running:
      if (finishing_ || world_.now >= vm.next) act(vm);
      return;
    case Step::transferring: return transfer(vm);
    case Step::booting: return boot(vm);
    case Step::migrating:
      if (!guest(vm, vm.target).connected() || world_.now < vm.next) return;
      guest(vm, vm.guest).switch_off();
      return rest(vm);
    case Step::done: return;
  }
}

void HaManager::act(Vm& vm) {
  const std::uint32_t guests = world_.config.guests_per_vdi;
  if (finishing_ && vm.guest == 0) {
    for (std::uint32_t number = 1; number < guests; ++number) guest(vm, number).switch_off();
    vm.step = Step::done;
    return;
  }
  vm.target = finishing_ ? 0 : static_cast<std::uint32_t>((vm.guest + 1 + choose(std::max(guests - 1, 1u))) % guests);
  guest(vm, vm.target).switch_off();
  // A VM on vhost-user migrates by itself, and never runs in two places (vhost_vm.hpp).
  if (!world_.config.vhost && vm.target != vm.guest && choose(3) == 0) {
    world_.trace("ha", vm.holder() + " migrates");
    guest(vm, vm.target).run_as(vm.holder());
    vm.step = Step::migrating;
    vm.next = world_.now + choose(milliseconds(500));
    return;
  }
  world_.trace("ha", "replaces " + vm.holder());
  for (std::uint32_t number = 0; number < guests; ++number) guest(vm, number).doom();
  ++vm.starts;
  vm.step = Step::transferring;
  vm.next = 0;
}

std::optional<cluster::CommandBody> HaManager::next_command(const Vm& vm, const cluster::State& state,
                                                            const cluster::Vdi& vdi) const {
  const cluster::Holders& holders = state.holders_of(vdi);
  if (holders.current == vm.holder()) return std::nullopt;
  if (!world_.config.registers) return cluster::TransferLock{vdi.vid, vdi.known_as, vm.holder(), vm.previous()};
  // In a group the new VM comes first, so the lock never ends.
  if (holders.registration(vm.group.empty() ? vm.previous() : vm.holder()))
    return cluster::UnregisterHolder{vdi.disk(), vm.previous(), state.applied};
  return cluster::RegisterHolder{vdi.disk(), {vm.holder(), vm.group}, state.applied};
}

// Through one node after the other, until any of them has applied it.
void HaManager::transfer(Vm& vm) {
  NodeMachine& machine = *world_.nodes[choose(world_.nodes.size())];
  if (!machine.running()) return;
  const cluster::State& state = machine.node()->state();
  const cluster::Vdi* vdi = state.find("vol" + std::to_string(vm.vdi));
  if (!vdi) return;
  auto command = next_command(vm, state, *vdi);
  if (!command) {
    Guest& next = guest(vm, vm.target);
    next.run_as(vm.holder());
    vm.first_read = next.ask(OpClass::read, 0, 1);
    vm.step = Step::booting;
  } else if (world_.now >= vm.next) {
    vm.next = world_.now + milliseconds(world_.config.registers ? 100 : 1000);
    machine.order(std::move(*command));
  }
}

void HaManager::boot(Vm& vm) {
  Guest& next = guest(vm, vm.target);
  const Guest::Answer answer = next.answer(vm.first_read);
  if (answer == Guest::Answer::pending) return;
  if (answer != Guest::Answer::ok) {
    vm.first_read = next.ask(OpClass::read, 0, 1);
    return;
  }
  for (std::uint32_t number = 0; number < world_.config.guests_per_vdi; ++number) guest(vm, number).fence_replaced();
  rest(vm);
}

}  // namespace sd::sim
