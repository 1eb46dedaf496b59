#include "apps/dog/images/image_format.hpp"

#include <algorithm>
#include <cctype>
#include <string>

#include "core/base/codec.hpp"
#include "core/base/limits.hpp"

namespace sd::dog {

namespace {

using namespace std::string_view_literals;

struct Signature {
  std::size_t offset;
  std::string_view bytes, name;
};

constexpr Signature image_signatures[] = {
    {0, "QFI\xfb\0\0\0\1"sv, "qcow"},
    {0, "QFI\xfb", "qcow2"},
    {0, "QED\0"sv, "qed"},
    {0, "KDMV", "vmdk"},
    {0, "COWD", "vmdk"},
    {0, "# Disk DescriptorFile", "vmdk"},
    {0, "vhdxfile", "vhdx"},
    {0, "conectix", "vpc"},
    {64, "\x7f\x10\xda\xbe", "vdi"},
    {0, "WithoutFreeSpace", "parallels"},
    {0, "WithouFreSpacExt", "parallels"},
    {0, "Bochs Virtual HD Image", "bochs"},
    {0, "#!/bin/sh\n#V2.0 Format\n", "cloop"},
};

// In the last sector. The VHD footer had 511 bytes in early versions.
constexpr Signature footer_signatures[] = {
    {0, "conectix", "vpc"},
    {1, "conectix", "vpc"},
    {0, "koly\0\0\0\4"sv, "dmg"},
};

constexpr Signature packed_signatures[] = {
    {0, "\x1f\x8b\x08", "gzip"},
    {0, "\x1f\x9d\x90", "compress"},
    {0, "\xfd\x37zXZ\0"sv, "xz"},
    {0, "\x5d\0\0\x80\0"sv, "lzma"},
    {5, "\xff\xff\xff\xff\xff\xff\xff\xff\0"sv, "lzma"},
    {4, "1AY&SY", "bzip2"},
    {0, "\x28\xb5\x2f\xfd", "zstd"},
    {0, "\x50\x2a\x4d\x18", "zstd"},
    {0, "\x04\x22\x4d\x18", "lz4"},
    {0, "\x02\x21\x4c\x18", "lz4"},
    {0, "LZIP", "lzip"},
    {0, "\x89LZO\0"sv, "lzop"},
    {0, "PK\3\4", "zip"},
    {0, "PK\7\10", "zip"},
    {0, "7z\xbc\xaf\x27\x1c", "7z"},
    {0, "Rar!\x1a\x07", "rar"},
    {0, "MSCF\0\0\0\0"sv, "cab"},
    {0, "!<arch>\n", "ar"},
    {0, "\xed\xab\xee\xdb", "rpm"},
    {0, "070701", "cpio"},
    {0, "070702", "cpio"},
    {0, "070707", "cpio"},
    {0, "MSWIM\0\0\0"sv, "WIM"},
    {0, "VMA\0"sv, "Proxmox VMA"},
    {0, "\x3a\xff\x26\xed", "Android sparse"},
    {0, "sheepdog backup ", "dog vdi backup"},
};

// Lowercase, and after leading white space.
constexpr Signature document_signatures[] = {
    {0, "<!doctype html", "HTML"},
    {0, "<html", "HTML"},
    {0, "<?xml", "XML"},
    {0, "version https://git-lfs", "Git LFS pointer"},
};

bool has_at(std::string_view bytes, std::size_t offset, std::string_view wanted) {
  return offset <= bytes.size() && bytes.substr(offset).starts_with(wanted);
}

std::string_view match_signature(std::span<const Signature> signatures, std::string_view bytes) {
  for (const Signature& each : signatures)
    if (has_at(bytes, each.offset, each.bytes)) return each.name;
  return {};
}

std::string ascii_lowercase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return lower;
}

// All variants of tar, the one without a magic number too, have an octal checksum of the header at offset 148.
bool is_tar(std::string_view head) {
  constexpr std::size_t header_bytes = 512, field = 148, field_bytes = 8;
  if (head.size() < header_bytes) return false;
  unsigned sum = 0, stated = 0;
  for (std::size_t i = 0; i < header_bytes; ++i) {
    const bool in_field = i >= field && i < field + field_bytes;
    sum += static_cast<unsigned char>(in_field ? ' ' : head[i]);
    if (in_field && head[i] >= '0' && head[i] <= '7')
      stated = stated * 8 + static_cast<unsigned>(head[i] - '0');
    else if (in_field && head[i] != ' ' && head[i] != '\0')
      return false;
  }
  return sum == stated;
}

// 0 past the end.
template <typename T, std::endian Order = std::endian::little>
std::uint64_t number_at(std::string_view bytes, std::size_t offset) {
  return BasicReader<Order>(bytes.substr(std::min(offset, bytes.size()))).template get<T>();
}

// 0 if the result is too large to be true.
std::uint64_t plausible_size(std::uint64_t blocks, std::uint64_t block_bytes) {
  return block_bytes == 0 || blocks > limits::max_vdi_size / block_bytes ? 0 : blocks * block_bytes;
}

// The backup header is in the last sector.
std::uint64_t size_by_gpt(std::string_view head) {
  for (const std::size_t sector : {512, 4096})
    if (has_at(head, sector, "EFI PART"))
      return plausible_size(number_at<std::uint64_t>(head, sector + 32) + 1, sector);
  return 0;
}

std::uint64_t size_by_mbr(std::string_view head) {
  constexpr std::size_t table = 446, entry_bytes = 16, signature = 510;
  constexpr std::uint8_t unused = 0, protects_gpt = 0xee;
  // The boot sector of a file system has the same signature, and code or text in place of the table.
  if (!has_at(head, signature, "\x55\xaa") || has_at(head, 3, "NTFS    ") || has_at(head, 3, "EXFAT   ")) return 0;
  std::uint64_t sectors = 0;
  for (std::size_t entry = table; entry < signature; entry += entry_bytes) {
    if (head[entry] != '\0' && head[entry] != '\x80') return 0;
    const std::uint64_t type = number_at<std::uint8_t>(head, entry + 4);
    if (type == unused || type == protects_gpt) continue;
    sectors = std::max(sectors, number_at<std::uint32_t>(head, entry + 8) + number_at<std::uint32_t>(head, entry + 12));
  }
  return sectors * limits::sector_size;
}

// ext2 to ext4. Their magic number has only 16 bits, so the block size and the revision must make sense too.
std::uint64_t size_by_ext(std::string_view head) {
  const auto field = [&](std::size_t offset) { return number_at<std::uint32_t>(head, 1024 + offset); };
  const std::uint64_t log_block_size = field(0x18), revision = field(0x4c);
  if (!has_at(head, 1024 + 0x38, "\x53\xef") || log_block_size > 6 || revision > 1) return 0;
  const bool has_64_bits = (field(0x60) & 0x80) != 0;
  return plausible_size(field(0x4) | (has_64_bits ? field(0x150) << 32 : 0), 1024u << log_block_size);
}

std::uint64_t size_by_xfs(std::string_view head) {
  if (!head.starts_with("XFSB")) return 0;
  return plausible_size(number_at<std::uint64_t, std::endian::big>(head, 8),
                        number_at<std::uint32_t, std::endian::big>(head, 4));
}

std::uint64_t size_by_iso9660(std::string_view head) {
  constexpr std::size_t descriptor = 16 * 2048;
  if (!has_at(head, descriptor, "\1CD001")) return 0;
  return number_at<std::uint32_t>(head, descriptor + 80) * number_at<std::uint16_t>(head, descriptor + 128);
}

}  // namespace

