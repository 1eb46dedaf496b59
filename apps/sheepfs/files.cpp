// What is done with files: disks, reports and settings.
//
// A connection ends when it has to reconnect and its VDI no longer has the name. Reads, writes and flushes that fail
// for that reason are retried, which finds the VDI under its new name or fails with ESTALE.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>

#include "apps/sheepfs/filesystem_impl.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::sheepfs {

namespace {

constexpr std::uint64_t kept_write = 64u << 10;  // a larger write keeps the buffer it came in; a smaller one is copied

}  // namespace

void Filesystem::Impl::open(fuse_req_t req, fuse_ino_t inode, fuse_file_info info) {
  if (const auto file = disk(inode)) {
    fiber([this, req, file, info](asio::yield_context yield) mutable {
      ++file->opens;
      // The kernel may have found the inode under a cached name.
      int error = file->check_name(yield);
      if (error == 0) error = file->reach(0, yield);
      info.keep_cache = keep_cache;
      if (error != 0) fuse_reply_err(req, error);
      if (error != 0 || fuse_reply_open(req, &info) != 0) --file->opens;
    });
    return;
  }
  info.direct_io = 1;  // the size is not known before the text is made
  if (inode == keep_cache_file || inode == attribute_file) {
    auto text = std::make_unique<std::string>(
        fmt::format("{}\n", inode == keep_cache_file ? static_cast<unsigned>(keep_cache) : attribute_ms));
    info.fh = reinterpret_cast<std::uint64_t>(text.get());
    if (fuse_reply_open(req, &info) == 0) static_cast<void>(text.release());
    return;
  }
  const auto wanted = report_of(inode);
  if (!wanted || (info.flags & O_ACCMODE) != O_RDONLY) {
    fuse_reply_err(req, wanted ? EACCES : ENOENT);
    return;
  }
  fiber([this, req, wanted = *wanted, info](asio::yield_context yield) mutable {
    auto made =
        worker.run([this, wanted] { return read_report(cluster, wanted.report, wanted.node, wanted.json); }, yield);
    if (!made) {
      fuse_reply_err(req, made.error());
      return;
    }
    auto text = std::make_unique<std::string>(std::move(*made));
    info.fh = reinterpret_cast<std::uint64_t>(text.get());
    if (fuse_reply_open(req, &info) == 0) static_cast<void>(text.release());  // release takes it
  });
}

// Without `info` it is only made.
void Filesystem::Impl::create(fuse_req_t req, fuse_ino_t parent, std::string name, mode_t mode,
                              std::optional<fuse_file_info> info) {
  if (parent != vdi_dir || client::is_internal_name(name)) {
    fuse_reply_err(req, EPERM);
    return;
  }
  fiber([this, req, name = std::move(name), mode, info](asio::yield_context yield) mutable {
    auto made = worker.run(
        [this, name]() -> std::expected<client::VdiEntry, int> {
          const auto created = options.pool == "default"
                                   ? cluster.call(client::VdiCreate{name, limits::sector_size, 0, 0})
                                   : cluster.call(client::VdiCreate{name, limits::sector_size, 0, 0, options.pool});
          if (!created) return std::unexpected(created.error());
          return cluster.disk(name);
        },
        yield);
    if (!made) {
      fuse_reply_err(req, made.error());
      return;
    }
    const auto file = known(*made);
    file->begin_empty();
    file->mode = mode & 07777;
    const fuse_ctx* caller = fuse_req_ctx(req);
    file->owner = caller->uid;
    file->group = caller->gid;
    if (const int error = file->reach(0, yield)) {
      fuse_reply_err(req, error);
      return;
    }
    const auto e = entry(*file, yield);
    ++file->lookups;
    by_inode[file->inode] = file;
    if (info) ++file->opens;
    const int error = info ? fuse_reply_create(req, &e, &*info) : fuse_reply_entry(req, &e);
    if (error == 0) return;
    if (info) --file->opens;
    forget(file->inode, 1);
  });
}

void Filesystem::Impl::release(fuse_req_t req, fuse_ino_t inode, const fuse_file_info& info) {
  if (const auto file = disk(inode)) {
    file->on_release();
    file->touched_at = runtime::steady_now();
  } else {
    delete reinterpret_cast<std::string*>(info.fh);
  }
  fuse_reply_err(req, 0);
}

