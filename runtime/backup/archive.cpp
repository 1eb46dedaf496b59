#include "runtime/backup/archive.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <mutex>
#include <random>

#include "core/base/add_bytes.hpp"
#include "core/base/codec.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

namespace fs = std::filesystem;
using Hash = Content::Hash;

constexpr std::string_view archive_magic = "sheepdog archive 1 ";
constexpr std::size_t max_line_file_bytes = 256;  // the file "archive", and those in saves/
constexpr std::uint32_t skippable = 0x184D2A50;
constexpr std::size_t head_bytes = 8 + sizeof(Hash);  // of a skippable frame with a hash

CommandError damaged(const Hash& hash, std::string_view why) {
  return {exit_code::failed,
          fmt::format("the archive is damaged: {} {}", http::to_hex({hash.data(), hash.size()}), why)};
}
CommandError refused(const fs::path& path, int error = errno) {
  return {error == ENOSPC || error == EDQUOT ? exit_code::full : exit_code::system,
          fmt::format("cannot use {}: {}", path.string(), std::strerror(error))};
}

Hash hash_of(std::string_view bytes) {
  const std::string digest = http::digest(http::Algorithm::sha256, bytes);
  Hash hash;
  std::ranges::copy(digest, hash.begin());
  return hash;
}
std::optional<Hash> hash_from(std::string_view text) {
  const std::string bytes = http::from_hex(text);
  if (text.size() != 2 * sizeof(Hash) || bytes.size() != sizeof(Hash)) return std::nullopt;
  Hash hash;
  std::ranges::copy(bytes, hash.begin());
  return hash;
}
std::string name_of(const Hash& hash) { return http::to_hex({hash.data(), hash.size()}); }

// A longer file is cut off after `max_bytes` + 1, which no caller accepts.
std::string read_file(const fs::path& path, std::size_t max_bytes = max_line_file_bytes) {
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));  // a FIFO must not block
  struct stat about{};
  if (file.fd < 0 || ::fstat(file.fd, &about) != 0) throw refused(path);
  std::string bytes(std::min(static_cast<std::size_t>(about.st_size), max_bytes + 1), '\0');
  bytes.resize(read_fully(file.fd, bytes.data(), bytes.size()));
  return bytes;
}

// There is all of it, or nothing of that name. `durable`: also after a loss of power.
void write_file(const fs::path& unfinished, const fs::path& path, std::initializer_list<std::string_view> parts,
                bool durable) {
  {
    const FileDescriptor file(::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    if (file.fd < 0) throw refused(unfinished);
    for (const std::string_view part : parts) write_fully(file.fd, part);
    if (durable && ::fsync(file.fd) != 0) throw refused(unfinished);
  }
  if (::rename(unfinished.c_str(), path.c_str()) != 0) throw refused(path);
}

// Of all files in it and below.
void sync(const fs::path& directory) {
  const FileDescriptor opened(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (opened.fd < 0 || ::syncfs(opened.fd) != 0) throw refused(directory);
}

void make_directory(const fs::path& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) throw refused(path);
}

std::string exclusive_or(std::string bytes, std::string_view other) {
  const std::size_t both = std::min(bytes.size(), other.size());
  add_bytes(reinterpret_cast<std::byte*>(bytes.data()), reinterpret_cast<const std::byte*>(other.data()), both);
  return bytes;
}

}  // namespace

std::string to_text(const Content& content) {
  return name_of(content.hash) + (content.base == Hash{} ? "" : "-" + name_of(content.base));
}

std::optional<Content> content_from(std::string_view text) {
  const std::size_t dash = text.find('-');
  const auto hash = hash_from(text.substr(0, dash));
  const auto base = dash == text.npos ? Hash{} : hash_from(text.substr(dash + 1));
  if (!hash || !base) return std::nullopt;
  return Content{*hash, *base};
}

// --- The directory

Archive::Archive(const std::string& path, Purpose purpose, int level) : path_(path), purpose_(purpose), level_(level) {
  const fs::path head = path_ / "archive";
  std::error_code error;
  if (purpose == Purpose::saving && !fs::exists(head, error)) make(head);
  if (!fs::exists(head, error)) throw CommandError(exit_code::missing, fmt::format("there is no archive in {}", path));
  const std::string text = read_file(head);
  if (!text.starts_with(archive_magic) || text.size() != archive_magic.size() + 9)
    throw CommandError(exit_code::failed,
                       fmt::format("{} is not an archive header that this version of dog can read", head.string()));
  id_ = text.substr(archive_magic.size(), 8);

  lock(head, purpose == Purpose::removing ? LOCK_EX : LOCK_SH);
  if (purpose == Purpose::reading) return;
  for (const char* each : {"contents", "saves"}) make_directory(path_ / each);
  lock(path_ / "saves", LOCK_EX);
  fs::remove_all(path_ / "new", error);
  make_directory(path_ / "new");
}

void Archive::make(const fs::path& head) const {
  const fs::path unfinished = path_ / "archive.new";
  make_directory(path_);
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(path_, error))
    if (entry.path() != unfinished)
      throw CommandError(exit_code::failed, fmt::format("{} is not empty and is not an archive; give a new directory, "
                                                        "or one created by `dog cluster snapshot save`",
                                                        path_.string()));
  if (error) throw refused(path_, error.value());
  write_file(unfinished, head, {archive_magic, fmt::format("{:08x}\n", std::random_device()())}, true);
}

