// Mounts of mapped devices. They are looked up in the mount table, because `stat` fails on a failed file system.
#pragma once
#include <optional>
#include <string>
#include <vector>

namespace sd::csi {

struct Mount {
  std::string path;
  std::string device;       // /dev/nbdN; empty: it is of no such device
  std::string file_system;  // empty: the device node itself is bound there
  bool read_only = false;
  bool stopped_writes = false;  // the file system has, after an error
};

std::string real_path(const std::string& path);          // as the mount table has it; refuses a relative one
std::optional<Mount> mount_at(const std::string& path);  // the topmost
std::vector<Mount> mounts_of(const std::string& device);

void mount_device(const std::string& device, const std::string& path, const std::string& file_system,
                  const std::string& options);
// In one step, so a read-only mount is never writable, here or where it propagates to.
void bind_mount(const std::string& source, const std::string& path, bool read_only);
// Removes all mounts at the path, but refuses those of other devices. `lazily`: also while they are in use.
void unmount(const std::string& path, bool lazily);

}  // namespace sd::csi
