#include "runtime/backup/archive.hpp"

#include <fmt/format.h>
#include <zstd.h>

#include <algorithm>
#include <future>
#include <memory>
#include <mutex>
#include <utility>

#include "core/base/add_bytes.hpp"
#include "core/base/codec.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"
#include "runtime/backup/archive_directory.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

namespace {

using Hash = Content::Hash;

// Skippable frames: with the hash of the base, for generation 1; with that and the generation.
constexpr std::uint32_t skippable = 0x184D2A50, skippable_in_chain = skippable + 1;
constexpr std::size_t max_head_bytes = 12 + sizeof(Hash);
constexpr std::size_t max_chain = 2 + Content::max_deeper;

ArchiveLoss damaged(const Hash& hash, std::string_view why) {
  return ArchiveLoss(fmt::format("the archive is damaged: {} {}", hash_text(hash), why));
}

Hash hash_of(std::string_view bytes) {
  const std::string digest = http::digest(http::Algorithm::sha256, bytes);
  Hash hash;
  std::ranges::copy(digest, hash.begin());
  return hash;
}

std::string base_frame(const Hash& base, std::uint32_t generation) {
  std::string head;
  Writer writer(head);
  writer.u32(generation == 1 ? skippable : skippable_in_chain);
  writer.u32(sizeof(Hash) + (generation == 1 ? 0 : 4));
  writer.raw({base.data(), base.size()});
  if (generation != 1) writer.u32(generation);
  return head;
}

// Every 16th difference spans the 16 before it, and every 256th all, which bounds a chain by max_chain.
std::uint32_t base_generation(std::uint32_t generation) {
  return generation % 256 == 0 ? 0 : generation - (generation % 16 == 0 ? 16 : 1);
}

void exclusive_or(std::string& bytes, std::string_view other) {
  const std::size_t both = std::min(bytes.size(), other.size());
  add_bytes(reinterpret_cast<std::byte*>(bytes.data()), reinterpret_cast<const std::byte*>(other.data()), both);
}

}  // namespace

std::vector<ContentKey> Content::files() const {
  std::vector<ContentKey> keys = deeper;
  for (const Hash& each : {hash, base})
    if (each != Hash{}) keys.push_back(key_of(each));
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

Archive::Loaded Archive::load(const Hash& hash, std::size_t max_bytes) const {
  Loaded loaded;
  std::size_t shared = SIZE_MAX;  // each difference applies as far as both its sides reach
  for (Hash next = hash; next != Hash{};) {
    const std::size_t most = loaded.chain.empty() ? max_bytes : std::max(max_bytes, max_base_bytes);
    const std::string file = read_file(next, max_head_bytes + ZSTD_compressBound(most) + 1);
    Link& link = loaded.chain.emplace_back(Link{std::exchange(next, {}), 0, file.size()});
    std::string_view frame = file;
    Reader head(frame);
    if (const std::uint32_t magic = head.u32(); (magic | 1) == skippable_in_chain && frame.size() >= max_head_bytes) {
      std::ranges::copy(frame.substr(8, sizeof(Hash)), next.begin());
      head.bytes(4 + sizeof(Hash));
      link.generation = magic == skippable ? 1 : std::max(head.u32(), 1u);
      frame.remove_prefix(frame.size() - head.remaining());
    }
    const auto size = ZSTD_getFrameContentSize(frame.data(), frame.size());  // errors are large numbers
    if (size > most || loaded.chain.size() > max_chain || (link.generation != 0 && next == Hash{}))
      throw damaged(link.hash, "is invalid");
    std::string bytes(size, '\0');
    const std::size_t got = ZSTD_decompress(bytes.data(), bytes.size(), frame.data(), frame.size());
    if (ZSTD_isError(got) != 0) throw damaged(link.hash, fmt::format("cannot be read: {}", ZSTD_getErrorName(got)));
    shared = std::min(shared, got);
    if (loaded.chain.size() == 1)
      loaded.bytes = std::move(bytes);
    else
      exclusive_or(loaded.bytes, std::string_view(bytes).substr(0, shared));
  }
  if (hash_of(loaded.bytes) != hash) throw damaged(hash, "does not match its checksum");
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

// Nothing if the listing does not show that it is intact.
std::optional<Content> Archive::as_listed(Content content, const Scrutiny& scrutiny) const {
  std::uint64_t bytes = 0;
  for (const ContentKey key : content.files()) {
    const auto at = std::ranges::lower_bound(*listed_, key, {}, &Listed::key);
    if (at == listed_->end() || at->key != key || at->file.bytes == 0 || at->file.modified > scrutiny.saved_at)
      return std::nullopt;
    if (distrusted_.contains(key)) return std::nullopt;
    bytes += at->file.bytes;
  }
  const bool resized = content.stored_bytes != 0 && content.stored_bytes != bytes;
  if (content.exists() && (resized || scrutiny.is_due(key_of(content.hash)))) return std::nullopt;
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
  const std::uint32_t generation = chains ? base.chain.front().generation % (1u << 30) + 1 : 1;
  const auto fits = [&](const Link& link) { return link.generation <= base_generation(generation); };
  if (!fits(base.chain.front())) base = load(std::ranges::find_if(base.chain, fits)->hash, max_base_bytes);
  if (base.chain.size() == max_chain) return {};
  std::string changes(bytes);
  exclusive_or(changes, base.bytes);
  std::string file = base_frame(base.chain.front().hash, generation) + compressed(changes);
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

void Archive::keep(const std::string& save, const Content& description) {
  if (has(save)) throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", save));
  storage_->commit_save(save, to_text(description) + "\n");
}

}  // namespace sd::backup
