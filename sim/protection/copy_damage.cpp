#include "sim/protection/copy_damage.hpp"

#include <algorithm>

#include "core/cluster/mirror_cuts.hpp"
#include "sim/machines/node_machine.hpp"

namespace sd::sim::protection {

// Damage after a demotion would be a loss that no mirror can prevent. So would damage to the same block on both sides.
void CopyDamage::begin() {
  if (!context_.plan.damage) return;
  context_.during_faults(seconds(1), [this] {
    const auto is_primary = [](Cluster* site) { return site->mirror()->role == cluster::MirrorRole::primary; };
    if (!sites_[0]->mirror() || !sites_[1]->mirror() || std::ranges::none_of(sites_, is_primary)) return;
    const std::uint64_t side = context_.below(2);
    if (context_.plan.conversions && sites_[side]->mirror()->sends()) return;  // see docs/design/mirror.md
    strike(*sites_[side], (2 * side + context_.below(2)) * limits::block_size);
  });
}

// In an entry whose data the other side has.
void CopyDamage::strike(Cluster& site, std::uint64_t offset) {
  if (site.mirror()->vdis.members.empty()) return;
  std::vector<Vid> chain;
  const cluster::State& state = site.state();
  const std::string cut =
      context_.any_of(site.mirror()->vdis.members).text + "@" + cluster::mirror_tag(site.mirror()->current);
  for (const cluster::Vdi* each = state.find(cut); each; each = state.find(each->parent)) chain.push_back(each->vid);
  if (chain.empty()) return;
  const Oid object = Oid::data(context_.any_of(chain), 0);
  bool struck = false;
  for (const auto& node : site.world.nodes)
    for (const FileId& file : node->disk.files())
      if (file.kind == FileKind::object && file.id == object.value) struck |= node->disk.flip_bit_at(file, offset);
  if (!struck) return;
  site.world.trace("faults", "object " + to_string(object) + " is damaged in all copies at " + std::to_string(offset));
  site.was_damaged = true;
  context_.count(site.mirror()->sends() ? Count::originals_damaged : Count::copies_damaged);
}

std::string CopyDamage::waiting_for() {
  std::string what;
  for (Cluster* site : sites_) {
    if (site->has_finding("MIRROR_DAMAGED")) what = "cluster " + site->name + " still reports damage";
    for (const auto& [name] : site->mirror()->vdis.members) {
      const std::string full_name = site->name + "/" + name;
      if (!site->was_damaged || readable_.contains(full_name)) continue;
      what = full_name + " stays damaged";
      const auto length =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(site->state().find(name)->size, 128u << 10));
      site->call(client::VdiRead{name, 0, length}, [this, full_name](const Reply& reply) {
        if (data_of(reply)) readable_.insert(full_name);
      });
    }
  }
  return what;
}

}  // namespace sd::sim::protection
