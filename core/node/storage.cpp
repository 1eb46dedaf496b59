#include "core/node/storage.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/domains.hpp"

#include <algorithm>
#include <set>

namespace sd {

using control::DiskUse;
using Departure = FurtherDisks::Departure;

namespace {

StoreOptions store_options(const NodeOptions& options, Level level) {
  StoreOptions s;
  s.journal_bytes = options.journal_bytes;
  s.apply_bytes = options.apply_bytes;
  s.max_dirty_bytes = options.max_dirty_bytes;
  s.replay_window_bytes = options.replay_window_bytes;
  s.probe_bytes = StoreOptions{}.probe_bytes / StoreOptions{}.replay_window_bytes * options.replay_window_bytes;
  s.min_placed_bytes = options.min_placed_bytes;
  s.meta_cache = static_cast<std::uint32_t>(options.meta_cache);
  s.memory_bytes = options.store_memory;
  s.may_move_log = level >= moved_log_level;
  s.version_table_objects = options.baseline_objects;
  s.reserve_bytes = options.reserve_bytes / 4;  // the owner stops at the whole of it; see Replica::set_full
  s.remembered_writes = options.remembered_writes;
  s.max_batch_records = options.limits.batch_records;
  s.max_batches_in_flight = options.limits.batches_in_flight;
  s.max_apply_ops = options.limits.disk_ops;
  s.paces_write_back = options.fair_shares;
  s.max_dirty_objects = options.limits.dirty_objects;
  s.max_all_pending = options.limits.pending_updates;
  if (!SD_BUG(trust_damaged_journal)) s.on_loss = StoreOptions::OnLoss::halt;
  return s;
}

// Names some of them, in brackets.
std::string with_one_copy(const cluster::State& state) {
  constexpr std::size_t most = 5;
  std::string names;
  std::size_t count = 0;
  for (const auto& [vid, vdi] : state.vdis)
    if (!vdi.deleting && vdi.copies == 1 && ++count <= most) names += (count > 1 ? ", " : "") + vdi.full_name();
  return count == 0 ? "" : " (with one copy: " + names + (count > most ? ", and others)" : ")");
}

[[gnu::cold]] void log(Effects& fx, LogLine::Level level, std::string text) {
  fx.log.push_back({level, std::move(text)});
}

}  // namespace

Storage::Storage(const NodeOptions& options, control::Identity& identity, const cluster::State& state, BufferPool& pool,
                 Random& random, StoreEffects& store_fx)
    : options_(options),
      identity_(identity),
      state_(state),
      pool_(pool),
      random_(random),
      store_fx_(store_fx),
      further_(identity, pool, random),
      watch_(options.disk_patience) {}

void Storage::on_noted(Effects& fx) {
  if (last_disk_ == 0) {
    std::vector<FurtherDisks::Entry> offered;
    for (const OfferedDisk& disk : options_.disks) offered.push_back(entry_of(++last_disk_, disk.path, disk.trouble));
    last_disk_ = std::max<std::uint8_t>(last_disk_, 1);
    further_.start(std::move(offered), options_.forget_disks, options_.take_back_disks, fx.disk);
  }
  further_.on_noted();
  if (!further_.fatal().empty()) fail(further_.fatal(), fx);
}

Disks& Storage::open(Time now, Effects& fx) {
  const auto used = std::ranges::count(further_.entries(), FurtherDisks::State::used, &FurtherDisks::Entry::state);
  store_ = std::make_unique<Disks>(store_options(options_, identity_.level()), 1 + static_cast<std::size_t>(used),
                                   pool_, random_.next(), options_.store_loops, options_.shards);
  store_->add(now, 0, identity_.id(), store_fx_, identity_.had_log() ? Disks::Past::used : Disks::Past::unknown,
              options_.directory, spaces_[0].extents);
  if (identity_.is_taking_back())
    store_->begin_take_back(identity_.lost_writes());
  else
    store_->set_lost_writes(identity_.lost_writes());
  store_->empty(0, options_.disks_only || identity_.first_is_emptied());
  follow_level();
  use_further_disks(now);
  if (further_.misses_some()) {
    // Without a date, every period of the last process that had the drive is in doubt, even those after its loss.
    const Incarnation alone = further_.missed_alone();
    const std::uint64_t lost_by = alone != 0 && !SD_BUG(restart_forgets_loss_date) ? identity_.drives_lost_by() : 0;
    store_->miss(lost_by);
    store_->miss_alone(lost_by != 0 ? 0 : alone);
    if (!identity_.has_lost_log())  // a rebuilt node does not know yet
      log(fx, LogLine::Level::warning, "a drive of this node is missing; its objects are recovered from other nodes");
  }
  for (const FurtherDisks::Entry& disk : further_.entries())
    if (disk.state == FurtherDisks::State::refused) release_refused(disk, fx);
  for (const auto& [number, space] : spaces_)  // told before there was a store
    if (space.total > 0) pass_on_space(number);
  return *store_;
}

bool Storage::use_noted(Time now) {
  if (!store_ || identity_.noting()) return false;
  use_further_disks(now);
  return !loss_awaits_epoch_ && store_->loss_is_noted();
}

void Storage::set_space(std::uint8_t disk, std::uint64_t free, std::uint64_t total, std::uint64_t inodes) {
  spaces_[disk].free = free;
  spaces_[disk].total = total;
  spaces_[disk].inodes = inodes;
  pass_on_space(disk);
}

void Storage::pass_on_space(std::uint8_t disk) {
  const Space& space = spaces_[disk];
  const std::uint64_t keep_free = kept_for_guests(space.total, options_.reserve_bytes);
  if (!store_) return;
  if (space.has_extents()) store_->grow(disk, space.extents.extent_bytes, identity_.level() >= moved_log_level);
  store_->set_space(disk, space.free, space.total, keep_free, space.inodes);
}

FurtherDisks::Entry Storage::entry_of(std::uint8_t number, std::string path, std::string trouble) {
  FurtherDisks::Entry entry;
  entry.number = number;
  entry.path = std::move(path);
  entry.why = std::move(trouble);
  const std::uint64_t size = spaces_[number].total;
  entry.has_extents = spaces_[number].has_extents();
  entry.too_small = !entry.has_extents && size > 0 && size < options_.journal_bytes + options_.reserve_bytes;
  return entry;
}

bool Storage::set_delay(Time now, std::uint8_t disk, Time oldest, Effects& fx) {
  if (disk != 0) {  // only this one is given up, not the node
    if (oldest < options_.disk_patience || !store_) return false;
    const FurtherDisks::Entry* entry = further_.find(disk);
    const bool empty = entry && entry->state == FurtherDisks::State::used && store_->is_empty(disk);
    store_->take_out(now, disk, "the drive does not respond, or was unmounted or replaced", store_fx_);
    if (empty) {  // nothing is lost, so take_failed() will not name it
      const Departure how = entry->use == DiskUse::leaving ? Departure::unplugged : Departure::failed;
      further_.gone(disk, how, false, DiskStatus::has_failed, fx.disk);
      detach_wanted_.push_back(disk);
    }
    return true;
  }
  auto line = watch_.look(oldest);
  if (!line) return false;
  if (line->level == LogLine::Level::error)
    fail(std::move(line->text), fx);
  else
    fx.log.push_back(std::move(*line));
  return false;
}

void Storage::on_attached(std::uint8_t disk, std::string trouble, Effects& fx) {
  const auto at = std::ranges::find(attaching_, disk, &Effects::Attach::number);
  if (at == attaching_.end()) return;
  if (at->setup.salvage)
    salvage_->on_attached(trouble, spaces_[disk].extents, store_fx_);
  else
    further_.add(entry_of(disk, std::move(at->path), std::move(trouble)), fx.disk);
  attaching_.erase(at);
}

void Storage::follow_opening(Time now) {
  if (!opening_) return;
  for (FurtherDisks::Entry& drive : further_.entries()) {
    using enum FurtherDisks::Entry::Store;
    if (!store_->awaits_admission(drive.number)) continue;
    if (drive.store == none) further_.record_store(drive, store_fx_.disk);
    if (drive.store == recorded) store_->admit(drive.number);
    if (drive.store == failed) store_->take_out(now, drive.number, "cannot write the drive label", store_fx_);
  }
  if (store_->stats().halted) {
    has_found_loss_ = true;
    identity_.note_lost_writes(true, pool_, store_fx_.disk);
    store_->set_lost_writes(identity_.lost_writes());
    if (!identity_.noting()) store_->accept_losses(now, store_fx_);
  }
  opening_ = !store_->ready();
}

bool Storage::end_step(bool log_applied, Effects& fx) {
  const bool lost = store_->has_lost_some() && note_lost_disks(log_applied, fx);
  for (Effects::Attach& disk : attach_wanted_) {
    fx.attach.push_back(disk);
    attaching_.push_back(std::move(disk));
  }
  attach_wanted_.clear();
  for (const std::uint8_t number : detach_wanted_) fx.detach.push_back(number);
  detach_wanted_.clear();
  return lost;
}

bool Storage::tells_of_loss(Time now) {
  if (tell_loss_after_ == 0 || (told_loss_at_ != 0 && now < told_loss_at_ + seconds(1))) return false;
  told_loss_at_ = now;
  return true;
}

std::vector<cluster::MissingDrive> Storage::missing_drives() const {
  static_assert(control::max_disk_records <= cluster::MissingDrive::max_of_node);
  std::vector<cluster::MissingDrive> missing;
  for (const control::DiskRecord& drive : identity_.disks())
    if (drive.lost) missing.push_back({drive.id, drive.stamp});
  return missing;
}

void Storage::follow_declarations() {
  store_->set_declared_lost(cluster::are_declared_lost(state_, identity_.id(), missing_drives()));
}

void Storage::use_further_disks(Time now) {
  for (const FurtherDisks::Entry& disk : further_.take_ready()) {
    opening_ = true;
    const auto past = disk.store == FurtherDisks::Entry::Store::none ? Disks::Past::fresh : Disks::Past::used;
    store_->add(now, disk.number, disk.id, store_fx_, past, disk.path, spaces_[disk.number].extents);
    store_->empty(disk.number, disk.use != DiskUse::filled);
    if (spaces_[disk.number].total > 0) pass_on_space(disk.number);
  }
}

void Storage::on_label(DiskDone&& done, Effects& fx) {
  const std::uint8_t number = done.disk;
  const auto refused = [&] {
    const FurtherDisks::Entry* disk = further_.find(number);
    return disk && disk->state == FurtherDisks::State::refused;
  };
  const bool before = refused();
  further_.on_disk(std::move(done), fx.disk);
  // Of those at the start the log tells when all are known.
  if (store_ && !before && refused()) release_refused(*further_.find(number), fx);
}

// The driver must close the directory, or it could not be plugged again.
void Storage::release_refused(const FurtherDisks::Entry& disk, Effects& fx) {
  log(fx, LogLine::Level::error, "drive " + disk.path + " is not used: " + disk.why);
  detach_wanted_.push_back(disk.number);
}

// Before recovery has finished, the node may still hold data of any pool.
bool Storage::has_only_copies() const {
  const cluster::Member* self = state_.member(identity_.id());
  return std::ranges::any_of(state_.kinds(), [&](const cluster::Vdi* vdi) {
    if (vdi->redundancy(Oid::data(vdi->vid, 0)).parity > 0) return false;
    return !self || !cluster::is_clean(state_, vdi->pool) || has_class_of(state_.pools.at(vdi->pool), *self);
  });
}

// What is on a disk of this node is elsewhere too, as far as it knows.
bool Storage::can_do_without_a_disk(bool log_applied) const {
  if (!log_applied) return options_.forget_disks || !identity_.has_only_copies();
  if (has_only_copies()) return false;
  if (const cluster::Member* self = state_.member(identity_.id()); self && self->sidelined) return true;
  if (state_.epochs.empty() || cluster::is_in_open_history(state_, identity_.id())) return false;
  std::map<cluster::PoolId, std::set<std::uint32_t>> zones;  // of this node's pools
  for (const auto& [id, pool] : state_.pools) {
    const cluster::EpochRecord epoch = cluster::pool_view(state_.epochs.back(), id);
    if (std::ranges::count(epoch.members, identity_.id(), &cluster::RingMember::id) == 0) continue;
    for (const cluster::RingMember& member : epoch.members) {
      if (!member.up) return false;
      zones[id].insert(member.zone);
    }
  }
  // An epoch is clean also when there are too few zones for all copies.
  return std::ranges::all_of(state_.kinds(), [&](const cluster::Vdi* vdi) {
    return !zones.contains(vdi->pool) || zones[vdi->pool].size() > vdi->redundancy(Oid::data(vdi->vid, 0)).data;
  });
}

bool Storage::note_lost_disks(bool log_applied, Effects& fx) {
  for (const std::uint8_t number : store_->take_unusable()) {
    further_.gone(number, Departure::unusable, false, "a journal cannot be created on it", fx.disk);
    detach_wanted_.push_back(number);
  }
  const std::vector<std::uint8_t> failed = store_->take_failed();
  if (failed.empty()) return false;
  const bool redundant = can_do_without_a_disk(log_applied);
  // Older releases cannot tell the others which writes are in doubt, so the drive gets another try after a restart.
  if (!redundant && (identity_.level() < ranges_level || SD_BUG(failed_drive_stops_node))) {
    const FurtherDisks::Entry* disk = further_.find(failed.front());
    const std::string path = disk ? disk->path : "";
    fail("drive " + path +
             " has failed and may hold the only current copy of some objects; this node stops. If the drive works "
             "again, restart the node. Otherwise restart it without the drive",
         fx);
    return false;
  }
  if (identity_.is_taking_back()) identity_.note_lost_writes(store_->lost_writes() != 0, pool_, fx.disk);
  const cluster::Member* self = state_.member(identity_.id());
  const bool joined = self && self->incarnation == identity_.incarnation();
  for (const std::uint8_t number : failed) {
    const FurtherDisks::Entry* disk = further_.find(number);
    const std::string path = disk ? disk->path : std::to_string(number);
    const bool wanted = disk && disk->use == DiskUse::leaving;
    log(fx, LogLine::Level::error, "drive " + path + " is no longer used; its objects are recovered from other nodes");
    further_.gone(number, wanted ? Departure::unplugged : Departure::failed, true,
                  wanted ? DiskStatus::was_not_drained : DiskStatus::has_failed, fx.disk, joined ? state_.applied : 0,
                  redundant);
    detach_wanted_.push_back(number);
  }
  tell_loss_after_ = std::max<std::uint64_t>(state_.applied, 1);
  told_loss_at_ = 0;
  loss_awaits_epoch_ = loss_awaits_epoch_ || !redundant;
  store_->miss(tell_loss_after_);
  follow_declarations();
  store_->miss_alone(further_.missed_alone());
  return true;
}

void Storage::watch_space(std::span<const Disks::Info> disks, Effects& fx) {
  if (options_.vnodes == 0) return;
  Disks::Info roomiest;
  for (const Disks::Info& disk : disks) {
    if (!disk.emptying && disk.free >= roomiest.free) roomiest = disk;
    const Fullness step = fullness(disk.free, disk.total, options_.reserve_bytes);
    if (std::exchange(spaces_[disk.number].told, step) == step) continue;
    const FurtherDisks::Entry* entry = further_.find(disk.number);
    const std::string left = "drive " + (entry ? entry->path : options_.directory) + " has " +
                             std::to_string(disk.free >> 20) + " of " + std::to_string(disk.total >> 20) + " MB free";
    if (step == Fullness::full)
      log(fx, LogLine::Level::warning, left + ": it is full and accepts only writes that need no new space");
    else if (step == Fullness::nearly_full)
      log(fx, LogLine::Level::warning,
          left + ": the rest is reserved for client writes, so recovery to this drive is paused");
    else
      log(fx, LogLine::Level::info, left);
  }
  keep_free_ = kept_for_guests(roomiest.total, options_.reserve_bytes);
}

// Below operations_level a node cannot pass its share on, so its data directory is the last resort.
void Storage::follow_level() {
  if (options_.disks_only && options_.vnodes > 0 && identity_.level() >= operations_level) store_->bar_first();
}

void Storage::tick(Time now, Effects& fx) {
  follow_level();
  const std::vector<Disks::Info> disks = store_->infos();
  watch_space(disks, fx);
  tick_salvage(now, fx);
  for (FurtherDisks::Entry& disk : further_.entries()) {
    if (disk.use != DiskUse::leaving || disk.state != FurtherDisks::State::used || !store_->is_empty(disk.number))
      continue;
    store_->take_out(now, disk.number, Store::not_needed, store_fx_);
    log(fx, LogLine::Level::info, "drive " + disk.path + " is drained and no longer used");
    further_.gone(disk.number, Departure::unplugged, false, "it was unplugged", fx.disk);
    detach_wanted_.push_back(disk.number);
  }
  further_.note_uses(fx.disk);
  identity_.note_first_emptied(disks.front().emptying, pool_, fx.disk);
  if (!further_.entries().empty() && std::exchange(copies_seen_at_, state_.applied) != state_.applied)
    identity_.note_only_copies(has_only_copies(), pool_, fx.disk);
  if (const cluster::Member* self = state_.member(identity_.id());
      self && self->incarnation == identity_.incarnation() &&
      (state_.level < ranges_level ? state_.epochs.back().log_index : self->changed_at) > tell_loss_after_) {
    tell_loss_after_ = 0;
    loss_awaits_epoch_ = false;
  }
  if (!store_->missing_since() && further_.misses_some()) further_.miss_nothing(fx.disk);
  if (store_->lost_writes() == 0 && !store_->is_taking_back()) identity_.note_lost_writes(false, pool_, fx.disk);
}

std::string Storage::change(Time now, const std::string& path, client::DiskChange change,
                            const client::DriveSetup& setup, bool force) {
  using Change = client::DiskChange;
  if (options_.vnodes == 0) return "this node is a gateway and stores no data";
  const auto entry = std::ranges::find_if(further_.entries(), [&](const FurtherDisks::Entry& disk) {
    return disk.path == path && disk.state < FurtherDisks::State::refused;
  });
  const bool first = path == options_.directory;
  if (change == Change::plug) {
    if (first || entry != further_.entries().end())
      return "the node already uses this drive; if you have just replaced it, retry in a few seconds";
    if (std::ranges::count(attaching_, path, &Effects::Attach::path) > 0) return "the node is still opening this drive";
    if (last_disk_ + 1 >= cache_file.disk || further_.entries().size() >= control::max_disk_records)
      return "too many drives were plugged since the node started; restart it before adding another";
    if (setup.salvage) return begin_salvage(path);
    attach_wanted_.push_back({++last_disk_, path, setup});
    return {};
  }
  if (!first && entry == further_.entries().end()) return "the node uses no drive at this path; see `dog node md info`";
  if (first && (change == Change::unplug || change == Change::unplug_now))
    return "the node's data directory holds its identity and cluster log and cannot be unplugged; `dog node md drain` "
           "moves its objects to the other drives";
  if (first && change == Change::fill && options_.disks_only) return "the node runs with --disks-only";
  const bool empties = change != Change::fill;
  const std::uint8_t number = first ? 0 : entry->number;
  if (change == Change::unplug_now && !store_->is_empty(number) && !can_do_without_a_disk(true) &&
      !(force && identity_.level() >= ranges_level))
    return "some objects have no other copy right now" + with_one_copy(state_) +
           ": see `dog cluster check`, or unplug without --now to drain the drive first";
  const std::vector<Disks::Info> all = store_->infos();
  const auto takes = [&](const Disks::Info& disk) { return !disk.emptying && !disk.opening && disk.number != number; };
  if (empties && change != Change::unplug_now && std::ranges::none_of(all, takes))
    return "the node has no other drive to take its objects";
  if (empties && change != Change::unplug_now && !fits_elsewhere(number))
    return "the node's other drives have too little unreserved free space for its objects: add a drive first";
  store_->empty(number, empties);
  if (first) return {};
  entry->use = !empties ? DiskUse::filled : change == Change::drain ? DiskUse::emptied : DiskUse::leaving;
  if (change == Change::unplug_now && !store_->is_empty(number))
    store_->take_out(now, number, "an operator unplugged the drive", store_fx_);
  return {};
}

bool Storage::lacks_drives() const {
  const auto counts = [](const FurtherDisks::Entry& drive) { return drive.state < FurtherDisks::State::refused; };
  return store_ && store_->is_first_barred() && std::ranges::none_of(further_.entries(), counts);
}

std::string Storage::dismiss(const std::string& name) {
  if (further_.dismiss(name, store_fx_.disk)) return {};
  const auto in_use = [&](const DiskStatus& disk) {
    return disk.path == name && disk.state < DiskStatus::State::refused;
  };
  return std::ranges::any_of(list(), in_use)
             ? "the node uses this drive; to remove it, run `dog node md unplug`"
             : "the node has no failed or refused drive of this name; see `dog node md info`";
}

// Objects may be sparse, and others may use the file system: of two estimates that are too high, the lower counts.
bool Storage::fits_elsewhere(std::uint8_t number) const {
  std::uint64_t needed = 0, room = 0;
  for (const Disks::Info& disk : store_->infos()) {
    if (disk.total == 0) return true;
    const std::uint64_t used = disk.total - disk.free;
    const std::uint64_t journal = spaces_.at(disk.number).has_extents() ? 0 : options_.journal_bytes;  // within `used`
    if (disk.number == number)
      needed = std::min(disk.objects * limits::object_size, used - std::min(used, journal));
    else if (!disk.emptying && !disk.opening)
      room += disk.free - std::min(disk.free, kept_for_guests(disk.total, options_.reserve_bytes));
  }
  return needed <= room;
}

std::vector<DiskStatus> Storage::list() const {
  using State = DiskStatus::State;
  std::vector<DiskStatus> disks;
  const std::vector<Disks::Info> stores = store_ ? store_->infos() : std::vector<Disks::Info>{};
  const auto add = [&](std::uint8_t number, const std::string& path) -> DiskStatus& {
    DiskStatus& disk = disks.emplace_back();
    disk.number = number;
    disk.path = path;
    disk.state = State::starting;
    if (spaces_.contains(number)) disk.serial = spaces_.at(number).serial;
    if (const auto space = spaces_.find(number); space != spaces_.end() && space->second.total > 0) {
      disk.free = space->second.free;
      disk.total = space->second.total;
      disk.store = space->second.store_name;
    }
    const auto at = std::ranges::find(stores, number, &Disks::Info::number);
    // Only an open extent store knows its free space.
    if (disk.total > 0 && spaces_.at(number).has_extents() && (at == stores.end() || at->opening)) {
      disk.free = disk.total = 0;
      return disk;
    }
    if (at == stores.end()) return disk;
    disk.objects = at->objects;
    if (at->total > 0) disk.free = at->free, disk.total = at->total;
    disk.state = at->opening ? State::starting : at->emptying ? State::emptying : State::used;
    if (at->stuck) disk.why = "the node's other drives have too little free space for its objects";
    return disk;
  };
  if (options_.vnodes == 0) return disks;
  add(0, options_.directory);
  for (std::string& name : further_.failed_without_entry())
    disks.push_back(
        {.path = std::move(name), .state = State::gone, .why = DiskStatus::has_failed, .needs_operator = true});
  for (const FurtherDisks::Entry& entry : further_.entries()) {
    DiskStatus& disk = add(entry.number, entry.path);
    if (!entry.why.empty()) disk.why = entry.why;
    disk.is_foreign = entry.is_foreign;
    disk.needs_operator = further_.needs_operator(entry);
    if (disk.why == DiskStatus::has_failed && !disk.needs_operator) disk.why = "it has failed, and was dismissed";
    if (entry.state == FurtherDisks::State::refused) disk.state = State::refused;
    if (entry.state == FurtherDisks::State::gone) disk.state = State::gone;
    if (entry.use == DiskUse::leaving && entry.state == FurtherDisks::State::used) disk.state = State::leaving;
  }
  for (const Effects::Attach& disk : attaching_) add(disk.number, disk.path);
  // A later plug of the same drive has a higher number.
  if (salvage_ && salvage_->status().number == last_disk_) {
    disks.push_back(salvage_->status());
    if (is_salvage_attached_) disks.back().state = DiskStatus::State::starting;  // the next one cannot begin yet
  }
  return disks;
}

void Storage::describe(NodeStatus& s) const {
  s.disks = list();
  const bool has_used = std::ranges::count(s.disks, DiskStatus::State::used, &DiskStatus::state) > 0;
  std::uint64_t to_move = 0;  // from drives that are being drained to the others
  for (const auto& [number, space] : spaces_) {
    const FurtherDisks::Entry* disk = further_.find(number);
    if (space.total == 0 || (number != 0 && (!disk || disk->state != FurtherDisks::State::used))) continue;
    const auto listed = std::ranges::find(s.disks, number, &DiskStatus::number);
    const bool is_listed = listed != s.disks.end();
    const std::uint64_t free = is_listed ? listed->free : space.free, total = is_listed ? listed->total : space.total;
    const bool drained = disk ? disk->use != DiskUse::filled
                              : options_.disks_only || (is_listed && listed->state == DiskStatus::State::emptying);
    if (drained && (has_used || (!disk && store_ && store_->is_first_barred()))) {
      if (is_listed) to_move += std::min(listed->objects * limits::object_size, total - std::min(total, free));
    } else if (total > 0) {
      s.space_free += free;
      s.space_total += total;
      s.space_reserved += options_.reserve_bytes;
      s.space_for_guests += kept_for_guests(total, options_.reserve_bytes);
    }
  }
  s.space_free -= std::min(s.space_free, to_move);
  s.lacks_drives = lacks_drives();
  s.recovery_paused = store_ && !s.lacks_drives && store_->space_left() < keep_free_;
  s.disk_silent_for = watch_.silent_for();
}

void Storage::fail(std::string reason, Effects& fx) {
  if (fatal_.empty()) fatal_ = reason;
  log(fx, LogLine::Level::error, std::move(reason));
}

}  // namespace sd
