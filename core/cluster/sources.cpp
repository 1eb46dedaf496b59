#include "core/cluster/sources.hpp"

#include <map>
#include <set>

#include "core/cluster/state.hpp"

namespace sd::cluster {

void correct_sources(const State& state, Vid vid, std::uint64_t first, std::span<Vid> sources) {
  const Vdi* disk = state.find(vid);
  if (!disk || disk->deleting || disk->successor != 0) {  // the index does not know what was written to the successor
    std::ranges::fill(sources, vid);
    return;
  }
  std::set<Vid> ancestry;
  std::map<std::uint64_t, const Vdi*> cuts;  // by position in `sources`: the entry that inherits least of the object
  for (const Vdi* each = disk; each; each = state.find(each->parent)) {
    ancestry.insert(each->vid);
    const std::uint64_t index = each->inherited / limits::object_size;
    if (each->parent == 0 || each->inherited % limits::object_size == 0 || each->inherited >= disk->size) continue;
    if (index < first || index - first >= sources.size()) continue;
    const Vid owner = sources[index - first];
    if (owner == 0 || ancestry.contains(owner)) continue;  // a cut above the owner is part of the owner's contents
    const Vdi*& cut = cuts[index - first];
    if (!cut || each->inherited <= cut->inherited) cut = each;
  }
  // An owner outside the ancestry comes from an index that is older or newer than `state`.
  for (const auto& [at, cut] : cuts) sources[at] = ancestry.contains(sources[at]) ? cut->vid : vid;
}

}  // namespace sd::cluster
