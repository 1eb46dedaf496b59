#include "runtime/node/extent_label.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/peer/message.hpp"
#include "core/store/store.hpp"

namespace sd::runtime {

namespace {

constexpr std::string_view label_magic = "SDEXTENT";
constexpr std::uint32_t label_version = 1;
constexpr std::size_t label_checked_from = label_magic.size() + 4;
constexpr std::size_t max_wrapped_key = 400;  // so that a label changes within one sector
// One partition of type 0xEE from sector 1 to the end, three unused ones, and the boot signature.
constexpr std::size_t mbr_table_offset = 446, mbr_magic_offset = 510;
constexpr std::string_view mbr_entry("\x00\x00\x02\x00\xee\xff\xff\xff\x01\x00\x00\x00\xff\xff\xff\xff", 16),
    mbr_magic = "\x55\xaa";
constexpr Region identity_region{image_head_bytes + (64u << 10), 8u << 10};
constexpr Region trial_region{image_head_bytes + (128u << 10), 64u << 10};
constexpr std::uint64_t journal_offset = image_head_bytes + region_unit;
static_assert(peer::max_trial_bytes <= trial_region.size);

bool is_region_size(std::uint64_t size, std::uint64_t least) {
  return size >= least && size <= max_image_bytes && size % region_unit == 0;
}

}  // namespace

std::optional<Region> ExtentLabel::region(FileKind kind) const {
  switch (kind) {
    case FileKind::identity: return identity_region;
    case FileKind::trial: return trial_region;
    case FileKind::journal: return Region{journal_offset, sizes.journal_bytes};
    case FileKind::extents: return Region{journal_offset + sizes.journal_bytes, sizes.extent_bytes};
    default: return std::nullopt;
  }
}

std::uint64_t ExtentLabel::image_bytes() const {
  return journal_offset + sizes.journal_bytes + sizes.extent_bytes + image_tail_bytes;
}

ExtentDrive divide_image(std::uint64_t image_bytes, std::uint64_t journal_bytes) {
  SD_ASSERT(image_bytes >= min_image_bytes && image_bytes <= max_image_bytes, "the size of an image was checked");
  const std::uint64_t journal = std::clamp(journal_bytes, region_unit, image_bytes / 4) / region_unit * region_unit;
  return {journal, image_bytes / region_unit * region_unit - journal_offset - journal - image_tail_bytes};
}

std::string encode_label(const ExtentLabel& label) {
  SD_ASSERT(label.wrapped_key.size() <= max_wrapped_key, "a wrapped key fits into a label");
  std::string body, head(label_magic);
  Writer w(body);
  w.u32(label_version);
  w.u64(label.id);
  w.u64(label.sizes.journal_bytes);
  w.u64(label.sizes.extent_bytes);
  w.string(label.wrapped_key);
  SD_ASSERT(label_checked_from + body.size() <= mbr_table_offset, "a label leaves space for a partition table");
  body.resize(extent_label_bytes - label_checked_from);
  if (label.has_signature) {
    body.replace(mbr_table_offset - label_checked_from, mbr_entry.size(), mbr_entry);
    body.replace(mbr_magic_offset - label_checked_from, mbr_magic.size(), mbr_magic);
  }
  Writer(head).u32(crc32c(body.data(), body.size()));
  return head + body;
}

std::expected<ExtentLabel, NoLabel> decode_label(std::string_view bytes) {
  if (!bytes.starts_with(label_magic)) return std::unexpected(NoLabel::absent);
  Reader r(bytes.substr(label_magic.size()));
  if (bytes.size() != extent_label_bytes ||
      r.u32() != crc32c(bytes.data() + label_checked_from, bytes.size() - label_checked_from))
    return std::unexpected(NoLabel::damaged);
  if (r.u32() != label_version) return std::unexpected(NoLabel::newer);
  ExtentLabel label;
  label.id = r.u64();
  label.sizes.journal_bytes = r.u64();
  label.sizes.extent_bytes = r.u64();
  label.wrapped_key = r.string(max_wrapped_key);
  label.has_signature = bytes.substr(mbr_magic_offset).starts_with(mbr_magic);
  if (r.failed() || !is_region_size(label.sizes.journal_bytes, min_journal_bytes) ||
      !is_region_size(label.sizes.extent_bytes, min_extent_bytes))
    return std::unexpected(NoLabel::damaged);
  return label;
}

}  // namespace sd::runtime
