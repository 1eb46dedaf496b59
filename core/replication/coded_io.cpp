#include "core/replication/coded_io.hpp"

#include <cstring>

#include "core/base/add_bytes.hpp"
#include "core/base/assert.hpp"
#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/ec/geometry.hpp"
#include "core/replication/object.hpp"

namespace sd::replication::coded {

namespace {

using limits::block_size;
using limits::object_size;

constexpr std::uint32_t down(std::uint32_t value, std::uint32_t unit) { return value / unit * unit; }
constexpr std::uint32_t up(std::uint32_t value, std::uint32_t unit) { return down(value + unit - 1, unit); }

std::uint32_t end_of(const Op& op) { return op.offset + op.length; }

// Who holds the strip, and has not failed this operation; 0: nobody.
NodeId holder_of(const Object& object, std::uint8_t strip, const ActingSet& tried) {
  const auto at = std::ranges::find(object.strips, strip);
  if (at == object.strips.end()) return 0;
  const NodeId member = object.acting[static_cast<std::size_t>(at - object.strips.begin())];
  return member_set::contains(tried, member) || !member_set::contains(object.readers(), member) ? 0 : member;
}

// Of all data strips, or parities in place of what cannot be had. False if there are too few.
bool take_rows(const Object& object, const Op& op, CodedIo& io) {
  io.parts.clear();
  io.decodes = io.whole_rows = true;
  const std::uint8_t size = object.redundancy.size();
  for (std::uint8_t strip = 1; strip <= size && io.parts.size() < object.redundancy.data; ++strip)
    if (const NodeId member = holder_of(object, strip, op.failures.tried); member != 0)
      io.parts.push_back({{strip, io.row_begin, io.row_end - io.row_begin}, member, {}, false});
  return io.parts.size() == object.redundancy.data;
}

// False if a strip cannot be had.
bool take_ranges(const Object& object, const Op& op, const std::vector<ec::StripRange>& ranges, CodedIo& io) {
  for (const ec::StripRange& range : ranges) {
    const NodeId member = holder_of(object, range.strip, op.failures.tried);
    if (member == 0) return false;
    io.parts.push_back({range, member, {}, false});
  }
  return true;
}

// Of every strip that can be had. False if nothing is left to compare.
bool take_all(const Object& object, const Op& op, CodedIo& io) {
  io.whole_rows = true;
  for (std::uint8_t strip = 1; strip <= object.redundancy.size(); ++strip)
    if (const NodeId member = holder_of(object, strip, op.failures.tried); member != 0)
      io.parts.push_back({{strip, io.row_begin, io.row_end - io.row_begin}, member, {}, false});
  return io.parts.size() > object.redundancy.data;
}

void set_rows(const std::vector<ec::StripRange>& ranges, CodedIo& io) {
  io.row_begin = object_size;
  for (const ec::StripRange& range : ranges) {
    io.row_begin = std::min(io.row_begin, down(range.offset, block_size));
    io.row_end = std::max(io.row_end, up(range.end(), block_size));
  }
}

// The bytes of these rows of one data strip, from the parts or made from them; of a new object zeros.
Slice rows_of(const Context& context, const CodedIo& io, std::uint8_t strip) {
  const std::size_t length = io.row_end - io.row_begin;
  for (const auto& part : io.parts)
    if (part.range.strip == strip) return part.bytes;
  std::vector<std::uint8_t> from;
  std::vector<const std::byte*> bytes;
  for (const auto& part : io.parts) {
    from.push_back(part.range.strip);
    bytes.push_back(part.bytes.data());
  }
  SD_SOMETIMES(true, strip_decoded);
  Slice made = context.pool.allocate(length);
  ec::restore(*context.code, from, bytes, strip, length, made.mutable_data());
  return made;
}

// The old bytes of [begin, end) of a data strip.
void copy_old(const Context& context, const CodedIo& io, const ec::StripRange& wanted, std::byte* out) {
  if (io.decodes) {
    const Slice rows = rows_of(context, io, wanted.strip);
    std::memcpy(out, rows.data() + (wanted.offset - io.row_begin), wanted.length);
    return;
  }
  for (const auto& part : io.parts) {
    if (part.range.strip != wanted.strip) continue;
    const std::uint32_t begin = std::max(part.range.offset, wanted.offset);
    const std::uint32_t end = std::min(part.range.end(), wanted.end());
    if (begin < end)
      std::memcpy(out + (begin - wanted.offset), part.bytes.data() + (begin - part.range.offset), end - begin);
  }
}

// What the operation brings of a strip's range; the rest stays as it is.
void copy_new(const ec::Geometry& geometry, const Op& op, const ec::StripRange& range, std::byte* out) {
  geometry.pieces(range, [&](std::uint32_t place, std::uint32_t at, std::uint32_t length) {
    const std::uint32_t begin = std::max(place, op.offset), end = std::min(place + length, end_of(op));
    if (begin >= end) return;
    std::byte* to = out + (at - range.offset) + (begin - place);
    if (op.kind == Op::Kind::zero)
      std::memset(to, 0, end - begin);
    else
      std::memcpy(to, op.payload.front().data() + (begin - op.offset), end - begin);
  });
}

ec::StripRange in_blocks(const ec::StripRange& range) {
  const std::uint32_t begin = down(range.offset, block_size);
  return {range.strip, begin, up(range.end(), block_size) - begin};
}

struct Parities {
  Parities(const Object& object, const CodedIo& io, BufferPool& pool)
      : first(static_cast<std::uint8_t>(object.redundancy.data + 1)) {
    for (std::uint8_t i = 0; i < object.redundancy.parity; ++i)
      slices.push_back(pool.allocate(io.row_end - io.row_begin));
  }
  std::vector<std::byte*> at(std::size_t offset) {
    std::vector<std::byte*> pointers;
    for (Slice& slice : slices) pointers.push_back(slice.mutable_data() + offset);
    return pointers;
  }
  void hand_over(CodedIo& io, bool delta) {
    for (std::size_t i = 0; i < slices.size(); ++i)
      io.fragments[first - 1u + i] = {io.row_begin, io.row_end - io.row_begin, std::move(slices[i]), delta};
  }
  std::uint8_t first;
  std::vector<Slice> slices;
};

void make_changes(const Context& context, const Object& object, Op& op) {
  BufferPool& pool = context.pool;
  CodedIo& io = *op.coded;
  const ec::Geometry geometry(object.redundancy);
  Parities parities(object, io, pool);
  for (Slice& sum : parities.slices) std::memset(sum.mutable_data(), 0, sum.size());
  for (const ec::StripRange& changed : geometry.ranges(op.offset, op.length)) {
    const ec::StripRange range = in_blocks(changed);
    Slice bytes = pool.allocate(range.length), change = pool.allocate(range.length);
    std::byte* old = change.mutable_data();
    std::memset(old, 0, range.length);
    copy_old(context, io, range, old);
    std::memcpy(bytes.mutable_data(), old, range.length);
    copy_new(geometry, op, range, bytes.mutable_data());
    add_bytes(old, bytes.data(), range.length);
    if (!SD_BUG(stale_parity) || holder_of(object, range.strip, {}) != 0)
      context.code->add_change(range.strip - 1u, change.data(), parities.at(range.offset - io.row_begin), range.length);
    io.fragments[range.strip - 1u] = {range.offset, range.length, std::move(bytes), false};
  }
  parities.hand_over(io, true);
}

void make_rows(const Context& context, const Object& object, Op& op) {
  BufferPool& pool = context.pool;
  CodedIo& io = *op.coded;
  const ec::Geometry geometry(object.redundancy);
  const std::uint32_t length = io.row_end - io.row_begin;
  const bool covers_rows = op.length == length * object.redundancy.data;
  std::vector<Slice> rows;
  std::vector<const std::byte*> data;
  for (std::uint8_t strip = 1; strip <= object.redundancy.data; ++strip) {
    const ec::StripRange range{strip, io.row_begin, length};
    Slice& bytes = rows.emplace_back(pool.allocate(length));
    if (!covers_rows) {
      std::memset(bytes.mutable_data(), 0, length);
      copy_old(context, io, range, bytes.mutable_data());
    }
    copy_new(geometry, op, range, bytes.mutable_data());
    data.push_back(bytes.data());
  }
  Parities parities(object, io, pool);
  context.code->encode(data, parities.at(0), length);
  for (const ec::StripRange& changed : geometry.ranges(op.offset, op.length)) {
    const ec::StripRange range = in_blocks(changed);
    io.fragments[range.strip - 1u] = {range.offset, range.length,
                                      rows[range.strip - 1u].part(range.offset - io.row_begin, range.length), false};
  }
  parities.hand_over(io, false);
}

void make_given_row(const Context& context, const Object& object, Op& op) {
  CodedIo& io = *op.coded;
  std::vector<const std::byte*> data;
  for (std::size_t strip = 0; strip < object.redundancy.data; ++strip) {
    if ((op.row_strips >> strip & 1) == 0) continue;
    io.fragments[strip] = {io.row_begin, block_size, op.payload.front().part(strip * block_size, block_size), false};
    data.push_back(io.fragments[strip].bytes.data());
  }
  if (data.size() < object.redundancy.data) return;
  Parities parities(object, io, context.pool);
  context.code->encode(data, parities.at(0), block_size);
  parities.hand_over(io, false);
}

// The same bytes of several strips.
class Row {
 public:
  Row(const Context& context, const CodedIo& io, std::uint32_t offset, std::uint32_t length)
      : code_(*context.code), length_(length) {
    for (const auto& part : io.parts) add(part.range.strip, part.bytes.data() + offset);
  }
  Row without(std::uint8_t strip) const {
    Row others(code_, length_);
    for (std::size_t i = 0; i < strips_.size(); ++i)
      if (strips_[i] != strip) others.add(strips_[i], bytes_[i]);
    return others;
  }
  // From the first of them, as many as are needed.
  void make(std::uint8_t strip, std::byte* out) const {
    const std::size_t data = code_.policy().data;
    ec::restore(code_, std::span(strips_).first(data), std::span(bytes_).first(data), strip, length_, out);
  }
  // All others are what the first ones make.
  bool agrees() const {
    std::vector<std::byte> made(length_);
    for (std::size_t i = code_.policy().data; i < strips_.size(); ++i) {
      make(strips_[i], made.data());
      if (std::memcmp(made.data(), bytes_[i], length_) != 0) return false;
    }
    return true;
  }
  // The one strip without which all others agree; 0: there is none, or it cannot be known.
  std::uint8_t wrong() const {
    if (strips_.size() < code_.policy().data + 2u) return 0;
    for (const std::uint8_t strip : strips_)
      if (without(strip).agrees()) return strip;
    return 0;
  }

