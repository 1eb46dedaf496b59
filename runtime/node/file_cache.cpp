#include "runtime/node/file_cache.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "runtime/node/cache_directory.hpp"

namespace sd::runtime {

// Else a read after a write changes the inode. Only the file's owner may ask for it, so it is not asked of `open`.
static void spare_access_time(int fd) { ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NOATIME); }

bool is_out_of_descriptors(int error) { return error == EMFILE || error == ENFILE; }

bool is_shortage(int error) {
  return is_out_of_descriptors(error) || error == ENOMEM || error == EAGAIN || error == ECANCELED;
}

OpenFile::~OpenFile() {
  if (fd >= 0) ::close(fd);
  if (direct_fd >= 0) ::close(direct_fd);
}

FileCache::FileCache(std::string directory, std::string journal_directory, StoreLayout layout, bool direct,
                     std::size_t max_open)
    : directory_(std::move(directory)),
      journal_directory_(std::move(journal_directory)),
      layout_(layout),
      direct_(direct),
      max_open_(std::max<std::size_t>(max_open, 8)) {}

FileCache::~FileCache() {
  for (const int fd : directory_fds_)
    if (fd >= 0) ::close(fd);
}

std::string FileCache::directory(FileKind kind) const {
  switch (kind) {
    case FileKind::cache:
    case FileKind::versions:
    case FileKind::extents:
    case FileKind::identity: return directory_;
    case FileKind::raft: return directory_ + "/raft";
    case FileKind::trial:
    case FileKind::journal: return journal_directory_;
    case FileKind::object: return directory_ + "/obj";
    case FileKind::object_meta: break;
  }
  return directory_ + "/meta";
}

std::string FileCache::path(const FileId& file) const {
  switch (file.kind) {
    case FileKind::identity: return directory_ + "/node";
    case FileKind::cache: return CacheDirectory::file_in(directory_);
    case FileKind::versions: return directory_ + "/versions";
    case FileKind::raft: return fmt::format("{}/raft/log.{}", directory_, file.id);
    case FileKind::journal: return journal_directory_ + "/journal";
    case FileKind::extents: return image_path(directory_);
    case FileKind::trial: return journal_directory_ + "/trial";
    default: break;
  }
  return directory(file.kind) + "/" + object_path(layout_, file);
}

bool FileCache::has_branches(FileKind kind) const {
  return layout_ == StoreLayout::tree && (kind == FileKind::object || kind == FileKind::object_meta);
}

std::string FileCache::directory(FileKind kind, Vid vid) const {
  return has_branches(kind) ? directory(kind) + "/" + branch_name(vid) : directory(kind);
}

std::vector<ChangedBranch> FileCache::changed_branches(FileKind kind) const {
  std::vector<ChangedBranch> branches;
  for (const auto& [branch, change] : changed_)
    if (branch.first == kind) branches.push_back({kind, branch.second, change});
  return branches;
}

void FileCache::note_change(const FileId& file) {
  if (has_branches(file.kind)) changed_[{file.kind, Oid{file.id}.vid()}] = ++changes_;
}

void FileCache::note_synced(const ChangedBranch& branch) {
  const auto at = changed_.find({branch.kind, branch.vid});
  if (at != changed_.end() && at->second == branch.change) changed_.erase(at);
}

std::expected<std::shared_ptr<OpenFile>, int> FileCache::open_directory(FileKind kind, Vid vid) {
  const int fd = open_path(directory(kind, vid), O_RDONLY | O_DIRECTORY);
  if (fd < 0) return std::unexpected(errno);
  auto opened = std::make_shared<OpenFile>();
  opened->fd = fd;
  return opened;
}

void FileCache::close_oldest() {
  if (order_.empty()) return;
  files_.erase(order_.back());
  order_.pop_back();
}

// As open(2). If no descriptor is left, some of this cache's own are given up.
int FileCache::open_path(const std::string& path, int flags) {
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC, 0600);
  if (fd >= 0 || !is_out_of_descriptors(errno)) return fd;
  for (int i = 0; i < 16; ++i) close_oldest();
  return ::open(path.c_str(), flags | O_CLOEXEC, 0600);
}

