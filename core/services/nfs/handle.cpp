#include "core/services/nfs/handle.hpp"

#include "core/base/codec.hpp"

namespace sd::nfs {

namespace {
constexpr std::uint32_t format = 0x53640001;
constexpr std::size_t named = 16, handle_size = 24;  // bytes before the checksum, and all
}  // namespace

std::string encode_handle(const Handle& handle, const SipKey& key) {
  std::string bytes;
  Writer out(bytes);
  out.u32(format);
  out.u32(handle.filesystem);
  out.u64(handle.inode);
  out.u64(sip_hash(key, std::as_bytes(std::span(bytes))));
  return bytes;
}

std::optional<Handle> decode_handle(std::span<const std::byte> bytes, const SipKey& key) {
  if (bytes.size() != handle_size) return std::nullopt;
  Reader in(bytes);
  const bool known = in.u32() == format;
  Handle handle;
  handle.filesystem = in.u32();
  handle.inode = in.u64();
  if (!known || in.u64() != sip_hash(key, bytes.first(named))) return std::nullopt;
  return handle;
}

services::CatalogId catalog_of_handle(std::span<const std::byte> bytes) {
  Reader in(bytes);
  if (bytes.size() != handle_size || in.u32() != format) return services::first_catalog;
  const services::CatalogId catalog = in.u32() >> filesystem_bits;
  return catalog < services::max_catalogs ? catalog : services::first_catalog;
}

}  // namespace sd::nfs
