#include "core/store/extent/direct_writes.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

void DirectWrites::start(std::uint64_t address, Slice data) {
  bytes_ += data.size();
  journal_.add_placed(extent_file, data.size());
  if (!SD_BUG(extent_early_commit)) journal_.await_data();
  in_flight_.push_back({next_id_, journal_.next_sequence(), {address, data.size() / block_size}, data});
  context_.disk(extent_write(make_tag(Tag::direct, next_id_++), area_.data_offset(address), std::move(data)));
}

void DirectWrites::on_written(std::uint32_t id, Status status) {
  if (status != Status::ok) return context_.fail("cannot write object data: " + std::string(to_string(status)));
  const auto write = std::ranges::find(in_flight_, id, &Write::id);
  bytes_ -= write->data.size();
  if (!SD_BUG(extent_early_commit)) journal_.on_data(write->sequence);
  *write = std::move(in_flight_.back());
  in_flight_.pop_back();
  journal_.submit();
}

Slice DirectWrites::peek(extent::Range& range) const {
  for (const Write& write : in_flight_) {
    if (write.range.first > range.first) {
      range.count = std::min(range.count, write.range.first - range.first);
    } else if (range.first < write.range.end()) {
      range.count = std::min(range.count, write.range.end() - range.first);
      return write.data.part((range.first - write.range.first) * block_size, range.count * block_size);
    }
  }
  return {};
}

}  // namespace sd::store_detail
