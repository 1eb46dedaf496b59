#include "core/space/shared_space.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "core/cluster/sources.hpp"

namespace sd::client {

namespace shared_space_detail {

using Objects = std::span<const UsageSurvey::Object>;

Objects objects_in(const UsageSurvey& survey, std::uint32_t vid, std::uint64_t first, std::uint64_t end) {
  const auto at = survey.entries.find(vid);
  if (at == survey.entries.end()) return {};
  const auto place = [&](std::uint64_t index) {
    return std::ranges::partition_point(at->second.objects, [&](const auto& object) { return object.index < index; });
  };
  return {place(first), place(end)};
}

// Of the objects from `first` on, one for each source.
std::uint64_t shared_blocks(const SpaceAccount& account, const VdiEntry& vdi, std::span<const std::uint32_t> chain,
                            std::uint64_t first, std::span<const std::uint32_t> sources) {
  std::map<std::uint32_t, std::size_t> depths;
  for (std::size_t depth = 0; depth < chain.size(); ++depth) depths.emplace(chain[depth], depth);
  struct Open {
    std::size_t source_depth = 0;
    std::uint64_t room = 0;  // blocks that nearer entries have left open
    // If a VDI or snapshot is the source and has no blocks, the object was trimmed, which hides the ancestors' data.
    bool has_data = false;
  };
  std::vector<Open> open(sources.size());
  for (std::size_t i = 0; i < sources.size(); ++i) {
    const auto depth = depths.find(sources[i]);
    if (depth == depths.end()) continue;
    const std::uint64_t bytes = cluster::bytes_in_object(vdi.size, first + i);
    open[i] = {depth->second, (bytes + limits::block_size - 1) / limits::block_size,
               account.lineage.is_hidden(sources[i])};
  }
  std::uint64_t shared = 0;
  for (std::size_t depth = 0; depth < chain.size(); ++depth) {
    const std::uint32_t vid = chain[depth];
    for (const UsageSurvey::Object& object : objects_in(account.survey, vid, first, first + sources.size())) {
      auto& [source_depth, room, has_data] = open[object.index - first];
      has_data = has_data || (depth == source_depth && object.blocks > 0);
      if (depth < source_depth || !has_data) continue;
      const std::uint64_t blocks = std::min<std::uint64_t>(object.blocks, room);
      if (account.lineage.payer(vid) != vdi.vid) shared += blocks;
      room -= blocks;
    }
  }
  return shared;
}

}  // namespace shared_space_detail

std::optional<std::uint64_t> shared_bytes(const SpaceAccount& account, const VdiEntry& vdi,
                                          const SourcesOf& sources_of) {
  constexpr std::size_t max_windows = 64;
  const std::vector<std::uint32_t> chain = account.lineage.chain(vdi.vid);
  if (chain.size() <= 1) return 0;
  const std::uint64_t end = (vdi.size + limits::object_size - 1) / limits::object_size;
  const auto is_foreign = [&](std::uint32_t vid) { return vid != 0 && account.lineage.payer(vid) != vdi.vid; };
  const bool whole_objects = account.survey.whole_objects;
  if (!whole_objects && (!account.survey.has_objects || !account.with_ancestors(vdi))) return std::nullopt;

  std::set<std::uint64_t> windows;  // of max_mapped_objects each, in which something may be shared
  for (std::uint64_t i = 0; whole_objects && i * max_mapped_objects < end; ++i) windows.insert(i);
  for (const std::uint32_t vid : chain)
    if (is_foreign(vid))
      for (const auto& object : shared_space_detail::objects_in(account.survey, vid, 0, end))
        windows.insert(object.index / max_mapped_objects);
  if (windows.size() > max_windows) return std::nullopt;

  std::uint64_t blocks = 0;
  for (const std::uint64_t window : windows) {
    const std::uint64_t first = window * max_mapped_objects;
    const auto sources =
        sources_of(first, static_cast<std::uint32_t>(std::min<std::uint64_t>(end - first, max_mapped_objects)));
    blocks += whole_objects
                  ? static_cast<std::uint64_t>(std::ranges::count_if(sources, is_foreign)) * limits::blocks_per_object
                  : shared_space_detail::shared_blocks(account, vdi, chain, first, sources);
  }
  return std::min(blocks * limits::block_size, vdi.size);
}

}  // namespace sd::client
