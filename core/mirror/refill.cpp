#include "core/mirror/refill.hpp"

#include <algorithm>
#include <bit>

#include "core/base/sim_bug.hpp"

namespace sd::mirror {

static std::uint32_t bit_of(std::uint32_t offset) { return 1u << offset % limits::piece_size / limits::block_size; }

Refill::Refill(const ChangeScan& scan, std::uint64_t ticket, const Work& work)
    : ticket_(ticket),
      work_(work),
      place_(client::place_in(scan.manifest(), work.object)),
      snapshot_(scan.snapshot_name(place_.vdi, false)) {
  for (std::uint32_t offset = 0; offset < work.length; offset += limits::piece_size) {
    pieces_[offset].data.resize(limits::piece_size);
    read(offset, limits::piece_size);
  }
}

std::uint32_t Refill::length_at(std::uint32_t offset, std::uint32_t unit) const {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(unit, work_.length - offset));
}

void Refill::read(std::uint32_t offset, std::uint32_t unit) {
  const client::VdiRead request{snapshot_, place_.index * limits::object_size + offset, length_at(offset, unit)};
  out_.push_back({Step::find_lost, request, work_.object, {}, offset});
}

void Refill::keep(Piece& piece, Step step, std::uint32_t offset, std::string_view bytes) const {
  const std::uint32_t length = length_at(offset, piece.unit);
  const std::string_view data = bytes.substr(0, length);
  if (data.size() != length || bytes.substr(length) != (step == Step::fetch ? client::mirror_digest(data) : "")) return;
  piece.data.replace(offset % limits::piece_size, length, data);
  for (std::uint32_t at = offset; at < offset + length; at += limits::block_size)
    if (step != Step::fetch || !work_.changed().test(at / limits::block_size) || SD_BUG(refill_with_base))
      piece.valid |= bit_of(at);
}

void Refill::on_reply(const Subject& subject, std::string_view bytes) {
  const auto [step, object, offset] = subject;
  const std::uint32_t begin = offset - offset % limits::piece_size;
  Piece& piece = pieces_.at(begin);
  if (step != Step::refill) keep(piece, step, offset, bytes);
  const bool found = (piece.valid & bit_of(offset)) != 0, whole = piece.unit == limits::piece_size;
  if (step == Step::refill || (step == Step::find_lost && found && whole)) {
    const std::uint32_t length = length_at(begin, limits::piece_size);
    complete_ = complete_ && static_cast<std::uint32_t>(std::popcount(piece.valid)) * limits::block_size >= length;
    object_.add(begin, piece.data.substr(0, length));
    pieces_.erase(begin);
  } else if (step == Step::find_lost && !found) {
    const client::MirrorRead request{ticket_, object, offset, length_at(offset, piece.unit)};
    out_.push_back({Step::fetch, request, object, {}, offset});
  } else {
    piece.unit = limits::block_size;
    continue_at(begin, whole ? begin : offset + limits::block_size);
  }
}

void Refill::continue_at(std::uint32_t begin, std::uint32_t offset) {
  const Piece& piece = pieces_.at(begin);
  for (; offset < begin + length_at(begin, limits::piece_size); offset += limits::block_size)
    if ((piece.valid & bit_of(offset)) == 0) return read(offset, limits::block_size);
  const client::MirrorRefill request{snapshot_, place_.index * limits::object_size + begin, piece.valid};
  out_.push_back({Step::refill, request, work_.object, piece.data, begin});
}

std::optional<SparseObject> Refill::take_object() {
  return complete_ ? std::optional(std::move(object_)) : std::nullopt;
}

}  // namespace sd::mirror
