#include "core/services/host/holder.hpp"

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::services {

namespace {
constexpr std::uint64_t holder_magic = 0x31307265646c6f68ull;  // "holder01"
constexpr std::size_t max_holder_text = 256;
}  // namespace

std::string encode_holder(const Holder& holder) {
  std::string record;
  Writer out(record);
  out.u64(holder_magic);
  out.string(std::string_view(holder.address).substr(0, max_holder_text));
  out.string(holder.secret);
  out.u32(crc32c(record.data(), record.size()));
  record.resize(holder_size);
  return record;
}

Holder decode_holder(std::span<const std::byte> block) {
  Reader in(block);
  const bool known = in.u64() == holder_magic;
  const Holder holder{in.string(max_holder_text), in.string(max_holder_text)};
  const std::size_t end = in.position();
  return known && in.u32() == crc32c(block.first(end)) && !in.failed() ? holder : Holder();
}

}  // namespace sd::services
