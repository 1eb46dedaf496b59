// The placement says which objects are exposed, and the entry's index, if that is not exposed too, which of them exist.
#include "core/admin/exposure_walk.hpp"

#include <algorithm>
#include <memory>

#include "core/cluster/sources.hpp"
#include "core/health/exposure.hpp"
#include "core/volume/object_map.hpp"

namespace sd::client {
namespace exposure_walks {

constexpr std::uint64_t objects_per_step = 4096;
constexpr std::uint64_t most_sampled = 16 * objects_per_step;  // of one entry; the result is scaled up
constexpr std::size_t objects_per_page = 65536, entries_per_page = 512;

struct Walk {
  ExposureFinder finder;
  bool reads_indexes = false;
  Vid vid = 0;
  std::uint64_t next = 0;   // object of that entry
  std::uint64_t bytes = 0;  // so far
  std::size_t work = 0;
  ExposurePage page = {};
};

void end_entry(const cluster::State& state, const cluster::Vdi& entry, Walk& walk) {
  const std::uint64_t scale = walk.next == 0 ? 1 : (entry.objects() + walk.next - 1) / walk.next;
  std::uint64_t possible = 0;  // bytes
  for (const cluster::ObjectRanges objects = cluster::possible_objects(entry);
       const auto& [first, last] : objects.ranges)
    possible += (std::uint64_t{last} - first + 1) * limits::object_size;
  if (const std::uint64_t bytes = std::min({walk.bytes * scale, entry.size, possible}); bytes > 0)
    walk.page.entries.push_back(describe_exposure(state, entry, bytes));
  walk.vid = entry.vid + 1;
  walk.next = walk.bytes = 0;
}

void go_on(Call& call, const std::shared_ptr<Walk>& walk) {
  const cluster::State& state = call.backend.state();
  for (auto at = state.vdis.lower_bound(walk->vid); at != state.vdis.end(); at = state.vdis.lower_bound(walk->vid)) {
    const cluster::Vdi& entry = at->second;
    if (std::exchange(walk->vid, entry.vid) != entry.vid) walk->next = walk->bytes = 0;
    if (walk->next == 0 && (++walk->work > objects_per_page || walk->page.entries.size() >= entries_per_page)) {
      walk->page.next_vid = entry.vid;
      break;
    }
    const std::uint64_t first = walk->next, end = std::min({entry.objects(), first + objects_per_step, most_sampled});
    if (entry.deleting || (entry.frozen != 0 && entry.owner == 0) || first >= end) {
      end_entry(state, entry, *walk);
      continue;
    }
    std::vector<std::uint64_t> sizes(end - first);  // 0: not exposed
    for (std::uint64_t index = first; index < end; ++index, ++walk->work)
      if (walk->finder.is_exposed(entry, Oid::data(entry.vid, static_cast<std::uint32_t>(index))))
        sizes[index - first] = cluster::bytes_in_object(entry.size, index);
    walk->next = end;
    const bool has_index = entry.successor == 0 && entry.predecessor == 0 && entry.objects() <= most_sampled &&
                           !walk->finder.is_exposed(entry, Oid::index_object(entry.vid, 0));
    if (!walk->reads_indexes || !has_index || std::ranges::max(sizes) == 0) {
      for (const std::uint64_t size : sizes) walk->bytes += size;
      continue;
    }
    Waiting waiting;
    waiting.what = "read the index of VDI " + quoted(entry.name);
    waiting.may_be_gone = true;
    waiting.then = [walk, sizes](Call& next, const Payload& data) {
      const std::vector<Vid> owners = ObjectMap::decode_owners(data);
      for (std::size_t i = 0; i < std::min(owners.size(), sizes.size()); ++i)
        walk->bytes += owners[i] == walk->vid ? sizes[i] : 0;
      go_on(next, walk);
    };
    return call.io({IoRequest::Kind::owners,
                    entry.vid,
                    first * limits::object_size,
                    static_cast<std::uint32_t>(end - first),
                    false,
                    {},
                    entry.hidden},
                   std::move(waiting));
  }
  call.report(walk->page);
}

}  // namespace exposure_walks

void reply_with_exposure(Call& call, const LossPreview& request) {
  ExposureFinder finder(call.backend.state(), {request.nodes.begin(), request.nodes.end()}, call.backend.status().id,
                        [&backend = call.backend](Oid oid) { return backend.holds(oid); });
  exposure_walks::go_on(
      call, std::make_shared<exposure_walks::Walk>(std::move(finder), request.reads_indexes, request.first_vid));
}

}  // namespace sd::client
