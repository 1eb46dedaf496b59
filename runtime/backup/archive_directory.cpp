#include "runtime/backup/archive_directory.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <deque>
#include <filesystem>

#include "runtime/backup/error.hpp"
#include "runtime/backup/file_io.hpp"

namespace sd::backup {

namespace {

namespace fs = std::filesystem;

CommandError refused(const fs::path& path, int error = errno) {
  return {error == ENOSPC || error == EDQUOT ? exit_code::full : exit_code::system,
          fmt::format("cannot use {}: {}", path.string(), std::strerror(error))};
}

std::optional<std::string> read_file(const fs::path& path, std::size_t max_bytes) {
  if (std::error_code ignored; !fs::exists(path, ignored)) return std::nullopt;
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));  // a FIFO must not block
  struct stat about{};
  if (file.fd < 0 || ::fstat(file.fd, &about) != 0) throw refused(path);
  std::string bytes(std::min(static_cast<std::size_t>(about.st_size), max_bytes), '\0');
  bytes.resize(read_fully(file.fd, bytes.data(), bytes.size()));
  return bytes;
}

// There is all of it, or nothing of that name. `durable`: also after a loss of power.
void write_file(const fs::path& unfinished, const fs::path& path, std::string_view bytes, bool durable) {
  {
    const FileDescriptor file(::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    if (file.fd < 0) throw refused(unfinished);
    write_fully(file.fd, bytes);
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

class ArchiveDirectory final : public ArchiveStorage {
 public:
  ArchiveDirectory(const std::string& path, ArchivePurpose purpose);
  ~ArchiveDirectory() override;
  ArchiveDirectory(const ArchiveDirectory&) = delete;
  ArchiveDirectory& operator=(const ArchiveDirectory&) = delete;

  const std::string& id() const override { return id_; }
  std::vector<std::string> saves() override;
  std::int64_t save_time(const std::string& name) override {
    std::error_code ignored;
    return fs::last_write_time(path_ / "saves" / name, ignored).time_since_epoch().count();
  }
  std::optional<std::string> read_save(const std::string& name) override {
    return read_file(path_ / "saves" / name, max_line_file_bytes);
  }
  void commit_save(const std::string& name, std::string_view line) override;
  void remove_save(const std::string& name) override;

  std::optional<std::string> read_content(const ContentHash& hash, std::size_t max_bytes) override {
    if (purpose_ == ArchivePurpose::saving)
      if (auto file = read_file(staged(hash), max_bytes)) return file;
    return read_file(path_ / content_path(hash), max_bytes);
  }
  void write_content(const ContentHash& hash, std::string_view file) override {
    write_file(staged(hash).string() + ".part", staged(hash), file, false);
  }
  bool can_create() const override { return true; }
  bool create_content(const ContentHash& hash, std::string_view file) override {
    if (read_content(hash, 0)) return false;
    write_content(hash, file);
    return true;
  }
  void list_contents(const ContentVisitor& visit) override;
  std::uint64_t remove_contents_except(const std::vector<ContentKey>& needed) override;

 private:
  fs::path staged(const ContentHash& hash) const { return path_ / "new" / hash_text(hash); }
  void make(const fs::path& head) const;
  void lock(const fs::path& path, int how);

  const fs::path path_;
  const ArchivePurpose purpose_;
  std::string id_;
  std::deque<FileDescriptor> locks_;
};

ArchiveDirectory::ArchiveDirectory(const std::string& path, ArchivePurpose purpose) : path_(path), purpose_(purpose) {
  const fs::path head = path_ / "archive";
  std::error_code error;
  if (purpose == ArchivePurpose::saving && !fs::exists(head, error)) make(head);
  const auto header = read_file(head, max_line_file_bytes);
  if (!header) throw CommandError(exit_code::missing, fmt::format("there is no archive in {}", path));
  id_ = archive_id(*header, head.string());

  lock(head, purpose == ArchivePurpose::removing ? LOCK_EX : LOCK_SH);
  if (purpose == ArchivePurpose::reading) return;
  for (const char* each : {"contents", "saves"}) make_directory(path_ / each);
  lock(path_ / "saves", LOCK_EX);
  fs::remove_all(path_ / "new", error);
  make_directory(path_ / "new");
}

void ArchiveDirectory::make(const fs::path& head) const {
  const fs::path unfinished = path_ / "archive.new";
  make_directory(path_);
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(path_, error))
    if (entry.path() != unfinished)
      throw CommandError(exit_code::failed, fmt::format("{} is not empty and is not an archive; give a new directory, "
                                                        "or one created by `dog cluster snapshot save`",
                                                        path_.string()));
  if (error) throw refused(path_, error.value());
  write_file(unfinished, head, new_archive_header(), true);
}

ArchiveDirectory::~ArchiveDirectory() {
  std::error_code ignored;
  if (purpose_ != ArchivePurpose::reading && locks_.size() == 2) fs::remove_all(path_ / "new", ignored);
}

void ArchiveDirectory::lock(const fs::path& path, int how) {
  const FileDescriptor& opened = locks_.emplace_back(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (opened.fd < 0) throw refused(path);
  if (::flock(opened.fd, how | LOCK_NB) == 0) return;
  const int error = errno;
  locks_.pop_back();
  if (error != EWOULDBLOCK) throw refused(path, error);
  throw CommandError(exit_code::not_now,
                     fmt::format("another dog process is using the archive {}; nothing was changed", path_.string()));
}

std::vector<std::string> ArchiveDirectory::saves() {
  std::vector<std::pair<fs::file_time_type, std::string>> found;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(path_ / "saves", error))
    found.emplace_back(entry.last_write_time(), entry.path().filename().string());
  // A copy of a bucket has no empty directories.
  if (error && error != std::errc::no_such_file_or_directory) throw refused(path_ / "saves", error.value());
  std::ranges::sort(found);
  std::vector<std::string> names;
  for (auto& [time, name] : found) names.push_back(std::move(name));
  return names;
}

void ArchiveDirectory::commit_save(const std::string& name, std::string_view line) {
  sync(path_);
  for (const auto& entry : fs::directory_iterator(path_ / "new")) {
    const auto hash = hash_from(entry.path().filename().string());
    if (!hash) continue;
    const fs::path to = path_ / content_path(*hash);
    make_directory(to.parent_path());
    if (::rename(entry.path().c_str(), to.c_str()) != 0) throw refused(to);
  }
  sync(path_);
  write_file(path_ / "new" / "save", path_ / "saves" / name, line, true);
  sync(path_);
}

void ArchiveDirectory::remove_save(const std::string& name) {
  const fs::path path = path_ / "saves" / name;
  if (::unlink(path.c_str()) != 0) throw refused(path);
}

void ArchiveDirectory::list_contents(const ContentVisitor& visit) {
  if (!fs::exists(path_ / "contents")) return;
  for (const auto& entry : fs::recursive_directory_iterator(path_ / "contents"))
    if (const auto hash = hash_from(entry.path().filename().string()))
      visit(*hash, {entry.file_size(), entry.last_write_time().time_since_epoch().count()});
}

std::uint64_t ArchiveDirectory::remove_contents_except(const std::vector<ContentKey>& needed) {
  std::uint64_t bytes = 0;
  for (const auto& directory : fs::directory_iterator(path_ / "contents"))
    for (const auto& entry : fs::directory_iterator(directory)) {
      const auto hash = hash_from(entry.path().filename().string());
      if (hash && std::ranges::binary_search(needed, key_of(*hash))) continue;
      bytes += entry.file_size();
      if (::unlink(entry.path().c_str()) != 0) throw refused(entry.path());
    }
  return bytes;
}

}  // namespace

std::unique_ptr<ArchiveStorage> open_archive_directory(const std::string& path, ArchivePurpose purpose) {
  return std::make_unique<ArchiveDirectory>(path, purpose);
}

}  // namespace sd::backup
