#include "core/services/nfs/record.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"

namespace sd::nfs {

namespace {

constexpr std::size_t staging_size = 64u << 10;
constexpr std::size_t direct_from = 16u << 10;  // shorter rests are cheaper to copy than to receive on their own

}  // namespace

std::string record_mark(std::size_t size) {
  std::string mark;
  BigEndianWriter(mark).u32(last_fragment | static_cast<std::uint32_t>(size));
  return mark;
}

RecordReader::RecordReader(BufferPool& pool, std::size_t largest)
    : pool_(pool), max_record_(largest), staging_(pool, staging_size) {}

std::span<std::byte> RecordReader::receive_buffer() {
  direct_ = false;
  if (failed_) return {};
  if (in_fragment_ && staging_.size() == 0 && record_.size() - filled_ >= direct_from) {
    direct_ = true;
    return {record_.mutable_data() + filled_, record_.size() - filled_};
  }
  return staging_.writable();
}

bool RecordReader::on_received(std::size_t n, std::vector<Slice>& records) {
  if (direct_) {
    SD_ASSERT(n <= record_.size() - filled_, "a read fills no more than it was offered");
    filled_ += n;
    direct_ = false;
  } else {
    staging_.commit(n);
  }
  failed_ = failed_ || !parse(records);
  staging_.compact();
  return !failed_;
}

bool RecordReader::parse(std::vector<Slice>& records) {
  for (;;) {
    if (in_fragment_) {
      filled_ += staging_.take(record_.mutable_data() + filled_, record_.size() - filled_);
      if (filled_ < record_.size()) return true;
      in_fragment_ = false;
      if (last_) {
        records.push_back(std::exchange(record_, {}));
        filled_ = 0;
      }
    }
    if (staging_.size() < 4) return true;
    const std::uint32_t header = BigEndianReader(staging_.readable().first(4)).u32();
    staging_.consume(4);
    if (!begin_fragment(header)) return false;
  }
}

// Nearly every record has one fragment. Others are put together by copying.
bool RecordReader::begin_fragment(std::uint32_t header) {
  const std::size_t size = header & ~last_fragment;
  if (size > max_record_ - filled_) return false;
  last_ = header & last_fragment;
  if (size > 0) {
    Slice longer = pool_.allocate(filled_ + size);
    if (filled_ > 0) std::memcpy(longer.mutable_data(), record_.data(), filled_);
    record_ = std::move(longer);
  }
  in_fragment_ = true;
  return true;
}

}  // namespace sd::nfs
