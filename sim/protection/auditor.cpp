#include "sim/protection/auditor.hpp"

#include <algorithm>

#include "core/api/bound_name.hpp"
#include "core/cluster/mirror_cuts.hpp"

namespace sd::sim::protection {

Auditor::Auditor(Context& context, Cluster& site, History& history, Inventory& inventory)
    : context_(context), site_(site), history_(history), inventory_(inventory) {
  site.log.observers.emplace_back([this](const Transition& change) {
    // Reading gives an entry an owner, so a mirror's snapshots are mostly left alone. The target's VDIs show them.
    for (const cluster::Vdi* vdi : change.made)
      if (!vdi->tag.starts_with(cluster::mirror_prefix)) want(*vdi, context_.below(milliseconds(300)));
  });
  context.during_faults(seconds(1), [this] {
    if (const Identities all = identities_of(site_.state()); !all.empty()) want(*context_.any_of(all).second, 0);
  });
}

void Auditor::read_everything() {
  for (const auto& [identity, vdi] : identities_of(site_.state())) want(*vdi, 0);
}

std::string Auditor::waiting_for() const { return reading_.empty() ? "" : "reads do not finish: " + last_error_; }

void Auditor::want(const cluster::Vdi& vdi, Time delay) {
  if (is_staging(vdi) || !reading_.insert(vdi.known_as).second) return;
  context_.after(delay, [this, identity = vdi.known_as] { read(identity, 0); });
}

// A mirror repairs its VDIs, but not the snapshots and clones that were made of them.
bool Auditor::may_stay_damaged(std::uint64_t identity, const Reply& reply) const {
  const auto* failure = reply ? std::get_if<client::Failure>(&*reply) : nullptr;
  const cluster::Vdi* vdi = identities_of(site_.state())[identity];
  return site_.was_damaged && site_.mirror() && failure && failure->error == client::SdError::eio && vdi &&
         std::ranges::count(context_.plan.local, vdi->name) == 0 && !vdi->tag.starts_with(cluster::mirror_prefix) &&
         !(vdi->is_disk() && cluster::has_member(*site_.mirror(), vdi->name));
}

void Auditor::read(std::uint64_t identity, std::uint32_t first) {
  const cluster::Vdi* vdi = identities_of(site_.state())[identity];
  const std::uint32_t end = vdi ? std::min(first + region_cells, context_.plan.cells_within(vdi->size)) : 0;
  if (first >= end) {
    reading_.erase(identity);
    return;
  }
  const client::VdiRead request{client::bound_name(vdi->full_name(), identity), context_.plan.offset_of(first),
                                (end - first) * cell_bytes};
  const std::string name = site_.name + "/" + vdi->full_name();
  site_.call(request, [=, this, began = context_.now, is_live = vdi->is_disk()](const Reply& reply) {
    const client::Data* data = data_of(reply);
    if (!data && may_stay_damaged(identity, reply)) return read(identity, first + region_cells);
    if (!data) {
      last_error_ = name + ": " + error_of(reply);
      return context_.after(milliseconds(500), [=, this] { read(identity, first); });
    }
    if (is_live) {
      Image now{.name = name, .timeline = &inventory_.timeline(identity), .taken = began, .sealed = context_.now};
      history_.on_read(name, now, first, data->bytes);
    } else {
      history_.on_read(name, inventory_.image(identity), first, data->bytes);
    }
    read(identity, first + region_cells);
  });
}

}  // namespace sd::sim::protection
