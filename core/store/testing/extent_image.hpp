// A small extent store, spelled out byte by byte from the design page without the store's encoders. The format test
// opens it as it is. The fuzzer changes its parts before they get their checksums.
//
// Drives in use have this format, so a change to the store must not require a change here.
#pragma once
#include <charconv>
#include <cstring>
#include <functional>
#include <string>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd::testing {

// Pairs of digits; spaces are ignored.
inline std::string hex_bytes(std::string_view digits) {
  std::string bytes;
  for (std::size_t at = 0; (at = digits.find_first_not_of(' ', at)) != digits.npos; at += 2) {
    std::uint8_t value = 0;
    std::from_chars(digits.data() + at, digits.data() + at + 2, value, 16);
    bytes.push_back(static_cast<char>(value));
  }
  return bytes;
}

class ExtentImage {
 public:
  // Called with each of the `parts` structures, in a fixed order.
  using Edit = std::function<void(std::string&)>;
  static constexpr unsigned parts = 17;

  static StoreOptions options() {
    StoreOptions o;
    o.journal_bytes = 256u << 10;
    o.extent_bytes = 2u << 20;
    o.preallocate_journal = false;
    return o;
  }
  // Replaces the store of `bench`, which must be stopped.
  static void write(StoreBench& bench, const Edit& edit = [](std::string&) {}) {
    ExtentImage image(bench.disk, edit);
    image.write_batch();
    image.write_superblock(image.write_log());
  }

 private:
  static constexpr std::size_t block = 4096, log_blocks = 64;
  static constexpr std::uint64_t journal_id = 0x1d, tail_link = 0x11;
  static constexpr std::uint32_t tail_crc = 0xc0ffee;

  ExtentImage(MemoryDisk& disk, const Edit& edit) : disk_(disk), edit_(edit) {}

  static std::string integer(std::uint64_t value, std::size_t bytes) {
    std::string text;
    Writer(text).u64(value);
    return text.substr(0, bytes);
  }
  static std::string u32(std::uint64_t value) { return integer(value, 4); }
  static std::string u64(std::uint64_t value) { return integer(value, 8); }
  static std::string crc(const std::string& text) { return u32(crc32c(text.data(), text.size())); }
  static std::string padded(std::string text, std::size_t size = block) {
    text.resize(size);
    return text;
  }
  std::string part(std::string text) const {
    edit_(text);
    return text;
  }
  void put(FileKind file, std::size_t index, const std::string& text) {
    std::memcpy(disk_.contents({file})->data() + index * block, text.data(), text.size());
  }
  // Stores a block of each letter from `address` on, and returns their checksums.
  std::string data(std::size_t address, std::string_view letters) {
    std::string checksums;
    for (const char letter : letters) {
      put(FileKind::extents, 2 * log_blocks + address++, std::string(block, letter));
      checksums += crc(std::string(block, letter));
    }
    return checksums;
  }
  std::string item(std::string text) const {
    text = part(std::move(text)).substr(0, 127);
    return integer(text.size(), 1) + text;
  }

  // Object 1 at version 2.300: blocks 0 and 1 at address 16, and block 2 lost. Returns the checksum.
  std::string write_base() {
    const std::string base = padded(
        part(hex_bytes("0c 02ac02 0107  0b 10") + data(16, "ab") + hex_bytes("06 efbeadde f51f 00") +  // head, runs
             hex_bytes("03 010105") + std::string(62, '\0') +                                          // chunks
             hex_bytes("02 00") + u64(7) + hex_bytes("09 0102  01 00") + u64(8) + hex_bytes("04")));   // origins
    put(FileKind::extents, 2 * log_blocks + 0, base);
    return crc(base);
  }

  // Two blocks, at the end and at the start of each copy. Returns the checksum of the second.
  std::uint32_t write_log() {
    std::string items = item(hex_bytes("05 00  01 0100  01 0700  fe07 0000"));  // addresses 0, 16, 17 and 18
    items += item("\2" + u64(1) + hex_bytes("00  02ac02 00 03 00 02  01 00") + write_base());
    items += item("\2" + u64(2) + hex_bytes("03  0101 01 00 00 00  00  08 0101 0000 00 00 00"));  // strip 3, empty
    items += item("\2" + u64(3) + hex_bytes("00  0101 00 01 00 01  00  00 0101 0000 07 12 00000000 00 02 00"));
    items += item(hex_bytes("00") + u64(3) + hex_bytes("00"));
    items += item(hex_bytes("03 12 01"));
    // Version 2.301 writes block 3 to address 200.
    items += item("\1" + u64(1) + hex_bytes("00  02ad02 00 04 00 03  04 02ad02 0107 0c 07 c801") + data(200, "c") +
                  hex_bytes("00 02 01 00") + u64(7) + hex_bytes("0c"));
    items += item(hex_bytes("04 c801 01"));
    std::uint32_t chain = tail_crc;
    for (const std::size_t index : {log_blocks - 1, std::size_t{0}}) {
      const std::string some = index > 0 ? items.substr(0, items.size() / 2) : items.substr(items.size() / 2);
      const std::string text = padded(part(integer(some.size(), 2) + some), block - 4);
      chain = crc32c(text.data(), text.size(), chain);
      for (const std::size_t copy : {0, 1}) put(FileKind::extents, copy * log_blocks + index, text + u32(chain));
    }
    return chain;
  }

  // Batch 5 writes blocks 4 to 6 of object 1 directly, and prepares a direct write of blocks 0 to 2 of the strip.
  void write_batch() {
    const std::string first =
        padded(part(u32(2) + u64(47) + u32(1) + u64(64) + u32(2) + data(47, "d") + data(64, "ef")));
    const std::string second = padded(part(u32(1) + u64(80) + u32(3) + data(80, "xyz")));
    std::string header = part(u32(block) + u32(2 * block) + u32(2) + u32(2) + u64(journal_id) + u64(5) + u64(0) +
                              u64(99) + u64(tail_link) + u64(4) + u32(1));
    header += part(hex_bytes("00 04 0400 0300 0000") + u32(1) + u32(0) + u64(1) + u64(2) + u64(302) + u64(2) +
                   u64(301) + u64(7) + u64(13));
    header += part(hex_bytes("00 06 0000 0300 0000") + u32(1) + u32(3) + u64(2) + u64(1) + u64(2) + u64(1) + u64(1) +
                   u64(7) + u64(14));
    header = padded(header + crc(first) + crc(second), block - 12);
    put(FileKind::journal, 2, "DSBATCH1" + crc(header) + header + first + second);
  }

  void write_superblock(std::uint32_t head_crc) {
    const std::string journal = u32(0) + u64(8) + u64(journal_id) + u64(62 * block) + u64(0) + u64(5) + u64(tail_link);
    const std::string root =
        u64(log_blocks) + u64(384) + u64(4) + u64(127) + u64(129) + u32(tail_crc) + u32(head_crc) + '\0';
    const std::string text = padded(part(journal + root), journal.size() + root.size());
    put(FileKind::journal, 0, padded("SDSSUPRX" + crc(text) + text, 2 * block));
  }

  MemoryDisk& disk_;
  const Edit& edit_;
};

}  // namespace sd::testing
