#include "proptests/services/nfs_workload.hpp"

#include "core/services/nfs/label.hpp"
#include "proptests/services/content.hpp"
#include "proptests/services/process.hpp"

namespace sd::servicesim {

using nfs::Error, nfs::Procedure;

namespace {

// As `dog fs` does.
void write_label(World& world, const std::string& name, CatalogId catalog, std::uint64_t quota) {
  nfs::Label label;
  label.id = world.sim.random();
  label.catalog = catalog;
  label.quota = quota;
  label.squash_root = false;
  label.read_only = nfs::is_snapshot(name);
  const std::string block = nfs::encode(label);
  world.create(nfs::disk_of(name), Volume(nfs::label_disk_size))
      .volume.apply(Volume::Change::write(0, std::as_bytes(std::span(block)), true), false);
}

}  // namespace

Subject nfs_subject() {
  return {"nfs",
          NfsClient::service,
          [](World& world) -> std::unique_ptr<Workload> { return std::make_unique<NfsWorkload>(world); },
          {"create", "remove", "remove when full", "rename", "readdir", "stable write", "unstable write", "commit",
           "write resent", "refused write", "write over quota", "truncate", "read", "read of a hole", "snapshot",
           "retransmission", "relayed call"}};
}

void NfsWorkload::add_filesystem(Fiber& fiber) {
  adding_filesystem_ = true;
  Filesystem added{fmt::format("fs{}", filesystems_.size())};
  added.catalog = world_.must_admin(fiber, 0, {{"do", "place"}}).at("catalog").get<CatalogId>();
  if (sim_.one_in(4)) added.quota = 96u << 10;
  world_.create(nfs::data_disk_of(added.name), Volume(nfs::data_disk_size));
  write_label(world_, added.name, added.catalog, added.quota);
  for (;; sim_.sleep(fiber, milliseconds(300))) {
    const Time begin = sim_.now();
    const Json names = world_.must_admin(fiber, added.catalog, {{"do", "contents"}}).at("names");
    if (std::count(names.begin(), names.end(), Json(added.name)) > 0) break;
    if (!world_.explains_error(begin, {added.catalog, true})) sim_.fail("the new {} is not served", added.name);
  }
  added.directories[0] = client_.mount(fiber, added.name);
  client_.must(fiber,
               {"mkdir",
                Procedure::mkdir,
                Arguments().opaque(added.directories[0]).opaque("sub").attributes(0, {}),
                {.space = true}},
               {Error::exist});
  added.directories[1] = client_.mount(fiber, added.name + "/sub");
  added.added = sim_.now();
  filesystems_.push_back(std::move(added));
  adding_filesystem_ = false;
}

void NfsWorkload::set_up(Fiber& fiber) {
  for (std::uint64_t left = 1 + sim_.below(3); left > 0; --left) add_filesystem(fiber);
}

void NfsWorkload::step(Fiber& fiber) {
  if (sim_.one_in(300) && !adding_filesystem_) return add_filesystem(fiber);
  Filesystem& in = sim_.pick(filesystems_);
  Name& name = sim_.pick(in.names);
  if (name.file == 0 && !name.busy) create(fiber, in, name);
  if (name.file == 0) return list(fiber, in, in.directories, name.directory);
  File& file = files_.at(name.file);
  const std::uint64_t choice = sim_.below(name.busy ? 85 : 100);
  if (rarely_flushes_ && choice < 55 && !sim_.one_in(10)) return write(fiber, file, new_write(), false);
  const auto write_on = [&](Fiber& own, std::uint64_t stable_one_in) {
    const bool stable = sim_.one_in(stable_one_in);
    write(own, file, new_write(), stable);
  };
  if (choice < 30) return write_on(fiber, 3);
  if (choice < 37) return sim_.in_parallel(fiber, 3, [&](Fiber& own, std::size_t) { write_on(own, 5); });
  if (choice < 47) return commit(fiber, file);
  if (choice < 55) return truncate(fiber, file, sim_.below(edges.size()));
  if (choice < 76) {
    const std::uint64_t skipped = sim_.one_in(3) ? sim_.below(20000) : 0;
    return read(fiber, file, file.handle, sim_.pick(windows) + skipped);
  }
  if (choice < 79) return get_size(fiber, file);
  if (choice < 81) return list(fiber, in, in.directories, name.directory);
  if (choice < 84) return static_cast<void>(look_up(fiber, in, in.directories, name));
  if (choice < 85) return take_snapshot(fiber, in);
  if (choice < 87) return reuse_slot(fiber, in, name);
  if (Name& other = sim_.pick(in.names); choice < 92 && &other != &name && !other.busy)
    return rename(fiber, in, name, other);
  name.busy = true;
  sim_.in_parallel(fiber, 1 + sim_.below(4), [&](Fiber& own, std::size_t index) {
    index == 0 ? remove(own, in, name) : read(own, file, file.handle, windows[1]);
  });
}

// The hole of a new file lies where a removed file had data, and the power fails before the new file is flushed.
void NfsWorkload::reuse_slot(Fiber& fiber, const Filesystem& in, Name& name) {
  name.busy = true;
  write(fiber, files_.at(name.file), {++last_id_, 0, 6}, true);
  remove(fiber, in, name);
  if (name.file == 0) create(fiber, in, name);
  if (name.file == 0) return;
  File& file = files_.at(name.file);
  write(fiber, file, {++last_id_, 5, 6}, false);
  call_on(fiber, file,
          {"chmod",
           Procedure::setattr,
           Arguments().opaque(file.handle).attributes(file.number, {}).words({0}),
           {.space = true}});  // makes the size durable
  if (world_.invite_power_cut) world_.invite_power_cut();
  read(fiber, file, file.handle, 0);
}

void NfsWorkload::probe_stale(Fiber& fiber, Process& former) {
  Filesystem& in = sim_.pick(filesystems_);
  Name& name = sim_.pick(in.names);
  if (!former.stopping()) look_up(fiber, in, in.directories, name, {}, &former);
  if (!name.busy) name.file == 0 ? create(fiber, in, name) : remove(fiber, in, name);
  if (!former.stopping()) look_up(fiber, in, in.directories, name, {}, &former);
}

bool NfsWorkload::send_once(Fiber& fiber, Process& to) {
  const Arguments name = Arguments().opaque(filesystems_.front().directories[0]).opaque("late").attributes(0, {});
  return client_.send_once(fiber, {"mkdir", Procedure::mkdir, name, {}, &to});
}

// A new file takes the next inode number, which a file that was created after the save had before.
void NfsWorkload::mount_after_restore(Fiber& fiber, Filesystem& one) {
  one.directories = {client_.mount(fiber, one.name), client_.mount(fiber, one.name + "/sub")};
  const Arguments name = Arguments().opaque(one.directories[0]).opaque("new");
  const NfsCall create{"create", Procedure::create, Arguments(name).words({1}).attributes(0, {})};
  if (!client_.must(fiber, create, {one.quota != 0 ? Error::dquot : Error::ok}).ok()) return;
  const std::string handle = Results(client_.must(fiber, {"lookup", Procedure::lookup, name})).handle();
  for (const auto& [number, file] : files_)
    if (file.handle == handle) sim_.fail("after the restore, the handle of file{} names another file", number);
  client_.must(fiber, {"remove", Procedure::remove, name});
}

void NfsWorkload::take_snapshot(Fiber& fiber, const Filesystem& of) {
  const std::string name = fmt::format("{}@tag{}", of.name, ++last_id_);
  const Time begin = sim_.now();
  write_label(world_, name, of.catalog, of.quota);
  world_.must_admin(fiber, of.catalog, {{"do", "snapshot"}, {"name", name}});
  const View view{{begin, sim_.now()}, lossless_since()};
  snapshots_.push_back({&of, name, view});
  sim_.reach("snapshot");
  if (sim_.one_in(3)) verify_tree(fiber, of, name, view);
}

void NfsWorkload::verify_tree(Fiber& fiber, const Filesystem& model, const std::string& mounted, const Past& past) {
  const Directories directories{client_.mount(fiber, mounted), client_.mount(fiber, mounted + "/sub")};
  for (std::size_t directory = 0; directory < directories.size(); ++directory)
    list(fiber, model, directories, directory, past);
  for (const Name& name : model.names)
    if (const Found found = look_up(fiber, model, directories, name, past); found.file != 0)
      for (const std::uint64_t offset : windows) read(fiber, files_.at(found.file), found.handle, offset, past);
}

void NfsWorkload::verify(Fiber& fiber, std::optional<Interval> saved) {
  // The save may hold any part of a file system that was added meanwhile, so that one is deleted.
  for (; saved && filesystems_.back().added > saved->begin; filesystems_.pop_back())
    for (const auto& [name, vdi] : std::map(world_.vdis))
      if (name.contains(filesystems_.back().name)) world_.remove(name);
  for (Filesystem& one : filesystems_) {
    if (saved) mount_after_restore(fiber, one);
    for (const Name& name : one.names)
      if (!saved && name.file != 0) commit(fiber, files_.at(name.file));
    verify_tree(fiber, one, one.name, saved ? Past(View{*saved}) : Past());
  }
  for (const Snapshot& one : snapshots_)
    if (!saved || one.view.when.end < saved->begin) verify_tree(fiber, *one.origin, one.name, one.view);
}

// Whatever happened before, an empty file system takes exactly its quota, and a hole does not count.
void NfsWorkload::verify_quota(Fiber& fiber, const Filesystem& empty) {
  const Arguments name = Arguments().opaque(empty.directories[0]).opaque("quota");
  client_.must(fiber, {"create", Procedure::create, Arguments(name).words({1}).attributes(0, {})});
  const std::string handle = Results(client_.must(fiber, {"lookup", Procedure::lookup, name})).handle();
  const auto fits = [&](std::uint64_t offset, std::uint64_t size) {
    Arguments arguments;
    arguments.opaque(handle)
        .hyper(offset)
        .words({static_cast<std::uint32_t>(size), 2})
        .opaque(content(1, offset, size));
    const NfsCall call{"write", Procedure::write, arguments, {}, &world_.any_node(fiber)};
    return client_.must(fiber, call, {Error::dquot}).ok();
  };
  if (!fits(100 * slot, empty.quota)) sim_.fail("{} is empty, but refuses a file of its quota", empty.name);
  if (fits(0, Volume::block)) sim_.fail("{} takes more than its quota", empty.name);
  client_.must(fiber, {"remove", Procedure::remove, name});
}

void NfsWorkload::delete_all(Fiber& fiber) {
  for (const Filesystem& one : filesystems_) {
    for (const Name& name : one.names)
      client_.must(fiber,
                   {"remove", Procedure::remove, Arguments().opaque(one.directories[name.directory]).opaque(name.text)},
                   {Error::noent});
    client_.must(fiber, {"rmdir", Procedure::rmdir, Arguments().opaque(one.directories[0]).opaque("sub")});
    if (one.quota != 0) verify_quota(fiber, one);
  }
}

bool NfsWorkload::fits(Fiber& fiber, std::uint32_t size) {
  const Arguments name = Arguments().opaque(filesystems_.front().directories[0]).opaque(std::to_string(++last_id_));
  client_.must(fiber, {"create", Procedure::create, Arguments(name).words({1}).attributes(0, {})});
  const std::string handle = Results(client_.must(fiber, {"lookup", Procedure::lookup, name})).handle();
  const Arguments arguments = Arguments().opaque(handle).hyper(0).words({size, 2}).opaque(content(1, 0, size));
  return client_.must(fiber, {"write", Procedure::write, arguments, {}, &world_.any_node(fiber)}, {Error::dquot}).ok();
}

}  // namespace sd::servicesim
