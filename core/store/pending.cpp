#include "core/store/pending.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

using limits::block_size;

void PendingUpdates::add(Object& o, const journal::Record& record, const journal::Point& before,
                         std::span<const std::uint32_t> crcs, std::span<const Slice> slices) {
  auto update = std::ranges::find(o.pending, record.version, &PendingUpdate::version);
  if (update == o.pending.end()) {
    if (o.pending.empty()) objects_.push_back(&o);
    o.pending.push_back({record.version, record.prev, record.origin, before, {}});
    ++updates_;
    update = o.pending.end() - 1;
  } else if (update->before.through != before.through) {
    discount_parts(*update);
    update->parts.clear();
    update->before = before;
  }
  PendingPart& part = update->parts.emplace_back();
  part.record = record;
  part.crcs.assign(crcs.begin(), crcs.end());
  for (const Slice& slice : slices)
    if (!slice.empty()) part.slices.push_back(slice);
  ++total_.records;
  total_.blocks += crcs.size();
}

void PendingUpdates::carried(const journal::Point& before) {
  for (Object* o : objects_)
    for (PendingUpdate& update : o->pending) update.before = before;
}

journal::Point PendingUpdates::oldest() const {
  journal::Point point{UINT64_MAX, 0, 0};
  for (const Object* o : objects_)
    for (const PendingUpdate& update : o->pending)
      if (update.before.through < point.through) point = update.before;
  return point;
}

void PendingUpdates::discount_parts(const PendingUpdate& update) {
  total_.records -= update.parts.size();
  for (const PendingPart& part : update.parts) {
    total_.blocks -= part.crcs.size();
    if (part.record.direct) context_.layout->forget_pending(part.direct_data());
  }
}

void PendingUpdates::leave(Object& o) {
  if (!o.pending.empty()) return;
  const auto at = std::ranges::find(objects_, &o);
  if (at == objects_.end()) return;
  *at = objects_.back();
  objects_.pop_back();
}

void PendingUpdates::forget(Object& o, Version to) {
  if (o.pending.empty()) return;
  const auto end = std::ranges::find_if(o.pending, [&](const PendingUpdate& u) { return u.version > to; });
  for (auto u = o.pending.begin(); u != end; ++u) discount_parts(*u);
  updates_ -= static_cast<std::uint64_t>(end - o.pending.begin());
  o.pending.erase(o.pending.begin(), end);
  leave(o);
}

void PendingUpdates::forget_above(Object& o, Version to) {
  while (!o.pending.empty() && o.pending.back().version > to) {
    discount_parts(o.pending.back());
    --updates_;
    o.pending.pop_back();
  }
  leave(o);
}

void PendingUpdates::forget_all(Object& o) {
  if (!o.pending.empty()) forget(o, o.pending.back().version);
}

bool PendingUpdates::has_room(std::size_t records, std::size_t blocks) const {
  const StoreOptions& options = context_.options;
  const std::uint64_t most = std::min(options.max_pending_bytes, options.max_dirty_bytes / 2);
  return (total_.records + records + total_.blocks + blocks) * block_size <= most;
}

std::uint64_t PendingUpdates::carry_bytes(std::size_t records, std::size_t blocks) const {
  const std::uint64_t all_records = total_.records + records;
  const std::uint64_t all_blocks = total_.blocks + blocks;
  return all_records == 0 ? 0 : journal::header_bytes_for(all_records, all_blocks) + all_blocks * block_size;
}

std::vector<std::pair<Oid, Version>> PendingUpdates::name_some() {
  constexpr std::size_t most = 16;
  std::vector<std::pair<Oid, Version>> some;
  while (some.size() < std::min(most, objects_.size())) {
    const Object& o = *objects_[named_++ % objects_.size()];
    some.emplace_back(o.key.oid, o.pending.front().version);
  }
  return some;
}

void PendingUpdates::list(const StoreCall& call) {
  context_.finish(call.ticket, Status::ok);
  for (const Object* o : objects_)
    if (o->key.oid.vid() == call.key.oid.vid() && o->key.oid >= call.key.oid)
      context_.fx->done.back().listed.push_back({o->key, {}, false});
}

std::string_view PendingUpdates::check_state() const {
  if (!has_room(0, 0)) return "only so much is pending";
  if (objects_.size() > updates_) return "an object with pending updates has one";
  std::uint64_t updates = 0;
  for (const Object* o : objects_) {
    updates += o->pending.size();
    if (o->pending.empty()) return "an object with pending updates has one";
    if (o->pending.size() > context_.options.max_pending) return "only so many updates of an object are pending";
    if (o->exists && o->meta.incomplete) return "nothing is pending of an object that is incomplete";
    if (!is_chain(*o)) return "pending updates follow what is settled, and one another";
  }
  if (updates != updates_) return "pending updates are counted";
  return {};
}

bool is_chain(const Object& o) {
  Version at = o.meta.version;
  for (const PendingUpdate& update : o.pending) {
    if (update.prev != at || update.version <= at) return false;
    at = update.version;
  }
  return true;
}

const PendingPart* newest_part(const Object& o, std::uint32_t block) {
  for (auto update = o.pending.rbegin(); update != o.pending.rend(); ++update)
    for (const PendingPart& part : update->parts)
      if (part.has(block)) return &part;
  return nullptr;
}

Slice block_of(const PendingPart& part, std::uint32_t block) {
  std::size_t at = std::size_t{block - part.record.first} * block_size;
  for (const Slice& slice : part.slices) {
    if (at < slice.size()) return slice.part(at, block_size);
    at -= slice.size();
  }
  SD_ASSERT(false, "a part that writes has its blocks");
  return {};
}

Version newest_version(const Object& o) { return o.pending.empty() ? o.meta.version : o.pending.back().version; }

std::string newest_note(const Object& o) {
  for (auto update = o.pending.rbegin(); update != o.pending.rend(); ++update)
    if (const PendingPart& last = update->parts.back(); last.record.kind == journal::Kind::note)
      return journal::decode_note(last.slices[0]);
  return o.meta.note;
}

bool newest_is_allocated(const Object& o, std::uint32_t block) {
  const PendingPart* part = newest_part(o, block);
  return part ? part->record.kind == journal::Kind::write : o.meta.is_allocated(block);
}

void describe_newest(const Object& o, StoreDone& done) {
  BlockMap allocated = o.meta.allocated;
  auto crcs = o.meta.block_crc;
  for (const PendingUpdate& update : o.pending) {
    done.pending.push_back({update.version, update.origin});
    for (const PendingPart& part : update.parts) {
      const journal::Record& record = part.record;
      const bool writes = record.kind == journal::Kind::write;
      set_blocks(allocated, record.first, record.count, writes);
      for (std::uint32_t i = 0; writes && i < record.count; ++i)
        crcs[record.first + i] = record.direct ? part.direct_data().checksum(i) : part.crcs[i];
    }
  }
  BlockMap not_zero = allocated;
  const std::uint32_t of_zeros = crc32c_of_zero_block();
  for (std::uint32_t block = 0; block < crcs.size(); ++block)
    if (crcs[block] == of_zeros || crcs[block] == LostBlocks::unknown_crc) set_blocks(not_zero, block, 1, false);
  done.contents.assign(allocated.begin(), allocated.end());
  done.contents.insert(done.contents.end(), not_zero.begin(), not_zero.end());
}

bool is_pending(const Object& o, Version version) {
  return std::ranges::find(o.pending, version, &PendingUpdate::version) != o.pending.end();
}

}  // namespace sd::store_detail
