#include "runtime/backup/content_digest.hpp"

#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"

namespace sd::backup {

ContentDigest ContentDigest::of_object(std::uint64_t offset, std::string_view data) {
  while (data.size() >= limits::block_size && is_zero(data.substr(data.size() - limits::block_size)))
    data.remove_suffix(limits::block_size);
  while (data.ends_with('\0')) data.remove_suffix(1);
  if (data.empty()) return {};
  std::string position;
  Writer(position).u64(offset);
  http::Digest hash(http::Algorithm::sha256);
  hash.update(position);
  hash.update(data);
  return from_bytes(hash.finish());
}

ContentDigest ContentDigest::from_bytes(std::string_view bytes) {
  ContentDigest digest;
  bytes.copy(digest.bytes_.data(), size);
  return digest;
}

std::optional<ContentDigest> ContentDigest::from_hex(std::string_view text) {
  const std::string raw = http::from_hex(text);
  if (text.size() != 2 * size || raw.size() != size) return std::nullopt;
  return from_bytes(raw);
}

std::string ContentDigest::hex() const { return http::to_hex(bytes()); }

ContentDigest& ContentDigest::operator^=(const ContentDigest& other) {
  for (std::size_t i = 0; i < size; ++i) bytes_[i] ^= other.bytes_[i];
  return *this;
}

}  // namespace sd::backup
