#include "runtime/backup/transfer.hpp"

#include <algorithm>

#include "core/base/limits.hpp"
#include "runtime/backup/index_survey.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

namespace {
constexpr std::uint64_t block = limits::block_size;
constexpr std::uint32_t mapped_at_once = client::max_mapped_objects;
constexpr unsigned empty_pages_before_survey = 16;  // 4 TiB
}  // namespace

std::vector<Change> changes_of(std::string_view data, std::string_view before, std::size_t grain) {
  enum class Kind : std::uint8_t { same, zeros, other };
  const auto kind_at = [&](std::size_t at) {
    const std::string_view now = data.substr(at, grain), old = before.substr(std::min(at, before.size()), grain);
    if (is_zero(now)) return is_zero(old) ? Kind::same : Kind::zeros;
    return now == old ? Kind::same : Kind::other;
  };
  std::vector<Change> changes;
  for (std::size_t at = 0; at < data.size();) {
    const std::size_t begin = at;
    const Kind kind = kind_at(at);
    do at = std::min(at + grain, data.size());
    while (at < data.size() && kind_at(at) == kind);
    if (kind != Kind::same) changes.push_back({begin, at - begin, kind == Kind::zeros});
  }
  return changes;
}

Workers::Workers(const Context& context) {
  for (std::size_t i = 0; i < count; ++i) clients_.push_back(context.connect());
}

// --- Reading

Contents::Contents(const Context& context, std::string disk, std::uint64_t size)
    : context_(context),
      disk_(std::move(disk)),
      objects_((size + limits::object_size - 1) / limits::object_size),
      client_(context.connect()) {}

void Contents::load(std::uint64_t first) {
  stop_if_interrupted();
  const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(objects_ - first, mapped_at_once));
  bits_ = client_->bytes(client_->call_until_done(client::VdiMap{disk_, first, count}));
  if (bits_.size() != (count + 7) / 8)
    throw CommandError(exit_code::system, "invalid reply from the node: the allocation map has the wrong size");
  begin_ = first;
  end_ = first + count;
  // A survey fails if an ancestor is released meanwhile, so it is retried.
  if (is_zero(bits_) && !index_objects_ && ++empty_pages_ % empty_pages_before_survey == 0)
    index_objects_ = survey_index(context_, *client_, disk_);
}

std::uint64_t Contents::skip_unwritten(std::uint64_t from) const {
  constexpr std::uint64_t entries = limits::index_entries_per_object;
  if (!index_objects_) return from;
  const auto next = index_objects_->lower_bound(static_cast<std::uint32_t>(from / entries));
  return next == index_objects_->end() ? objects_ : std::max(from, *next * entries);
}

std::uint64_t Contents::next_data(std::uint64_t from) {
  for (at_ = std::max(at_, from); at_ < objects_; ++at_) {
    if (at_ >= end_) {
      at_ = skip_unwritten(at_);
      if (at_ >= objects_) break;
      load(at_);
    }
    const std::uint64_t bit = at_ - begin_;
    if ((static_cast<unsigned char>(bits_[bit / 8]) >> (bit % 8) & 1) != 0) return at_;
    if (bit == 0 && is_zero(bits_)) at_ = end_ - 1;
  }
  return none;
}

DiskReader::DiskReader(const Context& context, std::string disk, std::uint64_t begin, std::uint64_t end)
    : disk_(std::move(disk)), at_(begin), end_(end), workers_(context), contents_(context, disk_, end) {}

std::string read_range(VdiClient& client, const std::string& disk, std::uint64_t offset, std::uint64_t length) {
  std::string data =
      client.bytes(client.call_until_done(client::VdiRead{disk, offset, static_cast<std::uint32_t>(length)}));
  if (data.size() != length)
    throw CommandError(exit_code::system, "invalid reply from the node: fewer bytes than requested");
  return data;
}

std::string read_around(VdiClient& client, const std::string& disk, std::uint64_t offset, std::uint64_t length,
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
  while (at_ < end_ && asked_.size() < Workers::count) {
    const std::uint64_t data = contents_.next_data(at_ / limits::object_size);
    Piece piece{at_, step(at_, end_), {}};
    if (data != at_ / limits::object_size) {
      piece.length = (data == Contents::none ? end_ : data * limits::object_size) - at_;
      at_ += piece.length;
      std::promise<Piece> known;
      known.set_value(std::move(piece));
      asked_.push_back(known.get_future());
      continue;
    }
    at_ += piece.length;
    asked_.push_back(std::async(std::launch::async, [this, piece, &client = workers_.next()]() mutable {
      piece.data = lost_ ? read_around(client, disk_, piece.offset, piece.length, *lost_)
                         : read_range(client, disk_, piece.offset, piece.length);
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

DiskWriter::DiskWriter(const Context& context, std::string disk) : disk_(std::move(disk)), workers_(context) {}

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
  run_.flush(workers_.next());
}

}  // namespace sd::backup
