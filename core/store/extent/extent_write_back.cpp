#include "core/store/extent/extent_write_back.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

void ExtentWriteBack::add(Object& o) {
  ++not_ready_;
  for (const Overlay::Extent& part : o.frozen.overlay.extents())
    for (std::uint32_t at = 0; !part.is_hole() && at < part.count;) {
      const extent::Range range = o.extents.map.find(part.first + at, part.count - at);
      if (range.first != extent::no_address) {
        pieces_.push_back({range.first, part.data.part(std::size_t{at} * block_size, range.count * block_size), &o});
        ++o.frozen.ops;
      }
      at += static_cast<std::uint32_t>(range.count);
    }
}

void ExtentWriteBack::ready() {
  if (--not_ready_ > 0) return;
  std::ranges::sort(pieces_, {}, &Piece::address);
  bytes_at_start_ = changes_.current_bytes();
  start_writes();
}

bool ExtentWriteBack::is_outrun(std::uint64_t journal_capacity) const {
  if (started_ == pieces_.size() || in_flight_ == 0) return false;
  // Two rounds are in memory at once. A checkpoint is due at half of the journal, and ends within two rounds.
  const std::uint64_t next_round = std::min(context_.options.max_dirty_bytes / 3, journal_capacity / 6);
  const std::uint64_t burst = next_round / 8;
  return changes_.current_bytes() > bytes_at_start_ + burst + (next_round - burst) * started_ / pieces_.size();
}

void ExtentWriteBack::start_writes() {
  for (; started_ < pieces_.size() && in_flight_ < context_.options.max_apply_ops; ++in_flight_) {
    const std::size_t first = started_;
    DiskOp op{DiskOp::Kind::write, extent_file, 0, area_.data_offset(pieces_[first].address), 0, {}};
    for (; started_ < pieces_.size() && op.length < max_write_slices * block_size; ++started_) {
      Piece& piece = pieces_[started_];
      if (area_.data_offset(piece.address) != op.offset + op.length) break;
      if (!SD_BUG(extent_stale_cache)) read_cache_.update(piece.address, piece.data.bytes());
      op.length += static_cast<std::uint32_t>(piece.data.size());
      op.slices.push_back(std::move(piece.data));
    }
    op.tag = make_tag(Tag::apply, first, started_ - first);
    context_.disk(std::move(op));
  }
  if (in_flight_ > 0) return;
  pieces_.clear();
  started_ = 0;
}

void ExtentWriteBack::on_written(std::uint32_t first, std::uint32_t count, const DiskDone& done, WriteBack& round) {
  --in_flight_;
  for (const Piece& piece : std::span(pieces_).subspan(first, count)) round.on_apply(*piece.object, done);
  if (!context_.failed()) start_writes();
}

}  // namespace sd::store_detail
