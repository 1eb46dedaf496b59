#include "core/store/file/fresh_writes.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {

constexpr std::uint32_t most_followers = 1024;
constexpr std::uint32_t enough_followers = 64;  // said ahead: until it is durable, writes go through the journal
constexpr std::size_t max_announced = 64;
// An object's writes go one after the other. Smaller ones would leave the device idle, if each waited for it.
constexpr std::uint32_t min_uncached_bytes = 1u << 20;

}  // namespace

bool FreshWrites::is_announced(ObjectKey key) const {
  if (SD_BUG(place_unannounced)) return true;
  return std::ranges::any_of(
      announced_, [&](const Announced& a) { return a.objects.has(key) && a.sequence <= journal_.durable(); });
}

bool FreshWrites::may_write(const Object& o, const Op& op) const {
  if (context_.has_extents()) return false;
  if (op.length < context_.options.min_placed_bytes || op.offset % block_size != 0 || op.length % block_size != 0)
    return false;
  if (o.meta.any_allocated(op.offset / block_size, op.length / block_size)) return false;
  if (journal_.too_much_placed(object_file(o.key))) return false;
  const bool nothing_to_replay = o.hole_sequence < journal_.tail_sequence() && journal_.tail_is_checkpointed();
  if (!nothing_to_replay && !SD_BUG(place_under_replay)) return false;
  if (o.frozen.removed || o.current_removed) return false;
  return o.entry->meta_file || (is_announced(o.key) && (o.exists || !checkpoint_waits_));
}

void FreshWrites::write(Object& o, const Op& op, bool others_wait) {
  if (!o.exists) begun_.push_back(&o);
  DiskOp write{DiskOp::Kind::write, object_file(o.key), make_tag(Tag::place, o.id), op.offset, op.length, {}};
  write.slices.push_back(aligned_for_disk(op.data, context_.pool));
  write.uncached = op.uncached && others_wait && op.length >= min_uncached_bytes;
  placer_.start(o, std::move(write));
}

Slice FreshWrites::checksums(const Op& op) const {
  std::string text;
  Writer w(text);
  for (std::size_t at = 0; at < op.length; at += block_size) w.u32(crc32c(op.data.bytes().subspan(at, block_size)));
  text.resize(block_size);
  return context_.pool.copy_of(std::as_bytes(std::span(text)));
}

std::uint16_t FreshWrites::announce(ObjectKey key) {
  if (context_.has_extents()) return 0;
  const ObjectKey ahead{Oid{key.oid.value + enough_followers}, key.strip};
  if (std::ranges::any_of(announced_, [&](const Announced& a) { return a.objects.has(ahead); })) return 0;
  std::uint32_t count = 0;
  while (count < most_followers && !cache_.find({Oid{key.oid.value + count + 1}, key.strip})) ++count;
  if (count == 0) return 0;
  if (announced_.size() == max_announced) announced_.erase(announced_.begin());
  announced_.push_back({{key, count}, journal_.next_sequence()});
  journal_.sync_soon();
  return static_cast<std::uint16_t>(count);
}

bool FreshWrites::ready_for_checkpoint() {
  std::erase_if(begun_, [](const Object* o) { return !o->queue.busy; });
  checkpoint_waits_ = !begun_.empty();
  return begun_.empty();
}

void FreshWrites::checkpoint_begins() {
  announced_.clear();
  checkpoint_waits_ = false;
}

}  // namespace sd::store_detail