std::expected<std::shared_ptr<OpenFile>, int> FileCache::open(const FileId& file, bool create) {
  if (const auto found = files_.find(file); found != files_.end()) {
    if (found->second.place != order_.begin()) order_.splice(order_.begin(), order_, found->second.place);
    return found->second.file;
  }
  const bool makes_object = create && (file.kind == FileKind::object || file.kind == FileKind::object_meta);
  if (makes_object && tree_wanted_ && *tree_wanted_) {
    if (begin_tree(directory_)) layout_ = StoreLayout::tree;
    tree_wanted_.reset();
  }
  // The data of guests are nobody else's, and are where this says, not where a link leads.
  const bool branched = has_branches(file.kind);
  int fd = open_path(path(file), O_RDWR | O_NOFOLLOW | (create && !branched ? O_CREAT : 0));
  if (fd < 0 && errno == ENOENT && create && branched) {
    if (::mkdir(directory(file.kind, Oid{file.id}.vid()).c_str(), 0700) != 0 && errno != EEXIST)
      return std::unexpected(errno);
    note_change(file);
    fd = open_path(path(file), O_RDWR | O_NOFOLLOW | O_CREAT);
  }
  if (fd < 0) return std::unexpected(errno);
  spare_access_time(fd);
  auto opened = std::make_shared<OpenFile>();
  opened->fd = fd;
  if (direct_ && (file.kind == FileKind::object || file.kind == FileKind::journal || file == cache_file))
    open_direct(file, *opened);
  while (files_.size() >= max_open_) close_oldest();
  order_.push_front(file);
  files_.emplace(file, Entry{opened, order_.begin()});
  return opened;
}

void FileCache::open_direct(const FileId& file, OpenFile& opened) const {
  if (std::exchange(opened.direct_tried, true)) return;
  opened.direct_fd = ::open(path(file).c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_DIRECT);
  if (opened.direct_fd >= 0)
    spare_access_time(opened.direct_fd);
  else if (is_out_of_descriptors(errno))
    opened.direct_tried = false;
}

bool FileCache::is_not_a_file(const FileId& file) const {
  if (file.kind != FileKind::object && file.kind != FileKind::object_meta) return false;
  struct stat s;
  if (::lstat(path(file).c_str(), &s) != 0) return false;
  return S_ISDIR(s.st_mode) || S_ISLNK(s.st_mode) || S_ISSOCK(s.st_mode);
}

void FileCache::forget(const FileId& file) {
  const auto found = files_.find(file);
  if (found == files_.end()) return;
  order_.erase(found->second.place);
  files_.erase(found);
}

std::expected<int, int> FileCache::directory_fd(FileKind kind) {
  int& fd = directory_fds_[static_cast<std::size_t>(kind)];
  if (fd < 0) fd = open_path(directory(kind), O_RDONLY | O_DIRECTORY);
  if (fd < 0) return std::unexpected(errno);
  return fd;
}

std::expected<std::vector<FileId>, int> FileCache::list(FileKind kind) {
  std::vector<FileId> files;
  if (kind == FileKind::identity || kind == FileKind::raft || kind == FileKind::journal) {
    for (std::uint64_t id = 0; id < (kind == FileKind::raft ? 2u : 1u); ++id) {
      const FileId file{kind, 0, id};
      struct stat s;
      if (::stat(path(file).c_str(), &s) == 0)
        files.push_back(file);
      else if (errno != ENOENT)
        return std::unexpected(errno);
    }
    return files;
  }
  if (const int error = list_into(directory(kind), kind, has_branches(kind), files); error != 0)
    return std::unexpected(error);
  std::sort(files.begin(), files.end());
  return files;
}

// Returns 0 or an errno value.
int FileCache::list_into(const std::string& path, FileKind kind, bool branches, std::vector<FileId>& files) {
  const int fd = open_path(path, O_RDONLY | O_DIRECTORY);
  if (fd < 0) return errno;
  DIR* dir = ::fdopendir(fd);
  if (!dir) {
    const int error = errno;
    ::close(fd);
    return error;
  }
  int error = 0;
  while (error == 0) {
    errno = 0;
    const dirent* entry = ::readdir(dir);
    if (!entry) {
      error = errno;
      break;
    }
    if (branches && is_branch_name(entry->d_name)) error = list_into(path + "/" + entry->d_name, kind, false, files);
    if (const auto file = parse_object_name(kind, entry->d_name); file && !branches) files.push_back(*file);
  }
  ::closedir(dir);
  return error;
}

}  // namespace sd::runtime
