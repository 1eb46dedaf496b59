// The insides of the file system: filesystem.cpp has disks, attributes and directories, files.cpp what is done with an
// open file, session.cpp the way to the kernel.
#pragma once
#ifndef FUSE_USE_VERSION
#define FUSE_USE_VERSION 312
#endif
#include <fuse3/fuse_lowlevel.h>
#include <sys/stat.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "apps/sheepfs/disk_file.hpp"
#include "apps/sheepfs/filesystem.hpp"
#include "apps/sheepfs/tree.hpp"
#include "core/api/internal_vdis.hpp"

namespace sd::sheepfs {

struct Listed {
  std::string name;
  Inode inode;
  bool directory;
};
using Listing = std::vector<Listed>;

struct Filesystem::Impl {
  explicit Impl(const FilesystemOptions& o) : options(o), cluster(o.nodes) {}

  // Runs f(yield) as a fiber, which answers the request itself.
  void fiber(runtime::FiberBody f) {
    asio::spawn(io, std::move(f), [](std::exception_ptr error) {
      if (error) std::rethrow_exception(error);
    });
  }
  std::shared_ptr<DiskFile> disk(fuse_ino_t inode) const {
    const auto at = by_inode.find(inode);
    return at == by_inode.end() ? nullptr : at->second;
  }
  std::shared_ptr<DiskFile> known(const client::VdiEntry& entry);
  // Hidden VDIs are left out, except for dot files made through this mount, such as the temporary files of rsync.
  bool shows(const std::string& name) const { return !client::is_hidden_name(name) || by_name.contains(name); }
  bool shows(const client::VdiEntry& entry) const;
  void detach(const std::shared_ptr<DiskFile>& file);
  void forget(fuse_ino_t inode, std::uint64_t count);
  double timeout() const { return attribute_ms / 1000.0; }

  struct stat fixed_attributes(fuse_ino_t inode) const;
  struct stat disk_attributes(DiskFile& file, asio::yield_context yield);
  fuse_entry_param entry(fuse_ino_t inode) const;
  fuse_entry_param entry(DiskFile& file, asio::yield_context yield);

  void lookup(fuse_req_t req, fuse_ino_t parent, std::string name);
  void getattr(fuse_req_t req, fuse_ino_t inode);
  void setattr(fuse_req_t req, fuse_ino_t inode, const struct stat& wanted, int which, bool by_path);
  void opendir(fuse_req_t req, fuse_ino_t inode, fuse_file_info info);
  void readdir(fuse_req_t req, std::size_t size, std::size_t from, const Listing& listing);
  void open(fuse_req_t req, fuse_ino_t inode, fuse_file_info info);
  void create(fuse_req_t req, fuse_ino_t parent, std::string name, mode_t mode, std::optional<fuse_file_info> info);
  void release(fuse_req_t req, fuse_ino_t inode, const fuse_file_info& info);
  void unlink(fuse_req_t req, fuse_ino_t parent, std::string name);
  void rename(fuse_req_t req, const std::string& name, const std::string& new_name, bool replaces);
  void read(fuse_req_t req, fuse_ino_t inode, std::size_t size, std::uint64_t offset, const fuse_file_info& info);
  void write(fuse_req_t req, fuse_ino_t inode, const char* bytes, std::size_t size, std::uint64_t offset);
  void write_disk(fuse_req_t req, const std::shared_ptr<DiskFile>& file, std::uint64_t offset, Slice data);
  void configure(fuse_req_t req, fuse_ino_t inode, std::string_view text);
  void fsync(fuse_req_t req, fuse_ino_t inode);
  void fallocate(fuse_req_t req, fuse_ino_t inode, int mode, std::uint64_t offset, std::uint64_t length);
  void seek(fuse_req_t req, fuse_ino_t inode, std::uint64_t offset, int whence);
  void statfs(fuse_req_t req);

  void wait_requests();
  void take_requests();
  void watch_idle();
  void end();

  const FilesystemOptions& options;
  BufferPool pool;  // outlives the loop, whose handlers hold slices
  asio::io_context io{1};
  Cluster cluster;  // only on the worker
  runtime::Worker worker;
  Disks disks{io, pool, worker, cluster, options.gateways};

  std::map<fuse_ino_t, std::shared_ptr<DiskFile>> by_inode;
  std::map<std::string, std::shared_ptr<DiskFile>, std::less<>> by_name;  // not of deleted disks
  fuse_ino_t last_inode = first_disk;
  bool keep_cache = false;
  unsigned attribute_ms = 1000;
  timespec mounted{};

  fuse_session* session = nullptr;
  asio::posix::stream_descriptor device{io};
  asio::steady_timer idle_timer{io};
  asio::signal_set signals{io, SIGTERM, SIGINT, SIGHUP};
  Slice buffer;       // the request that is being looked at
  bool kept = false;  // something keeps a part of it
};

}  // namespace sd::sheepfs
