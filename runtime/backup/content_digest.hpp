// A digest of the contents of a VDI that can be updated one object at a time.
//
// It is the XOR, over all objects that are not all zeros, of SHA-256(u64 little-endian offset, the object's bytes
// without trailing zeros). So it does not depend on holes, sharing or redundancy, and replacing an object takes two
// hashes. It detects faults. It is not a signature: an XOR of many hashes can be forged.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sd::backup {

class ContentDigest {
 public:
  static constexpr std::size_t size = 32;

  ContentDigest() = default;  // of a VDI of zeros
  // Of a VDI that has this object and zeros elsewhere.
  static ContentDigest of_object(std::uint64_t offset, std::string_view data);
  static ContentDigest from_bytes(std::string_view bytes);  // `size` of them
  static std::optional<ContentDigest> from_hex(std::string_view text);

  std::string_view bytes() const { return {bytes_.data(), size}; }
  std::string hex() const;

  // Adds objects, or removes them again.
  ContentDigest& operator^=(const ContentDigest& other);
  friend ContentDigest operator^(ContentDigest a, const ContentDigest& b) { return a ^= b; }
  friend bool operator==(const ContentDigest&, const ContentDigest&) = default;

 private:
  std::array<char, size> bytes_{};
};

}  // namespace sd::backup
