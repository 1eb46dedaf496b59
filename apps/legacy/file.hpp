// A file that is opened read-only. All access to the old directories goes through this class.
#pragma once
#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <utility>

namespace sd::legacy {

class File {
 public:
  File() = default;
  // A file that does not exist reads as empty. Throws Error if it exists and cannot be opened.
  explicit File(const std::filesystem::path& path);
  File(File&& other) noexcept { *this = std::move(other); }
  File& operator=(File&& other) noexcept;
  ~File();

  bool exists() const { return fd_ >= 0; }
  std::uint64_t size() const { return size_; }
  // Bytes beyond the end are zeros. So are blocks that the drive cannot read: their checksums then report the damage.
  void read(std::uint64_t offset, std::span<char> out) const;
  std::string read(std::uint64_t offset, std::size_t length) const;
  // Takes a shared lock until the file is closed. False if another process holds the exclusive lock.
  bool lock() const;

 private:
  int fd_ = -1;
  std::uint64_t size_ = 0;
};

}  // namespace sd::legacy
