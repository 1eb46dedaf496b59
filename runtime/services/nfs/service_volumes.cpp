// Follows the labels: which file systems this catalog serves, their data VDIs, and their space.
#include <fmt/format.h>

#include <algorithm>

#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {
// File contents leave this much free for the catalog, and for writes that the cluster's figure does not show yet.
constexpr std::uint64_t headroom = 64u << 20;
constexpr unsigned purge_steps = 32;  // in one round
}  // namespace

std::expected<void, std::string> Service::start(Fiber& fiber) {
  refresh(fiber);
  if (lost()) return std::unexpected("the catalog is no longer attached");
  if (id_ == services::first_catalog) env_.info("NFS: this node serves the file systems");
  return {};
}

void Service::maintain(Fiber& fiber) {
  const auto turn = take_turn(fiber);
  const Labels labels = refresh(fiber);
  serve_mailboxes(fiber, labels);
  for (unsigned step = 0; step < purge_steps; ++step)
    if (!run(fiber, When::stored, [](DatabaseStore& store) { return store.purge_some(); }).value_or(false)) break;
  evict(fiber);
}

void Service::stop() {
  lost_ = true;
  for (const auto& [number, on] : volumes_) detach(*on);
}

std::shared_ptr<void> Service::take_turn(Fiber& fiber) {
  while (std::exchange(turn_taken_, true)) turn_over_.wait(fiber);
  return {this, [this](void*) {
            turn_taken_ = false;
            turn_over_.notify_all();
          }};
}

Service::VolumePtr Service::volume(std::uint32_t filesystem) const {
  const auto at = volumes_.find(filesystem);
  return at == volumes_.end() ? nullptr : at->second;
}

Service::VolumePtr Service::volume(std::string_view name) const {
  const Export* exported = exports_->find(name);
  return exported ? volume(exported->filesystem) : nullptr;
}

// A step that fails leaves the file systems as the catalog last knew them. Returns the labels that it could read.
Labels Service::refresh(Fiber& fiber) {
  auto labels = find_filesystems(fiber, env_.cluster());
  if (labels)
    std::ignore =
        run(fiber, When::durable, [&, now = time_of_day()](DatabaseStore& store) { store.follow(*labels, id_, now); });
  save_all(fiber);
  if (!load_volumes(fiber) || !labels) return {};
  measure_space(fiber);
  for (const auto& [name, blocks] : *labels) {
    const VolumePtr on = volume(name);
    if (!on || !blocks || lost() || blocks->label.id != on->filesystem.label.id) continue;
    reattach_if_repaired(fiber, on);
    const Filesystem& now = on->filesystem;
    if (!is_snapshot(name)) on->charge->on_measured(now.used.bytes + on->reserved);
    if (blocks->used != now.used || blocks->anchor != now.anchor)
      (void)env_.cluster().write(fiber, disk_of(name), used_offset, encode(now.used, now.anchor));
  }
  return std::move(*labels);
}

bool Service::load_volumes(Fiber& fiber) {
  Exports exports;
  for (auto& word : exports.key) word = env_.random();
  const auto rows = run(fiber, When::durable, [&](DatabaseStore& store) {
    exports.key = store.key(exports.key);
    exports.former_key = store.stored_key("former handles");
    return store.filesystems();
  });
  if (!rows && unloaded_ != Error::ok) unloaded_ = rows.error() == Error::io ? Error::io : Error::jukebox;
  if (!rows || lost()) return false;
  unloaded_ = Error::ok;
  auto before = std::exchange(volumes_, {});
  for (const Filesystem& row : *rows) {
    const auto known = before.extract(row.anchor.number);
    const VolumePtr on = volumes_[row.anchor.number] = known ? known.mapped() : std::make_shared<Volume>();
    on->filesystem = row;
    if (!known) on->charge = std::make_shared<services::Charge>(host_, data_disk_of(row.name));
    if (on->data) on->filesystem.used.pending = on->data->pending_slots();
    exports.all.push_back(
        {row.anchor.number, row.name, row.anchor.root, row.label.read_only, row.label.squash_root, row.label.clients});
  }
  exports_ = std::make_shared<const Exports>(std::move(exports));
  for (const auto& [id, file] : files_) file->volume->filesystem.used.bytes += file->inode.used - file->saved_used;
  for (const auto& [number, deleted] : before) detach(*deleted);
  for (const auto& [number, on] : volumes_)
    if (!is_snapshot(on->filesystem.name) || !on->attach_problem.empty()) keep_attached(on);
  return true;
}

