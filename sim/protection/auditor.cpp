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
bool Auditor::must_be_repaired(const cluster::Vdi& vdi) const {
  return context_.healed && site_.mirror() &&
         (vdi.tag.starts_with(cluster::mirror_prefix) ||
          (vdi.is_disk() && cluster::has_member(*site_.mirror(), vdi.name)));
}

void Auditor::read(std::uint64_t identity, std::uint32_t first, std::uint32_t step) {
  const cluster::Vdi* vdi = identities_of(site_.state())[identity];
  const std::uint32_t end = vdi ? std::min(first + step, context_.plan.cells_within(vdi->size)) : 0;
  if (first >= end) {
    reading_.erase(identity);
    return;
  }
  const client::VdiRead request{client::bound_name(vdi->full_name(), identity), context_.plan.offset_of(first),
                                (end - first) * cell_bytes};
  const std::string name = site_.name + "/" + vdi->full_name();
  site_.call(request, [=, this, began = context_.now, is_live = vdi->is_disk()](const Reply& reply) {
    Image live{.name = name, .taken = began, .sealed = context_.now};
    if (is_live) live.timeline = &inventory_.timeline(identity);
    Image& image = is_live ? live : inventory_.image(identity);
    const auto go_on = [&] { read(identity, first + step, (first + step) % region_cells == 0 ? region_cells : step); };
    if (const client::Data* data = data_of(reply)) {
      history_.on_read(name, image, first, data->bytes);
      return go_on();
    }
    last_error_ = name + ", cell " + std::to_string(first) + ": " + error_of(reply);
    if (const cluster::Vdi* now = identities_of(site_.state())[identity]; now && is_io_error(reply)) {
      if (step > block_cells) return read(identity, first, block_cells);
      const auto block = static_cast<std::uint32_t>(context_.plan.offset_of(first) / limits::block_size);
      if (!site_.losses.excuses(now->vid, image, block)) return site_.fail("no damage explains " + last_error_);
      context_.count(Count::lost_blocks_read);
      if (!must_be_repaired(*now)) return go_on();
    }
    context_.after(milliseconds(500), [=, this] { read(identity, first, step); });
  });
}

}  // namespace sd::sim::protection