 private:
  Row(const ec::Codec& code, std::uint32_t length) : code_(code), length_(length) {}
  void add(std::uint8_t strip, const std::byte* bytes) {
    strips_.push_back(strip);
    bytes_.push_back(bytes);
  }

  const ec::Codec& code_;
  std::uint32_t length_;
  std::vector<std::uint8_t> strips_;
  std::vector<const std::byte*> bytes_;
};

// What is made anew of a strip: from the first block of it that does not fit to the last.
struct Fit {
  Slice rows;
  std::uint32_t begin = 0, end = 0;
};

void tell_misfit(Context& context, const Object& object, const CodedIo& io, std::uint32_t at, std::uint8_t wrong) {
  std::string text = "object " + to_string(object.oid) + ": ";
  text += wrong != 0 ? "strip " + std::to_string(wrong) + " does not match the others" : "its strips do not match";
  text += " at block " + std::to_string((io.row_begin + at) / block_size) + ", although all checksums are valid; ";
  if (wrong != 0)
    text += "it is rebuilt from the others";
  else if (io.parts.size() < object.redundancy.size())
    text += "nothing is changed while a strip is missing";
  else
    text += "the wrong strip cannot be identified: the data strips are kept and the parity is recomputed";
  context.notice(std::move(text));
}

}  // namespace

bool make_fit(Context& context, const Object& object, Op& op) {
  CodedIo& io = *op.coded;
  const std::uint32_t length = io.row_end - io.row_begin;
  op.misfits = {};
  if (Row(context, io, 0, length).agrees()) return false;
  SD_SOMETIMES(true, strips_do_not_fit);
  const bool all_here = io.parts.size() == object.redundancy.size();
  std::vector<Fit> fits(object.redundancy.size());
  for (std::uint32_t at = 0; at < length; at += block_size) {
    const Row row(context, io, at, block_size);
    if (row.agrees()) continue;
    ++op.misfits.found;
    const std::uint8_t wrong = all_here ? row.wrong() : std::uint8_t{0};
    tell_misfit(context, object, io, at, wrong);
    op.misfits.known += wrong != 0;
    for (const auto& part : io.parts) {
      const bool parity = part.range.strip > object.redundancy.data;
      if (!all_here || (wrong != 0 ? part.range.strip != wrong : !parity)) continue;
      Fit& fit = fits[part.range.strip - 1u];
      if (fit.rows.empty()) {
        fit.rows = context.pool.allocate(length);
        std::memcpy(fit.rows.mutable_data(), part.bytes.data(), length);
        fit.begin = at;
      }
      fit.end = at + block_size;
      (wrong != 0 ? row.without(wrong) : row).make(part.range.strip, fit.rows.mutable_data() + at);
    }
  }
  if (!all_here) return false;
  io.fragments.resize(object.redundancy.size());
  for (std::size_t i = 0; i < fits.size(); ++i)
    if (const Fit& fit = fits[i]; !fit.rows.empty())
      io.fragments[i] = {io.row_begin + fit.begin, fit.end - fit.begin, fit.rows.part(fit.begin, fit.end - fit.begin),
                         false};
  return true;
}

std::unique_ptr<CodedIo> plan(const Object& object, const Op& op, bool empty) {
  auto io = std::make_unique<CodedIo>();
  const ec::Geometry geometry(object.redundancy);
  if (op.blocks) {
    io->row_end = geometry.strip_size();
    if (!take_rows(object, op, *io)) return nullptr;
    for (CodedIo::Part& part : io->parts) part.range.length = peer::content_map_bytes;
    return io;
  }
  const std::vector<ec::StripRange> touched = geometry.ranges(op.offset, op.length);
  set_rows(touched, *io);
  io->whole_rows = op.row_strips != 0;
  if (io->whole_rows) return io;
  if (op.kind == Op::Kind::verify) return take_all(object, op, *io) ? std::move(io) : nullptr;
  if (op.kind == Op::Kind::read)
    return take_ranges(object, op, touched, *io) || take_rows(object, op, *io) ? std::move(io) : nullptr;
  const std::uint32_t stripe = geometry.stripe();
  // The object's last stripe may be short.
  const std::uint32_t first_whole = up(op.offset, stripe),
                      end_whole = end_of(op) == object_size ? up(object_size, stripe) : down(end_of(op), stripe);
  io->new_parity = io->whole_rows = first_whole < end_whole;
  if (io->new_parity) {
    io->row_begin = down(op.offset, stripe) / stripe * geometry.unit();
    io->row_end = up(end_of(op), stripe) / stripe * geometry.unit();
  }
  if (op.failures.replaces_parity && !io->new_parity) {
    io->new_parity = io->whole_rows = true;
    return empty || take_rows(object, op, *io) ? std::move(io) : nullptr;
  }
  if (empty) return io;
  std::vector<ec::StripRange> old;
  if (io->new_parity) {
    const std::uint32_t head = down(op.offset, stripe), tail = std::min(up(end_of(op), stripe), object_size);
    old = geometry.ranges(head, op.offset - head);
    for (const ec::StripRange& range : geometry.ranges(end_of(op), tail - end_of(op))) old.push_back(range);
  } else {
    for (const ec::StripRange& range : touched) old.push_back(in_blocks(range));
  }
  return take_ranges(object, op, old, *io) || take_rows(object, op, *io) ? std::move(io) : nullptr;
}

bool conflict(const Op& op, const Op& under_way) {
  const bool reads = op.kind == Op::Kind::read, was_read = under_way.kind == Op::Kind::read;
  if (reads && was_read) return false;
  // It only looks, so far.
  if (reads && !op.coded->whole_rows && under_way.kind == Op::Kind::verify && under_way.coded->fragments.empty())
    return false;
  if ((op.coded->whole_rows || under_way.coded->whole_rows) && !SD_BUG(mixed_rows))
    return op.coded->row_begin < under_way.coded->row_end && under_way.coded->row_begin < op.coded->row_end;
  // The answer to a read that is sent shows what was before, or after.
  if (was_read) return false;
  return down(op.offset, block_size) < up(end_of(under_way), block_size) &&
         down(under_way.offset, block_size) < up(end_of(op), block_size);
}

Payload assemble(const Context& context, const Object& object, const Op& op) {
  const CodedIo& io = *op.coded;
  const ec::Geometry geometry(object.redundancy);
  const std::uint32_t first_unit = op.offset / geometry.unit();
  Payload out((end_of(op) - 1) / geometry.unit() - first_unit + 1);
  for (const ec::StripRange& range : geometry.ranges(op.offset, op.length)) {
    const Slice bytes = rows_of(context, io, range.strip);
    const std::uint32_t base = io.decodes ? io.row_begin : range.offset;
    geometry.pieces(range, [&](std::uint32_t place, std::uint32_t at, std::uint32_t length) {
      out[place / geometry.unit() - first_unit] = bytes.part(at - base, length);
    });
  }
  return out;
}

// A row that none of the parts has allocated is zeros in all strips.
Payload join_maps(const Context& context, const Object& object, const Op& op) {
  constexpr std::uint32_t second_map = limits::blocks_per_object;
  const auto test = [](const CodedIo::Part& part, std::uint32_t bit) {
    return (part.bytes.data()[bit / 8] >> bit % 8 & std::byte{1}) != std::byte{0};
  };
  Slice maps = context.pool.zeros(peer::content_map_bytes);
  const auto set = [&](std::uint32_t bit) { maps.mutable_data()[bit / 8] |= std::byte{1} << bit % 8; };
  const std::vector<CodedIo::Part>& parts = op.coded->parts;
  ec::Layout(ec::policy_of(object.redundancy)).for_each_piece(0, object_size, [&](const ec::StripPiece& unit) {
    const auto own = std::ranges::find_if(parts, [&](const auto& part) { return part.range.strip == unit.strip + 1; });
    for (std::uint32_t at = 0; at < unit.length; at += block_size) {
      const std::uint32_t row = (unit.strip_offset + at) / block_size, block = (unit.range_offset + at) / block_size;
      const auto has_row = [&](const CodedIo::Part& part) { return test(part, row); };
      if (own == parts.end() ? std::ranges::none_of(parts, has_row) : !has_row(*own)) continue;
      set(block);
      if (own == parts.end() ? !SD_BUG(unsure_is_own) : !test(*own, second_map + row)) set(second_map + block);
    }
  });
  return {std::move(maps)};
}

void make_fragments(const Context& context, const Object& object, Op& op) {
  op.coded->fragments.resize(object.redundancy.size());
  if (op.row_strips != 0)
    make_given_row(context, object, op);
  else if (op.coded->new_parity)
    make_rows(context, object, op);
  else
    make_changes(context, object, op);
}

}  // namespace sd::replication::coded
