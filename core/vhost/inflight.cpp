#include "core/vhost/inflight.hpp"

#include <algorithm>
#include <functional>

#include "core/base/sim_bug.hpp"
#include "core/vhost/shared.hpp"

namespace sd::vhost {

namespace {
constexpr std::uint16_t inflight_version = 1;

std::size_t overflow_offset(const InflightArea& area, std::size_t queue) {
  return area.queues * Inflight::queue_bytes(area.queue_size) + sizeof(std::uint64_t) +
         queue * InflightQueue::entry_bytes * (max_queue_size - area.queue_size);
}
}  // namespace

bool InflightQueue::has_requests() const {
  for (std::size_t head = 0; head < size(); ++head)
    if (load<std::uint8_t>(entry(head)) != 0) return true;
  return false;
}

std::vector<std::uint16_t> InflightQueue::recover(std::uint16_t used_index) {
  if (!area_) return {};
  const auto last = load<std::uint16_t>(area_ + last_head_at);
  if (load<std::uint16_t>(area_ + used_index_at) != used_index && last < size() && !SD_BUG(vhost_replay_completed))
    store<std::uint8_t>(entry(last), 0);
  store(area_ + used_index_at, used_index);
  store(area_ + size_at, announced_);
  store(area_ + version_at, inflight_version);

  std::vector<std::pair<std::uint64_t, std::uint16_t>> found;
  for (std::size_t head = 0; head < size(); ++head)
    if (load<std::uint8_t>(entry(head)) != 0) found.emplace_back(load<std::uint64_t>(entry(head) + counter_at), head);
  std::ranges::sort(found, std::greater());
  if (!found.empty()) counter_ = found.front().first;
  std::vector<std::uint16_t> heads;
  heads.reserve(found.size());
  for (const auto& [counter, head] : found) heads.push_back(head);
  return heads;
}

void InflightQueue::on_taken(std::uint16_t head) {
  if (!area_ || SD_BUG(vhost_untracked)) return;
  store(entry(head) + counter_at, ++counter_);
  store<std::uint8_t>(entry(head), 1);
}

void InflightQueue::on_completing(std::uint16_t head) {
  if (area_) store(area_ + last_head_at, head);
}

void InflightQueue::on_completed(std::uint16_t head, std::uint16_t used_index) {
  if (!area_) return;
  store<std::uint8_t>(entry(head), 0);
  store(area_ + used_index_at, used_index);
}

Result<std::size_t> Inflight::bytes_for(const InflightArea& area) {
  if (area.queues == 0 || area.queues > max_queues || area.queue_size == 0 || area.queue_size > max_queue_size)
    return std::unexpected("a device has 1 to 256 queues of 1 to 1024 entries");
  return overflow_offset(area, area.queues);
}

Result<Inflight> Inflight::open(const InflightArea& area, File& file) {
  const std::unexpected foreign("the in-flight record was made by another program or release; restart the guest");
  const auto size = bytes_for(area);
  if (!size) return std::unexpected(size.error());
  const std::size_t used = area.range.size >= *size ? *size : overflow_offset(area, 0);
  if (area.range.size < used || area.range.offset % sizeof(std::uint64_t) != 0) return foreign;
  auto mapping = file.map({used, area.range.offset});
  if (!mapping) return std::unexpected(std::move(mapping.error()));
  Inflight inflight;
  inflight.area_ = area;
  inflight.mapping_ = std::move(*mapping);
  for (std::size_t queue = 0; queue < area.queues; ++queue)
    if (load<std::uint16_t>(inflight.part(queue) + InflightQueue::version_at) > inflight_version) return foreign;
  return inflight;
}

InflightQueue Inflight::queue(std::uint32_t index) const {
  const bool has_overflow = mapping_->bytes().size() > overflow_offset(area_, 0);
  return {part(index), area_.queue_size, has_overflow ? part(0) + overflow_offset(area_, index) : nullptr};
}

std::uint64_t Inflight::position() const { return load<std::uint64_t>(part(0)); }

void Inflight::set_position(std::uint64_t position) { store(part(0), position); }

bool Inflight::claim(std::uint64_t identity) {
  std::byte* const owner = part(area_.queues);
  if (load<std::uint64_t>(owner) == 0) store(owner, identity);
  return load<std::uint64_t>(owner) == identity;
}

}  // namespace sd::vhost
