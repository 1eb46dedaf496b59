#include "sim/protection/copy_damage.hpp"

#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/target.hpp"
#include "sim/machines/node_machine.hpp"

namespace sd::sim::protection {

void CopyDamage::begin() {
  if (!context_.plan.damage) return;
  spares_unsent_ = context_.one_in(2);
  // A damaged source holds up the slow repairs of a target that converts.
  const bool spares_first = context_.plan.conversions && !context_.one_in(4);
  context_.repeat(seconds(1), [this, spares_first] { strike(spares_first ? *sites_[1] : *context_.any_of(sites_)); });
  if (!context_.plan.dense) return;
  for (Cluster* site : sites_)
    site->log.observers.emplace_back([this, site](const Transition& change) {
      strike_cut(*site, change);
      strike_conversion(*site, change);
    });
}

// The last cut of a demotion is sent at once, so damage at a random time seldom meets it. Likewise for a snapshot that
// overtakes a repair.
void CopyDamage::strike_cut(Cluster& site, const Transition& change) {
  const cluster::Mirror* mirror = mirror_in(change.after);
  if (context_.healed || !mirror || !mirror->sends()) return;
  if (mirror->role == cluster::MirrorRole::primary && context_.now > site.snagged_until) return;
  for (const auto& [vid, entry] : change.after.vdis) {
    const cluster::Vdi* before = change.before.find(vid);
    if (!entry.sealed || !before || before->sealed || !entry.is_snapshot() || !has_member(*mirror, entry.name))
      continue;
    context_.after(context_.below(milliseconds(10)), [this, &site, vid, created = entry.created_index] {
      for (std::uint32_t block = 0; block < region_blocks; ++block)
        if (const cluster::Vdi* cut = site.state().find(vid);
            cut && cut->created_index == created && context_.one_in(2))
          destroy(site, *cut, block);
    });
  }
}

// The next transfer converts the base of the copy once more, and has to repair it meanwhile.
void CopyDamage::strike_conversion(Cluster& site, const Transition& change) {
  const auto* conversion = change.did<cluster::AlterVdi>();
  const cluster::Vdi* vdi = conversion ? cluster::find_target(change.before, conversion->disk) : nullptr;
  if (context_.healed || !vdi || !vdi->read_only) return;
  for (std::uint64_t left = context_.below(8); left > 0; --left)
    context_.after(0, [this, &site, name = vdi->name] { strike_vdi(site, name); });
}

void CopyDamage::strike(Cluster& site) {
  if (const cluster::Mirror* mirror = site.mirror(); mirror && !mirror->vdis.members.empty())
    strike_vdi(site, context_.any_of(mirror->vdis.members).text);
}

// One version of a block, or all that the VDI inherits.
void CopyDamage::strike_vdi(Cluster& site, const std::string& name) {
  const cluster::Mirror* mirror = site.mirror();
  if (!mirror) return;
  const cluster::State& state = site.state();
  std::vector<const cluster::Vdi*> chain;
  for (const cluster::Vdi* each = spares_unsent_ ? snapshot_in_cut(state, name, mirror->current) : state.find(name);
       each; each = state.find(each->parent))
    if (each->sealed) chain.push_back(each);
  if (chain.empty()) return;
  if (context_.one_in(2)) chain = {context_.any_of(chain)};
  auto block = static_cast<std::uint32_t>(context_.below(region_blocks));
  // With an erasure code, the VDI ends inside its second stripe.
  const bool may_be_coded = chain.front()->policy != 0 || context_.plan.conversions;
  if (may_be_coded && !context_.plan.resizes && context_.one_in(2)) block += limits::blocks_per_chunk;
  for (const cluster::Vdi* entry : chain) destroy(site, *entry, block);
  if (!context_.one_in(4))
    site.order("read " + name, client::VdiRead{name, std::uint64_t{block} * limits::block_size, limits::block_size});
}

void CopyDamage::destroy(Cluster& site, const cluster::Vdi& entry, std::uint32_t block) {
  const Oid object = Oid::data(entry.vid, 0);
  // With an erasure code, it is in the first strip of its stripe, and the whole row is hit.
  const std::uint32_t strips = entry.redundancy(object).data, rows = limits::blocks_per_chunk / strips;
  const std::uint64_t row = block / limits::blocks_per_chunk * rows + block % limits::blocks_per_chunk;
  const std::uint64_t offset = row * limits::block_size + context_.below(limits::block_size);
  bool struck = false;
  for (const auto& node : site.world.nodes)
    for (const FileId& file : node->disk.files())
      if (file.kind == FileKind::object && file.id == object.value) struck |= node->disk.flip_bit_at(file, offset);
  if (!struck) return;
  site.world.trace("faults", "block " + std::to_string(block) + " of entry " + std::to_string(entry.vid) +
                                 " is damaged in all copies");
  for (std::uint32_t strip = 0; strip < strips; ++strip)
    if (const std::uint32_t lost = block + strip * rows; std::uint64_t{lost} * limits::block_size < entry.size)
      site.losses.add(site.state(), entry.vid, lost);
  context_.count(site.mirror()->sends() ? Count::originals_damaged : Count::copies_damaged);
}

}  // namespace sd::sim::protection
