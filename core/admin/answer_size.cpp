#include "core/admin/answer_size.hpp"

#include <algorithm>
#include "core/compat/frames.hpp"

namespace sd::client {

std::size_t answer_size(const SdRequest& request, const cluster::State& state) {
  constexpr std::size_t max_inode = max_inline_objects * 4 + 1024;
  if (const auto* read = request.get_if<VdiRead>()) return read->length <= max_io ? read->length : 0;
  if (const auto* read = request.get_if<ReadObj>()) {
    const std::size_t whole = (read->oid & Oid::inode_bit) != 0 ? max_inode : limits::object_size;
    return read->length == 0 ? whole : std::min<std::size_t>(read->length, whole);
  }
  if (const auto* sources = request.get_if<VdiSources>())
    return std::min(sources->count, max_mapped_objects) * sizeof(Vid);
  if (request.is<MirrorDigest, MirrorDigestBlocks, MirrorBlockDigests, MirrorPromote>())
    return limits::object_size;  // what it reads
  if (request.is<MirrorRead>()) return limits::piece_size;
  if (request.is<ReadVdis>()) return (std::size_t{max_vid} + 1) / 8;
  const auto page_of = [&](std::size_t entries) { return 512 * std::min(entries, max_listed_vdis); };
  if (const auto* range = request.get_if<VdiRange>())
    return page_of(std::min<std::size_t>(range->most, state.vdis.size()));
  if (const auto* list = request.get_if<VdiList>(); list && list->name.empty()) {
    if (!list->tag.empty()) return page_of(state.snapshots().size());
    const std::size_t rest_of_entry = list->with_status ? 256 : 128;  // numbers, addresses and pools
    std::size_t bytes = 0, entries = 0;
    for (auto at = state.vdis.lower_bound(list->first_vid); at != state.vdis.end() && entries < max_listed_vdis; ++at) {
      bytes += rest_of_entry + at->second.name.size();
      ++entries;
    }
    return bytes;
  }
  return 0;
}

}  // namespace sd::client
