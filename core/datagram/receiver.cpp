#include "core/datagram/receiver.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::datagram {

namespace {
constexpr std::size_t max_kept = 4096;  // pieces: each costs more than its bytes
}

void Receiver::on_data(std::uint64_t number, std::uint64_t offset, std::span<const std::byte> bytes, Sink& sink) {
  owes_answer_ = true;  // of a packet that came before too: the word of it may have been lost
  if (arrived_before(number)) return;
  if (offset > limit() || bytes.size() > limit() - offset) return;  // the sender was told not to
  if (SD_BUG(deliver_again)) offset = std::max(offset, delivered_);
  if (offset <= delivered_ && offset + bytes.size() > delivered_) {
    bytes = bytes.subspan(delivered_ - offset);
    bytes = bytes.subspan(deliver(bytes, sink));
    offset = delivered_;
  }
  const bool early = offset + bytes.size() > delivered_ && !bytes.empty();
  if (early && !SD_BUG(ack_unkept) && !keep(offset, bytes)) return;
  note(number);
  deliver_kept(sink);
}

void Receiver::resume(Sink& sink) {
  const std::uint64_t before = delivered_;
  deliver_kept(sink);
  if (delivered_ != before) owes_answer_ = true;  // there is room again
}

std::size_t Receiver::deliver(std::span<const std::byte> bytes, Sink& sink) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    const std::span<std::byte> buffer = sink.buffer();
    if (buffer.empty()) break;
    const std::size_t n = std::min(buffer.size(), bytes.size() - taken);
    std::memcpy(buffer.data(), bytes.data() + taken, n);
    taken += n;
    delivered_ += n;
    sink.received(n);
  }
  return taken;
}

bool Receiver::keep(std::uint64_t offset, std::span<const std::byte> bytes) {
  const auto at = kept_.find(offset);
  if (at != kept_.end() && at->second.size() >= bytes.size()) return true;
  if (kept_.size() >= max_kept || bytes.size() > window_ - kept_bytes_ || !pool_.has_room(bytes.size())) return false;
  kept_bytes_ += bytes.size();
  if (at != kept_.end()) kept_bytes_ -= at->second.size();
  kept_[offset] = pool_.copy_of(bytes);
  return true;
}

void Receiver::deliver_kept(Sink& sink) {
  while (!kept_.empty() && kept_.begin()->first <= delivered_) {
    const auto& [offset, slice] = *kept_.begin();
    const std::uint64_t end = offset + slice.size();
    if (end > delivered_) deliver(slice.bytes().subspan(delivered_ - offset), sink);
    if (end > delivered_) return;  // the sink takes no more
    kept_bytes_ -= slice.size();
    kept_.erase(kept_.begin());
  }
}

// --- Packets that arrived

bool Receiver::arrived_before(std::uint64_t number) const {
  for (const Range& range : arrived_) {
    if (number > range.last) return false;
    if (number >= range.first) return true;
  }
  return false;
}

void Receiver::note(std::uint64_t number) {
  auto at = arrived_.begin();
  while (at != arrived_.end() && number < at->first) ++at;  // `at` is the first one below the number
  const bool joins_below = at != arrived_.end() && at->last + 1 == number;
  const bool joins_above = at != arrived_.begin() && (at - 1)->first == number + 1;
  if (joins_below && joins_above) {
    (at - 1)->first = at->first;
    arrived_.erase(at);
  } else if (joins_below) {
    at->last = number;
  } else if (joins_above) {
    (at - 1)->first = number;
  } else {
    arrived_.insert(at, {number, number});
    if (arrived_.size() > max_ranges) arrived_.pop_back();  // whoever waits for the word of it sends it again
  }
}

std::string_view Receiver::check_state() const {
  std::size_t bytes = 0;
  for (const auto& [offset, slice] : kept_) bytes += slice.size();
  if (bytes != kept_bytes_) return "what is kept is counted";
  if (kept_bytes_ > window_ || kept_.size() > max_kept) return "only so much is kept";
  if (arrived_.size() > max_ranges) return "only so many ranges are remembered";
  for (std::size_t i = 1; i < arrived_.size(); ++i)
    if (arrived_[i].last + 1 >= arrived_[i - 1].first) return "ranges have gaps between them";
  return {};
}

}  // namespace sd::datagram