void Filesystem::Impl::unlink(fuse_req_t req, fuse_ino_t parent, std::string name) {
  if (parent != vdi_dir || !shows(name)) {
    fuse_reply_err(req, EPERM);
    return;
  }
  fiber([this, req, name = std::move(name)](asio::yield_context yield) {
    const auto at = by_name.find(name);
    const auto file = at == by_name.end() ? nullptr : at->second;
    if (file && file->opens == 0) file->close();
    const int error = worker.run(
        [this, name] {
          const auto deleted = cluster.call(client::VdiDelete{name});
          return deleted ? 0 : deleted.error();
        },
        yield);
    if (error == 0 && file) detach(file);
    fuse_reply_err(req, error);
  });
}

void Filesystem::Impl::rename(fuse_req_t req, const std::string& name, const std::string& new_name, bool replaces) {
  // Not EINVAL for an invalid name: from rename(2) that means moving a directory into itself.
  if (!shows(name) || client::is_internal_name(new_name) || !sd::cluster::name_problem(new_name).empty()) {
    fuse_reply_err(req, new_name.size() > limits::max_vdi_name ? ENAMETOOLONG : EPERM);
    return;
  }
  fiber([this, req, name, new_name, replaces = replaces && shows(new_name)](asio::yield_context yield) {
    const int error =
        worker.run([this, name, new_name, replaces] { return cluster.rename(name, new_name, replaces); }, yield);
    if (error == 0) {
      if (const auto replaced = by_name.find(new_name); replaced != by_name.end()) detach(replaced->second);
      if (const auto at = by_name.find(name); at != by_name.end()) {
        const auto file = at->second;
        by_name.erase(at);
        file->name = new_name;
        file->close();  // a connection asks for its disk by name when it has to reconnect
        by_name[new_name] = file;
      }
    }
    // After EEXIST for a name that stat(2) does not find, mv reports an arbitrary error.
    fuse_reply_err(req, error == EEXIST && !shows(new_name) ? EPERM : error);
  });
}

void Filesystem::Impl::read(fuse_req_t req, fuse_ino_t inode, std::size_t size, std::uint64_t offset,
                            const fuse_file_info& info) {
  const auto at = by_inode.find(inode);
  if (at == by_inode.end()) {
    const std::string& text = *reinterpret_cast<const std::string*>(info.fh);
    const std::size_t from = std::min<std::uint64_t>(offset, text.size());
    fuse_reply_buf(req, text.data() + from, std::min(size, text.size() - from));
    return;
  }
  const std::uint64_t end = at->second->length();
  size = offset >= end ? 0 : std::min<std::uint64_t>(size, end - offset);
  if (size == 0) {
    fuse_reply_buf(req, nullptr, 0);
    return;
  }
  const auto pass = [=, this](const std::shared_ptr<runtime::DiskClient>& client) {
    client->read(offset, static_cast<std::uint32_t>(size), [=, this](const runtime::DiskClient::Data& data) {
      if (data)
        fuse_reply_buf(req, reinterpret_cast<const char*>(data->data()), data->size());
      else if (client->ended())
        read(req, inode, size, offset, {});
      else
        fuse_reply_err(req, to_errno(data.error()));
    });
  };
  if (at->second->reaches(offset + size)) return pass(at->second->client());
  fiber([pass, req, file = at->second, end = offset + size](asio::yield_context yield) {
    const int error = file->reach(end, yield);
    error == 0 ? pass(file->client()) : void(fuse_reply_err(req, error));
  });
}

void Filesystem::Impl::write(fuse_req_t req, fuse_ino_t inode, const char* bytes, std::size_t size,
                             std::uint64_t offset) {
  const auto file = disk(inode);
  if (!file) return configure(req, inode, {bytes, size});
  const auto* first = reinterpret_cast<const std::byte*>(bytes);
  kept = size >= kept_write;
  Slice data =
      kept ? buffer.part(static_cast<std::size_t>(first - buffer.data()), size) : pool.copy_of(std::span(first, size));
  write_disk(req, file, offset, std::move(data));
}

