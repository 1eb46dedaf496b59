// A seal for simulated worlds and tests: the framing of real ones, and the rule that no number is used twice. What
// mathematics proves is taken for granted: whoever does not know the secret makes nothing that opens.
#pragma once
#include <algorithm>
#include <array>
#include <cstring>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/random.hpp"
#include "core/datagram/seal.hpp"

namespace sd::datagram {

class FakeSeal final : public Seal {
 public:
  using Words = std::array<std::uint64_t, 2>;
  // `opens`: this end opens the sessions. Each end of a secret is to be made once.
  FakeSeal(const Words& secret, bool opens) : secret_(secret), opens_(opens) {}

  std::uint64_t name() const override { return mix(~0ull); }

  void close(std::uint64_t number, std::string_view head, std::string_view text, std::span<const Slice> slices,
             std::span<std::byte> out) override {
    SD_ASSERT(number >= unused_, "a number is used once with a key");
    unused_ = number + 1;
    std::byte* at = std::ranges::copy(std::as_bytes(std::span(text)), out.data()).out;
    for (const Slice& slice : slices) at = std::ranges::copy(slice.bytes(), at).out;
    const std::span<std::byte> bytes(out.data(), at);
    SD_ASSERT(bytes.size() + seal_proof_size == out.size(), "a proof follows what is sealed");
    const Words proof = prove(number, opens_, head, bytes);
    std::memcpy(at, proof.data(), sizeof proof);
    mask(number, opens_, bytes);
  }

  bool open(std::uint64_t number, std::string_view head, std::span<const std::byte> sealed,
            std::span<std::byte> out) override {
    std::ranges::copy(sealed.first(out.size()), out.data());
    mask(number, !opens_, out);
    const Words proof = prove(number, !opens_, head, out);
    return std::memcmp(proof.data(), sealed.data() + out.size(), sizeof proof) == 0;
  }

 private:
  std::uint64_t mix(std::uint64_t what) const { return Random(secret_[0] ^ Random(secret_[1] ^ what).next()).next(); }
  Words prove(std::uint64_t number, bool opener, std::string_view head, std::span<const std::byte> bytes) const {
    const std::uint32_t crc = crc32c(bytes, crc32c(head.data(), head.size()));
    return {mix(number * 4 + opener) ^ crc, mix(mix(number * 4 + opener) ^ crc)};
  }
  void mask(std::uint64_t number, bool opener, std::span<std::byte> bytes) const {
    const std::uint64_t word = mix(number * 4 + 2 + opener);
    const auto turn = [&](std::size_t at, std::size_t n) {
      std::uint64_t part = 0;
      std::memcpy(&part, &bytes[at], n);
      part ^= word;
      std::memcpy(&bytes[at], &part, n);
    };
    std::size_t at = 0;
    for (; at + 8 * sizeof word <= bytes.size(); at += 8 * sizeof word)  // of these the compiler makes vectors
      for (std::size_t i = 0; i < 8; ++i) turn(at + i * sizeof word, sizeof word);
    for (; at + sizeof word <= bytes.size(); at += sizeof word) turn(at, sizeof word);
    if (at < bytes.size()) turn(at, bytes.size() - at);
  }

  const Words secret_;
  const bool opens_;
  std::uint64_t unused_ = 0;
};

}  // namespace sd::datagram
