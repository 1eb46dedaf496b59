// The files of an archive's contents. Each ends with one zstd frame. A skippable frame before it gives its kind:
//
//   none         whole contents
//   0x184D2A50   base                        the XOR with the base, of generation 1
//   0x184D2A51   base, generation            likewise
//   0x184D2A52   base, generation, checksum  a patch: records of a u16 sector number and that sector, ascending
//
// The first three are named by the SHA-256 of the contents. The writer of a patch has not read all of these, so the
// name follows from the earlier contents and the changes, and the checksum covers the name and the rest of the file.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "runtime/backup/archive_storage.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

// A file is missing, wrong or unreadable, while the storage works.
struct ArchiveDamage : CommandError {
  explicit ArchiveDamage(const std::string& text, int exit = exit_code::failed) : CommandError(exit, text) {}
};
// The file is missing or has wrong bytes: no other credentials or release could read it either.
struct ArchiveLoss : ArchiveDamage {
  using ArchiveDamage::ArchiveDamage;
};
ArchiveLoss damaged(const ContentHash& hash, std::string_view why);

struct ContentFile {
  static constexpr std::size_t max_head_bytes = 12 + 2 * sizeof(ContentHash);
  ContentHash base{};            // zeros: none
  std::uint32_t generation = 0;  // changes since contents without a base
  std::string_view checksum{}, frame{};
  bool is_patch() const { return !checksum.empty(); }
};
// Refers to `bytes`, which may be only the head of the file.
ContentFile parse_content_file(std::string_view bytes);
// Throws ArchiveLoss if the frame is invalid, or holds more than `max_bytes`.
std::string decompressed(const ContentHash& name, const ContentFile& file, std::size_t max_bytes);

ContentHash hash_of(std::string_view bytes);
std::string difference_head(const ContentHash& base, std::uint32_t generation);
// Every 16th change spans the 16 before it, and every 256th all, which bounds a chain by 32 files.
std::uint32_t base_generation(std::uint32_t generation);
std::uint32_t next_generation(std::uint32_t generation);

using Patch = std::map<std::uint16_t, std::string>;  // whole sectors of one object, by number
// Adds the sectors of `now`, which begins at `offset`, that differ from `before`. That has zeros past its end.
void add_changes(Patch& patch, std::size_t offset, std::string_view now, std::string_view before);
void apply_patch(const Patch& patch, std::string& object);
std::string encode_patch(const Patch& patch);

// Nobody can find contents whose SHA-256 is such a name.
ContentHash patch_name(const ContentHash& before, const Patch& changes);
bool is_patch_name(const ContentHash& name);
// The frame of `file` is the compressed encode_patch.
std::string patch_file(const ContentHash& name, const ContentFile& file);
// Throws ArchiveLoss.
Patch read_patch(const ContentHash& name, const ContentFile& file);

}  // namespace sd::backup
