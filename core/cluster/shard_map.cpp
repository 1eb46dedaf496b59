#include "core/cluster/shard_map.hpp"

namespace sd::cluster {

std::optional<ShardIndex> ShardMap::find(std::uint64_t lineage) const {
  if (count_ == 1) return 0;
  const auto at = shards_.find(lineage);
  return at == shards_.end() ? std::nullopt : std::optional(at->second);
}

ShardIndex ShardMap::shard_of(const Vdi& vdi) {
  if (const auto known = find(lineage_of(vdi)); known || here_ != 0) return known.value_or(0);
  const bool below_level = state_.level < shards_level;
  used_below_level_ = used_below_level_ || below_level;
  // A snapshot from below that level does not name its VDI, and may have been served as part of it.
  const bool stays = !next_ || below_level || (used_below_level_ && vdi.frozen != 0 && vdi.frozen_from == 0);
  const Assignment made{lineage_of(vdi), static_cast<ShardIndex>(stays ? 0 : (*next_)++ % count_)};
  add(made);
  on_assigned(made);
  return made.shard;
}

void ShardMap::add(Assignment assignment) {
  if (shards_.size() > 2 * state_.vdis.size()) forget_deleted();
  shards_.emplace(assignment.lineage, assignment.shard);
}

void ShardMap::forget_deleted() {
  std::map<std::uint64_t, ShardIndex> kept;
  for (const auto& [vid, vdi] : state_.vdis)
    if (const auto at = shards_.find(lineage_of(vdi)); at != shards_.end()) kept.insert(*at);
  shards_ = {boost::container::ordered_unique_range, kept.begin(), kept.end()};
}

}  // namespace sd::cluster
