// Names, attributes, and which file systems there are. Contents are in contents.cpp.
#include <sys/random.h>
#include <time.h>

#include <algorithm>

#include "core/services/nfs/tree.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/services/catalog/disk_device.hpp"
#include "runtime/services/nfs/filesystems.hpp"
#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {

constexpr std::size_t garbage_at_once = 64;
// Files leave this much of the node's space free: the catalog needs some even to remove a file. It covers the store's
// own reserve, and writes that are still in its journal.
constexpr std::uint64_t headroom = 256u << 20;
constexpr unsigned purge_steps = 32;  // in one call of refresh
constexpr unsigned used_rounds = 5;   // how often `used` is written to the disks, in calls of refresh

std::uint64_t drawn() {
  std::uint64_t number = 0;
  while (::getrandom(&number, sizeof number, 0) != sizeof number) {
  }
  return number;
}

}  // namespace

Service::Service(asio::io_context& io, BufferPool& pool, std::shared_ptr<catalog::Catalog> catalog,
                 ServiceOptions options)
    : io_(io),
      pool_(pool),
      catalog_(std::move(catalog)),
      options_(std::move(options)),
      exports_(std::make_shared<Exports>()),
      mounts_(std::make_shared<Mounts>()),
      verifier_(drawn()) {}

Service::~Service() { worker_.join(); }

Error Service::error_of(Status status) {
  switch (status) {
    case Status::ok: return Error::ok;
    case Status::no_space: return Error::nospc;
    case Status::busy: return Error::jukebox;
    case Status::unavailable:
    case Status::read_only:  // the disk is attached elsewhere
    case Status::not_found: lost_ = true; return Error::jukebox;
    default: return Error::io;
  }
}

Service::Volume* Service::volume(std::uint32_t filesystem) {
  const auto at = volumes_.find(filesystem);
  return at == volumes_.end() ? nullptr : at->second.get();
}

// Waits until the catalog calls the function that `start` is given.
Status Service::await_catalog(std::move_only_function<void(catalog::Catalog::Done)> start, asio::yield_context yield) {
  return asio::async_initiate<asio::yield_context, void(Status)>(
      [this, &start](auto handler) {
        auto back = asio::make_work_guard(handler, io_);
        start([handler = std::move(handler), back = std::move(back)](Status status) mutable {
          asio::post(back.get_executor(),
                     [status, handler = std::move(handler)]() mutable { std::move(handler)(status); });
        });
      },
      yield);
}

Status Service::transact(catalog::Catalog::Work work, asio::yield_context yield, When when) {
  return await_catalog([&](auto done) { catalog_->submit(std::move(work), std::move(done), when); }, yield);
}

// --- File systems

bool Service::refresh(asio::yield_context yield) {
  const auto found = worker_.run([node = options_.client] { return find_filesystems(node); }, yield);
  if (!found) {
    options_.log("NFS: cannot list the file systems: " + found.error());
    return false;
  }
  cluster_ = found->space;
  cluster_.free -= std::min(cluster_.free, headroom);
  const SipKey key{drawn(), drawn()};
  struct Known {
    std::vector<Filesystem> filesystems;
    Exports exports;
  };
  auto known = run_and_save(
      [wanted = found->filesystems, key, now = time_of_day()](DatabaseStore& store) {
        Known all;
        all.filesystems = store.know(wanted, now);
        all.exports.all = store.exports();
        all.exports.key = store.key(key);
        return all;
      },
      yield);
  if (!known) return false;
  std::erase_if(volumes_, [&](const auto& entry) {
    return std::ranges::find(known->filesystems, entry.first, &Filesystem::number) == known->filesystems.end();
  });
  for (const Filesystem& one : known->filesystems) {
    auto& volume = volumes_[one.number];
    if (!volume) {
      const bool fixed = is_snapshot(one.name);
      const std::string name = data_disk_of(one.name);
      auto disk = std::make_unique<runtime::DiskClient>(
          io_.get_executor(), pool_,
          runtime::DiskClientOptions{.export_name = fixed ? name : catalog::exclusive_export(name),
                                     .gateways = options_.gateways,
                                     .reconnect = false,
                                     .max_in_flight = 128});
      const auto opened = disk->open(yield);
      if (!opened) {
        options_.log("NFS: " + opened.error().text);
        volumes_.erase(one.number);
        continue;
      }
      volume = std::make_unique<Volume>();
      volume->disk = std::move(disk);
    }
    volume->filesystem = one;
  }
  // Only what can be served.
  std::erase_if(known->exports.all, [&](const Export& one) { return !volumes_.contains(one.filesystem); });
  exports_ = std::make_shared<const Exports>(std::move(known->exports));
  collect_garbage(yield);
  if (rounds_ > 0) {  // clients wait for the end of the first round
    for (const Request& request : found->requests) carry_out(request, known->filesystems, yield);
    for (unsigned step = 0; step < purge_steps; ++step)
      if (!run([](DatabaseStore& store) { return store.purge_some(); }, yield, When::stored).value_or(false)) break;
  }
  if (rounds_++ % used_rounds == 0) write_used(yield);
  evict(yield);
  return true;
}

