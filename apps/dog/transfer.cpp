#include "apps/dog/transfer.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "apps/dog/interruption.hpp"
#include "core/base/limits.hpp"

namespace sd::dog {

namespace {
constexpr std::uint64_t object = limits::object_size, block = limits::block_size;
constexpr std::uint32_t mapped_at_once = client::max_mapped_objects;

CommandError file_error(const char* what) {
  return {errno == ENOSPC ? exit_code::full : exit_code::system, fmt::format("{}: {}", what, std::strerror(errno))};
}
}  // namespace

std::uint64_t step(std::uint64_t at, std::uint64_t end) { return std::min(end - at, object - at % object); }

std::vector<Change> changes_of(std::string_view data, std::string_view before, std::size_t block) {
  enum class Kind : std::uint8_t { same, zeros, other };
  const auto kind_at = [&](std::size_t at) {
    const std::string_view now = data.substr(at, block), old = before.substr(std::min(at, before.size()), block);
    if (is_zero(now)) return is_zero(old) ? Kind::same : Kind::zeros;
    return now == old ? Kind::same : Kind::other;
  };
  std::vector<Change> changes;
  for (std::size_t at = 0; at < data.size();) {
    const std::size_t begin = at;
    const Kind kind = kind_at(at);
    do at = std::min(at + block, data.size());
    while (at < data.size() && kind_at(at) == kind);
    if (kind != Kind::same) changes.push_back({begin, at - begin, kind == Kind::zeros});
  }
  return changes;
}

Workers::Workers(const Options& options) {
  for (std::size_t i = 0; i < count; ++i) clients_.push_back(std::make_unique<Client>(options));
}

// --- Reading

Contents::Contents(const Options& options, std::string disk, std::uint64_t size, std::string other,
                   std::uint64_t other_size)
    : disk_(std::move(disk)),
      other_(std::move(other)),
      objects_((size + object - 1) / object),
      other_objects_((other_size + object - 1) / object),
      client_(options) {}

// Behind the end there is nothing.
std::string Contents::sources(const std::string& disk, std::uint64_t objects) {
  const std::uint64_t inside = begin_ >= objects ? 0 : std::min(count_, objects - begin_);
  std::string found;
  if (inside > 0)
    found =
        client_.bytes(client_.call_until_done(client::VdiSources{disk, begin_, static_cast<std::uint32_t>(inside)}));
  if (found.size() != inside * sizeof(Vid))
    throw CommandError(exit_code::system, "the sheep sent a map of another size than was asked for");
  found.resize(count_ * sizeof(Vid));
  return found;
}

void Contents::load(std::uint64_t first) {
  begin_ = first;
  count_ = std::min<std::uint64_t>(objects_ - first, mapped_at_once);
  if (!other_.empty()) {
    own_ = sources(disk_, objects_);
    others_ = sources(other_, other_objects_);
    return;
  }
  bits_ = client_.bytes(client_.call_until_done(client::VdiMap{disk_, begin_, static_cast<std::uint32_t>(count_)}));
  if (bits_.size() != (count_ + 7) / 8)
    throw CommandError(exit_code::system, "the sheep sent a map of another size than was asked for");
}

Contents::Kind Contents::of(std::uint64_t index) {
  if (index >= begin_ + count_) load(index);
  at_ = index - begin_;
  if (other_.empty())
    return (static_cast<unsigned char>(bits_[at_ / 8]) >> (at_ % 8) & 1) != 0 ? Kind::data : Kind::zeros;
  const auto source = std::string_view(own_).substr(at_ * sizeof(Vid), sizeof(Vid));
  if (source == std::string_view(others_).substr(at_ * sizeof(Vid), sizeof(Vid))) return Kind::same;
  return is_zero(source) ? Kind::zeros : Kind::data;
}

bool Contents::other_has() const {
  return !other_.empty() && !is_zero(std::string_view(others_).substr(at_ * sizeof(Vid), sizeof(Vid)));
}

DiskReader::DiskReader(const Options& options, std::string disk, std::uint64_t begin, std::uint64_t end, Baseline since)
    : disk_(std::move(disk)),
      since_(std::move(since)),
      at_(begin),
      end_(end),
      workers_(options),
      contents_(options, disk_, end, since_.disk, since_.size) {}

std::string read_range(Client& client, const std::string& disk, std::uint64_t offset, std::uint64_t length) {
  std::string data =
      client.bytes(client.call_until_done(client::VdiRead{disk, offset, static_cast<std::uint32_t>(length)}));
  if (data.size() != length) throw CommandError(exit_code::system, "the sheep sent fewer bytes than were asked for");
  return data;
}

std::string read_around(Client& client, const std::string& disk, std::uint64_t offset, std::uint64_t length,
                        std::atomic<std::uint64_t>& lost) {
  const auto read_part = [&](std::uint64_t at, std::uint64_t size) -> std::optional<std::string> {
    try {
      return read_range(client, disk, offset + at, size);
    } catch (const IoError&) {
      return std::nullopt;
    }
  };
  if (auto whole = read_part(0, length)) return std::move(*whole);
  std::string data(length, '\0');
  // First coarsely: where nothing can be read at all, the object is gone, and need not be asked about block by block.
  std::vector<std::uint64_t> failed;
  const auto sizes = [&](std::uint64_t at, std::uint64_t grain) {
    return std::min(grain - (offset + at) % grain, length - at);
  };
  std::size_t parts = 0;
  for (std::uint64_t at = 0; at < length; at += sizes(at, limits::chunk_size), ++parts)
    if (const auto part = read_part(at, sizes(at, limits::chunk_size)))
      data.replace(at, part->size(), *part);
    else
      failed.push_back(at);
  for (const std::uint64_t begin : failed) {
    const std::uint64_t end = begin + sizes(begin, limits::chunk_size);
    if (failed.size() == parts && parts > 1) {
      lost += end - begin;
      continue;
    }
    for (std::uint64_t at = begin; at < end; at += sizes(at, block))
      if (const auto part = read_part(at, sizes(at, block)))
        data.replace(at, part->size(), *part);
      else
        lost += sizes(at, block);
  }
  return data;
}

void DiskReader::ask_ahead() {
  using Kind = Contents::Kind;
  while (at_ < end_ && asked_.size() < Workers::count) {
    const Kind kind = contents_.of(at_ / object);
    Piece piece{at_, 0, {}, kind == Kind::same, {}};
    if (kind != Kind::data) {
      do {
        piece.length += step(at_, end_);
        at_ += step(at_, end_);
      } while (at_ < end_ && contents_.of(at_ / object) == kind);
      std::promise<Piece> known;
      known.set_value(std::move(piece));
      asked_.push_back(known.get_future());
      continue;
    }
    piece.length = step(at_, end_);
    const std::uint64_t before = contents_.other_has() ? std::min(since_.size, at_ + piece.length) - at_ : 0;
    at_ += piece.length;
    asked_.push_back(std::async(std::launch::async, [this, piece, before, &client = workers_.next()]() mutable {
      piece.data = lost_ ? read_around(client, disk_, piece.offset, piece.length, *lost_)
                         : read_range(client, disk_, piece.offset, piece.length);
      if (before > 0) piece.before = read_range(client, since_.disk, piece.offset, before);
      return std::move(piece);
    }));
  }
}

std::optional<DiskReader::Piece> DiskReader::next() {
  stop_if_interrupted();
  ask_ahead();
  if (asked_.empty()) return std::nullopt;
  Piece piece = asked_.front().get();
  asked_.pop_front();
  ask_ahead();
  return piece;
}

// --- Writing

DiskWriter::DiskWriter(const Options& options, std::string disk) : disk_(std::move(disk)), workers_(options) {}

void DiskWriter::wait_for_room() {
  stop_if_interrupted();
  if (asked_.size() < Workers::count) return;
  asked_.front().get();
  asked_.pop_front();
}

void DiskWriter::write(std::uint64_t offset, std::string data) {
  if (is_zero(data)) return zeros(offset, data.size());
  wait_for_room();
  asked_.push_back(std::async(std::launch::async, [this, offset, data = std::move(data), &client = workers_.next()] {
    client.call_until_done(client::VdiWrite{disk_, offset, false, {}}, data);
  }));
}

void DiskWriter::zeros(std::uint64_t offset, std::uint64_t length) {
  if (length == 0) return;
  wait_for_room();
  asked_.push_back(std::async(std::launch::async, [this, offset, length, &client = workers_.next()] {
    client.call_until_done(client::VdiDiscard{disk_, offset, length});
  }));
}

void DiskWriter::finish() {
  for (; !asked_.empty(); asked_.pop_front()) asked_.front().get();
  workers_.next().call_until_done(client::VdiFlush{disk_});
}

// --- Files

FileDescriptor::~FileDescriptor() {
  if (fd >= 0) ::close(fd);
}

void write_fully(int fd, std::string_view data) {
  while (!data.empty()) {
    const ssize_t n = ::write(fd, data.data(), data.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) throw file_error("cannot write");
    data.remove_prefix(static_cast<std::size_t>(n));
  }
}

SparseFile::SparseFile(int fd) : fd_(fd) {
  struct stat file{};
  const off_t at = ::lseek(fd, 0, SEEK_CUR);
  const int flags = ::fcntl(fd, F_GETFL);
  keeps_holes_ = ::fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && at >= 0 && at >= file.st_size && flags >= 0 &&
                 (flags & O_APPEND) == 0;
  at_ = keeps_holes_ ? static_cast<std::uint64_t>(at) : 0;
}

void SparseFile::put(std::string_view data) {
  at_ += data.size();
  write_fully(fd_, data);
}

void SparseFile::write(std::string_view data) {
  if (!keeps_holes_) return put(data);
  while (!data.empty()) {
    // Runs of blocks that are all zeros, or that are not.
    std::size_t size = 0;
    const bool hole = is_zero(data.substr(0, block - at_ % block));
    do size = std::min<std::size_t>(data.size(), size == 0 ? block - at_ % block : size + block);
    while (size < data.size() && is_zero(data.substr(size, block)) == hole);
    if (hole)
      zeros(size);
    else
      put(data.substr(0, size));
    data.remove_prefix(size);
  }
}

void SparseFile::zeros(std::uint64_t length) {
  if (keeps_holes_) {
    at_ += length;
    if (::lseek(fd_, static_cast<off_t>(at_), SEEK_SET) < 0) throw file_error("cannot write");
    return;
  }
  static const std::string some(object, '\0');
  for (; length > 0; length -= std::min<std::uint64_t>(length, object))
    put(std::string_view(some).substr(0, std::min<std::uint64_t>(length, object)));
}

void SparseFile::finish() {
  if (keeps_holes_ && ::ftruncate(fd_, static_cast<off_t>(at_)) != 0) throw file_error("cannot write");
}

std::uint64_t skip_hole(int fd, std::uint64_t most) {
  struct stat file{};
  const off_t at = ::lseek(fd, 0, SEEK_CUR);
  if (at < 0 || ::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || at >= file.st_size) return 0;
  off_t data = ::lseek(fd, at, SEEK_DATA);
  if (data < 0 && errno == ENXIO) data = file.st_size;  // nothing but a hole is left
  const std::uint64_t length = data > at ? std::min(static_cast<std::uint64_t>(data - at), most) : 0;
  ::lseek(fd, at + static_cast<off_t>(length), SEEK_SET);
  return length;
}

std::size_t read_fully(int fd, char* to, std::size_t size) {
  std::size_t have = 0;
  while (have < size) {
    const ssize_t n = ::read(fd, to + have, size - have);
    if (n < 0 && errno == EINTR) {
      stop_if_interrupted();
      continue;
    }
    if (n < 0) throw file_error("cannot read");
    if (n == 0) break;
    have += static_cast<std::size_t>(n);
  }
  return have;
}

}  // namespace sd::dog