void Filesystem::Impl::write_disk(fuse_req_t req, const std::shared_ptr<DiskFile>& file, std::uint64_t offset,
                                  Slice data) {
  const std::size_t size = data.size();
  const auto pass = [this, req, file, offset, size](Slice payload) {
    const auto client = file->client();
    client->write(offset, payload, [this, req, file, client, offset, size, payload](Status status) {
      if (status != Status::ok && client->ended()) return write_disk(req, file, offset, payload);
      if (status == Status::ok) {
        file->on_changed(*client);
        file->wrote(offset + size);
      }
      status == Status::ok ? fuse_reply_write(req, size) : fuse_reply_err(req, to_errno(status));
    });
  };
  if (file->reaches(offset + size)) return pass(std::move(data));
  fiber([pass, req, file, offset, size, data = std::move(data)](asio::yield_context yield) mutable {
    if (!file->is_open() && offset + size <= file->disk_size()) {  // it was renamed
      const int error = file->reach(offset + size, yield);
      error == 0 ? pass(std::move(data)) : void(fuse_reply_err(req, error));
      return;
    }
    const int error = file->append(offset, std::move(data), yield);
    error == 0 ? fuse_reply_write(req, size) : fuse_reply_err(req, error);
  });
}

void Filesystem::Impl::configure(fuse_req_t req, fuse_ino_t inode, std::string_view text) {
  unsigned value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  const std::string_view rest(end, static_cast<std::size_t>(text.data() + text.size() - end));
  const unsigned most = inode == keep_cache_file ? 1 : 3'600'000;
  if (error != std::errc() || (!rest.empty() && rest != "\n") || value > most) {
    fuse_reply_err(req, EINVAL);
    return;
  }
  if (inode == keep_cache_file)
    keep_cache = value == 1;
  else
    attribute_ms = value;
  fuse_reply_write(req, text.size());
}

void Filesystem::Impl::fsync(fuse_req_t req, fuse_ino_t inode) {
  const auto file = disk(inode);
  if (!file) {
    fuse_reply_err(req, 0);
    return;
  }
  fiber([req, file](asio::yield_context yield) { fuse_reply_err(req, file->sync(yield)); });
}

void Filesystem::Impl::fallocate(fuse_req_t req, fuse_ino_t inode, int mode, std::uint64_t offset,
                                 std::uint64_t length) {
  const auto file = disk(inode);
  const bool punch = mode & FALLOC_FL_PUNCH_HOLE, zero = mode & FALLOC_FL_ZERO_RANGE, keep = mode & FALLOC_FL_KEEP_SIZE;
  if (!file || (mode & ~(FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE)) != 0) {
    fuse_reply_err(req, EOPNOTSUPP);
    return;
  }
  fiber([req, file, punch, zero, keep, offset, length](asio::yield_context yield) {
    int error = 0;
    const std::uint64_t end = offset + length;
    if (!keep && end > file->length()) error = file->truncate(end, yield);
    if (error == 0 && (punch || zero) && offset < file->length())
      error = file->zero(offset, std::min(end, file->length()) - offset, punch, yield);
    fuse_reply_err(req, error);
  });
}

void Filesystem::Impl::seek(fuse_req_t req, fuse_ino_t inode, std::uint64_t offset, int whence) {
  const auto file = disk(inode);
  if (!file || (whence != SEEK_DATA && whence != SEEK_HOLE)) {
    fuse_reply_err(req, EINVAL);
    return;
  }
  fiber([req, file, offset, whence](asio::yield_context yield) {
    const auto found = file->seek(offset, whence == SEEK_DATA, yield);
    found ? fuse_reply_lseek(req, static_cast<off_t>(*found)) : fuse_reply_err(req, found.error());
  });
}

void Filesystem::Impl::statfs(fuse_req_t req) {
  fiber([this, req](asio::yield_context yield) {
    const Capacity capacity = worker.run([this] { return cluster.capacity(options.pool); }, yield);
    struct statvfs s{};
    s.f_bsize = s.f_frsize = limits::block_size;
    s.f_namemax = limits::max_vdi_name;
    s.f_bfree = s.f_bavail = capacity.writable / s.f_frsize;
    s.f_blocks = s.f_bfree + capacity.used / s.f_frsize;
    fuse_reply_statfs(req, &s);
  });
}

}  // namespace sd::sheepfs
