#include "runtime/backup/content_file.hpp"

#include <fmt/format.h>
#include <zstd.h>

#include <algorithm>
#include <span>

#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "core/services/http/digest.hpp"

namespace sd::backup {

namespace {

constexpr std::uint32_t difference_magic = 0x184D2A50, chain_magic = 0x184D2A51, patch_magic = 0x184D2A52;
constexpr std::size_t patch_sector = limits::sector_size, patch_record = 2 + patch_sector;
constexpr std::size_t max_patch_records = limits::object_size / patch_sector;
constexpr std::size_t patch_mark_bytes = 4;  // zeros at the end of a name

std::string bytes_of(const ContentHash& hash) { return {hash.data(), hash.size()}; }

std::size_t head_bytes(std::uint32_t magic) {
  return magic == patch_magic ? ContentFile::max_head_bytes : sizeof(ContentHash) + (magic == chain_magic ? 12 : 8);
}

// Without the checksum.
std::string content_head(std::uint32_t magic, const ContentHash& base, std::uint32_t generation) {
  std::string head;
  Writer writer(head);
  writer.u32(magic);
  writer.u32(static_cast<std::uint32_t>(head_bytes(magic) - 8));
  writer.raw({base.data(), base.size()});
  if (magic != difference_magic) writer.u32(generation);
  return head;
}

std::string patch_checksum(const ContentHash& name, const ContentFile& file) {
  http::Digest digest(http::Algorithm::sha256);
  digest.update(bytes_of(name) + content_head(patch_magic, file.base, file.generation));
  digest.update(file.frame);
  return digest.finish();
}

}  // namespace

ArchiveLoss damaged(const ContentHash& hash, std::string_view why) {
  return ArchiveLoss(fmt::format("the archive is damaged: {} {}", hash_text(hash), why));
}

ContentFile parse_content_file(std::string_view bytes) {
  const std::uint32_t magic = Reader(bytes).u32();
  if (magic < difference_magic || magic > patch_magic || bytes.size() < head_bytes(magic)) return {.frame = bytes};
  ContentFile file{.frame = bytes.substr(head_bytes(magic))};
  std::ranges::copy(bytes.substr(8, sizeof(ContentHash)), file.base.begin());
  bytes.remove_prefix(8 + sizeof(ContentHash));
  if (file.base != ContentHash{}) file.generation = magic == difference_magic ? 1 : std::max(Reader(bytes).u32(), 1u);
  if (magic == patch_magic) file.checksum = bytes.substr(4, sizeof(ContentHash));
  return file;
}

std::string decompressed(const ContentHash& name, const ContentFile& file, std::size_t max_bytes) {
  const auto size = ZSTD_getFrameContentSize(file.frame.data(), file.frame.size());  // errors are large numbers
  if (size > max_bytes) throw damaged(name, "is invalid");
  std::string bytes(size, '\0');
  const std::size_t got = ZSTD_decompress(bytes.data(), bytes.size(), file.frame.data(), file.frame.size());
  if (ZSTD_isError(got) != 0) throw damaged(name, fmt::format("cannot be read: {}", ZSTD_getErrorName(got)));
  return bytes;
}

ContentHash hash_of(std::string_view bytes) {
  ContentHash hash;
  std::ranges::copy(http::digest(http::Algorithm::sha256, bytes), hash.begin());
  return hash;
}

std::string difference_head(const ContentHash& base, std::uint32_t generation) {
  return content_head(generation == 1 ? difference_magic : chain_magic, base, generation);
}

std::uint32_t base_generation(std::uint32_t generation) {
  return generation % 256 == 0 ? 0 : generation - (generation % 16 == 0 ? 16 : 1);
}

std::uint32_t next_generation(std::uint32_t generation) { return generation % (1u << 30) + 1; }

// --- Patches

void add_changes(Patch& patch, std::size_t offset, std::string_view now, std::string_view before) {
  for (std::size_t at = 0; at < now.size(); at += patch_sector) {
    const std::string_view sector = now.substr(at, patch_sector);
    if (at < before.size() ? sector == before.substr(at, patch_sector) : is_zero(sector)) continue;
    patch[static_cast<std::uint16_t>((offset + at) / patch_sector)].assign(sector).resize(patch_sector);
  }
}

void apply_patch(const Patch& patch, std::string& object) {
  for (const auto& [number, sector] : patch) {
    object.resize(std::max(object.size(), number * patch_sector));
    object.replace(number * patch_sector, patch_sector, sector);
  }
}

std::string encode_patch(const Patch& patch) {
  std::string bytes;
  Writer writer(bytes);
  for (const auto& [number, sector] : patch) {
    writer.u16(number);
    writer.raw(sector);
  }
  return bytes;
}

ContentHash patch_name(const ContentHash& before, const Patch& changes) {
  ContentHash name = hash_of(bytes_of(before) + encode_patch(changes));
  for (char& byte : name) byte = static_cast<char>(~byte);
  std::ranges::fill(std::span(name).last(patch_mark_bytes), '\0');
  return name;
}

bool is_patch_name(const ContentHash& name) {
  return name != ContentHash{} && is_zero(std::as_bytes(std::span(name).last(patch_mark_bytes)));
}

std::string patch_file(const ContentHash& name, const ContentFile& file) {
  return (content_head(patch_magic, file.base, file.generation) + patch_checksum(name, file)).append(file.frame);
}

Patch read_patch(const ContentHash& name, const ContentFile& file) {
  if (!is_patch_name(name) || file.checksum != patch_checksum(name, file))
    throw damaged(name, "does not match its checksum");
  const std::string bytes = decompressed(name, file, max_patch_records * patch_record);
  Patch patch;
  for (std::string_view rest = bytes; !rest.empty(); rest.remove_prefix(patch_record)) {
    const std::uint16_t number = Reader(rest).u16();
    if (rest.size() < patch_record || number >= max_patch_records) throw damaged(name, "is invalid");
    patch[number] = rest.substr(2, patch_sector);
  }
  return patch;
}

}  // namespace sd::backup