// Objects that no file has are made zeros, and may then belong to another one. What is under way to them is carried out
// first: the disk's client keeps the order of what overlaps.
void Service::collect_garbage(asio::yield_context yield) {
  const auto garbage = run([](DatabaseStore& store) { return store.garbage(garbage_at_once); }, yield);
  if (!garbage) return;
  std::vector<Garbage> trimmed;
  for (const Garbage& run : *garbage) {
    const Volume* on = volume(run.filesystem);
    Status status = on ? Status::ok : Status::not_found;
    for (std::uint64_t i = 0; i < run.count && status == Status::ok; ++i)
      status = on->disk->trim((run.object + i) * piece_size, piece_size, yield);
    if (status == Status::ok) trimmed.push_back(run);
  }
  // Else a loss of power could show the old contents in the next file.
  for (const auto& [number, on] : volumes_)
    if (std::ranges::count(trimmed, number, &Garbage::filesystem) > 0 && on->disk->flush(yield) != Status::ok) return;
  if (trimmed.empty()) return;
  run(
      [trimmed](DatabaseStore& store) {
        for (const Garbage& one : trimmed) store.recycle(one);
        return true;
      },
      yield);
}

void Service::write_used(asio::yield_context yield) {
  std::vector<std::pair<std::string, Used>> changed;
  for (const auto& [number, one] : volumes_) {
    if (one->told == one->filesystem.used) continue;
    one->told = one->filesystem.used;
    changed.emplace_back(one->filesystem.name, one->told);
  }
  if (changed.empty()) return;
  worker_.run(
      [changed, node = options_.client] {
        for (const auto& [name, used] : changed) tell_used(node, name, used);
        return true;
      },
      yield);
}

// --- Calls

std::optional<Reply> Service::answer(const Call& call, const Slice& record, const Endpoint& client,
                                     asio::yield_context yield) {
  // Hot files and exports are caches of the catalog.
  if (!catalog_->has_lease() &&
      await_catalog([&](auto done) { catalog_->confirm(std::move(done)); }, yield) != Status::ok)
    return std::nullopt;
  const auto procedure = static_cast<Procedure>(call.procedure);
  const bool changes = call.program == nfs_program && (procedure == Procedure::write || is_change(procedure));
  XdrReader in(record.bytes().subspan(call.arguments_at));
  const auto handle = changes ? decode_handle(in.opaque(max_handle), exports_->key) : std::nullopt;
  if (!handle) return dispatch(call, record, client, yield);
  const std::uint32_t filesystem = handle->filesystem;
  for (boost::system::error_code ignored; frozen_ == filesystem;) thawed_.async_wait(yield[ignored]);
  ++changing_[filesystem];
  auto reply = dispatch(call, record, client, yield);
  if (--changing_[filesystem] == 0) changing_.erase(filesystem);
  return reply;
}

