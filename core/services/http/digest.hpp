// Hashes and checksums of bodies, fed piece by piece, and message authentication. Results are raw bytes, checksums in
// network order, as headers carry them in base64.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace sd::http {

enum class Algorithm : std::uint8_t { md5, sha1, sha256, crc32, crc32c, crc64nvme };

class Digest {
 public:
  explicit Digest(Algorithm algorithm);
  Digest(Digest&&) noexcept;
  Digest& operator=(Digest&&) noexcept;
  ~Digest();

  Algorithm algorithm() const { return algorithm_; }
  void update(std::span<const std::byte> bytes);
  void update(std::string_view text) { update(std::as_bytes(std::span(text.data(), text.size()))); }
  std::string finish();  // once; the digest begins anew afterwards

 private:
  struct Hash;
  Algorithm algorithm_;
  std::unique_ptr<Hash> hash_;  // of the cryptographic ones
  std::uint64_t crc_ = 0;
};

std::string digest(Algorithm algorithm, std::string_view text);
std::string hmac_sha256(std::string_view key, std::string_view text);
std::string hmac_sha1(std::string_view key, std::string_view text);
std::string hmac_sha512(std::string_view key, std::string_view text);
// Takes as long whatever differs.
bool equal_secrets(std::string_view a, std::string_view b);

// The checksum of two texts one behind the other, from theirs and the length of the second. For the three CRCs.
std::string combine(Algorithm algorithm, std::string_view first, std::string_view second, std::uint64_t second_length);

}  // namespace sd::http
