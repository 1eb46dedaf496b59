// What a file to be imported is, judged by its first bytes, its last sector and its name. A raw image has no header, so
// these checks are all that keeps an archive or an incomplete download from being taken for one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace sd::dog {

inline constexpr std::size_t image_head_bytes = 64u << 10;  // the functions below look at no more

struct ImageFormat {
  enum class Kind : std::uint8_t {
    image,     // `name` is qemu-img's for the format
    packed,    // compressed, or an archive
    document,  // what a failed download leaves
  };
  Kind kind = Kind::image;
  std::string_view name = "raw";
};

// `tail` is the last sector, or empty if it is not known.
ImageFormat detect_format(std::string_view head, std::string_view tail);

// The suffix of `path` if it promises something other than a raw image; else empty.
std::string_view non_raw_suffix(std::string_view path);

// The size that a raw image has at least, according to its partition table or file system. 0: none is recognised.
std::uint64_t size_by_layout(std::string_view head);

}  // namespace sd::dog
