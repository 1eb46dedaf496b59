#include "runtime/backup/archive.hpp"

#include <fmt/format.h>
#include <zstd.h>

#include <algorithm>
#include <future>
#include <memory>
#include <mutex>
#include <utility>

#include "core/base/add_bytes.hpp"
#include "runtime/backup/archive_directory.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

namespace {

using Hash = Content::Hash;

constexpr std::size_t max_chain = 2 + Content::max_deeper;

void exclusive_or(std::string& bytes, std::string_view other) {
  const std::size_t both = std::min(bytes.size(), other.size());
  add_bytes(reinterpret_cast<std::byte*>(bytes.data()), reinterpret_cast<const std::byte*>(other.data()), both);
}

}  // namespace

std::vector<ContentKey> Content::files() const {
  std::vector<ContentKey> keys;
  for (const Hash& each : {hash, base})
    if (each != Hash{}) keys.push_back(key_of(each));
  keys.insert(keys.end(), deeper.begin(), deeper.end());
  return keys;
}

bool Scrutiny::is_due(ContentKey key) const {
  const auto period = static_cast<std::uint64_t>(period_s);
  const std::uint64_t wait_s = (key % period + period - static_cast<std::uint64_t>(from_s + 1) % period) % period;
  return static_cast<std::int64_t>(wait_s) < to_s - from_s;
}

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
    throw ArchiveLoss(fmt::format("the archive is damaged: the save '{}' has no valid table of contents", save));
  return *content;
}

// --- Contents

std::string Archive::get(const Content& content, std::size_t max_bytes) const {
  return load(content.hash, max_bytes).bytes;
}

std::string Archive::read_file(const Hash& hash, std::size_t max_bytes) const {
  try {
    if (auto file = storage_->read_content(hash, max_bytes)) return std::move(*file);
  } catch (const CommandError& error) {
    storage_->read_content({}, 1);  // throws unless the failure concerns only that file
    throw ArchiveDamage(error.what(), error.code);
  }
  throw damaged(hash, "is missing");
}

// The hash of a difference covers its bases. The checksum of a patch does not, so the base is verified too.
std::string Archive::resolve(const Hash& hash, std::size_t max_bytes, Chain& chain, bool verifies) const {
  if (chain.size() == max_chain) throw damaged(hash, "is invalid");
  const std::size_t most = std::max(max_bytes, max_base_bytes);
  const std::string stored = read_file(hash, ContentFile::max_head_bytes + ZSTD_compressBound(most) + 1);
  const ContentFile file = parse_content_file(stored);
  chain.push_back({hash, file.generation, stored.size()});
  std::string base = file.base == Hash{} ? "" : resolve(file.base, most, chain, verifies && file.is_patch());
  if (file.is_patch()) {
    apply_patch(read_patch(hash, file), base);
    if (base.size() > max_bytes) throw damaged(hash, "is invalid");
    return base;
  }
  std::string bytes = decompressed(hash, file, max_bytes);
  exclusive_or(bytes, base);
  if (verifies && hash_of(bytes) != hash) throw damaged(hash, "does not match its checksum");
  return bytes;
}

Archive::Loaded Archive::load(const Hash& hash, std::size_t max_bytes) const {
  Loaded loaded;
  loaded.bytes = resolve(hash, max_bytes, loaded.chain, true);
  remember(loaded.chain);
  return loaded;
}

Content Archive::remember(const Chain& chain) const {
  constexpr std::size_t max_known = 1u << 17;
  Content content{chain.front().hash, chain.size() > 1 ? chain[1].hash : Hash{}};
  for (std::size_t i = 0; i < chain.size(); ++i) {
    if (i >= 2) content.deeper.push_back(key_of(chain[i].hash));
    content.stored_bytes += static_cast<std::uint32_t>(chain[i].file_bytes);
  }
  const std::lock_guard guard(known_mutex_);
  if (known_.size() >= max_known) known_.clear();
  known_[content.hash] = chain;
  return content;
}

std::optional<Archive::Chain> Archive::verified(const Hash& hash, std::size_t max_bytes) const try {
  if (const std::lock_guard guard(known_mutex_); known_.contains(hash)) return known_.at(hash);
  return load(hash, max_bytes).chain;
} catch (const ArchiveDamage&) {
  return std::nullopt;
}

