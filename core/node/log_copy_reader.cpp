#include "core/node/log_copy_reader.hpp"

#include <utility>

namespace sd {

bool LogCopyReader::advance(Time now, StoreCalls& store, StoreEffects& out) {
  if (in_flight_) return false;
  if (!is_reading_) {
    const std::vector<Oid> next = store.objects_from(Oid::log_copy(number_ + 1, 0), 1);
    if (next.empty()) return true;
    number_ = next.front().log_copy_number();
    is_reading_ = true;
    step_ = limits::chunk_size;
  }
  in_flight_ = true;
  store.read(now, ticket_, Oid::log_copy(number_, static_cast<std::uint32_t>(bytes_.size() / limits::object_size)),
             static_cast<std::uint32_t>(bytes_.size() % limits::object_size), step_, out);
  return false;
}

// The blocks before a damaged one still count.
void LogCopyReader::on_store(const StoreDone& done) {
  in_flight_ = false;
  if (done.status != Status::ok) {
    if (done.status == Status::not_found || std::exchange(step_, limits::block_size) == limits::block_size) end_copy();
    return;
  }
  const std::size_t before = bytes_.size();
  for (const Slice& slice : done.data) bytes_.append(slice.text());
  if (bytes_.size() == before || bytes_.size() >= std::size_t{Oid::log_copy_parts} * limits::object_size) end_copy();
}

void LogCopyReader::end_copy() {
  is_reading_ = false;
  auto copy = control::LogCopy::decode(std::exchange(bytes_, {}));
  if (copy && (!newest_ || copy->header.is_newer_than(newest_->header))) newest_ = std::move(copy);
}

}  // namespace sd
