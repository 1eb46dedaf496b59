// The record in block 1 of a catalog's VDI that names the node which holds the catalog.
#pragma once
#include <cstdint>
#include <span>
#include <string>

namespace sd::services {

inline constexpr std::uint32_t holder_offset = 4096, holder_size = 4096;

struct Holder {
  std::string address{};  // empty: unknown
  std::string secret{};   // new with each election; readable by all who may read the cluster's VDIs
  friend bool operator==(const Holder&, const Holder&) = default;
};

std::string encode_holder(const Holder& holder);         // holder_size bytes
Holder decode_holder(std::span<const std::byte> block);  // empty if the record is invalid

}  // namespace sd::services