std::optional<Content> Archive::verify(const Hash& hash, std::size_t max_bytes) const {
  const auto chain = verified(hash, max_bytes);
  return chain ? std::optional(remember(*chain)) : std::nullopt;
}

// The stored contents with that hash, if a save can use them.
std::optional<Content> Archive::find(const Hash& hash, std::size_t max_bytes, bool chains) const {
  const auto chain = verified(hash, max_bytes);
  if (!chain || (!chains && (chain->size() > 2 || chain->front().generation > 1))) return std::nullopt;
  return remember(*chain);
}

const Archive::Listed* Archive::find_listed(ContentKey key) const {
  if (!listed_) return nullptr;
  const auto at = std::ranges::lower_bound(*listed_, key, {}, &Listed::key);
  return at != listed_->end() && at->key == key ? &*at : nullptr;
}

// Nothing if the listing does not show that it is intact.
std::optional<Content> Archive::as_listed(Content content, const Scrutiny& scrutiny) const {
  std::uint64_t bytes = 0;
  for (const ContentKey key : content.files()) {
    const Listed* at = find_listed(key);
    if (!at || at->file.bytes == 0 || at->file.modified > scrutiny.saved_at) return std::nullopt;
    if (distrusted_.contains(key)) return std::nullopt;
    bytes += at->file.bytes;
  }
  const bool resized = content.stored_bytes != 0 && content.stored_bytes != bytes;
  // The end of its chain decides, so an object that changes in every save is due once in each period too.
  if (content.exists() && (resized || scrutiny.is_due(content.files().back()))) return std::nullopt;
  content.stored_bytes = static_cast<std::uint32_t>(bytes);
  return content;
}

std::vector<std::optional<Content>> Archive::inspect(const std::vector<Content>& contents, const Scrutiny& scrutiny) {
  constexpr std::size_t max_readers = 4;
  if (!listed_) {
    std::vector<Listed> files;
    storage_->list_contents([&](const Hash& hash, const auto& file) { files.push_back({key_of(hash), file}); });
    std::ranges::sort(files, {}, &Listed::key);
    listed_ = std::move(files);
  }
  std::vector<std::optional<Content>> found;
  std::vector<std::size_t> doubtful;
  for (const Content& content : contents)
    if (!found.emplace_back(as_listed(content, scrutiny))) doubtful.push_back(found.size() - 1);
  std::atomic<std::size_t> next = 0;
  const auto read = [&] {
    for (std::size_t i = next++; i < doubtful.size(); i = next++) {
      stop_if_interrupted();
      found[doubtful[i]] = verify(contents[doubtful[i]].hash);
    }
  };
  std::vector<std::future<void>> readers(std::min(max_readers, doubtful.size()));
  for (auto& reader : readers) reader = std::async(std::launch::async, read);
  for (auto& reader : readers) reader.get();
  for (const std::size_t i : doubtful)
    if (!found[i]) distrust(contents[i].hash);
  return found;
}

void Archive::distrust(const Hash& hash) { distrusted_.insert(key_of(hash)); }

std::string Archive::compressed(std::string_view bytes) const {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, level_);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
  std::string out(ZSTD_compressBound(bytes.size()), '\0');
  const std::size_t size = ZSTD_compress2(context.get(), out.data(), out.size(), bytes.data(), bytes.size());
  if (ZSTD_isError(size) != 0) throw CommandError(exit_code::system, "zstd compression failed");
  out.resize(size);
  return out;
}

// The file that stores `bytes` as a difference from `like` or one of its bases, which are appended to `chain`. Empty if
// those are damaged.
std::string Archive::difference(std::string_view bytes, const Content& like, bool chains, Chain& chain) const try {
  Loaded base = load(chains || like.base == Hash{} ? like.hash : like.base, max_base_bytes);
  const std::uint32_t generation = chains ? next_generation(base.chain.front().generation) : 1;
  const auto fits = [&](const Link& link) { return link.generation <= base_generation(generation); };
  if (!fits(base.chain.front())) base = load(std::ranges::find_if(base.chain, fits)->hash, max_base_bytes);
  if (base.chain.size() == max_chain) return {};
  std::string changes(bytes);
  exclusive_or(changes, base.bytes);
  std::string file = difference_head(base.chain.front().hash, generation) + compressed(changes);
  chain.front().generation = generation;
  chain.front().file_bytes = file.size();
  chain.insert(chain.end(), base.chain.begin(), base.chain.end());
  return file;
} catch (const ArchiveDamage&) {
  return {};
}

