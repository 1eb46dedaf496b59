#include "core/services/http/digest.hpp"

#include <isa-l.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"

namespace sd::http {

namespace {

// Reflected polynomials. CRC-64/NVME is that of the NVM Command Set Specification, 5.2.1.3.4.
constexpr std::uint64_t crc32_polynomial = 0xedb88320, crc32c_polynomial = 0x82f63b78,
                        crc64nvme_polynomial = 0x9a6c9329ac4bc9b5;

using Table = std::array<std::array<std::uint64_t, 256>, 8>;
constexpr Table make_table(std::uint64_t polynomial) {
  Table table{};
  for (std::uint64_t i = 0; i < 256; ++i) {
    std::uint64_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = crc & 1 ? crc >> 1 ^ polynomial : crc >> 1;
    table[0][i] = crc;
  }
  for (std::size_t i = 0; i < 256; ++i)
    for (std::size_t slice = 1; slice < 8; ++slice)
      table[slice][i] = table[slice - 1][i] >> 8 ^ table[0][table[slice - 1][i] & 0xff];
  return table;
}
constexpr Table crc64nvme_table = make_table(crc64nvme_polynomial);

std::uint64_t crc64nvme(std::span<const std::byte> bytes, std::uint64_t seed) {
  std::uint64_t crc = ~seed;
  const Table& t = crc64nvme_table;
  for (; bytes.size() >= 8; bytes = bytes.subspan(8)) {
    std::uint64_t word;
    __builtin_memcpy(&word, bytes.data(), 8);
    word ^= crc;
    crc = t[7][word & 0xff] ^ t[6][word >> 8 & 0xff] ^ t[5][word >> 16 & 0xff] ^ t[4][word >> 24 & 0xff] ^
          t[3][word >> 32 & 0xff] ^ t[2][word >> 40 & 0xff] ^ t[1][word >> 48 & 0xff] ^ t[0][word >> 56];
  }
  for (const std::byte b : bytes) crc = crc >> 8 ^ t[0][(crc ^ static_cast<std::uint64_t>(b)) & 0xff];
  return ~crc;
}

std::size_t crc_size(Algorithm algorithm) { return algorithm == Algorithm::crc64nvme ? 8 : 4; }

std::string to_bytes(std::uint64_t crc, std::size_t size) {
  std::string out;
  while (size-- > 0) out += static_cast<char>(crc >> 8 * size & 0xff);
  return out;
}
std::uint64_t from_bytes(std::string_view bytes) {
  std::uint64_t crc = 0;
  for (const char c : bytes) crc = crc << 8 | static_cast<unsigned char>(c);
  return crc;
}

// A linear map of a checksum's bits: column n is where bit n goes.
using Matrix = std::array<std::uint64_t, 64>;
std::uint64_t times(const Matrix& matrix, std::uint64_t vector) {
  std::uint64_t sum = 0;
  for (std::size_t n = 0; vector != 0; vector >>= 1, ++n)
    if (vector & 1) sum ^= matrix[n];
  return sum;
}
Matrix square(const Matrix& matrix) {
  Matrix out;
  for (std::size_t n = 0; n < 64; ++n) out[n] = times(matrix, matrix[n]);
  return out;
}

}  // namespace

struct Digest::Hash {
  EVP_MD_CTX* context = EVP_MD_CTX_new();
  ~Hash() { EVP_MD_CTX_free(context); }
};

static const EVP_MD* function_of(Algorithm algorithm) {
  switch (algorithm) {
    case Algorithm::md5: return EVP_md5();
    case Algorithm::sha1: return EVP_sha1();
    case Algorithm::sha256: return EVP_sha256();
    default: return nullptr;
  }
}

Digest::Digest(Algorithm algorithm) : algorithm_(algorithm) {
  if (!function_of(algorithm)) return;
  hash_ = std::make_unique<Hash>();
  SD_ASSERT(EVP_DigestInit_ex(hash_->context, function_of(algorithm), nullptr) == 1, "the library has this hash");
}
Digest::Digest(Digest&&) noexcept = default;
Digest& Digest::operator=(Digest&&) noexcept = default;
Digest::~Digest() = default;

void Digest::update(std::span<const std::byte> bytes) {
  switch (algorithm_) {
    case Algorithm::crc32:
      crc_ = crc32_gzip_refl(static_cast<std::uint32_t>(crc_), reinterpret_cast<const unsigned char*>(bytes.data()),
                             bytes.size());
      break;
    case Algorithm::crc32c: crc_ = crc32c(bytes, static_cast<std::uint32_t>(crc_)); break;
    case Algorithm::crc64nvme: crc_ = crc64nvme(bytes, crc_); break;
    default: EVP_DigestUpdate(hash_->context, bytes.data(), bytes.size());
  }
}

std::string Digest::finish() {
  if (!hash_) return to_bytes(std::exchange(crc_, 0), crc_size(algorithm_));
  std::array<char, EVP_MAX_MD_SIZE> result;
  unsigned size = 0;
  EVP_DigestFinal_ex(hash_->context, reinterpret_cast<unsigned char*>(result.data()), &size);
  EVP_DigestInit_ex(hash_->context, function_of(algorithm_), nullptr);
  return {result.data(), size};
}

std::string digest(Algorithm algorithm, std::string_view text) {
  Digest d(algorithm);
  d.update(text);
  return d.finish();
}

static std::string hmac(const EVP_MD* function, std::string_view key, std::string_view text) {
  std::array<char, EVP_MAX_MD_SIZE> result;
  unsigned size = 0;
  HMAC(function, key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
       text.size(), reinterpret_cast<unsigned char*>(result.data()), &size);
  return {result.data(), size};
}
std::string hmac_sha256(std::string_view key, std::string_view text) { return hmac(EVP_sha256(), key, text); }
std::string hmac_sha1(std::string_view key, std::string_view text) { return hmac(EVP_sha1(), key, text); }

std::string hmac_sha512(std::string_view key, std::string_view text) { return hmac(EVP_sha512(), key, text); }

bool equal_secrets(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// The first checksum is moved over as many zero bytes as the second text has, by repeated squaring of the map for one
// zero bit (as zlib's crc32_combine does).
std::string combine(Algorithm algorithm, std::string_view first, std::string_view second, std::uint64_t second_length) {
  const std::uint64_t polynomial = algorithm == Algorithm::crc32    ? crc32_polynomial
                                   : algorithm == Algorithm::crc32c ? crc32c_polynomial
                                                                    : crc64nvme_polynomial;
  Matrix map{};
  map[0] = polynomial;
  for (std::size_t n = 1; n < 8 * crc_size(algorithm); ++n) map[n] = 1ull << (n - 1);
  for (int i = 0; i < 3; ++i) map = square(map);  // one byte
  std::uint64_t crc = from_bytes(first);
  for (; second_length > 0; second_length >>= 1, map = square(map))
    if (second_length & 1) crc = times(map, crc);
  return to_bytes(crc ^ from_bytes(second), crc_size(algorithm));
}

}  // namespace sd::http
