// ONC RPC on a stream: records, each of one or more fragments (RFC 5531, section 11). A machine: what arrives, however
// it is cut, becomes whole records.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "core/base/slice.hpp"
#include "core/base/staging.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t last_fragment = 1u << 31;
// What precedes a record of one fragment.
std::string record_mark(std::size_t size);

class RecordReader {
 public:
  // A longer record ends the stream: nobody can say where the next one begins without taking it in.
  RecordReader(BufferPool& pool, std::size_t largest);

  // Where the next bytes go. Empty once the stream has failed.
  std::span<std::byte> receive_buffer();
  // Appends the records that are complete. False: the stream has failed, close it.
  bool on_received(std::size_t n, std::vector<Slice>& records);
  std::size_t held() const { return record_.size() + staging_.size(); }  // bytes

 private:
  bool parse(std::vector<Slice>& records);
  bool begin_fragment(std::uint32_t header);

  BufferPool& pool_;
  const std::size_t max_record_;
  Staging staging_;
  Slice record_;            // with room for the fragments so far
  std::size_t filled_ = 0;  // of it
  bool in_fragment_ = false, last_ = false, failed_ = false;
  bool direct_ = false;  // the span last handed out lies in the record
};

}  // namespace sd::nfs
