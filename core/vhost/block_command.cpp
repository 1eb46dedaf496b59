#include "core/vhost/block_command.hpp"

#include "core/base/limits.hpp"

namespace sd::vhost {

namespace {

using Decoded = std::expected<BlockCommand, BlockStatus>;
constexpr std::unexpected invalid_request(BlockStatus::io_error), unknown_request(BlockStatus::unsupported);

template <typename T>
T read_field(const Chain& chain, std::uint64_t offset) {
  T value;
  chain.readable.read(offset, std::as_writable_bytes(std::span(&value, 1)));
  return value;
}

Decoded on_range(BlockCommand::Kind kind, std::uint64_t sector, std::uint64_t length, const Disk& disk) {
  const std::uint64_t sectors = disk.size / limits::sector_size;
  const BlockCommand command{kind, sector * limits::sector_size, length};
  if (length % limits::sector_size != 0 || sector > sectors || length / limits::sector_size > sectors - sector)
    return invalid_request;
  if (command.changes_data() && disk.read_only) return invalid_request;
  return command;
}

Decoded decode_zeroing(const Chain& chain, bool discard, const Disk& disk) {
  const std::uint64_t size = chain.readable.size - sizeof(BlockHeader);
  if (size != sizeof(ZeroRange)) return size > sizeof(ZeroRange) ? unknown_request : invalid_request;
  const auto range = read_field<ZeroRange>(chain, sizeof(BlockHeader));
  if (range.flags > (discard ? 0 : ZeroRange::unmap)) return unknown_request;
  if (range.sectors > max_zero_sectors) return invalid_request;
  return on_range(discard || range.flags != 0 ? BlockCommand::Kind::unmap : BlockCommand::Kind::zero, range.sector,
                  std::uint64_t{range.sectors} * limits::sector_size, disk);
}

}  // namespace

Decoded decode_command(const Chain& chain, const Disk& disk) {
  using Kind = BlockCommand::Kind;
  const auto header = read_field<BlockHeader>(chain, 0);
  const std::uint64_t in = chain.writable.size - sizeof(BlockStatus), out = chain.readable.size - sizeof header;
  switch (header.type) {
    case BlockHeader::read: return out == 0 ? on_range(Kind::read, header.sector, in, disk) : invalid_request;
    case BlockHeader::write: return in == 0 ? on_range(Kind::write, header.sector, out, disk) : invalid_request;
    case BlockHeader::flush: return BlockCommand{Kind::flush};
    case BlockHeader::get_id: return BlockCommand{Kind::get_id};
    case BlockHeader::discard:
    case BlockHeader::write_zeroes: return decode_zeroing(chain, header.type == BlockHeader::discard, disk);
    default: return unknown_request;
  }
}

}  // namespace sd::vhost
