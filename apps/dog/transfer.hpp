// Moving the bytes of a disk: several requests under way, and none for what was never written. And files that keep
// their holes.
#pragma once
#include <atomic>
#include <cstdint>
#include <deque>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "apps/dog/client.hpp"
#include "core/base/runs.hpp"

namespace sd::dog {

// Connections that work at the same time, each in its turn.
class Workers {
 public:
  static constexpr std::size_t count = 4;
  explicit Workers(const Options& options);
  Client& next() { return *clients_[turn_++ % count]; }

 private:
  std::vector<std::unique_ptr<Client>> clients_;
  std::size_t turn_ = 0;
};

// What the objects of a disk hold, in relation to another disk or snapshot, if there is one. Asks for many at a time;
// the numbers must ascend.
class Contents {
 public:
  enum class Kind : std::uint8_t { zeros, data, same };  // same: as the other one; it is not known what
  // `other`: may be empty; `other_size`: its bytes.
  Contents(const Options& options, std::string disk, std::uint64_t size, std::string other = {},
           std::uint64_t other_size = 0);
  Kind of(std::uint64_t object);
  bool other_has() const;  // anything but zeros, for the object that was asked about last

 private:
  void load(std::uint64_t first);
  std::string sources(const std::string& disk, std::uint64_t objects);

  const std::string disk_, other_;
  const std::uint64_t objects_, other_objects_;
  Client client_;
  std::uint64_t begin_ = 0, count_ = 0, at_ = 0;
  std::string bits_;          // one for each object from begin_ on, if there is no other disk; ...
  std::string own_, others_;  // ... else where the data come from
};

// With what a disk is compared.
struct Baseline {
  std::string disk;  // or snapshot; empty: none
  std::uint64_t size = 0;
};

// A range within one object.
std::string read_range(Client& client, const std::string& disk, std::uint64_t offset, std::uint64_t length);
// Likewise, with zeros for the blocks that cannot be read; adds up their bytes.
std::string read_around(Client& client, const std::string& disk, std::uint64_t offset, std::uint64_t length,
                        std::atomic<std::uint64_t>& lost);

// The bytes [begin, end) of a disk, in order. What no guest has written costs nothing, nor does what is the same in
// `since`, if that is named.
class DiskReader {
 public:
  struct Piece {
    std::uint64_t offset = 0, length = 0;
    std::string data;    // empty: zeros
    bool same = false;   // as in `since`: it was not read
    std::string before;  // what `since` has there, as far as it goes, if there are data
  };
  DiskReader(const Options& options, std::string disk, std::uint64_t begin, std::uint64_t end, Baseline since = {});
  // What cannot be read becomes zeros, from now on, and is counted here.
  void skip_lost(std::atomic<std::uint64_t>& lost) { lost_ = &lost; }
  std::optional<Piece> next();  // nothing: that was all

 private:
  void ask_ahead();

  const std::string disk_;
  const Baseline since_;
  std::uint64_t at_, end_;
  Workers workers_;
  Contents contents_;
  std::atomic<std::uint64_t>* lost_ = nullptr;
  std::deque<std::future<Piece>> asked_;
};

// Any order of offsets; what was put there is durable when `finish` returns.
class DiskWriter {
 public:
  DiskWriter(const Options& options, std::string disk);
  void write(std::uint64_t offset, std::string data);  // within one object; zeros become a hole
  void zeros(std::uint64_t offset, std::uint64_t length);
  void finish();

 private:
  void wait_for_room();

  const std::string disk_;
  Workers workers_;
  std::deque<std::future<void>> asked_;
};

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

// Runs of blocks in which `data` differ from `before`, which has zeros behind its end.
struct Change {
  std::size_t begin = 0, length = 0;
  bool zeros = false;  // that is what they are now
};
std::vector<Change> changes_of(std::string_view data, std::string_view before, std::size_t block);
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
void write_fully(int fd, std::string_view data);
// Fills the buffer as far as the descriptor goes; returns how many bytes came.
std::size_t read_fully(int fd, char* to, std::size_t size);
// How much to move in one request: to the next border of an object, so that each request is for one object.
std::uint64_t step(std::uint64_t at, std::uint64_t end);

}  // namespace sd::dog
