// Calls of a store become data.
#include <algorithm>

#include "core/base/assert.hpp"
#include "core/store/store.hpp"

namespace sd {

using Kind = StoreCall::Kind;

void StoreCalls::write(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version prev,
                       std::uint32_t offset, Slice data, StoreEffects& effects, Origin origin, bool uncached,
                       bool trims) {
  StoreCall made{Kind::write, ticket, key, version, prev, offset};
  made.uncached = uncached;
  made.trims = trims;
  made.length = static_cast<std::uint32_t>(std::min<std::size_t>(data.size(), UINT32_MAX));
  made.data = std::move(data);
  made.origin = origin;
  call(now, std::move(made), effects);
}

void StoreCalls::lose(Time now, std::uint64_t ticket, ObjectKey key, Version version, std::uint32_t blocks,
                      StoreEffects& effects) {
  StoreCall made{Kind::write, ticket, key, version};
  made.mask = static_cast<std::uint16_t>(1 + limits::blocks_per_object - blocks);
  call(now, std::move(made), effects);
}

void StoreCalls::zero(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version prev,
                      std::uint32_t offset, std::uint32_t length, StoreEffects& effects, Origin origin, bool trims) {
  StoreCall made{Kind::zero, ticket, key, version, prev, offset, length};
  made.trims = trims;
  made.origin = origin;
  call(now, std::move(made), effects);
}

void StoreCalls::prepare(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version prev, Prepare mode,
                         std::uint32_t offset, std::uint32_t length, Slice data, StoreEffects& effects, Origin origin,
                         bool trims) {
  StoreCall made{Kind::prepare, ticket, key, version, prev, offset, length};
  made.trims = trims;
  made.data = std::move(data);
  made.origin = origin;
  made.mode = mode;
  call(now, std::move(made), effects);
}

void StoreCalls::settle(Time now, std::uint64_t ticket, ObjectKey key, Version to, bool drop_newer,
                        StoreEffects& effects) {
  StoreCall made{Kind::settle, ticket, key, to};
  made.mask = drop_newer;
  call(now, std::move(made), effects);
}

void StoreCalls::drop_pending(Time now, std::uint64_t ticket, ObjectKey key, Version above, std::uint64_t generation,
                              StoreEffects& effects) {
  call(now, {Kind::drop, ticket, key, above, {generation, 0}}, effects);
}

void StoreCalls::remove(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects,
                        std::optional<Version> up_to) {
  StoreCall made{Kind::remove, ticket, key, up_to.value_or(Version{})};
  made.mask = up_to.has_value();
  call(now, std::move(made), effects);
}

void StoreCalls::flush(Time now, std::uint64_t ticket, StoreEffects& effects) {
  call(now, {Kind::flush, ticket}, effects);
}

void StoreCalls::read(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t offset, std::uint32_t length,
                      StoreEffects& effects) {
  call(now, {Kind::read, ticket, key, {}, {}, offset, length}, effects);
}

void StoreCalls::query(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects) {
  call(now, {Kind::query, ticket, key}, effects);
}

void StoreCalls::map(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects) {
  call(now, {Kind::map, ticket, key}, effects);
}

void StoreCalls::chunks_since(Time now, std::uint64_t ticket, ObjectKey key, Version since, StoreEffects& effects) {
  call(now, {Kind::chunks_since, ticket, key, since}, effects);
}

void StoreCalls::begin_copy(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects) {
  StoreCall begin{Kind::begin_sync, ticket, key};
  begin.mask = 1;
  call(now, std::move(begin), effects);
}

void StoreCalls::begin_sync(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects, Version initial) {
  call(now, {Kind::begin_sync, ticket, key, initial}, effects);
}

void StoreCalls::put_chunk(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t chunk, Version version,
                           std::uint16_t allocated, Slice data, StoreEffects& effects, LostBlocks lost) {
  SD_ASSERT((lost.mask & allocated) == 0, "a lost block is not among those that are there");
  StoreCall made{Kind::put_chunk, ticket, key, version, {}, chunk};
  made.mask = allocated;
  made.data = std::move(data);
  made.lost = lost.mask;
  for (unsigned i = 0; i < lost.crc.size(); ++i)
    if (lost.mask >> i & 1) made.lost_crcs.push_back(lost.crc[i]);
  call(now, std::move(made), effects);
}

void StoreCalls::end_sync(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version base,
                          StoreEffects& effects, RecentWrites recent, std::string note) {
  StoreCall made{Kind::end_sync, ticket, key, version, base};
  made.recent = std::move(recent);
  made.note = std::move(note);
  call(now, std::move(made), effects);
}

void StoreCalls::read_chunk(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t chunk, StoreEffects& effects) {
  call(now, {Kind::read_chunk, ticket, key, {}, {}, chunk}, effects);
}

void StoreCalls::repair(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t block, Slice data,
                        StoreEffects& effects) {
  StoreCall made{Kind::repair, ticket, key, {}, {}, block};
  made.data = std::move(data);
  call(now, std::move(made), effects);
}

}  // namespace sd
