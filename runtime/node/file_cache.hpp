// Names and open files of one node's data directory. Keeps a bounded number of files open, least recently used closed
// first; a file that an operation still uses stays open until that operation lets go of it.
#pragma once
#include <atomic>
#include <expected>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/file_io/disk.hpp"
#include "runtime/node/store_layout.hpp"

namespace sd::runtime {

// Of this process, or of the machine.
bool is_out_of_descriptors(int error);
// A lack of descriptors, memory or threads, which says nothing about the drive.
bool is_shortage(int error);

struct OpenFile {
  OpenFile() = default;
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile();
  int fd = -1;         // through the page cache
  int direct_fd = -1;  // the same file opened with O_DIRECT; -1 if nobody asked for it or the file system does without
  bool direct_tried = false;
  bool given_up = false;  // another file has its name now
};

// A directory of a tree in which a file was made or removed.
struct ChangedBranch {
  FileKind kind{};
  Vid vid = 0;
  std::uint64_t change = 0;  // the last one, counted
};

class FileCache {
 public:
  FileCache(std::string directory, std::string journal_directory, StoreLayout layout, bool direct,
            std::size_t max_open);
  ~FileCache();
  FileCache(const FileCache&) = delete;
  FileCache& operator=(const FileCache&) = delete;

  // If that is true when the first object is made, the disk becomes a tree.
  void follow(std::shared_ptr<const std::atomic<bool>> tree_wanted) { tree_wanted_ = std::move(tree_wanted); }

  std::string directory(FileKind kind) const;
  std::string path(const FileId& file) const;

  // Errors here and below are errno values. EMFILE and ENFILE say that no descriptor is left, although this cache has
  // given up some of its own: try again later.
  std::expected<std::shared_ptr<OpenFile>, int> open(const FileId& file, bool create);
  // Sees to it that `direct_fd` is there, if it can be.
  void open_direct(const FileId& file, OpenFile& opened) const;
  // Where an object's file should be is something else: a directory, a link, a socket. It is one object that is
  // damaged, not the disk.
  bool is_not_a_file(const FileId& file) const;
  // Before a file is removed: the next open is of a new file.
  void forget(const FileId& file);
  // Descriptor of the directory itself, for fsync; stays open.
  std::expected<int, int> directory_fd(FileKind kind);
  // In a tree these have to be synced with it. Each counts as changed until the end of a sync that began later.
  std::vector<ChangedBranch> changed_branches(FileKind kind) const;
  void note_change(const FileId& file);
  void note_synced(const ChangedBranch& branch);
  std::expected<std::shared_ptr<OpenFile>, int> open_directory(FileKind kind, Vid vid);  // that holds its files
  // Every file of the kind, ordered; names that are not of the layout are passed over.
  std::expected<std::vector<FileId>, int> list(FileKind kind);

 private:
  struct Hash {
    std::size_t operator()(const FileId& f) const {
      return (f.id + (static_cast<std::uint64_t>(f.kind) << 8 | f.strip)) * 0x9e3779b97f4a7c15ull;
    }
  };
  struct Entry {
    std::shared_ptr<OpenFile> file;
    std::list<FileId>::iterator place;
  };
  void close_oldest();
  int open_path(const std::string& path, int flags);
  bool has_branches(FileKind kind) const;
  std::string directory(FileKind kind, Vid vid) const;
  int list_into(const std::string& path, FileKind kind, bool branches, std::vector<FileId>& files);

  std::string directory_, journal_directory_;
  StoreLayout layout_;
  std::shared_ptr<const std::atomic<bool>> tree_wanted_;  // null: the layout stays
  std::map<std::pair<FileKind, Vid>, std::uint64_t> changed_;
  std::uint64_t changes_ = 0;
  bool direct_;
  std::size_t max_open_;
  std::list<FileId> order_;  // most recently used first
  std::unordered_map<FileId, Entry, Hash> files_;
  int directory_fds_[7] = {-1, -1, -1, -1, -1, -1, -1};
};

}  // namespace sd::runtime
