// A guest as a virtual machine with a named holder, and what is checked of it (ha_manager.hpp).
#include <algorithm>

#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

void Guest::run_as(const std::string& holder) {
  switch_off();
  export_name_ = export_name_.substr(0, export_name_.find('?')) + "?exclusive=" + holder;
  vm_.standing = Vm::Standing::holds;
  fences_ = false;  // by a new owner: vm_.lost is checked in its place
  issued_ = 0;
  if (world_.config.vhost) return boot_on_vhost();
  if (last_stream_ == 0) return start();
  wake(world_.now + 1);
}

void Guest::switch_off() {
  if (stream_ != 0 && client_->ready() && open_.empty() && choose(2) == 0) disconnect_cleanly();
  if (stream_ != 0) drop("it is switched off");
  if (vhost_) end_on_vhost("it is switched off", vhost_->switch_off());
  end_session();
  vm_.standing = Vm::Standing::off;
  vm_.resends.clear();
  script_.clear();
  for (const Task& task : std::exchange(asks_, {})) answers_[task.asked] = Answer::unknown;
}

void Guest::doom() {
  if (vm_.standing == Vm::Standing::holds) vm_.standing = Vm::Standing::doomed;
}

void Guest::fence_replaced() {
  const bool replaced = vm_.standing != Vm::Standing::holds;
  // The guest that now runs the new VM may have run an old one before.
  std::erase_if(vm_.lost, [&](const Vm::Lost& lost) {
    const bool over = replaced || lost.export_name != export_name_;
    if (over) model_->fence(lost.op);
    return over;
  });
  if (vm_.standing != Vm::Standing::doomed) return;
  vm_.standing = Vm::Standing::fenced;
  vm_.fenced_at = last_stream_;
  lose_disk();
}

// QEMU sends every unanswered request again. Here it is a new operation with a new payload, so that the model can tell
// the two copies apart.
void Guest::lose_as_holder(const Op& op) {
  if (op.asked == no_ask && !op.scripted) vm_.resends.push_back({op.kind, op.first, op.count});
  if (vm_.standing == Vm::Standing::fenced) return;
  const bool gateway_knows = told_ == last_stream_ || !world_.nodes[gateway_]->running();
  vm_.lost.push_back({op.id, export_name_, gateway_, last_stream_, gateway_knows ? last_stream_ + 1 : 0});
}

void Guest::gateway_knows(const std::function<bool(const Vm::Lost&)>& of) {
  for (Vm::Lost& lost : vm_.lost)
    if (lost.fenced_by == 0 && of(lost)) lost.fenced_by = last_stream_ + 1;
}

void Guest::succeeded_as_holder(const Op& op) {
  if (op.kind == OpClass::cache || op.kind == OpClass::flush) return;  // may be answered without the VDI's owner
  if (op.after_fence)
    return world_.fail(Violation::Class::safety, name_ + " was replaced, and its request " + std::to_string(op.id) +
                                                     " succeeded as " + export_name_);
  std::erase_if(vm_.lost, [&](const Vm::Lost& lost) {
    const bool over = lost.fenced_by != 0 && lost.fenced_by <= last_stream_;
    if (over) model_->fence(lost.op);
    return over;
  });
}

}  // namespace sd::sim