Archive::~Archive() {
  std::error_code ignored;
  if (purpose_ != Purpose::reading && locks_.size() == 2) fs::remove_all(path_ / "new", ignored);
}

void Archive::lock(const fs::path& path, int how) {
  const FileDescriptor& opened = locks_.emplace_back(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (opened.fd < 0) throw refused(path);
  if (::flock(opened.fd, how | LOCK_NB) == 0) return;
  const int error = errno;
  locks_.pop_back();
  if (error != EWOULDBLOCK) throw refused(path, error);
  throw CommandError(exit_code::not_now,
                     fmt::format("another dog process is using the archive {}; nothing was changed", path_.string()));
}

std::vector<std::string> Archive::saves() const {
  std::vector<std::pair<fs::file_time_type, std::string>> found;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(path_ / "saves", error))
    found.emplace_back(entry.last_write_time(), entry.path().filename().string());
  if (error) throw refused(path_ / "saves", error.value());
  std::ranges::sort(found);
  std::vector<std::string> names;
  for (auto& [time, name] : found) names.push_back(std::move(name));
  return names;
}

bool Archive::has(const std::string& save) const {
  std::error_code error;
  return fs::exists(path_ / "saves" / save, error);
}

Content Archive::description(const std::string& save) const {
  if (!has(save))
    throw CommandError(exit_code::missing,
                       fmt::format("the archive has no save '{}'; see `dog cluster snapshot list DIR`", save));
  std::string text = read_file(path_ / "saves" / save);
  if (text.ends_with('\n')) text.pop_back();
  const auto content = content_from(text);
  if (!content)
    throw CommandError(exit_code::failed,
                       fmt::format("the archive is damaged: the save '{}' has no valid table of contents", save));
  return *content;
}

// --- Contents

fs::path Archive::place(const Hash& hash) const {
  const std::string name = name_of(hash);
  return path_ / "contents" / name.substr(0, 2) / name;
}

// If there are contents with that hash.
std::optional<Content> Archive::find(const Hash& hash) const {
  for (const fs::path& path : {place(hash), path_ / "new" / name_of(hash)}) {
    const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.fd < 0) continue;
    std::string head(head_bytes, '\0');
    head.resize(read_fully(file.fd, head.data(), head.size()));
    Content found{hash, {}};
    if (Reader(head).u32() == skippable && head.size() == head_bytes)
      std::ranges::copy(std::string_view(head).substr(8), found.base.begin());
    return found;
  }
  return std::nullopt;
}

std::string Archive::get(const Content& content, std::size_t max_bytes) const {
  return load(content.hash, max_bytes, true);
}

std::string Archive::load(const Hash& hash, std::size_t max_bytes, bool may_have_base) const {
  std::error_code error;
  fs::path path = place(hash);
  if (!fs::exists(path, error)) path = path_ / "new" / name_of(hash);
  if (!fs::exists(path, error)) throw damaged(hash, "is missing");
  const std::string file = read_file(path, head_bytes + ZSTD_compressBound(max_bytes));
  std::string_view frame = file;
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
  if (base != Hash{}) bytes = changes = exclusive_or(std::string(bytes), load(base, max_content_bytes, false));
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
  if (const auto found = find(content.hash)) return *found;
  std::string frame;
  if (like.exists()) {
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
  std::string head;
  if (content.base != Hash{}) {
    Writer writer(head);
    writer.u32(skippable);
    writer.u32(sizeof(Hash));
    writer.raw({content.base.data(), content.base.size()});
  }
  const fs::path path = path_ / "new" / name_of(content.hash);
  const std::lock_guard guard(mutex_);
  if (const auto found = find(content.hash)) return *found;  // another thread had the same
  write_file(path.string() + ".part", path, {head, frame}, false);
  added_ += head.size() + frame.size();
  return content;
}

void Archive::keep(const std::string& save, const Content& description) {
  if (has(save)) throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", save));
  sync(path_);
  for (const auto& entry : fs::directory_iterator(path_ / "new")) {
    const auto hash = hash_from(entry.path().filename().string());
    if (!hash) continue;
    const fs::path to = place(*hash);
    make_directory(to.parent_path());
    if (::rename(entry.path().c_str(), to.c_str()) != 0) throw refused(to);
  }
  sync(path_);
  write_file(path_ / "new" / "save", path_ / "saves" / save, {to_text(description), "\n"}, true);
  sync(path_);
}

// --- Making room

void Archive::remove(const std::string& save) {
  const fs::path path = path_ / "saves" / save;
  if (::unlink(path.c_str()) != 0) throw refused(path);
}

std::uint64_t Archive::remove_others(const std::vector<Hash>& needed) {
  std::uint64_t bytes = 0;
  for (const auto& directory : fs::directory_iterator(path_ / "contents"))
    for (const auto& entry : fs::directory_iterator(directory)) {
      const auto hash = hash_from(entry.path().filename().string());
      if (hash && std::ranges::binary_search(needed, *hash)) continue;
      bytes += entry.file_size();
      if (::unlink(entry.path().c_str()) != 0) throw refused(entry.path());
    }
  return bytes;
}

}  // namespace sd::backup
