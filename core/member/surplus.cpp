#include "core/member/surplus.hpp"

#include <algorithm>

namespace sd::member_detail {

namespace {

constexpr std::size_t surplus_looks_per_tick = 1024;
constexpr std::size_t surplus_reports_per_tick = 16;
constexpr Time surplus_pause = seconds(5);  // between passes

bool is_surplus(const Context& context, Oid oid) {
  const cluster::Vdi* vdi = context.state.find(oid.vid());
  if (!oid.is_data() || !vdi || vdi->deleting || vdi->owner == 0) return false;
  const std::size_t copies = vdi->redundancy(oid).size();
  const ActingSet acting = context.placement.acting(*vdi, oid);
  return acting.size() == copies && std::ranges::find(acting, context.self) == acting.end() && context.store.holds(oid);
}

}  // namespace

void SurplusScan::tick(Context& context) {
  if (context.reserve.missing() == 0) next_ = {};
  if (!context.reserve.needs_room() || context.state.recovery_off || context.now < next_pass_) return;
  const std::vector<Oid> objects = context.store.objects_from(next_, surplus_looks_per_tick);
  if (objects.empty()) {
    next_ = {};
    next_pass_ = context.now + surplus_pause;
  }
  for (std::size_t reports = 0; const Oid oid : objects) {
    if (reports == surplus_reports_per_tick) break;
    next_ = {oid.value + 1};
    if (!is_surplus(context, oid)) continue;
    ++reports;
    const cluster::Vdi& vdi = *context.state.find(oid.vid());
    Request report;
    report.op = Request::Op::lost;
    report.vid = vdi.vid;
    report.generation = context.state.generation(vdi.vid);
    report.oid = oid;
    report.version.generation = Version::generation_of(vdi.created_index, 0);  // any version says "in the way"
    context.out->requests.emplace_back(context.state.is_up(vdi.owner) ? vdi.owner : context.self, std::move(report));
  }
}

}  // namespace sd::member_detail
