// A file that a command makes. Whatever fails, what was at its path before is not lost.
#pragma once
#include <filesystem>
#include <optional>
#include <string>

#include "runtime/backup/file_io.hpp"

namespace sd::dog {

// A regular file is written in a temporary directory beside its place, and moves there when it is complete. A device
// or a pipe is written where it is, and is never removed. Throws CommandError.
class OutputFile {
 public:
  OutputFile(const std::string& path, bool replace);
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  int fd() const { return file_->fd; }
  std::string path() const { return written_; }  // absolute; for another program that is to write the file
  void commit();                                 // the file is durable, and has its name

 private:
  const std::string given_;
  const bool replace_;
  std::filesystem::path target_, written_;
  backup::TemporaryDirectory temporary_;
  std::optional<backup::FileDescriptor> file_;
};

}  // namespace sd::dog