ImageFormat detect_format(std::string_view head, std::string_view tail) {
  using Kind = ImageFormat::Kind;
  if (is_tar(head)) return {Kind::packed, "tar"};
  if (const auto name = match_signature(image_signatures, head); !name.empty()) return {Kind::image, name};
  if (const auto name = match_signature(footer_signatures, tail); !name.empty()) return {Kind::image, name};
  if (const auto name = match_signature(packed_signatures, head); !name.empty()) return {Kind::packed, name};
  head.remove_prefix(std::min(head.find_first_not_of(" \t\r\n\xef\xbb\xbf"), head.size()));
  if (const auto name = match_signature(document_signatures, ascii_lowercase(head.substr(0, 32))); !name.empty())
    return {Kind::document, name};
  return {};
}

std::string_view non_raw_suffix(std::string_view path) {
  const std::string name = ascii_lowercase(path);
  if (name.ends_with("-flat.vmdk")) return {};  // the raw extent of a VMDK
  for (const std::string_view suffix :
       {".qcow2", ".qcow", ".qed", ".vmdk", ".vhd",  ".vhdx", ".vdi",  ".gz",        ".tgz",
        ".xz",    ".lzma", ".bz2", ".zst",  ".lz4",  ".lz",   ".lzo",  ".br",        ".zip",
        ".7z",    ".rar",  ".tar", ".ova",  ".cpio", ".gpg",  ".part", ".crdownload"})
    if (name.ends_with(suffix)) return suffix;
  return {};
}

std::uint64_t size_by_layout(std::string_view head) {
  // A partition table outranks a superblock, which may be left from an earlier use of the disk.
  for (const auto size_by : {size_by_gpt, size_by_mbr, size_by_xfs, size_by_ext, size_by_iso9660})
    if (const std::uint64_t size = size_by(head); size != 0) return size;
  return 0;
}

}  // namespace sd::dog
