// Reading and writing local files, with their holes. Errors are thrown as CommandError.
#pragma once
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>

namespace sd::backup {

// A file descriptor that is written from its position on. Blocks of zeros become holes, if it is a regular file that
// ends there.
class SparseFile {
 public:
  explicit SparseFile(int fd);
  void write(std::string_view data);
  void zeros(std::uint64_t length);
  void finish();  // the last hole counts too

 private:
  void put(std::string_view data);
  int fd_;
  bool keeps_holes_ = false;
  std::uint64_t at_ = 0;  // while it keeps holes
};

// Bytes until the file's next data, if it is a regular file; at most `most`. Its position is moved over them.
std::uint64_t skip_hole(int fd, std::uint64_t most);
// Closed in the end, if it is one.
struct FileDescriptor {
  explicit FileDescriptor(int fd_) : fd(fd_) {}
  FileDescriptor(const FileDescriptor&) = delete;
  FileDescriptor& operator=(const FileDescriptor&) = delete;
  ~FileDescriptor();
  const int fd;
};
// A backup on standard input or output ("-"), or in a file. Terminals are refused.
class BackupFile {
 public:
  BackupFile(const std::string& path, int flags);
  int fd() const { return fd_; }

 private:
  FileDescriptor opened_;
  int fd_;
};
// Removed in the end, with what it holds.
struct TemporaryDirectory {
  TemporaryDirectory() = default;
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  ~TemporaryDirectory();
  std::filesystem::path path;  // empty: none
};
void write_fully(int fd, std::string_view data);
// Fills the buffer as far as the descriptor goes; returns how many bytes came.
std::size_t read_fully(int fd, char* to, std::size_t size);
// How much to move in one request: to the next border of an object, so that each request is for one object.
std::uint64_t step(std::uint64_t at, std::uint64_t end);

}  // namespace sd::backup
