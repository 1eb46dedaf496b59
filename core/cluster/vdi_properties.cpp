#include "core/cluster/vdi_properties.hpp"

#include "core/cluster/io_limits_rates.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/target.hpp"

namespace sd::cluster {

bool has_durable_writes(const State& state, const Vdi& vdi) {
  return vdi.durable_writes || state.pools.at(vdi.pool).durable_writes;
}

Objection objection(const State& state, const SetVdi& set) {
  const VdiProperties& to = set.to;
  if (Objection no = level_objection(state)) return no;
  if (Objection no = to.durable_writes ? level_objection(state, durable_writes_level) : Objection{}) return no;
  if (Objection no = to.limits ? objection(*to.limits) : Objection{}) return no;
  const Vdi* vdi = find_target(state, set.vdi);
  const bool suits_snapshots = !to.limits && !to.charge && !to.durable_writes;
  if (!vdi || !(vdi->is_disk() || (vdi->is_snapshot() && suits_snapshots))) return no_such_vdi(set.vdi.name);
  if (to.is_protected && is_in_trash(vdi->name)) return change_objection(state, *vdi, Change::remove);
  if (Objection no = to.is_protected.value_or(false) ? hidden_name_objection(vdi->name) : Objection{}) return no;
  if (to.pin && *to.pin != 0 && !accepts_vdis(state, *to.pin)) return {Status::stale, "that node cannot serve VDIs"};
  return to.charge ? charge_objection(state, *vdi, *to.charge) : Objection{};
}

Result perform(State& state, std::uint64_t index, const SetVdi& set) {
  if (const Objection no = objection(state, set)) return {no.status};
  const VdiProperties& to = set.to;
  Vdi& vdi = *entry_of(state, set.vdi);
  if (to.is_protected) vdi.is_protected = *to.is_protected;
  if (to.token) vdi.token = *to.token;
  if (to.durable_writes) vdi.durable_writes = *to.durable_writes;
  if (vdi.successor != 0) state.vdis.at(vdi.successor).durable_writes = vdi.durable_writes;
  if (to.charge) state.lookup.change(vdi, [&] { vdi.charged = to.charge->bytes; });
  if (to.pin) state.pins[vdi.known_as] = {*to.pin, index};
  if (to.pin == NodeId{0}) state.pins.erase(vdi.known_as);
  if (to.limits) state.io_limits[vdi.known_as] = *to.limits;
  if (to.limits == IoLimits{}) state.io_limits.erase(vdi.known_as);
  return {};
}

}  // namespace sd::cluster
