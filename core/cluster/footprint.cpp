#include "core/cluster/footprint.hpp"

#include <algorithm>

#include "core/cluster/perform.hpp"
#include "core/cluster/state.hpp"

namespace sd::cluster {

bool keeps_footprint(const State& state, const Vdi& entry) {
  return entry.footprint_is != FootprintIs::unknown ||
         (entry.objects() > limits::index_entries_per_object && state.level >= disasters_level);
}

void begin_footprint(const State& state, Vdi& entry) {
  if (keeps_footprint(state, entry)) entry.footprint_is = FootprintIs::complete;
}

ObjectRanges possible_objects(const Vdi& entry) {
  ObjectRanges objects;
  if (entry.objects() == 0) return objects;
  const auto end = static_cast<std::uint32_t>(entry.objects() - 1);
  if (entry.footprint_is == FootprintIs::unknown) objects.add(0, end);
  for (const auto& [first, last] : entry.footprint.ranges) objects.add(first, std::min(last, end));
  return objects;
}

Result perform(State& state, std::uint64_t /*index*/, const GrowFootprint& grow) {
  if (state.level < disasters_level) return {Status::not_supported};
  Vdi* entry = entry_of(state, grow.disk);
  if (!entry) return {Status::not_found};
  entry->footprint.add(grow.objects);
  if (grow.completes) entry->footprint_is = FootprintIs::complete;
  return {};
}

}  // namespace sd::cluster
