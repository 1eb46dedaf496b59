// RPC records on a Stream. One fiber receives, another runs write_until_closed(), and any may send.
#pragma once
#include "core/base/out_queue.hpp"
#include "core/services/nfs/record.hpp"
#include "runtime/services/relay/relay.hpp"
#include "runtime/services/relay/stream.hpp"

namespace sd::nfs {

class RecordStream {
 public:
  // `received` was read from the stream already. It and the stream must outlive this object.
  RecordStream(services::Stream& stream, BufferPool& pool, std::size_t largest, std::string_view received = {})
      : stream_(stream), received_(received), reader_(pool, largest), output_(pool) {}

  // Nothing at the end of the stream, or if a record is too long.
  std::optional<Slice> receive(const services::Yield& yield);
  // Queues one record without copying `data`. The caller bounds the queue.
  void send(std::string_view head, const Slice& data = {});
  void wait_until_queued_at_most(std::size_t bytes, services::Fiber& fiber);
  // Keeps the bytes that are queued here added to `total`, which must outlive this object.
  void count_queued_in(std::size_t& total) { total_ = &total; }
  void write_until_closed(const services::Yield& yield);
  void close();

 private:
  void recount();

  services::Stream& stream_;
  std::string_view received_;
  RecordReader reader_;
  std::vector<Slice> records_;
  std::size_t next_ = 0;  // of records_
  OutQueue output_;
  std::size_t* total_ = nullptr;
  std::size_t counted_ = 0;
  services::Signal queued_, written_;
};

}  // namespace sd::nfs
