#include "core/store/write_back_pacer.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/store/context.hpp"

namespace sd::store_detail {

namespace {

constexpr std::size_t portion_bytes = 64u << 10;

// If write-back falls behind, it takes more of the drive. That also slows the writers (core/qos/window.hpp).
std::size_t portions_in_flight(std::uint64_t backlog_percent) {
  return backlog_percent < 70 ? 3 : backlog_percent < 95 ? 6 : 32;
}

// Of an operation or its result.
constexpr auto is_write_back = [](const auto& op) {
  return kind_of_tag(op.tag) == Tag::apply || (kind_of_tag(op.tag) == Tag::job && op.kind == DiskOp::Kind::sync);
};

bool exceeds_portion(const DiskOp& op) {
  std::size_t bytes = 0;
  return std::ranges::any_of(op.slices, [&](const Slice& slice) { return (bytes += slice.size()) > portion_bytes; });
}

DiskOp split_off_portion(DiskOp& rest) {
  DiskOp portion{rest.kind, rest.file, rest.tag, rest.offset, 0, {}, rest.uncached};
  auto next = rest.slices.begin();
  while (portion.length < portion_bytes) {
    const std::size_t taken = std::min(next->size(), portion_bytes - portion.length);
    portion.slices.push_back(next->part(0, taken));
    portion.length += static_cast<std::uint32_t>(taken);
    if (taken == next->size())
      ++next;
    else
      *next = next->from(taken);
  }
  rest.slices.erase(rest.slices.begin(), next);
  rest.offset += portion.length;
  rest.length -= std::min(rest.length, portion.length);
  return portion;
}

}  // namespace

void WriteBackPacer::take(Time now, std::vector<DiskOp>& ops, std::size_t first) {
  const auto fresh = ops.begin() + static_cast<std::ptrdiff_t>(first);
  const auto count = std::count_if(fresh, ops.end(), is_write_back);
  if (count > 0 && now < shared_until_ && !SD_BUG(share_in_arrival_order)) {
    const auto taken = std::stable_partition(fresh, ops.end(), [](const DiskOp& op) { return !is_write_back(op); });
    std::move(taken, ops.end(), std::back_inserter(held_));
    ops.erase(taken, ops.end());
  } else {
    in_flight_ += static_cast<std::size_t>(count);
  }
}

void WriteBackPacer::release(Time now, std::uint64_t backlog_percent, std::vector<DiskOp>& ops) {
  const bool paces = now < shared_until_;
  for (; !held_.empty() && (!paces || in_flight_ < portions_in_flight(backlog_percent)); ++in_flight_) {
    DiskOp& next = held_.front();
    if (paces && exceeds_portion(next)) {
      ++splits_[next.tag].extra;
      ops.push_back(split_off_portion(next));
    } else {
      ops.push_back(std::move(next));
      held_.pop_front();
    }
  }
}

bool WriteBackPacer::on_done(DiskDone& done) {
  if (!is_write_back(done)) return true;
  --in_flight_;
  const auto found = splits_.find(done.tag);
  if (found == splits_.end() || done.kind != DiskOp::Kind::write) return true;
  Split& split = found->second;
  if (done.status != Status::ok && split.status != Status::io_error) split.status = done.status;
  if (split.extra > 0) {
    --split.extra;
    return false;
  }
  done.status = split.status;
  splits_.erase(found);
  return true;
}

std::size_t WriteBackPacer::drop_held() {
  const std::size_t count = held_.size();
  held_.clear();
  return count;
}

}  // namespace sd::store_detail