std::optional<Reply> Service::dispatch(const Call& call, const Slice& record, const Endpoint& client,
                                       asio::yield_context yield) {
  const XdrReader in(record.bytes().subspan(call.arguments_at));
  if (call.program == nfs_program) {
    switch (static_cast<Procedure>(call.procedure)) {
      case Procedure::read: return read(call, in, client, yield);
      case Procedure::write: return write(call, in, record, client, yield);
      case Procedure::commit: return commit(call, in, client, yield);
      case Procedure::getattr:
      case Procedure::access:
        if (auto known = attributes(call, in, client)) return Reply{std::move(*known), {}};
        break;
      case Procedure::setattr: before_resize(call, record, client, yield); break;
      default: break;
    }
  }
  return names(call, record, client, yield);
}

std::optional<Reply> Service::names(const Call& call, const Slice& record, const Endpoint& client,
                                    asio::yield_context yield) {
  struct Done {
    std::string reply;
    std::vector<Inode> changed;
    std::set<std::uint64_t> cut;
  };
  const bool changes = call.program == nfs_program && is_change(static_cast<Procedure>(call.procedure));
  const auto work = [call, record, client, exports = exports_, mounts = mounts_,
                     now = time_of_day()](DatabaseStore& store) {
    Done all;
    if (call.program == mount_program) {
      all.reply = mounts->answer(call, record.bytes(), store, *exports, client);
    } else {
      Procedures procedures(store, *exports, client, now);
      all.reply = procedures.answer(call, record.bytes());
      all.changed = procedures.take_changed();
      all.cut = store.cut();
    }
    return all;
  };
  auto done = run_and_save(work, yield, changes ? When::durable : When::stored);
  // What was written before may lack space. Looking needs none.
  if (!done && !changes && done.error() == Error::nospc) done = run(work, yield, When::stored);
  if (!done && changes && done.error() == Error::nospc) return Reply{refusal(call, Error::nospc), {}};
  if (!done) return std::nullopt;
  apply(done->changed, done->cut);
  return Reply{std::move(done->reply), {}};
}

void Service::forget(std::uint64_t inode) {
  const auto at = files_.find(inode);
  if (at == files_.end()) return;
  at->second->gone = true;
  files_.erase(at);
}

// What the catalog has changed is so for hot files too; but they know better what was written since.
void Service::apply(const std::vector<Inode>& changed, const std::set<std::uint64_t>& cut) {
  for (const std::uint64_t inode : cut) forget(inode);
  for (const Inode& inode : changed) {
    const auto at = files_.find(inode.id);
    if (at == files_.end()) continue;
    File& file = *at->second;
    if (file.inode.id == 0) {  // it is being loaded
      forget(inode.id);
      continue;
    }
    const Inode before = std::exchange(file.inode, inode);
    if (!file.dirty && file.saving == 0) continue;
    file.inode.size = before.size;
    file.inode.used = before.used;
    file.inode.modified = before.modified;
  }
}

// GETATTR and ACCESS of files that are hot.
std::optional<std::string> Service::attributes(const Call& call, XdrReader in, const Endpoint& client) {
  const auto handle = permitted(in.opaque(max_handle), client, false);
  const std::uint32_t wanted = static_cast<Procedure>(call.procedure) == Procedure::access ? in.u32() : 0;
  const auto at = handle ? files_.find(handle->inode) : files_.end();
  if (in.failed() || at == files_.end() || at->second->busy) return std::nullopt;
  const Inode& inode = at->second->inode;
  const Export* exported = exports_->find(inode.filesystem);
  std::string reply;
  put_reply(reply, call.xid, Accepted::success);
  XdrWriter out(reply);
  out.u32(0);
  if (static_cast<Procedure>(call.procedure) == Procedure::access) {
    put_optional(out, inode);
    out.u32(granted(inode, exported->squashed(call.caller), exported->read_only, wanted));
  } else {
    put_attributes(out, inode);
  }
  return reply;
}

std::expected<Handle, Error> Service::permitted(std::span<const std::byte> bytes, const Endpoint& client,
                                                bool changes) const {
  const auto handle = decode_handle(bytes, exports_->key);
  if (!handle) return std::unexpected(Error::badhandle);
  const Export* exported = exports_->find(handle->filesystem);
  if (!exported) return std::unexpected(Error::stale);
  if (!exported->open_to(client)) return std::unexpected(Error::acces);
  if (changes && exported->read_only) return std::unexpected(Error::rofs);
  return *handle;
}

}  // namespace sd::nfs
