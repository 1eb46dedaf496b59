// The number NodeOptions::boot. It stays the same across a restart exactly if the new process has every write that the
// previous one acknowledged, and otherwise advances by one:
//
//   The previous process                   The number
//   stopped and flushed                    stays
//   stopped on an error                    advances
//   ended in any other way                 stays, unless the machine has rebooted or an attachment has changed
//
// The file `.boot` of the data directory has the number and what this decision needs. If the file is missing, damaged
// or cannot be written, the number is random. Its first 8 bytes are for older releases: random, or zero after an error.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace sd::runtime {

// Names the present mount of the file system at `path`, or the present attachment of the block device. It is the same
// in every mount namespace if sysfs lists the file system. It may block.
using Attachment = std::uint64_t;
Attachment attachment_of(const std::string& path);

// Linux draws one at each boot. Where there is none, each call returns another.
std::uint64_t boot_of_machine();

class BootMark {
 public:
  using Drives = std::map<int, Attachment>;  // by any key

  // Decides the number and stores it durably. Only for the holder of the directory's lock.
  BootMark(const std::string& directory, std::uint64_t machine_boot, Drives drives);

  [[nodiscard]] std::uint64_t number() const { return number_; }
  [[nodiscard]] bool after_error() const { return after_error_; }  // the previous process may have seen a sync fail

  void add_drive(int key, Attachment attachment);  // before its first write
  void remove_drive(int key, bool with_data);
  void note_clean_stop();
  void note_error();  // needs no free space

 private:
  enum class Sync : std::uint8_t { no, yes };
  bool store(Sync sync);

  std::string directory_;
  std::uint64_t machine_boot_;
  Drives drives_;
  std::uint64_t old_number_ = 0;  // for older releases
  std::uint64_t number_ = 0;
  bool clean_ = false;
  bool after_error_ = true;
};

}  // namespace sd::runtime
