#include "runtime/services/catalog/log.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/base/random.hpp"

namespace sd::catalog {

namespace {

constexpr std::uint32_t log_magic = 0x377f0682, log_version = 3007000;  // magic + 1: big-endian checksums
constexpr std::uint64_t log_header = 32, frame_header = 24, frame_bytes = frame_header + block_size;
constexpr std::uint64_t log_capacity = database_offset - log_offset;
constexpr std::uint64_t allocation_step = 256u << 10, size_step = 1u << 20, longest_piece = 1u << 20;

constexpr std::uint64_t frame_offset(std::uint64_t frame) { return log_header + frame * frame_bytes; }
// A commit also zeroes the header of the next frame, so that recovery finds the end without reading further.
constexpr std::uint64_t log_bytes(std::uint64_t frames) {
  return round_up(frame_offset(frames) + frame_header, block_size);
}

std::uint64_t get_salt(const std::byte* from) { return std::uint64_t{get32(from)} << 32 | get32(from + 4); }
void put_salt(std::byte* to, std::uint64_t salt) {
  put32(to, static_cast<std::uint32_t>(salt >> 32));
  put32(to + 4, static_cast<std::uint32_t>(salt));
}

// Reads ahead, but fails only for the blocks that were asked for.
class LogReader {
 public:
  explicit LogReader(BlockDevice& device) : device_(device) {}

  // Valid until the next call. Offsets must not decrease.
  std::expected<const std::byte*, Status> read(std::uint64_t offset, std::uint64_t size) {
    if (offset + size > begin_ + window_.size()) {
      begin_ = offset / block_size * block_size;
      Status status = reads_ahead_ ? fill(allocation_step) : Status::damaged;
      reads_ahead_ = !is_damage(status);
      if (!reads_ahead_) status = fill(round_up(offset + size, block_size) - begin_);
      if (status != Status::ok) return std::unexpected(is_damage(status) ? Status::damaged : status);
    }
    return &window_[offset - begin_];
  }