void Service::measure_space(Fiber& fiber) {
  std::vector<VolumePtr> measured;
  std::vector<std::string> vdis;
  for (const auto& [number, on] : volumes_) {
    if (is_snapshot(on->filesystem.name) || !on->attach_problem.empty()) continue;
    measured.push_back(on);
    vdis.push_back(data_disk_of(on->filesystem.name));
  }
  if (vdis.empty()) return;
  const Time began = env_.now();
  const auto spaces = env_.cluster().space(fiber, vdis);
  for (std::size_t i = 0; spaces && i < measured.size(); ++i) {
    const auto [total, free, limit] = (*spaces)[i];
    measured[i]->pool_limit = limit;
    measured[i]->measured_at = began;
    measured[i]->free = total == 0 ? std::nullopt : std::optional(free - std::min({free, headroom, total / 8}));
  }
}

// --- Data VDIs. Each is attached by a fiber of its own, so that one which is locked or damaged delays no other.

void Service::keep_attached(const VolumePtr& on) {
  if (on->data && on->data->lost()) detach(*on);
  if (on->data || lost() || std::exchange(on->attaching, true)) return;
  env_.spawn([this, self = shared_from_this(), on](Fiber& fiber) {
    const auto attached = attach(fiber, on);
    if (!attached && on->attach_problem.empty() && !lost() && volume(on->filesystem.anchor.number))
      env_.warning(
          fmt::format("NFS: cannot attach the data of file system '{}': {}", on->filesystem.name, attached.error()));
    on->attach_problem = attached ? "" : "its data VDI cannot be attached: " + attached.error();
    on->attaching = false;
    on->changed.notify_all();
  });
}

// Waits for the first attempt only. After a failure, refresh() retries.
bool Service::await_attached(Fiber& fiber, const VolumePtr& on) {
  if (on->attach_problem.empty()) keep_attached(on);
  while (on->attaching && on->attach_problem.empty()) on->changed.wait(fiber);
  return on->data != nullptr;
}

std::expected<void, std::string> Service::attach(Fiber& fiber, const VolumePtr& on) {
  const Filesystem filesystem = on->filesystem;
  const bool fixed = is_snapshot(filesystem.name);
  auto vdi = env_.attach(fiber, data_disk_of(filesystem.name),
                         fixed ? services::Access::read_only : services::Access::exclusive);
  if (!vdi) return std::unexpected(vdi.error().text);
  // The name may have passed to a new file system.
  const auto label = read_label(fiber, env_.cluster(), filesystem.name);
  if (!label && label.error().status != Status::io_error) return std::unexpected(label.error().text);
  if (label && label->id != filesystem.label.id) return std::unexpected("the file system was deleted");
  auto extents = fixed ? services::Extents({}, 0, {}) : load_extents(fiber, filesystem.anchor);
  if (!extents || lost() || volume(filesystem.anchor.number) != on)
    return std::unexpected("the catalog transaction failed");
  on->data = services::DataVdi::make(env_, std::move(*vdi), std::move(*extents));
  return {};
}

std::optional<services::Extents> Service::load_extents(Fiber& fiber, const Anchor& anchor) {
  constexpr std::uint64_t slots = data_disk_size / piece_size;
  const auto mark = run(fiber, When::stored, [&](DatabaseStore& store) { return store.raise_mark(anchor.number, 0); });
  if (!mark) return std::nullopt;
  const auto used = run(fiber, When::durable, [&](DatabaseStore& store) { return store.slots_in_use(anchor); });
  if (used) return services::Extents({first_object, slots - first_object}, *mark, *used);
  if (used.error() != Error::io) return std::nullopt;
  // Damaged rows may name any slot below the mark.
  if (const VolumePtr on = volume(anchor.number)) on->rescan_at = 0;
  return services::Extents({*mark, slots - std::min(slots, *mark)}, *mark, {});
}

// The next attachment reclaims the unused slots. It waits until no unstable write would be lost.
void Service::reattach_if_repaired(Fiber& fiber, const VolumePtr& on) {
  const Time began = env_.now();
  if (began < on->rescan_at) return;
  const auto used = run(fiber, When::stored,
                        [anchor = on->filesystem.anchor](DatabaseStore& store) { return store.slots_in_use(anchor); });
  on->rescan_at = services::next_rescan(began, env_.now());
  const auto in_use = [&](const auto& entry) {
    return entry.second->volume == on && (entry.second->unflushed || entry.second.use_count() > 1);
  };
  if (!used || on->changing > 0 || on->frozen || std::ranges::any_of(files_, in_use)) return;
  on->rescan_at = never;
  detach(*on);
}

void Service::detach(Volume& on) {
  if (const auto data = std::exchange(on.data, nullptr)) data->detach();
  for (const auto& [id, file] : std::map(files_))
    if (file->volume.get() == &on) discard(*file, id);
}

}  // namespace sd::nfs
