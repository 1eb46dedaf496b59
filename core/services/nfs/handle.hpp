// File handles: which file, and a keyed checksum, so that nobody makes one up. They last as long as the file, over
// restarts and changes of the node that serves it.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "core/base/service_names.hpp"
#include "core/base/sip_hash.hpp"

namespace sd::nfs {

// The number of a file system has its catalog above these bits, so it is unique in the cluster and serves as the fsid.
inline constexpr unsigned filesystem_bits = 24;

struct Handle {
  std::uint32_t filesystem = 0;
  std::uint64_t inode = 0;
  friend bool operator==(const Handle&, const Handle&) = default;
};

std::string encode_handle(const Handle& handle, const SipKey& key);
// Nothing if it was not made with this key.
std::optional<Handle> decode_handle(std::span<const std::byte> bytes, const SipKey& key);
// Where to send a call. It does not verify the checksum. Bytes that are no handle go to the first catalog.
services::CatalogId catalog_of_handle(std::span<const std::byte> bytes);

}  // namespace sd::nfs