 private:
  Status fill(std::uint64_t size) {
    window_.resize(size);
    return device_.read(log_offset + begin_, window_);
  }
  BlockDevice& device_;
  std::vector<std::byte> window_;
  std::uint64_t begin_ = 0;
  bool reads_ahead_ = true;
};

}  // namespace

void Log::add_to(Checksum& sum, const std::byte* bytes, std::size_t size) const {
  const bool swap = big_endian_ != (std::endian::native == std::endian::big);
  std::uint32_t first = sum[0], second = sum[1];
  for (std::size_t i = 0; i < size; i += 8) {
    std::uint32_t words[2];
    std::memcpy(words, bytes + i, 8);
    first += (swap ? std::byteswap(words[0]) : words[0]) + second;
    second += (swap ? std::byteswap(words[1]) : words[1]) + first;
  }
  sum = {first, second};
}

Status Log::recover(const std::optional<FileSizes>& sizes, Pages& pages) {
  sizes_ = sizes.value_or(FileSizes{.log = log_capacity});
  extent_ = sizes_.log;
  Page head;
  const Status status = device_.read(log_offset, head);
  if (status != Status::ok && !is_damage(status)) return status;
  if (status != Status::ok) return sizes_.log == 0 ? Status::ok : Status::damaged;
  if (get_salt(head.data()) == 0) {  // there is no header
    if (!sizes) sizes_.log = extent_ = 0;
    return Status::ok;
  }
  if (sizes_.log == 0) {
    salt_ ^= get_salt(&head[16]);
    if (get32(&head[log_header]) != 0) extent_ = log_capacity;  // an earlier release was deleting the log
    return Status::ok;
  }
  big_endian_ = get32(head.data()) == log_magic + 1;
  add_to(checksum_, head.data(), 24);
  if (checksum_ != Checksum{get32(&head[24]), get32(&head[28])} || get32(&head[8]) != block_size)
    return Status::damaged;
  salt_ = get_salt(&head[16]);
  return read_frames(sizes_.log, pages);
}

Status Log::read_frames(std::uint64_t limit, Pages& pages) {
  LogReader reader(device_);
  Pages uncommitted;
  Checksum sum = checksum_;
  for (std::uint64_t n = 0; frame_offset(n + 1) <= limit; ++n) {
    auto read = reader.read(frame_offset(n), frame_header);
    if (read && (get32(*read) == 0 || get_salt(*read + 8) != salt_)) break;
    if (read) read = reader.read(frame_offset(n), frame_bytes);
    if (!read) return read.error();
    const std::byte* frame = *read;
    add_to(sum, frame, 8);
    add_to(sum, frame + frame_header, block_size);
    if (sum != Checksum{get32(frame + 16), get32(frame + 20)}) break;  // torn by a power loss
    auto& page = uncommitted[get32(frame)] = std::make_unique<Page>();
    std::memcpy(page->data(), frame + frame_header, block_size);
    if (get32(frame + 4) == 0) continue;
    move_pages(uncommitted, pages);
    frames_ = n + 1;
    checksum_ = sum;
    const std::size_t in_tail = frame_offset(frames_) % block_size;
    std::memcpy(tail_.emplace().data(), frame + frame_bytes - in_tail, in_tail);
  }
  return Status::ok;
}

Status Log::record(const FileSizes& sizes) {
  if (sizes_recorded_ && sizes == sizes_) return Status::ok;
  const Status status = write_sizes(device_, sizes);
  unflushed_ = true;
  sizes_recorded_ = status == Status::ok;
  if (sizes_recorded_) sizes_ = sizes;
  return status;
}

Status Log::allocate(std::uint64_t frames) {
  if (log_bytes(frames) > log_capacity) return Status::no_space;
  if (!tail_)
    if (const Status status = restart(); status != Status::ok) return status;
  allocated_ = std::max(allocated_, round_up(frame_offset(frames_), block_size));
  while (allocated_ < log_bytes(frames)) {
    const std::uint64_t end = round_up(allocated_ + 1, allocation_step);
    extent_ = std::max(extent_, end);
    unflushed_ = true;
    if (const Status status = write_zeros(device_, log_offset + allocated_, end - allocated_); status != Status::ok)
      return status;
    allocated_ = end;
  }
  return Status::ok;
}

Status Log::prepare(std::uint64_t pages) {
  if (const Status status = allocate(frames_ + pages); status != Status::ok) return status;
  // Earlier releases ignore the log of a database of size 0.
  return record(
      {.log = std::max(sizes_.log, round_up(allocated_, size_step)), .database = std::max(sizes_.database, size_step)});
}

Status Log::append(const Pages& pages, PageNumber database_pages, bool durable) {
  if (!tail_) return Status::invalid;
  const std::uint64_t begin = frame_offset(frames_) / block_size * block_size, total = frames_ + pages.size();
  std::string buffer(log_bytes(total) - begin, '\0');
  const std::span bytes = std::as_writable_bytes(std::span(buffer));
  std::memcpy(bytes.data(), tail_->data(), block_size);
  Checksum sum = checksum_;
  std::uint64_t n = frames_;
  for (const auto& [number, page] : pages) {
    std::byte* frame = &bytes[frame_offset(n++) - begin];
    put32(frame, number);
    put32(frame + 4, n == total ? database_pages : 0);
    put_salt(frame + 8, salt_);
    add_to(sum, frame, 8);
    add_to(sum, page->data(), block_size);
    put32(frame + 16, sum[0]);
    put32(frame + 20, sum[1]);
    std::memcpy(frame + frame_header, page->data(), block_size);
  }
  std::vector<BlockDevice::Piece> pieces;
  for (std::uint64_t at = 0; at < bytes.size(); at += longest_piece)
    pieces.push_back({log_offset + begin + at, bytes.subspan(at, std::min(longest_piece, bytes.size() - at))});
  unflushed_ = unflushed_ || !durable;
  Status status = unflushed_ ? device_.write(pieces) : device_.write_durably(pieces);
  if (status == Status::no_space) status = resolve_refusal(sum);
  if (status != Status::ok) return status;
  frames_ = total;
  checksum_ = sum;
  std::memcpy(tail_->data(), &bytes[frame_offset(total) / block_size * block_size - begin], block_size);
  return durable ? flush() : Status::ok;
}

// A write that one replica refused may have taken effect on the others, so this looks at what a successor would find.
Status Log::resolve_refusal(const Checksum& attempted) {
  allocated_ = 0;
  Log successor(device_, 0);
  Pages ignored;
  if (device_.flush() != Status::ok || successor.recover(sizes_, ignored) != Status::ok) return Status::unavailable;
  if (successor.frames_ == frames_) return Status::no_space;
  return successor.checksum_ == attempted ? Status::ok : Status::unavailable;
}

Status Log::flush() {
  if (unflushed_ && device_.flush() != Status::ok) return Status::unavailable;
  unflushed_ = false;
  return Status::ok;
}

Status Log::record_database_size(PageNumber database_pages) {
  return record({.log = sizes_.log, .database = round_up(std::uint64_t{database_pages} * block_size, size_step)});
}

// The new header must be durable before any frame is overwritten: a part of the old log, replayed over the
// checkpointed database, would corrupt it.
Status Log::restart() {
  tail_.reset();
  frames_ = 0;
  salt_ = Random(salt_).next();
  big_endian_ = false;
  checksum_ = {};
  Page head{};
  put32(head.data(), log_magic);
  put32(&head[4], log_version);
  put32(&head[8], block_size);
  put_salt(&head[16], salt_);
  add_to(checksum_, head.data(), 24);
  put32(&head[24], checksum_[0]);
  put32(&head[28], checksum_[1]);
  const BlockDevice::Piece piece{log_offset, head};
  const Status status = device_.write_durably({&piece, 1});
  if (status == Status::ok) tail_ = head;
  return status;
}

Status Log::shrink(std::uint64_t frames) {
  if (const Status status = allocate(0); status != Status::ok) return status;
  if (const std::uint64_t kept = round_up(log_bytes(frames), allocation_step); kept < extent_) {
    allocated_ = std::min(allocated_, kept);
    Status status = device_.trim(log_offset + kept, extent_ - kept);
    if (status == Status::ok) status = device_.flush();  // until then block 0 must tell a successor what to trim
    if (status != Status::ok && !is_damage(status)) return status;
    extent_ = kept;
  }
  return record({.database = sizes_.database});
}

}  // namespace sd::catalog
