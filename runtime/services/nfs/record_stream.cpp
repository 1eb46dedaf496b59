#include "runtime/services/nfs/record_stream.hpp"

#include "core/services/nfs/xdr.hpp"

namespace sd::nfs {

std::optional<Slice> RecordStream::receive(const services::Yield& yield) {
  while (next_ == records_.size()) {
    records_.clear();
    next_ = 0;
    const auto buffer = reader_.receive_buffer();
    std::size_t size = received_.copy(reinterpret_cast<char*>(buffer.data()), buffer.size());
    received_.remove_prefix(size);
    if (size == 0) size = stream_.read(buffer, yield);
    if (size == 0 || !reader_.on_received(size, records_)) return std::nullopt;
  }
  return std::move(records_[next_++]);
}

void RecordStream::send(std::string_view head, const Slice& data) {
  const std::size_t rest = padding(data.size());
  output_.append_copy(record_mark(head.size() + data.size() + rest));
  if (!head.empty()) output_.append_copy(head);
  if (!data.empty()) output_.append(data);
  if (rest > 0) output_.append_copy(std::string(rest, '\0'));
  recount();
  queued_.notify_all();
}

void RecordStream::recount() {
  const std::size_t queued = stream_.is_open() ? output_.size() : 0;
  if (total_) *total_ += queued - std::exchange(counted_, queued);
}

void RecordStream::wait_until_queued_at_most(std::size_t bytes, services::Fiber& fiber) {
  while (stream_.is_open() && output_.size() > bytes) written_.wait(fiber);
}

void RecordStream::write_until_closed(const services::Yield& yield) {
  constexpr std::size_t max_segments = 16;
  services::AsioFiber fiber(yield);
  std::vector<boost::asio::const_buffer> segments;
  while (stream_.is_open()) {
    if (output_.empty()) {
      queued_.wait(fiber);
      continue;
    }
    segments.clear();
    output_.peek(max_segments, [&](std::span<const std::byte> one) { segments.emplace_back(one.data(), one.size()); });
    if (!stream_.write(segments, yield)) break;
    output_.consume(boost::asio::buffer_size(segments));
    recount();
    written_.notify_all();
  }
  close();
}

void RecordStream::close() {
  stream_.close();
  recount();
  queued_.notify_all();
  written_.notify_all();
}

}  // namespace sd::nfs
