#include "sim/protection/damage_operator.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/api/bound_name.hpp"
#include "core/cluster/mirror_cuts.hpp"

namespace sd::sim::protection {

namespace {

bool stores_block(const Cluster& site, Vid entry, std::uint32_t block) {
  return std::ranges::any_of(site.world.nodes, [&](const auto& node) {
    return std::ranges::any_of(node->disk.files(), [&](const FileId& file) {
      return file.kind == FileKind::object && file.id == Oid::data(entry, 0).value &&
             node->disk.stores(file, std::uint64_t{block} * limits::block_size);
    });
  });
}

}  // namespace

std::string DamageOperator::poll() {
  constexpr std::size_t most_reads = 64;  // each takes one of a node's connections
  std::string what;
  std::multimap<Time, std::tuple<std::size_t, Vid, std::uint32_t>> due;  // by their last read
  for (std::size_t side = 0; side < sites_.size(); ++side) {
    Cluster& site = *sites_[side];
    if (!context_.plan.damage || !site.mirror()) continue;
    if (site.has_finding("MIRROR_DAMAGED")) what = "cluster " + site.name + " still reports damage";
    check_advice(side);
    restart_transfer(side);
    for (const auto& [name, vid] : site.state().live_disks()) {
      if (name.starts_with('.')) continue;
      for (const std::uint32_t block : site.losses.blocks_of(vid)) {
        const Probe& probe = probe_of(side, name, block);
        if (!probe.in_flight) due.emplace(probe.began, std::tuple{side, vid, block});
        if (!probe.readable)
          what = "block " + std::to_string(block) + " of " + site.name + "/" + name + " stays damaged";
      }
    }
  }
  auto in_flight = static_cast<std::size_t>(std::ranges::count(std::views::values(probes_), true, &Probe::in_flight));
  for (auto next = due.begin(); next != due.end() && in_flight < most_reads; ++next, ++in_flight) {
    const auto [side, vid, block] = next->second;
    read(side, *sites_[side]->state().find(vid), block);
  }
  return what;
}

void DamageOperator::read(std::size_t side, const cluster::Vdi& vdi, std::uint32_t block) {
  Probe& probe = probe_of(side, vdi.name, block);
  probe.in_flight = true;
  probe.began = context_.now;
  const client::VdiRead request{client::bound_name(vdi.name, vdi.known_as), std::uint64_t{block} * limits::block_size,
                                limits::block_size};
  sites_[side]->call(request, [=, this, &probe, identity = vdi.known_as, began = context_.now](const Reply& reply) {
    Cluster& site = *sites_[side];
    probe.in_flight = false;
    probe.readable = data_of(reply) != nullptr;
    probe.lost = is_io_error(reply);
    const cluster::Vdi* now = identities_of(site.state())[identity];
    if (!now || !site.mirror()) return;
    Image image{.name = site.name + "/" + now->name,
                .timeline = &inventories_[side]->timeline(identity),
                .taken = began,
                .sealed = context_.now};
    if (probe.readable && block < region_blocks)
      history_.on_read(image.name, image, block * block_cells, data_of(reply)->bytes);
    const bool lost = probe.lost || has_lost(side, now->name, block);
    if (!lost || now->read_only || !site.losses.excuses(now->vid, image, block)) return;
    if (!has_member(*site.mirror(), now->name) ||
        (is_beyond_repair(side, *now, block) && site.has_finding("MIRROR_DAMAGED")))
      give_up(side, *now, block);
  });
}

bool DamageOperator::inherits_loss(std::size_t side, const cluster::Vdi& vdi, Vid entry, std::uint32_t block) const {
  const Image image{.name = vdi.name, .timeline = &inventories_[side]->timeline(vdi.known_as), .taken = context_.now};
  return sites_[side]->losses.excuses(entry, image, block);
}

// A node's cache may still serve the VDI's block, while the transfer reads the drives.
bool DamageOperator::has_lost(std::size_t side, const std::string& vdi, std::uint32_t block) {
  const Cluster& site = *sites_[side];
  const cluster::Vdi* copy = site.state().find(vdi);
  if (!copy || !site.mirror()) return false;
  return inherits_loss(side, *copy, copy->vid, block) &&
         (probe_of(side, vdi, block).lost || std::ranges::count(damaged_members(*site.mirror()), vdi) > 0);
}

// The secondary supplies only blocks that the VDI or cut inherits from the base. A rollback past the base, a
// conversion and a flattening end that relation, the last one with each block that it copies. After a split brain, the
// secondary may have given up its copy or its base. It reads from that base, even if its copy has been flattened.
bool DamageOperator::is_beyond_repair(std::size_t side, const cluster::Vdi& vdi, std::uint32_t block) {
  const Cluster& site = *sites_[side];
  const cluster::Vdi* base = snapshot_in_cut(site.state(), vdi.name, site.mirror()->current);
  const cluster::Vdi* ancestor = &vdi;
  for (; ancestor && ancestor != base; ancestor = site.state().find(ancestor->parent))
    if (context_.plan.flattens && stores_block(site, ancestor->vid, block)) return true;
  const Cluster& peer = *sites_[1 - side];
  if (!ancestor || !peer.mirror()) return true;
  const cluster::Vdi* source = snapshot_in_cut(peer.state(), vdi.name, peer.mirror()->current);
  const cluster::Vdi* copy = peer.state().find(vdi.name);
  if (!source || site.losses.is_newer_than(vdi.vid, base->vid, block) || has_lost(1 - side, vdi.name, block))
    return true;
  return context_.plan.flattens && copy && inherits_loss(1 - side, *copy, source->vid, block) &&
         !inherits_loss(1 - side, *copy, copy->vid, block);
}

// An erasure code takes no change beside a lost block, so the second attempt covers the whole piece.
void DamageOperator::give_up(std::size_t side, const cluster::Vdi& vdi, std::uint32_t block) {
  const bool whole = std::exchange(probe_of(side, vdi.name, block).trimmed, true);
  const std::uint64_t offset = whole ? 0 : std::uint64_t{block} * limits::block_size;
  const std::uint64_t length = whole ? std::min<std::uint64_t>(vdi.size, limits::piece_size) : limits::block_size;
  const std::uint32_t first = context_.plan.cells_within(offset);
  Write& zeros = history_.begin_write(inventories_[side]->timeline(vdi.known_as), first,
                                      context_.plan.cells_within(offset + length) - first, true);
  sites_[side]->world.trace("operator",
                            "trim " + vdi.name + " at " + std::to_string(offset) + "+" + std::to_string(length));
  Probe& probe = probe_of(side, vdi.name, block);
  probe.in_flight = true;
  sites_[side]->call(client::VdiDiscard{client::bound_name(vdi.name, vdi.known_as), offset, length},
                     [this, &zeros, &probe](const Reply& reply) {
                       probe.in_flight = false;
                       if (error_of(reply).empty()) zeros.acknowledged = context_.now;
                     });
  context_.count(Count::lost_blocks_trimmed);
}

// The error may be from before the demotion, until the next attempt replaces it.
void DamageOperator::check_advice(std::size_t side) {
  const cluster::Mirror& mirror = *sites_[side]->mirror();
  const bool is_refused = mirror.sends() && mirror.role != cluster::MirrorRole::primary &&
                          mirror.error.contains("sync --restart") && !mirror.error.contains("promote --force");
  refused_since_[side] = is_refused ? std::min(refused_since_[side], context_.now) : never;
  if (is_refused && context_.now > refused_since_[side] + seconds(context_.plan.dense ? 5 : 15))
    sites_[side]->fail("a demoted side refuses what its error advises: " + mirror.error);
}

// A side that is being demoted takes no trim, so its operator undoes the demotion first.
void DamageOperator::restart_transfer(std::size_t side) {
  Cluster& site = *sites_[side];
  const cluster::Mirror& mirror = *site.mirror();
  const cluster::MirrorCut* cut = next_to_send(mirror);
  const bool is_primary = mirror.role == cluster::MirrorRole::primary;
  const bool advised = mirror.error.contains(is_primary ? "sync --restart" : "promote --force");
  if (!cut || !advised || context_.now < next_restart_) return;
  // The cut may still have a VDI that has left the mirror.
  const bool is_stuck = std::ranges::any_of(site.state().live_disks(), [&](const auto& each) {
    const cluster::Vdi* snapshot = snapshot_in_cut(site.state(), each.first, cut->serial);
    return snapshot && std::ranges::any_of(site.losses.blocks_of(snapshot->vid), [&](std::uint32_t block) {
             return !has_member(mirror, each.first) || is_beyond_repair(side, *snapshot, block);
           });
  });
  if (!is_stuck) return;
  next_restart_ = context_.now + seconds(2);
  context_.count(Count::stopped_transfers_restarted);
  if (is_primary)
    site.order("mirror sync --restart", client::MirrorSync{mirror_name, true});
  else
    site.order("mirror promote --force", client::MirrorPromote{mirror_name, true});
}

}  // namespace sd::sim::protection
