// Names, attributes, and which file systems there are. Contents are in contents.cpp.

#include <algorithm>

#include "core/services/nfs/tree.hpp"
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

}  // namespace

services::ServiceKind service_kind(std::uint16_t) {
  return {"NFS", services::nfs_prefix, DatabaseStore::make_schema,
          [](services::Host& host, services::CatalogId id, std::shared_ptr<catalog::Catalog> opened) {
            return std::make_shared<Service>(host, id, std::move(opened));
          }};
}

Service::Service(services::Host& host, services::CatalogId id, std::shared_ptr<catalog::Catalog> catalog)
    : env_(host.env()),
      id_(id),
      pool_(env_.pool()),
      catalog_(std::move(catalog)),
      exports_(std::make_shared<Exports>()),
      mounts_(std::make_shared<Mounts>()),
      verifier_(env_.random()) {}

Service::~Service() = default;

std::expected<void, std::string> Service::start(Fiber& fiber) {
  if (!refresh(fiber)) return std::unexpected("cannot load the file systems");
  if (id_ == services::first_catalog) env_.info("NFS: this node serves the file systems");
  return {};
}

void Service::maintain(Fiber& fiber) { refresh(fiber); }

Json Service::call(Fiber&, const Json&) { return services::failure(400, "unknown operation"); }

void Service::stop() {
  lost_ = true;
  for (const auto& [number, on] : volumes_) on->disk.reset();
}

FileTime Service::time_of_day() const {
  const Time now = env_.wall_time();
  return {static_cast<std::uint32_t>(now / seconds(1)), static_cast<std::uint32_t>(now % seconds(1))};
}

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

std::shared_ptr<Service::Volume> Service::volume(std::uint32_t filesystem) {
  const auto at = volumes_.find(filesystem);
  return at == volumes_.end() ? nullptr : at->second;
}

// Waits until the catalog calls the function that `start` is given.
Status Service::await_catalog(std::move_only_function<void(catalog::Catalog::Done)> start, Fiber& fiber) {
  return fiber.wait_for<Status>(std::move(start));
}

Status Service::transact(catalog::Catalog::Work work, Fiber& fiber, When when) {
  return await_catalog([&](auto done) { catalog_->submit(std::move(work), std::move(done), when); }, fiber);
}

// --- File systems

bool Service::refresh(Fiber& fiber) {
  const auto found = find_filesystems(fiber, env_.cluster());
  if (!found) {
    env_.info("NFS: cannot list the file systems: " + found.error().text);
    return false;
  }
  if (const auto space = env_.cluster().space(fiber, {std::string(catalog_disk)}))
    cluster_ = {space->front().total, space->front().free - std::min(space->front().free, headroom), 0};
  std::vector<Filesystem> wanted;
  std::vector<Request> requests;
  for (const auto& [name, blocks] : *found) {
    if (!blocks) return false;
    if (blocks->label.catalog != id_) continue;
    wanted.push_back({0, name, blocks->label, {}});
    if (blocks->request > blocks->answer.request) requests.push_back({wanted.back(), blocks->request});
  }
  const SipKey key{env_.random(), env_.random()};
  struct Known {
    std::vector<Filesystem> filesystems;
    Exports exports;
  };
  auto known = run_and_save(
      [wanted, key, now = time_of_day()](DatabaseStore& store) {
        Known all;
        all.filesystems = store.know(wanted, now);
        all.exports.all = store.exports();
        all.exports.key = store.key(key);
        return all;
      },
      fiber);
  if (!known) return false;
  std::erase_if(volumes_, [&](const auto& entry) {
    return std::ranges::find(known->filesystems, entry.first, &Filesystem::number) == known->filesystems.end();
  });
  for (const Filesystem& one : known->filesystems) {
    if (!volumes_.contains(one.number)) {
      auto disk = env_.attach(fiber, data_disk_of(one.name),
                              is_snapshot(one.name) ? services::Access::read_only : services::Access::exclusive);
      if (!disk || lost_) continue;
      (volumes_[one.number] = std::make_shared<Volume>())->disk = std::move(*disk);
    }
    volumes_[one.number]->filesystem = one;
  }
  // Only what can be served.
  std::erase_if(known->exports.all, [&](const Export& one) { return !volumes_.contains(one.filesystem); });
  exports_ = std::make_shared<const Exports>(std::move(known->exports));
  collect_garbage(fiber);
  if (rounds_ > 0) {  // clients wait for the end of the first round
    for (const Request& request : requests) carry_out(request, known->filesystems, fiber);
    for (unsigned step = 0; step < purge_steps; ++step)
      if (!run([](DatabaseStore& store) { return store.purge_some(); }, fiber, When::stored).value_or(false)) break;
  }
  if (rounds_++ % used_rounds == 0) write_used(fiber);
  evict(fiber);
  return true;
}

