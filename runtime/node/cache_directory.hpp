// The directory that holds a node's cache: one file, which one process at a time may use.
#pragma once
#include <expected>
#include <memory>
#include <string>

namespace sd::runtime {

class CacheDirectory {
 public:
  // Creates the last component of `path` if need be, and locks and empties the file. The error is a sentence for the
  // user.
  static std::expected<std::unique_ptr<CacheDirectory>, std::string> open(const std::string& path);
  static std::string file_in(const std::string& path) { return path + "/sheep.cache"; }

  explicit CacheDirectory(int file) : file_(file) {}
  ~CacheDirectory();
  CacheDirectory(const CacheDirectory&) = delete;
  CacheDirectory& operator=(const CacheDirectory&) = delete;

 private:
  int file_;
};

}  // namespace sd::runtime