Content Archive::put(std::string_view bytes, const Content& like, bool chains) {
  if (bytes.size() > max_content_bytes)
    throw CommandError(exit_code::failed, "too many VDIs for one save; save them in several parts");
  const Hash hash = hash_of(bytes);
  const std::lock_guard guard(putting_[static_cast<std::uint8_t>(hash[0])]);
  if (const auto found = find(hash, bytes.size(), chains)) return *found;
  Chain chain{{hash}};
  // An earlier save that has lost these contents does not list the bases of a new difference.
  const bool may_differ = like.exists() && storage_->can_create() && !distrusted_.contains(key_of(hash));
  const std::string file = may_differ ? difference(bytes, like, chains, chain) : "";
  // Whole contents are stored again once the differences together are as large.
  std::size_t differences = 0;
  for (std::size_t i = 0; i + 1 < chain.size(); ++i) differences += chain[i].file_bytes;
  std::string whole;
  if (file.empty() || differences > bytes.size() / 4 || (chains && differences > chain.back().file_bytes))
    whole = compressed(bytes);
  if (!file.empty() && (whole.empty() || differences < whole.size())) {
    // A difference must not replace a file: saves have recorded the bases of that file, or use it as one.
    if (storage_->create_content(hash, file)) {
      added_ += file.size();
      return remember(chain);
    }
    if (const auto found = find(hash, bytes.size(), chains)) return *found;
  }
  if (whole.empty()) whole = compressed(bytes);
  storage_->write_content(hash, whole);
  added_ += whole.size();
  return remember({{hash, 0, whole.size()}});
}

// --- Patches

std::optional<Content> Archive::put_patch(const Content& before, Patch patch, std::size_t length) try {
  if (patch.empty()) return before;
  Content content{patch_name(before.hash, patch), before.hash, before.files(), before.stored_bytes};
  const Listed* whole = find_listed(content.deeper.back());
  const std::uint64_t whole_bytes = whole && before.base != Hash{} ? whole->file.bytes : before.stored_bytes;
  if (!storage_->can_create() || distrusted_.contains(key_of(content.hash))) return std::nullopt;
  const auto generation_of_base = [&] {
    return parse_content_file(read_file(content.base, ContentFile::max_head_bytes)).generation;
  };
  const std::uint32_t generation = next_generation(generation_of_base());
  for (std::uint32_t below = generation - 1; below > base_generation(generation); below = generation_of_base()) {
    const std::string stored = read_file(content.base, max_base_bytes);
    const ContentFile earlier = parse_content_file(stored);
    content.deeper.erase(content.deeper.begin());
    if (!earlier.is_patch() || content.deeper.empty() || key_of(earlier.base) != content.deeper.front())
      return std::nullopt;
    patch.merge(read_patch(content.base, earlier));  // keeps the newer sectors
    content.base = earlier.base;
    content.stored_bytes -= static_cast<std::uint32_t>(stored.size());
  }
  content.deeper.erase(content.deeper.begin());  // the base
  const std::string file = patch_file(content.hash, {content.base, generation, {}, compressed(encode_patch(patch))});
  content.stored_bytes += static_cast<std::uint32_t>(file.size());
  if (content.deeper.size() > Content::max_deeper || content.stored_bytes > whole_bytes + length) return std::nullopt;
  const std::lock_guard guard(putting_[static_cast<std::uint8_t>(content.hash[0])]);
  if (!storage_->create_content(content.hash, file)) return verify(content.hash);
  added_ += file.size();
  return content;
} catch (const ArchiveDamage&) {
  return std::nullopt;
}

Content Archive::replace_patch(const Hash& name, std::string_view bytes) {
  Patch patch;
  add_changes(patch, 0, bytes, {});
  const std::string file = patch_file(name, {.frame = compressed(encode_patch(patch))});
  const std::lock_guard guard(putting_[static_cast<std::uint8_t>(name[0])]);
  if (const auto found = verify(name)) return *found;
  storage_->write_content(name, file);
  added_ += file.size();
  return remember({{name, 0, file.size()}});
}

// --- Saves

void Archive::keep(const std::string& save, const Content& description) {
  if (has(save)) throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", save));
  storage_->commit_save(save, to_text(description) + "\n");
}

}  // namespace sd::backup