// Objects that no file has are made zeros, and may then belong to another one. What is under way to them is carried out
// first: the disk's client keeps the order of what overlaps.
void Service::collect_garbage(Fiber& fiber) {
  const auto garbage = run([](DatabaseStore& store) { return store.garbage(garbage_at_once); }, fiber);
  if (!garbage) return;
  std::vector<Garbage> trimmed;
  for (const Garbage& run : *garbage) {
    const auto on = volume(run.filesystem);
    Status status = on ? Status::ok : Status::not_found;
    for (std::uint64_t i = 0; i < run.count && status == Status::ok; ++i)
      status = on->trim((run.object + i) * piece_size, piece_size, fiber);
    if (status == Status::ok) trimmed.push_back(run);
  }
  // Else a loss of power could show the old contents in the next file.
  for (const auto& [number, on] : volumes_)
    if (std::ranges::count(trimmed, number, &Garbage::filesystem) > 0 && on->flush(fiber) != Status::ok) return;
  if (trimmed.empty()) return;
  run(
      [trimmed](DatabaseStore& store) {
        for (const Garbage& one : trimmed) store.recycle(one);
        return true;
      },
      fiber);
}

void Service::write_used(Fiber& fiber) {
  std::vector<std::pair<std::string, Used>> changed;
  for (const auto& [number, one] : volumes_) {
    if (one->told == one->filesystem.used) continue;
    one->told = one->filesystem.used;
    changed.emplace_back(one->filesystem.name, one->told);
  }
  for (const auto& [name, used] : changed) env_.cluster().write(fiber, disk_of(name), used_offset, encode(used));
}

// --- Calls

std::optional<Reply> Service::answer(Fiber& fiber, const Call& call, const Slice& record, const Endpoint& client) {
  const auto procedure = static_cast<Procedure>(call.procedure);
  const bool changes = call.program == nfs_program && (procedure == Procedure::write || is_change(procedure));
  XdrReader in(record.bytes().subspan(call.arguments_at));
  const auto handle = changes ? decode_handle(in.opaque(max_handle), exports_->key) : std::nullopt;
  if (!handle) return dispatch(call, record, client, fiber);
  const std::uint32_t filesystem = handle->filesystem;
  while (frozen_ == filesystem) thawed_.wait(fiber);
  ++changing_[filesystem];
  auto reply = dispatch(call, record, client, fiber);
  if (--changing_[filesystem] == 0) changing_.erase(filesystem);
  return reply;
}

std::optional<Reply> Service::dispatch(const Call& call, const Slice& record, const Endpoint& client, Fiber& fiber) {
  const XdrReader in(record.bytes().subspan(call.arguments_at));
  if (call.program == nfs_program) {
    switch (static_cast<Procedure>(call.procedure)) {
      case Procedure::read: return read(call, in, client, fiber);
      case Procedure::write: return write(call, in, record, client, fiber);
      case Procedure::commit: return commit(call, in, client, fiber);
      case Procedure::getattr:
      case Procedure::access:
        if (auto known = attributes(call, in, client)) return Reply{std::move(*known), {}};
        break;
      case Procedure::setattr: before_resize(call, record, client, fiber); break;
      default: break;
    }
  }
  return names(call, record, client, fiber);
}

std::optional<Reply> Service::names(const Call& call, const Slice& record, const Endpoint& client, Fiber& fiber) {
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
  auto done = run_and_save(work, fiber, changes ? When::durable : When::stored);
  // What was written before may lack space. Looking needs none.
  if (!done && !changes && done.error() == Error::nospc) done = run(work, fiber, When::stored);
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
