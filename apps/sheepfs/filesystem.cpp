// Disks and their inodes, attributes, directories.
#include <dirent.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>

#include "apps/sheepfs/filesystem_impl.hpp"

namespace sd::sheepfs {

std::shared_ptr<DiskFile> Filesystem::Impl::known(const client::VdiEntry& entry) {
  auto& file = by_name[entry.name];
  if (!file || !file->is(entry)) file = std::make_shared<DiskFile>(disks, entry, ++last_inode);
  file->update(entry);
  return file;
}

bool Filesystem::Impl::shows(const client::VdiEntry& entry) const {
  if (!client::is_hidden_name(entry.name)) return true;
  const auto at = by_name.find(entry.name);
  return at != by_name.end() && at->second->is(entry);
}

// It has no name any more; whoever has it open keeps it.
void Filesystem::Impl::detach(const std::shared_ptr<DiskFile>& file) {
  const auto at = by_name.find(file->name);
  if (at != by_name.end() && at->second == file) by_name.erase(at);
}

void Filesystem::Impl::forget(fuse_ino_t inode, std::uint64_t count) {
  const auto file = disk(inode);
  if (!file) return;
  file->lookups -= std::min(count, file->lookups);
  if (file->lookups == 0) by_inode.erase(inode);  // its name keeps it, and its length
}

struct stat Filesystem::Impl::fixed_attributes(fuse_ino_t inode) const {
  struct stat s{};
  s.st_ino = inode;
  const bool config = inode == keep_cache_file || inode == attribute_file;
  s.st_mode = is_directory(inode) ? S_IFDIR | 0755 : S_IFREG | (config ? 0644 : 0444);
  s.st_nlink = is_directory(inode) ? 2 : 1;
  s.st_uid = ::getuid();
  s.st_gid = ::getgid();
  s.st_atim = s.st_mtim = s.st_ctim = mounted;
  return s;
}

struct stat Filesystem::Impl::disk_attributes(DiskFile& file, asio::yield_context yield) {
  struct stat s{};
  s.st_blocks = static_cast<blkcnt_t>((file.used(yield) + 511) / 512);
  s.st_ino = file.inode;
  s.st_mode = S_IFREG | file.mode;
  s.st_nlink = 1;
  s.st_uid = file.owner;
  s.st_gid = file.group;
  s.st_size = static_cast<off_t>(file.length());
  s.st_blksize = 1 << 20;
  s.st_atim = file.accessed;
  s.st_mtim = s.st_ctim = file.modified;
  return s;
}

fuse_entry_param Filesystem::Impl::entry(fuse_ino_t inode) const {
  fuse_entry_param e{};
  e.ino = inode;
  e.attr = fixed_attributes(inode);
  e.attr_timeout = e.entry_timeout = timeout();
  return e;
}

fuse_entry_param Filesystem::Impl::entry(DiskFile& file, asio::yield_context yield) {
  fuse_entry_param e{};
  e.ino = file.inode;
  e.attr = disk_attributes(file, yield);
  e.attr_timeout = e.entry_timeout = timeout();
  return e;
}

void Filesystem::Impl::lookup(fuse_req_t req, fuse_ino_t parent, std::string name) {
  for (const Fixed& file : fixed) {
    if (file.parent != parent || file.name != name) continue;
    const auto e = entry(file.inode);
    fuse_reply_entry(req, &e);
    return;
  }
  if (is_node_dir(parent)) {
    for (fuse_ino_t inode = parent + 1; inode < parent + inodes_per_node; ++inode) {
      const auto file = report_of(inode);
      if (!file || name != name_of(*file)) continue;
      const auto e = entry(inode);
      fuse_reply_entry(req, &e);
      return;
    }
  }
  if (parent != vdi_dir && parent != node_dir) {
    fuse_reply_err(req, ENOENT);
    return;
  }
  fiber([this, req, parent, name = std::move(name)](asio::yield_context yield) {
    if (parent == node_dir) {
      std::size_t number = 0;
      const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
      const bool is_number = error == std::errc() && end == name.data() + name.size() && std::to_string(number) == name;
      const auto list = worker.run([this] { return cluster.nodes(); }, yield);
      if (!list || !is_number || number >= list->size()) {
        fuse_reply_err(req, list ? ENOENT : list.error());
        return;
      }
      const auto e = entry(nodes + number * inodes_per_node);
      fuse_reply_entry(req, &e);
      return;
    }
    auto found = worker.run([this, name] { return cluster.disk(name); }, yield);
    if (found && !shows(*found)) found = std::unexpected(ENOENT);
    if (!found) {
      if (const auto at = by_name.find(name); found.error() == ENOENT && at != by_name.end()) detach(at->second);
      fuse_reply_err(req, found.error());
      return;
    }
    const auto file = known(*found);
    const auto e = entry(*file, yield);
    if (fuse_reply_entry(req, &e) != 0) return;
    ++file->lookups;
    by_inode[file->inode] = file;
  });
}

void Filesystem::Impl::getattr(fuse_req_t req, fuse_ino_t inode) {
  if (inode < first_disk) {
    const auto s = fixed_attributes(inode);
    fuse_reply_attr(req, &s, timeout());
    return;
  }
  const auto file = disk(inode);
  if (!file) {
    fuse_reply_err(req, ENOENT);
    return;
  }
  fiber([this, req, file](asio::yield_context yield) {
    // An open file keeps its attributes when it has lost its name.
    if (runtime::steady_now() > file->updated_at + milliseconds(attribute_ms)) file->check_name(yield);
    const auto s = disk_attributes(*file, yield);
    fuse_reply_attr(req, &s, timeout());
  });
}

void Filesystem::Impl::setattr(fuse_req_t req, fuse_ino_t inode, const struct stat& wanted, int which, bool by_path) {
  const auto file = disk(inode);
  if (!file) {  // a shell cuts a file off before it writes to it
    const bool config = inode == keep_cache_file || inode == attribute_file;
    if (!config ||
        (which & ~(FUSE_SET_ATTR_SIZE | FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW | FUSE_SET_ATTR_CTIME)) != 0) {
      fuse_reply_err(req, EPERM);
      return;
    }
    return getattr(req, inode);
  }
  fiber([this, req, file, wanted, which, by_path](asio::yield_context yield) {
    if (which & FUSE_SET_ATTR_SIZE) {
      int error = by_path ? file->check_name(yield) : 0;
      if (error == 0) error = file->truncate(static_cast<std::uint64_t>(wanted.st_size), yield);
      if (error != 0) {
        fuse_reply_err(req, error);
        return;
      }
    }
    timespec now;
    ::clock_gettime(CLOCK_REALTIME, &now);
    if (which & FUSE_SET_ATTR_MODE) file->mode = wanted.st_mode & 07777;
    if (which & FUSE_SET_ATTR_UID) file->owner = wanted.st_uid;
    if (which & FUSE_SET_ATTR_GID) file->group = wanted.st_gid;
    if (which & FUSE_SET_ATTR_MTIME) file->modified = wanted.st_mtim;
    if (which & FUSE_SET_ATTR_MTIME_NOW) file->modified = now;
    if (which & FUSE_SET_ATTR_ATIME) file->accessed = wanted.st_atim;
    if (which & FUSE_SET_ATTR_ATIME_NOW) file->accessed = now;
    const auto s = disk_attributes(*file, yield);
    fuse_reply_attr(req, &s, timeout());
  });
}

// --- Directories

void Filesystem::Impl::opendir(fuse_req_t req, fuse_ino_t inode, fuse_file_info info) {
  auto listing = std::make_unique<Listing>(Listing{{".", inode, true}, {"..", root, true}});
  for (const Fixed& file : fixed)
    if (file.parent == inode) listing->push_back({file.name, file.inode, file.directory});
  if (is_node_dir(inode))
    for (fuse_ino_t at = inode + 1; at < inode + inodes_per_node; ++at)
      if (const auto file = report_of(at)) listing->push_back({name_of(*file), at, false});
  fiber([this, req, inode, info, listing = std::move(listing)](asio::yield_context yield) mutable {
    int error = 0;
    if (inode == vdi_dir) {
      const auto all = worker.run([this] { return cluster.disks(); }, yield);
      if (!all) error = all.error();
      if (all)
        for (const auto& vdi : *all) {
          if (!shows(vdi)) continue;
          const auto at = by_name.find(vdi.name);
          listing->push_back({vdi.name, at == by_name.end() ? first_disk : at->second->inode, false});
        }
    }
    if (inode == node_dir) {
      const auto all = worker.run([this] { return cluster.nodes(); }, yield);
      if (!all) error = all.error();
      for (std::size_t i = 0; all && i < all->size(); ++i)
        listing->push_back({std::to_string(i), nodes + i * inodes_per_node, true});
    }
    if (error != 0) {
      fuse_reply_err(req, error);
      return;
    }
    info.fh = reinterpret_cast<std::uint64_t>(listing.get());
    if (fuse_reply_open(req, &info) == 0) static_cast<void>(listing.release());  // releasedir takes it
  });
}

void Filesystem::Impl::readdir(fuse_req_t req, std::size_t size, std::size_t from, const Listing& listing) {
  std::string bytes(std::min<std::size_t>(size, 1u << 20), '\0');
  std::size_t used = 0;
  for (std::size_t i = from; i < listing.size(); ++i) {
    struct stat s{};
    s.st_ino = listing[i].inode;
    s.st_mode = listing[i].directory ? S_IFDIR : S_IFREG;
    const std::size_t needed = fuse_add_direntry(req, bytes.data() + used, bytes.size() - used, listing[i].name.c_str(),
                                                 &s, static_cast<off_t>(i + 1));
    if (needed > bytes.size() - used) break;
    used += needed;
  }
  fuse_reply_buf(req, bytes.data(), used);
}

}  // namespace sd::sheepfs
