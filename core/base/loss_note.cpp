#include "core/base/loss_note.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/ids_codec.hpp"

namespace sd {
namespace note_format {

constexpr std::uint8_t version = 1;
enum class SetForm : std::uint8_t { prefix, bitmap };

constexpr std::size_t remains_header_bytes = 4 + 8 + 1;
constexpr std::size_t list_bytes = 1 + 4 * AwaitedReplicas::max_nodes;
constexpr std::size_t set_bytes = 1 + limits::blocks_per_object / 8;
static_assert(remains_header_bytes + 2 + 9 * sizeof(std::uint64_t) + 2 * list_bytes + 7 * set_bytes <=
              limits::max_object_note);

void put_set(Writer& out, const Blocks& blocks) {
  const auto count = static_cast<std::uint16_t>(blocks.count());
  const bool is_prefix = blocks == blocks_between(0, count);
  out.u8(static_cast<std::uint8_t>(is_prefix ? SetForm::prefix : SetForm::bitmap));
  if (is_prefix) return out.u16(count);
  for (std::size_t at = 0; at < blocks.size(); at += 64) out.u64((blocks >> at & Blocks(UINT64_MAX)).to_ullong());
}

Blocks get_set(Reader& in) {
  if (!in.boolean()) return blocks_between(0, std::min<std::uint32_t>(in.u16(), limits::blocks_per_object));
  Blocks blocks;
  for (std::size_t at = 0; at < blocks.size(); at += 64) blocks |= Blocks(in.u64()) << at;
  return blocks;
}

void put_tags(Writer& out, const std::vector<NodeTag>& tags) {
  const std::size_t count = std::min(tags.size(), AwaitedReplicas::max_nodes);
  out.u8(static_cast<std::uint8_t>(count));
  for (std::size_t i = 0; i < count; ++i) out.u32(tags[i]);
}

std::vector<NodeTag> get_tags(Reader& in) {
  const std::size_t count = in.u8();
  if (count > AwaitedReplicas::max_nodes) in.fail();
  std::vector<NodeTag> tags(in.failed() ? 0 : count);
  for (NodeTag& tag : tags) tag = in.u32();
  return tags;
}

}  // namespace note_format

// A version of the last period was peered from the earlier ones.
bool AwaitedReplicas::vouch_for(NodeTag holder, Version version) const {
  return std::ranges::count(always, holder) > 0 ||
         (version.log_index() >= last_period && std::ranges::count(last, holder) > 0);
}

Version LossNote::version_of(std::uint32_t block) const {
  Version version = base;
  for (const Newer* newer : {&rewritten, &filled})
    if (newer->blocks[block]) version = std::max(version, newer->version);
  return unreadable[block] ? Version{} : version;
}

void LossNote::clear(const Blocks& blocks) {
  for (Blocks* set : {&unreadable, &older, &fillable, &damaged}) *set &= ~blocks;
}

bool LossNote::wants(NodeTag holder, Version version, const LossNote& own) const {
  if (fillable.none() || version == Version{} || version.log_index() >= since) return false;
  return version > base || (version == base && own.since != since && awaited.vouch_for(holder, version));
}

std::string LossNote::encode() const {
  std::string bytes;
  if (empty()) return bytes;
  Writer out(bytes);
  out.u8(note_format::version);
  for (const Blocks* set : {&unreadable, &older, &fillable, &damaged, &pinned}) note_format::put_set(out, *set);
  out.u64(since);
  put(out, base);
  for (const Newer* newer : {&rewritten, &filled}) {
    put(out, newer->version);
    note_format::put_set(out, newer->blocks);
  }
  note_format::put_tags(out, awaited.always);
  note_format::put_tags(out, awaited.last);
  out.u64(awaited.last_period);
  out.boolean(of_entry);
  out.u64(filled_from);
  return bytes;
}

LossNote LossNote::decode(std::string_view bytes) {
  LossNote note;
  if (bytes.empty()) return note;
  Reader in(bytes);
  if (in.u8() != note_format::version) in.fail();
  for (Blocks* set : {&note.unreadable, &note.older, &note.fillable, &note.damaged, &note.pinned})
    *set = note_format::get_set(in);
  note.since = in.u64();
  get(in, note.base);
  for (Newer* newer : {&note.rewritten, &note.filled}) {
    get(in, newer->version);
    newer->blocks = note_format::get_set(in);
  }
  note.awaited.always = note_format::get_tags(in);
  note.awaited.last = note_format::get_tags(in);
  note.awaited.last_period = in.u64();
  note.of_entry = in.boolean();
  note.filled_from = in.u64();
  if (in.complete()) return note;
  note = {};
  note.older.set();
  return note;
}

std::string RemainsNote::encode() const {
  std::string bytes;
  Writer out(bytes);
  out.u32(holder);
  out.u64(since);
  out.boolean(partial);
  return bytes + own.encode();
}

RemainsNote RemainsNote::decode(std::string_view bytes) {
  Reader in(bytes);
  RemainsNote note;
  note.holder = in.u32();
  note.since = in.u64();
  note.partial = in.boolean();
  note.own = LossNote::decode(bytes.substr(std::min(bytes.size(), note_format::remains_header_bytes)));
  return note;
}

}  // namespace sd
