#include "proptests/services/volume.hpp"

#include <algorithm>
#include <cstring>

namespace sd::servicesim {

namespace {

Image::Bytes skip(const Image::Bytes& bytes, std::uint64_t count) {
  return bytes ? Image::Bytes(bytes, bytes.get() + count) : nullptr;
}
std::uint64_t block_begin(std::uint64_t offset) { return offset / Volume::block * Volume::block; }
std::uint64_t block_end(std::uint64_t offset) { return block_begin(offset + Volume::block - 1); }

void change_image(Image& image, const Volume::Change& change) {
  change.trim ? image.erase(change.begin, change.end) : image.put(change.begin, change.end, change.bytes);
}

}  // namespace

void Image::split(std::uint64_t at) {
  const auto found = ranges_.upper_bound(at);
  if (found == ranges_.end() || found->second.begin >= at) return;
  Range& range = found->second;
  ranges_.emplace_hint(found, at, range);
  range = {at, skip(range.bytes, at - range.begin)};
}

void Image::erase(std::uint64_t begin, std::uint64_t end) {
  if (begin >= end) return;
  split(begin);
  split(end);
  ranges_.erase(ranges_.upper_bound(begin), ranges_.upper_bound(end));
}

void Image::put(std::uint64_t begin, std::uint64_t end, Bytes bytes) {
  erase(begin, end);
  if (begin < end) ranges_.emplace(end, Range{begin, std::move(bytes)});
}

void Image::read(std::uint64_t begin, std::span<std::byte> to) const {
  if (to.empty()) return;
  std::memset(to.data(), 0, to.size());
  const std::uint64_t end = begin + to.size();
  for (auto at = ranges_.upper_bound(begin); at != ranges_.end() && at->second.begin < end; ++at) {
    const Range& range = at->second;
    const std::uint64_t from = std::max(begin, range.begin), count = std::min(end, at->first) - from;
    if (range.bytes) std::memcpy(to.data() + (from - begin), range.bytes.get() + (from - range.begin), count);
  }
}

std::uint64_t Image::stored(std::uint64_t begin, std::uint64_t end) const {
  std::uint64_t sum = 0;
  for (auto at = ranges_.upper_bound(begin); at != ranges_.end() && at->second.begin < end; ++at)
    sum += std::min(end, at->first) - std::max(begin, at->second.begin);
  return sum;
}

std::optional<std::uint64_t> Image::random_offset(Scheduler& sim) const {
  if (ranges_.empty()) return std::nullopt;
  const auto& [end, range] = sim.pick(ranges_);
  return range.begin + sim.below(end - range.begin);
}

Volume::Change Volume::Change::write(std::uint64_t offset, std::span<const std::byte> data, bool durably) {
  Change change{.begin = offset, .end = offset + data.size(), .durable = durably};
  if (data.empty() || (data[0] == std::byte{0} && std::memcmp(data.data(), data.data() + 1, data.size() - 1) == 0))
    return change;
  const auto copy = std::make_shared<std::string>(reinterpret_cast<const char*>(data.data()), data.size());
  change.bytes = Image::Bytes(copy, copy->data());
  return change;
}

Volume::Change Volume::Change::part(std::uint64_t from, std::uint64_t to) const {
  return {from, std::min(to, end), skip(bytes, from - begin), trim, durable};
}

Status Volume::read(std::uint64_t offset, std::span<std::byte> to) const {
  if (offset + to.size() > size_) return Status::invalid;
  if (damaged.lower_bound(block_begin(offset)) != damaged.lower_bound(offset + to.size())) return Status::io_error;
  current_.read(offset, to);
  return Status::ok;
}

Status Volume::apply(const Change& change, bool full) {
  if (change.end > size_) return Status::invalid;
  if (change.trim) return apply_part(change, full);
  Status result = Status::ok;
  for (std::uint64_t at = change.begin; at < change.end;) {
    const Change part = change.part(at, (at / object + 1) * object);
    if (const Status status = apply_part(part, full); status != Status::ok) result = status;
    at = part.end;
  }
  return result;
}

Status Volume::apply_part(const Change& change, bool full) {
  const std::uint64_t begin = block_begin(change.begin), end = block_end(change.end);
  for (const std::uint64_t edge : {change.begin, change.end})
    if (edge % block != 0 && damaged.contains(block_begin(edge))) return Status::io_error;
  if (!change.trim && owned_.stored(begin, end) < end - begin) {
    if (full) return Status::no_space;
    owned_.put(begin, end, nullptr);
  }
  damaged.erase(damaged.lower_bound(begin), damaged.lower_bound(end));
  change_image(current_, change);
  if (change.trim)
    owned_.erase(current_.stored(begin, begin + block) > 0 ? begin + block : begin,
                 current_.stored(end - block, end) > 0 ? end - block : end);
  unflushed_.push_back(change);
  if (change.durable && unflushed_.size() == 1) flush(changes());
  return Status::ok;
}

void Volume::flush(std::uint64_t count) {
  for (; flushed_ < count; ++flushed_) {
    change_image(durable_, unflushed_.front());
    unflushed_.pop_front();
  }
}

void Volume::cut_power(Scheduler& sim) {
  flushed_ = changes();
  std::vector<Change> lost;
  for (const Change& change : std::exchange(unflushed_, {})) {
    const bool torn = sim.one_in(3);
    for (std::uint64_t at = change.begin; at < change.end;) {
      const std::uint64_t end = torn ? ((at + sim.below(change.end - at)) / sector + 1) * sector : change.end;
      const Change part = change.part(at, end);
      change.durable || sim.one_in(2) ? change_image(durable_, part) : lost.push_back(part);
      at = part.end;
    }
  }
  current_ = durable_;
  for (const Change& change : lost) {
    sim.reach(change.trim ? "lost trim" : "lost write");
    const std::uint64_t begin = block_begin(change.begin), end = block_end(change.end);
    if (current_.stored(begin, end) == 0) owned_.erase(begin, end);
  }
}

Volume Volume::snapshot() {
  flush(changes());
  owned_ = {};
  return Volume(size_, current_);
}

}  // namespace sd::servicesim
