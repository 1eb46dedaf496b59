#include "runtime/secure/data_cipher.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <cstring>

#include "core/base/assert.hpp"
#include "core/base/runs.hpp"

namespace sd::secure {

namespace {

constexpr std::size_t cell = 16;  // what AES encrypts at once

}  // namespace

DataKey::~DataKey() { OPENSSL_cleanse(bytes.data(), bytes.size()); }

void DataCipher::Free::operator()(EVP_CIPHER_CTX* context) const { EVP_CIPHER_CTX_free(context); }

DataCipher::DataCipher(const DataKey& key) : encrypts_(EVP_CIPHER_CTX_new()), decrypts_(EVP_CIPHER_CTX_new()) {
  SD_ASSERT(
      encrypts_ && EVP_EncryptInit_ex(encrypts_.get(), EVP_aes_256_xts(), nullptr, key.bytes.data(), nullptr) == 1,
      "OpenSSL has AES-256-XTS");
  SD_ASSERT(
      decrypts_ && EVP_DecryptInit_ex(decrypts_.get(), EVP_aes_256_xts(), nullptr, key.bytes.data(), nullptr) == 1,
      "OpenSSL has AES-256-XTS");
}

DataCipher::~DataCipher() { OPENSSL_cleanse(part_.data(), part_.size()); }

void DataCipher::encrypt(FileNumber file, std::uint64_t at, const std::byte* in, std::byte* out, std::size_t size) {
  SD_ASSERT(at % sector == 0 && size % sector == 0, "whole sectors are written to an encrypted file");
  run(encrypts_.get(), file, at, in, out, size);
}

void DataCipher::decrypt(FileNumber file, std::uint64_t at, std::byte* bytes, std::size_t size) {
  SD_ASSERT(at % sector == 0, "an encrypted file is read from the start of a sector");
  size -= size % cell;
  while (size > 0) {
    // From hole to hole.
    std::size_t hole = 0, data = 0;
    while (hole < size && is_zero({bytes + hole, std::min(sector, size - hole)})) hole += std::min(sector, size - hole);
    while (hole + data < size && !is_zero({bytes + hole + data, std::min(sector, size - hole - data)}))
      data += std::min(sector, size - hole - data);
    run(decrypts_.get(), file, at + hole, bytes + hole, bytes + hole, data);
    at += hole + data;
    bytes += hole + data;
    size -= hole + data;
  }
}

void DataCipher::run(EVP_CIPHER_CTX* context, FileNumber file, std::uint64_t at, const std::byte* in, std::byte* out,
                     std::size_t size) {
  // Little-endian: the place of the unit (48 bits), the kind of the file, its id.
  std::array<unsigned char, 16> tweak;
  for (unsigned i = 0; i < 8; ++i) tweak[8 + i] = static_cast<unsigned char>(file.id >> 8 * i);
  tweak[6] = static_cast<unsigned char>(file.kind);
  tweak[7] = static_cast<unsigned char>(file.kind >> 8);
  const auto call = [&](const std::byte* from, std::byte* to, std::size_t length) {
    int done = 0;
    const bool good = EVP_CipherInit_ex(context, nullptr, nullptr, nullptr, tweak.data(), -1) == 1 &&
                      EVP_CipherUpdate(context, reinterpret_cast<unsigned char*>(to), &done,
                                       reinterpret_cast<const unsigned char*>(from), static_cast<int>(length)) == 1;
    SD_ASSERT(good && done == static_cast<int>(length), "AES-256-XTS takes whole blocks, and gives as much");
  };
  while (size > 0) {
    const std::uint64_t place = at / unit;
    for (unsigned i = 0; i < 6; ++i) tweak[i] = static_cast<unsigned char>(place >> 8 * i);
    const std::size_t skipped = at % unit, length = std::min(unit - skipped, size);
    if (skipped == 0) {
      call(in, out, length);  // the end of a unit may be left out
    } else {
      // What comes before it in the unit only moves the tweak on.
      std::memcpy(part_.data() + skipped, in, length);
      call(part_.data(), part_.data(), skipped + length);
      std::memcpy(out, part_.data() + skipped, length);
    }
    at += length;
    in += length;
    out += length;
    size -= length;
  }
}

}  // namespace sd::secure
