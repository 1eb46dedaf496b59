#include "core/node/log_copy_writer.hpp"

#include <algorithm>
#include <utility>

namespace sd {
namespace copy_writing {
constexpr std::size_t bytes_per_write = limits::chunk_size;
constexpr std::uint64_t least_renewed_length = 256U << 10;
constexpr Time flush_delay = seconds(1);  // a guest's flush covers the copy at once
constexpr Time retry_delay = seconds(10);
}  // namespace copy_writing

void LogCopyWriter::advance(Time now, const Source& source, StoreCalls& store, StoreEffects& out) {
  if (in_flight_ != Call::none || now < retry_at_ || remove_one(now, store, out)) return;
  if (segment_.empty() && now >= flush_at_) {
    in_flight_ = Call::flush;
    return store.flush(now, ticket_, out);
  }
  const bool is_current =
      header_.index >= source.significant_at && header_.index != 0 && header_.storage == source.header.storage;
  if (segment_.empty() && !is_current) begin_segment(source, store);
  if (!segment_.empty()) write(now, store, out);
}

bool LogCopyWriter::remove_one(Time now, StoreCalls& store, StoreEffects& out) {
  if (unwanted_first_ >= unwanted_end_) return false;
  const std::vector<Oid> next = store.objects_from(unwanted_first_, 1);
  if (next.empty() || next.front() >= unwanted_end_) {
    unwanted_first_ = unwanted_end_;
    return false;
  }
  unwanted_first_ = {next.front().value + 1};
  in_flight_ = Call::remove;
  store.remove(now, ticket_, next.front(), out);
  return true;
}

void LogCopyWriter::begin_segment(const Source& source, StoreCalls& store) {
  const bool continues = header_.index != 0 && header_.index >= source.log.snapshot_index() &&
                         header_.group == source.header.group &&
                         length_ < std::max(2 * first_length_, copy_writing::least_renewed_length);
  segment_ = encode_segment(source.header, source.log, continues ? header_.index : 0);
  header_ = source.header;
  if (continues) return;
  for (const Oid oid : store.objects_from(Oid::log_copy(0, 0), SIZE_MAX))
    number_ = std::max(number_, oid.log_copy_number());
  ++number_;
  is_durable_ = false;
  length_ = 0;
  first_length_ = segment_.size();
}

void LogCopyWriter::write(Time now, StoreCalls& store, StoreEffects& out) {
  const auto offset = static_cast<std::uint32_t>(length_ % limits::object_size);
  const std::size_t length =
      std::min({segment_.size() - written_, copy_writing::bytes_per_write, std::size_t{limits::object_size - offset}});
  if (offset == 0) writes_ = 0;
  const Version previous = writes_ == 0 ? Version{} : Version{1, writes_};
  StoreCall call{StoreCall::Kind::write,
                 ticket_,
                 Oid::log_copy(number_, static_cast<std::uint32_t>(length_ / limits::object_size)),
                 Version{1, ++writes_},
                 previous,
                 offset,
                 static_cast<std::uint32_t>(length)};
  call.data = pool_.copy_of(std::string_view(segment_).substr(written_, length));
  length_ += length;
  written_ += length;
  in_flight_ = Call::write;
  store.call(now, std::move(call), out);
}

bool LogCopyWriter::on_store(Time now, const StoreDone& done) {
  const Call call = std::exchange(in_flight_, Call::none);
  if (call == Call::remove) return true;  // what is left goes with the next copy
  if (done.status != Status::ok) {
    if (!is_durable_) unwanted_first_ = Oid::log_copy(number_, 0), unwanted_end_ = Oid::log_copy(number_ + 1, 0);
    header_ = {};
    segment_ = {};
    written_ = 0;
    flush_at_ = never;
    retry_at_ = now + copy_writing::retry_delay;
    return false;
  }
  if (call == Call::flush) {
    flush_at_ = never;
    if (!std::exchange(is_durable_, true))
      unwanted_first_ = Oid::log_copy(0, 0), unwanted_end_ = Oid::log_copy(number_, 0);
  } else if (written_ == segment_.size()) {
    segment_ = {};
    written_ = 0;
    flush_at_ = std::min(flush_at_, is_durable_ ? now + copy_writing::flush_delay : now);
  }
  return true;
}

}  // namespace sd
