#include "runtime/services/objects/body_reader.hpp"

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/services/http/text.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

std::vector<Extent> cut_extents(std::span<const Extent> extents, ByteRange range) {
  std::vector<Extent> cut;
  std::uint64_t at = 0;
  for (const Extent& extent : extents) {
    const std::uint64_t begin = std::max(range.begin, at), end = std::min(range.end, at + extent.size);
    if (begin < end)
      cut.push_back({end - begin, extent.at + begin - at,
                     extent.text.empty() ? "" : extent.text.substr(begin - at, end - begin), extent.stored,
                     extent.remote});
    at += extent.size;
  }
  return cut;
}

BodyReader::BodyReader(ObjectStore& store, std::vector<Extent> extents) : store_(store), extents_(std::move(extents)) {
  for (const Extent& extent : extents_)
    if (extent.stored && !extent.stored->md5.empty()) wanted_of_content_[extent.stored->content] += extent.size;
}

void BodyReader::start_next() {
  Extent& rest = extents_[next_];
  const std::uint64_t size =
      rest.text.empty() ? std::min(rest.size, transfer_size - rest.at % transfer_size) : rest.size;
  const auto transfer = queue_.emplace_back(
      std::make_shared<Transfer>(Transfer{{size, rest.at, std::move(rest.text), rest.stored, rest.remote}}));
  rest.at += size;
  if ((rest.size -= size) == 0) ++next_;
  if (!rest.stored) return;
  const Piece& piece = rest.stored->piece;
  const std::uint64_t block = piece.checksums.empty() ? 1 : checksum_block;
  transfer->begin = transfer->wanted.at / block * block;
  const std::uint64_t end = std::min(piece.size, (rest.at + block - 1) / block * block);
  services::DataVdi* vdi = store_.bodies().vdi_of(piece.slot);
  if (!vdi) throw Unavailable(Status::damaged);
  vdi->read(store::slots_of(piece).first * services::slot_size + transfer->begin,
            static_cast<std::uint32_t>(end - transfer->begin), [transfer](services::Vdi::Data data) {
              transfer->data = std::move(data);
              transfer->finished.notify_all();
            });
}

std::span<const std::byte> BodyReader::verified(const Transfer& transfer) {
  if (!*transfer.data) throw Unavailable(transfer.data->error());
  const StoredPiece& stored = *transfer.wanted.stored;
  const std::span<const std::byte> bytes = (*transfer.data)->bytes();
  const std::string_view checksums = stored.piece.checksums;
  bool intact = true;
  if (!checksums.empty()) {
    Reader expected(checksums.substr(std::min<std::size_t>(checksums.size(), transfer.begin / checksum_block * 4)));
    for (std::size_t at = 0; at < bytes.size(); at += checksum_block)
      intact &= expected.u32() == crc32c(bytes.subspan(at, std::min(checksum_block, bytes.size() - at)));
  } else if (wanted_of_content_[stored.content] == stored.content_size) {
    if (hashed_ == 0) md5_.emplace(Algorithm::md5);
    md5_->update(bytes);
    hashed_ = (hashed_ + bytes.size()) % stored.content_size;
    intact = hashed_ > 0 || to_hex(md5_->finish()) == stored.md5;
  }
  if (!intact) throw Unavailable(Status::damaged, "the body does not match the checksum in its catalog row");
  return bytes.subspan(transfer.wanted.at - transfer.begin, transfer.wanted.size);
}

std::span<const std::byte> BodyReader::next(Fiber& fiber) {
  while (queue_.size() < transfers && next_ < extents_.size()) start_next();
  if (queue_.empty()) return {};
  current_ = std::move(queue_.front());
  queue_.pop_front();
  Extent& wanted = current_->wanted;
  if (wanted.remote)
    wanted.text =
        call::read_range(store_, fiber, wanted.remote->catalog, wanted.remote->object, wanted.at, wanted.size);
  if (!wanted.stored) return std::as_bytes(std::span(wanted.text));
  while (!current_->data) current_->finished.wait(fiber);
  return verified(*current_);
}

}  // namespace sd::http
