#include "core/control/asked_for.hpp"

#include <type_traits>

#include "core/base/sim_bug.hpp"

namespace sd::control {

bool may_ask_for(const cluster::State& state, NodeId from, const cluster::Command& command) {
  if (SD_BUG(believe_any_sender)) from = command.proposer;
  if (command.proposer != from) return false;
  using namespace cluster;
  if (const auto* remove = command.body.get_if<Remove>())
    return remove->leave && remove->id == from && remove->with.empty();
  if (const auto* take = command.body.get_if<TakeOwnership>()) return take->node == from;
  if (const auto* labels = command.body.get_if<SetLabels>()) return labels->id == from;
  if (const auto* mark = command.body.get_if<MarkJournals>()) return mark->id == from;
  if (const auto* mark = command.body.get_if<MarkScrub>()) return mark->id == from;
  if (const auto* report = command.body.get_if<ReportDrives>()) return report->id == from;
  if (const auto* pass = command.body.get_if<PassBarrier>()) return pass->node == from;
  if (const auto* evacuate = command.body.get_if<Evacuate>()) return evacuate->id == from;
  if (const auto* attach = command.body.get_if<AttachHolder>()) return attach->connection.node == from;
  if (const auto* detach = command.body.get_if<DetachHolder>()) return detach->connection.node == from;
  if (const auto* move = command.body.get_if<MoveOn>()) {
    const Vdi* vdi = state.find(move->disk.vid);
    return vdi && vdi->owner == from;
  }
  if (const auto* hand_over = command.body.get_if<HandOver>()) {
    const Vdi* vdi = state.find(hand_over->vid);
    return vdi && vdi->owner == from;
  }
  return !command.body.is<Join, Expel, Forget, MarkClean, MarkRangesClean, PurgeVdi, Tick>();
}

}  // namespace sd::control
