// The layout of an extent image, and the label that describes it: docs/design/extent-drive.md. No I/O.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "core/file_io/disk.hpp"

namespace sd::runtime {

// No guest data is stored this near to the ends of an image, where blkid and udev look for signatures.
inline constexpr std::uint64_t image_head_bytes = 5u << 20, image_tail_bytes = 2u << 20;
inline constexpr std::uint64_t min_image_bytes = 128u << 20, max_image_bytes = 1ull << 50;
inline constexpr std::uint64_t region_unit = 1u << 20;  // the sizes in a label are multiples of it
inline constexpr std::size_t extent_label_bytes = 4096;
inline constexpr std::uint64_t extent_label_offsets[] = {0, image_head_bytes};

struct Region {
  std::uint64_t offset = 0, size = 0;
};

struct ExtentLabel {
  std::uint64_t id = 0;  // random
  ExtentDrive sizes;
  std::string wrapped_key;  // as the file `key` of a directory has it; empty: none
  // It is also a protective MBR, which blkid and wipefs recognize. Older releases refuse such a device, so this is set
  // only from operations_level on.
  bool has_signature = false;

  // Nothing if an image has no such file.
  std::optional<Region> region(FileKind kind) const;
  std::uint64_t image_bytes() const;
};

// Divides an image of a size within the limits above. The journal gets at most a quarter.
ExtentDrive divide_image(std::uint64_t image_bytes, std::uint64_t journal_bytes);

enum class NoLabel : std::uint8_t { absent, damaged, newer };  // of two copies, the higher value counts

std::string encode_label(const ExtentLabel& label);
std::expected<ExtentLabel, NoLabel> decode_label(std::string_view bytes);

}  // namespace sd::runtime
