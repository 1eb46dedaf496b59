// XDR (RFC 4506): big-endian words of four bytes, in which everything else is padded to whole words.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/codec.hpp"

namespace sd::nfs {

constexpr std::size_t padding(std::size_t size) { return (4 - size % 4) % 4; }

class XdrReader : public BigEndianReader {
 public:
  using BigEndianReader::BigEndianReader;

  // As clients write them: any number but 0 is true.
  bool boolean() { return u32() != 0; }
  std::span<const std::byte> fixed(std::size_t size) {
    const auto found = bytes(size);
    bytes(padding(size));
    return found;
  }
  // Of at most `max` bytes; a longer one fails the reader.
  std::span<const std::byte> opaque(std::size_t max) { return fixed(count(max)); }
  std::string_view text(std::size_t max) {
    const auto found = opaque(max);
    return {reinterpret_cast<const char*>(found.data()), found.size()};
  }
};

class XdrWriter : public BigEndianWriter {
 public:
  explicit XdrWriter(std::string& out) : BigEndianWriter(out), bytes_(out) {}

  void boolean(bool value) { u32(value ? 1 : 0); }
  void opaque(std::string_view value) {
    string(value);
    bytes_.append(padding(value.size()), '\0');
  }

 private:
  std::string& bytes_;
};

}  // namespace sd::nfs
