#include "runtime/backup/archive.hpp"

#include <fmt/format.h>
#include <zstd.h>

#include <algorithm>
#include <memory>
#include <mutex>

#include "core/base/add_bytes.hpp"
#include "core/base/codec.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"
#include "runtime/backup/archive_directory.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

using Hash = Content::Hash;

constexpr std::uint32_t skippable = 0x184D2A50;
constexpr std::size_t head_bytes = 8 + sizeof(Hash);     // of a skippable frame with a hash
constexpr std::size_t max_base_bytes = 2 * object_size;  // an object or a page

CommandError damaged(const Hash& hash, std::string_view why) {
  return {exit_code::failed,
          fmt::format("the archive is damaged: {} {}", http::to_hex({hash.data(), hash.size()}), why)};
}

Hash hash_of(std::string_view bytes) {
  const std::string digest = http::digest(http::Algorithm::sha256, bytes);
  Hash hash;
  std::ranges::copy(digest, hash.begin());
  return hash;
}

std::string base_frame(const Hash& base) {
  std::string head;
  Writer writer(head);
  writer.u32(skippable);
  writer.u32(sizeof(Hash));
  writer.raw({base.data(), base.size()});
  return head;
}

std::string exclusive_or(std::string bytes, std::string_view other) {
  const std::size_t both = std::min(bytes.size(), other.size());
  add_bytes(reinterpret_cast<std::byte*>(bytes.data()), reinterpret_cast<const std::byte*>(other.data()), both);
  return bytes;
}

}  // namespace

std::string to_text(const Content& content) {
  return hash_text(content.hash) + (content.base == Hash{} ? "" : "-" + hash_text(content.base));
}

std::optional<Content> content_from(std::string_view text) {
  const std::size_t dash = text.find('-');
  const auto hash = hash_from(text.substr(0, dash));
  const auto base = dash == text.npos ? Hash{} : hash_from(text.substr(dash + 1));
  if (!hash || !base) return std::nullopt;
  return Content{*hash, *base};
}

Archive::Archive(const std::string& path, Purpose purpose, int level)
    : Archive(open_archive_directory(path, purpose), level) {}

Content Archive::description(const std::string& save) const {
  auto text = storage_->read_save(save);
  if (!text)
    throw CommandError(exit_code::missing,
                       fmt::format("the archive has no save '{}'; see `dog cluster snapshot list DIR`", save));
  if (text->ends_with('\n')) text->pop_back();
  const auto content = content_from(*text);
  if (!content)
    throw CommandError(exit_code::failed,
                       fmt::format("the archive is damaged: the save '{}' has no valid table of contents", save));
  return *content;
}

// --- Contents

// The stored contents with that hash, if a save can use them. An interrupted writer may have left a difference without
// its base.
std::optional<Content> Archive::find(const Hash& hash, bool may_have_base) const {
  const std::string head = storage_->read_content(hash, head_bytes).value_or("");
  const std::uint32_t magic = Reader(head).u32();
  Content found{hash, {}};
  if (magic == ZSTD_MAGICNUMBER) return found;
  if (magic != skippable || head.size() != head_bytes || !may_have_base) return std::nullopt;
  std::ranges::copy(std::string_view(head).substr(8), found.base.begin());
  return find(found.base, false) ? std::optional(found) : std::nullopt;
}

bool Archive::still_has(const Content& content) {
  const auto key = [](const Hash& hash) { return Reader(std::string_view(hash.data(), hash.size())).u64(); };
  if (!listed_) {
    std::vector<std::uint64_t> keys{key({})};
    storage_->list_contents([&](const Hash& hash, std::uint64_t bytes) {
      if (bytes > 0) keys.push_back(key(hash));
    });
    std::ranges::sort(keys);
    listed_ = std::move(keys);
  }
  return std::ranges::binary_search(*listed_, key(content.hash)) &&
         std::ranges::binary_search(*listed_, key(content.base));
}

std::string Archive::get(const Content& content, std::size_t max_bytes) const {
  return load(content.hash, max_bytes, true);
}

std::string Archive::load(const Hash& hash, std::size_t max_bytes, bool may_have_base) const {
  const auto file = storage_->read_content(hash, head_bytes + ZSTD_compressBound(max_bytes) + 1);
  if (!file) throw damaged(hash, "is missing");
  std::string_view frame = *file;
  std::optional<Hash> base;
  if (Reader(frame).u32() == skippable && frame.size() >= head_bytes) {
    std::ranges::copy(frame.substr(8, sizeof(Hash)), base.emplace().begin());
    frame.remove_prefix(head_bytes);
  }
  const auto size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > max_bytes || (base && !may_have_base)) throw damaged(hash, "is invalid");  // errors are large numbers
  std::string bytes(size, '\0');
  const std::size_t got = ZSTD_decompress(bytes.data(), bytes.size(), frame.data(), frame.size());
  if (ZSTD_isError(got) != 0) throw damaged(hash, fmt::format("cannot be read: {}", ZSTD_getErrorName(got)));
  if (base) bytes = exclusive_or(std::move(bytes), load(*base, max_bytes, false));
  if (got != size || hash_of(bytes) != hash) throw damaged(hash, "does not match its checksum");
  return bytes;
}

std::string Archive::compressed(std::string_view bytes, const Hash& base) const {
  std::string changes;
  if (base != Hash{}) bytes = changes = exclusive_or(std::string(bytes), load(base, max_base_bytes, false));
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, level_);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
  std::string out(ZSTD_compressBound(bytes.size()), '\0');
  const std::size_t size = ZSTD_compress2(context.get(), out.data(), out.size(), bytes.data(), bytes.size());
  if (ZSTD_isError(size) != 0) throw CommandError(exit_code::system, "zstd compression failed");
  out.resize(size);
  return out;
}

Content Archive::put(std::string_view bytes, const Content& like) {
  if (bytes.size() > max_content_bytes)
    throw CommandError(exit_code::failed, "too many VDIs for one save; save them in several parts");
  Content content{hash_of(bytes), {}};
  const std::lock_guard guard(putting_[static_cast<std::uint8_t>(content.hash[0])]);
  if (const auto found = find(content.hash)) return *found;
  std::string frame;
  if (like.exists() && storage_->can_create()) {
    content.base = like.base == Hash{} ? like.hash : like.base;  // so that two files are enough for any contents
    try {
      frame = compressed(bytes, content.base);
    } catch (const CommandError&) {  // what is damaged is no base
    }
  }
  // What differs much may be smaller by itself.
  if (frame.empty() || frame.size() > bytes.size() / 4)
    if (std::string whole = compressed(bytes, {}); frame.empty() || whole.size() < frame.size()) {
      frame = std::move(whole);
      content.base = {};
    }
  if (content.base != Hash{}) {
    // A difference must not replace a file: saves have recorded the base of that file, or use it as one.
    frame.insert(0, base_frame(content.base));
    if (storage_->create_content(content.hash, frame)) {
      added_ += frame.size();
      return content;
    }
    if (const auto found = find(content.hash)) return *found;
    frame = compressed(bytes, {});
    content.base = {};
  }
  storage_->write_content(content.hash, frame);
  added_ += frame.size();
  return content;
}

void Archive::keep(const std::string& save, const Content& description) {
  if (has(save)) throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", save));
  storage_->commit_save(save, to_text(description) + "\n");
}

}  // namespace sd::backup
