#include "runtime/node/node_drives.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>

#include "runtime/node/cache_directory.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/os/threads.hpp"

namespace sd::runtime {

namespace {

// A data drive's delay grows by at most this much in one `watch`: time in which the whole process was stopped does not
// count against the drive.
constexpr Time max_delay_step = seconds(2);

std::expected<DriveOptions, std::string> prepare_plug(const Effects::Attach& wanted, const DriveOptions& options,
                                                      const std::vector<std::string>& others) {
  if (std::string overlap = overlap_of(real_path_of(wanted.path), others); !overlap.empty())
    return std::unexpected(overlap);
  // Made here it would be on another drive than is meant, if that one is not mounted.
  if (struct stat there{}; !names_device(wanted.path) && ::stat(wanted.path.c_str(), &there) != 0)
    return std::unexpected(wanted.path + " does not exist: mount the drive, and create the directory on it");
  return plug_options(wanted.path, wanted.setup, options);
}

}  // namespace

// --- Opening

std::expected<void, std::string> NodeDrives::open() {
  LoopOptions& options = at_.options;
  const std::string& directory = options.disk.directory;
  const auto first = std::make_shared<DriveCheck>(directory, Drive{.image = options.disk.image});
  if (auto ok = add(0, {options.disk, nullptr}, real_path_of(directory), first); !ok) return ok;
  on_state(0, first->run(at_.log));
  if (auto ok = open_cache(); !ok) return ok;
  for (auto& [number, found] : std::exchange(options.further_disks, {})) {
    if (std::ranges::count(options.drive_records, found.path(), &DriveRecord::path) > 0)
      if (auto ok = record(found); !ok) return ok;
    add_data_drive(number, std::move(found), true);
  }
  // These drives have shared out the open files, so one that is plugged later gets only a few.
  options.disk.max_open_files = std::min(options.disk.max_open_files, DiskDriverOptions().max_open_files);
  return {};
}

std::expected<void, std::string> NodeDrives::open_cache() {
  if (!at_.options.node.cache_in_file) return {};
  const std::string& path = at_.options.cache_directory;
  auto opened = call_unless_hung(static_cast<unsigned>(at_.options.node.disk_patience / seconds(1)),
                                 [path] { return std::pair(CacheDirectory::open(path), real_path_of(path)); });
  if (!opened)
    return std::unexpected("cannot keep the cache in " + path + ": it does not respond; choose another --cache-dir");
  auto& [lock, real_path] = *opened;
  if (!lock) return std::unexpected(std::move(lock.error()));
  Access access{at_.options.disk, std::move(*lock)};
  access.options.directory = path;
  access.options.image.reset();
  access.options.in_place = false;  // a throttled write must not delay reads
  return add(cache_file.disk, std::move(access), std::move(real_path), nullptr);
}

// A drive's label, and the cluster log, stay with this shard. So a store in another one opens the drive again.
std::expected<void, std::string> NodeDrives::add(std::uint8_t number, Access access, std::string real_path,
                                                 std::shared_ptr<DriveCheck> check) {
  if (auto ok = at_.disks.open(number, access.options, access.lock); !ok) return ok;
  std::string path = access.options.directory;
  entries_[number] = {std::move(path), std::move(real_path), std::move(check), std::move(access)};
  return {};
}

void NodeDrives::add_data_drive(std::uint8_t number, Drive found, bool follows_cluster) {
  Access access{at_.options.disk, found.directory};
  access.options.directory = found.path();
  access.options.journal_directory.clear();
  access.options.image = found.image;
  access.options.key = found.key;
  if (!follows_cluster) access.options.tree_wanted.reset();
  (void)add(number, std::move(access), found.real_path, std::make_shared<DriveCheck>(found.path(), found));
  at_.node.set_serial(number, found.serial);
  on_state(number, found.state);
}

// --- Records

std::expected<void, std::string> NodeDrives::record(const Drive& drive) {
  const DriveRecord own{drive.path(), drive.directory ? 0 : drive.image->label().id};
  std::vector<DriveRecord> records = at_.options.drive_records;
  if (std::ranges::count(records, own) > 0) return {};
  std::erase_if(records, [&](const DriveRecord& each) {
    return each.path == own.path || (own.label != 0 && each.label == own.label);
  });
  records.push_back(own);
  if (auto ok = write_drive_records(at_.options.disk.directory, records); !ok) return ok;
  at_.options.drive_records = std::move(records);
  return {};
}

// Those that were unplugged, dismissed or refused. While objects lack a copy, one of them may yet be taken back.
void NodeDrives::forget_departed() {
  if (at_.options.drive_records.empty()) return;
  const NodeStatus status = at_.node.status(steady_now());
  if (!status.member) return;
  const auto has_departed = [&](const DriveRecord& record) {
    return std::ranges::none_of(status.disks, [&](const DiskStatus& drive) {
      return drive.path == record.path &&
             (drive.state < DiskStatus::State::refused || drive.needs_operator || status.misses_disk);
    });
  };
  std::vector<DriveRecord> records = at_.options.drive_records;
  if (std::erase_if(records, has_departed) > 0 && write_drive_records(at_.options.disk.directory, records))
    at_.options.drive_records = std::move(records);
}

std::optional<NodeDrives::Access> NodeDrives::take_access(std::uint8_t number) {
  const auto at = entries_.find(number);
  if (at == entries_.end()) return std::nullopt;
  return number == cache_file.disk ? at->second.for_store : std::exchange(at->second.for_store, {});
}

// --- Plugging

void NodeDrives::post(std::move_only_function<void()> handler) {
  boost::asio::post(at_.reactor.io(), std::move(handler));
  at_.reactor.wake();
}

void NodeDrives::plug(const Effects::Attach& wanted) {
  std::vector<std::string> others;
  others.reserve(entries_.size());
  for (const auto& [number, entry] : entries_) others.push_back(entry.real_path);
  const auto result = plugging_[wanted.number] = std::make_shared<Plugging>();
  at_.disks.thread(wanted.number).run([this, wanted, others, result, options = at_.options.drives] {
    const auto prepared = prepare_plug(wanted, options, others);
    result->is_salvage = wanted.setup.salvage;
    result->follows_cluster = prepared && !prepared->layout;
    result->drive = prepared ? open_data_drive(wanted.path, *prepared, at_.log) : std::unexpected(prepared.error());
    post([this, number = wanted.number] { on_plugged(number); });
  });
}

void NodeDrives::on_plugged(std::uint8_t number) {
  const auto at = plugging_.find(number);
  if (at == plugging_.end()) return;  // it took too long
  auto& drive = at->second->drive;
  if (!drive) return refuse_plug(number, drive.error());
  for (const auto& [other, entry] : entries_)  // one of them may have been plugged meanwhile
    if (std::string overlap = overlap_of(drive->real_path, {entry.real_path}); !overlap.empty())
      return refuse_plug(number, std::move(overlap));
  // Before the node can store anything there.
  if (at->second->is_salvage)
    salvaged_.insert(number);
  else if (auto ok = record(*drive); !ok)
    return refuse_plug(number, std::move(ok.error()));
  at_.mark.add_drive(number, drive->attachment);
  add_data_drive(number, std::move(*drive), at->second->follows_cluster);
  plugging_.erase(at);
  at_.node.on_attached(steady_now(), number, "", at_.effects);
}

void NodeDrives::refuse_plug(std::uint8_t number, std::string why) {
  DriveThread::Job release = [result = std::move(plugging_.extract(number).mapped())] {};
  at_.disks.close(number, std::move(release));
  at_.node.on_attached(steady_now(), number, std::move(why), at_.effects);
}

// --- Closing

// The drive's thread gets the last references.
void NodeDrives::close(std::uint8_t number) {
  auto found = entries_.extract(number);
  if (!found) return;
  const NodeStatus status = at_.node.status(steady_now());
  const auto drive = std::ranges::find(status.disks, number, &DiskStatus::number);
  at_.mark.remove_drive(number,
                        status.misses_disk && drive != status.disks.end() && drive->state == DiskStatus::State::gone);
  at_.disks.close(number, [entry = std::move(found.mapped())] { entry.check->remove_unused_image(); });
}

bool NodeDrives::close_all() {
  for (auto& [number, entry] : std::exchange(entries_, {})) at_.disks.close(number, [last = std::move(entry)] {});
  for (auto& [number, result] : std::exchange(plugging_, {})) at_.disks.close(number, [last = std::move(result)] {});
  return at_.disks.close_all();
}

// --- Watching

void NodeDrives::watch(const std::map<std::uint8_t, Time>& of_workers) {
  for (auto& [number, entry] : entries_)
    if (entry.check && !entry.checking) check(number, entry);
  std::map<std::uint8_t, Time> before = std::exchange(delays_, {});
  for (const auto& [number, health] : at_.disks.health()) {
    const auto elsewhere = of_workers.find(number);
    Time delay = std::max(health.oldest, elsewhere == of_workers.end() ? 0 : elsewhere->second);
    if (number != 0) delay = delays_[number] = std::min(delay, before[number] + max_delay_step);
    if (plugging_.contains(number)) {
      if (delay >= at_.options.node.disk_patience) refuse_plug(number, drive_does_not_respond);
    } else if (number != cache_file.disk) {
      at_.node.set_disk_delay(steady_now(), delay, at_.effects, number);
    }
  }
  at_.disks.forget_closed();
  forget_departed();
}

void NodeDrives::check(std::uint8_t number, Entry& entry) {
  if (number == 0) return on_state(0, entry.check->run(at_.log));
  entry.checking = true;
  const bool signs = at_.node.state().level >= operations_level && !salvaged_.contains(number);
  at_.disks.thread(number).run([this, number, signs, check = entry.check] {
    if (signs) check->add_signature(at_.log);
    post([this, number, state = check->run(at_.log)] { on_state(number, state); });
  });
}

void NodeDrives::on_state(std::uint8_t number, const DriveState& state) {
  const auto at = entries_.find(number);
  if (at == entries_.end()) return;
  Entry& entry = at->second;
  entry.checking = false;
  const NodeOptions& options = at_.options.node;
  if (state.layout == StoreLayout::extent) at_.node.use_extents(number, state.extents);
  if (state.is_gone) {  // nobody may write there for hours, so nothing else would tell
    const auto& first = at_.options.disk.image;
    if (number == 0 && first) at_.log.error(first->path() + " was deleted, replaced or truncated");
    if (number != 0 || first) at_.node.set_disk_delay(steady_now(), options.disk_patience, at_.effects, number);
    return;
  }
  if (!state.space) return;
  const UsableSpace space =
      without_share(*state.space, state.layout == StoreLayout::extent ? 0 : at_.options.drives.keep_free_percent);
  at_.node.set_store_name(number, layout_name(state.layout));
  at_.node.set_space(space.free, space.total, number, space.free_inodes);
  const bool short_of_inodes =
      space.limited_by_inodes && space.free < std::max(space.total / 10, 2 * options.reserve_bytes);
  if (!std::exchange(entry.short_of_inodes, short_of_inodes) && short_of_inodes)
    at_.log.warning(fmt::format("the file system of {} is running out of inodes: there are enough for {} more objects",
                                entry.path, space.free_inodes / inodes_per_object));
}

}  // namespace sd::runtime
