// The file system that sheepfs mounts: FUSE's low-level operations on one event loop, beside the connections to the
// cluster. Reads and writes go straight from one to the other; whatever has to wait is a fiber.
//
//   /vdi/NAME                            a disk; making a file makes a disk, removing it deletes the disk
//   /cluster/{info,check}                reports as text, and as JSON with .json behind the name
//   /node/list, /node/N/{info,stat,recovery}
//   /config/{keep_cache,attribute_ms}    settings of this mount, to be read and written
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "apps/sheepfs/cluster.hpp"
#include "runtime/client/disk_client.hpp"

struct fuse_session;

namespace sd::sheepfs {

struct FilesystemOptions {
  std::vector<runtime::HostPort> nodes;  // client ports
  std::vector<runtime::Gateway> gateways;
  bool write_back = false;       // the kernel may keep written pages
  std::string pool = "default";  // of new files
};

class Filesystem {
 public:
  explicit Filesystem(FilesystemOptions options);
  ~Filesystem();

  // A session of this file system, not mounted yet. `arguments` are for libfuse: a program's name and -o options. Null
  // if libfuse does not like them, which it has said on standard error.
  fuse_session* make_session(const std::vector<std::string>& arguments);
  // Serves it until it is unmounted, or a signal has asked for the end. Only once the process will not fork any more.
  void run(fuse_session* session);

 private:
  struct Impl;
  struct Operations;
  FilesystemOptions options_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::sheepfs
