#include "core/drives/disks.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "core/base/assert.hpp"
#include "core/base/sim_probe.hpp"

namespace sd {

namespace {

constexpr std::uint64_t least_dirty = 16u << 20;

// A disk is crowded from here on, until it has twice as much room.
std::uint64_t crowded_below(const StoreOptions& options, std::uint64_t total) {
  return 2 * options.reserve_bytes + total / 50;
}

}  // namespace

Disks::Disks(StoreOptions options, std::size_t expected, BufferPool& pool, std::uint64_t random_seed,
             std::uint8_t store_loops, ShardIndex shards)
    : options_(options), pool_(pool), random_(random_seed), store_loops_(store_loops), shards_(shards) {
  if (expected <= 1) return;
  const std::uint64_t share = std::max(options.max_dirty_bytes / expected, least_dirty);
  options_.max_dirty_bytes = std::min(options.max_dirty_bytes, share);
  options_.apply_bytes = std::min(options.apply_bytes, options_.max_dirty_bytes / 3);
}

Disks::Disks(Store& only, BufferPool& pool) : pool_(pool), random_(0) {
  Disk& disk = disks_.all.emplace_back();
  disk.id = 1;
  disk.store = disk.local = &only;
  disk.used = true;
}

Disks::~Disks() = default;

// --- Which there are

StoreOptions Disks::options_for(std::uint8_t number, Past past, const std::string& path, ExtentDrive extents) const {
  StoreOptions options = options_;
  options.disk = number;
  options.must_exist = past == Past::used;
  if (extents.extent_bytes > 0) {
    options.journal_bytes = extents.journal_bytes;
    options.extent_bytes = extents.extent_bytes;
  }
  if (!path.empty()) options.notice_prefix = "drive " + path + ": ";
  return options;
}

void Disks::add(Time now, std::uint8_t number, std::uint64_t id, StoreEffects& out, Past past, const std::string& path,
                ExtentDrive extents) {
  SD_ASSERT(id != 0 && (!disks_.all.empty() || number == 0) && !disks_.find(number),
            "each disk has a number of its own");
  const auto after = std::ranges::find_if(disks_.all, [&](const Disk& other) { return other.number > number; });
  Disk& disk = *disks_.all.emplace(after);
  disk.number = number;
  disk.id = id;
  disk.fresh = past == Past::fresh;
  const StoreOptions options = options_for(number, past, path, extents);
  if (const ShardIndex shard = shard_for(); shard == 0) {
    auto store = std::make_unique<Store>(options, pool_, random_.next());
    disk.local = store.get();
    disk.owned = std::move(store);
  } else {
    auto store = std::make_unique<disks::RemoteStore>(shard, options, random_.next(), orders_);
    disk.remote = store.get();
    disk.owned = std::move(store);
  }
  disk.store = disk.owned.get();
  // Until there is another place it is the place of everything.
  if (disks_.all.size() == 1) lay_out();
  disk.store->open(now, out);
}

void Disks::open_visitor(Time now, std::uint8_t number, const std::string& path, ExtentDrive extents,
                         StoreEffects& out) {
  visitor_ = std::make_unique<Store>(options_for(number, Past::used, path, extents), pool_, random_.next());
  visitor_number_ = number;
  visitor_->open(now, out);
}

void Disks::close_visitor(Time now, StoreEffects& out) {
  if (visitor_) visitor_->give_up(now, std::string(Store::not_needed), out);
  visitor_.reset();
}

bool Disks::awaits_admission(std::uint8_t number) {
  const Disk* disk = disks_.find(number);
  return disk && disk->fresh && disk->store->ready();
}

void Disks::admit(std::uint8_t number) {
  if (Disk* disk = disks_.find(number)) disk->fresh = false;
  notice_changes();
}

void Disks::accept_losses(Time now, StoreEffects& out) {
  for (Disk& disk : disks_.all) disk.store->accept_loss(now, out);
}

// Shard 0 has other work, so it is the last to get a store.
ShardIndex Disks::shard_for() const {
  const bool apart = store_loops_ > 0 && shards_ == 1;
  std::vector<std::size_t> stores(shards_ + store_loops_);
  for (const Disk& disk : disks_.all)
    if (disk.store) ++stores[disk.remote ? disk.remote->loop() : 0];
  const auto candidates = apart ? std::span(stores).subspan(shards_) : std::span(stores).subspan(1, shards_ - 1);
  const auto idlest = std::ranges::min_element(candidates);
  if (idlest == candidates.end() || (!apart && stores[0] < *idlest)) return 0;
  return static_cast<ShardIndex>(&*idlest - stores.data());
}

void Disks::take_into_use(Disk& disk) {
  disk.used = true;
  // Until now an extent store had only the driver's figures, by which it is empty.
  if (disk.total > 0 && disk.store->stats().total_bytes > 0)
    set_space(disk.number, disk.free, disk.total, disk.keep_free);
  mover_.on_opened(disk);
  lay_out();
}

void Disks::lay_out() {
  disks_.lay_out();
  if (shards_ > 1) map_ = std::make_shared<const disks::DriveMap>(disks_.map());
  mover_.look_again();
}

void Disks::empty(std::uint8_t number, bool on) {
  Disk* disk = disks_.find(number);
  if (!disk || disk->emptying == on) return;
  disk->emptying = on;
  lay_out();
}

void Disks::take_out(Time now, std::uint8_t number, std::string why, StoreEffects& out) {
  if (visitor_ && number == visitor_number_) return visitor_->give_up(now, std::move(why), out);
  Disk* disk = disks_.find(number);
  if (!disk || !disk->owned || number == 0) return;
  disk->spent = is_empty(number);
  disk->store->give_up(now, std::move(why), out);
  notice_changes();
}

bool Disks::is_empty(std::uint8_t number) const {
  const auto at = std::ranges::find(disks_.all, number, &Disk::number);
  if (at == disks_.all.end()) return true;
  if (!at->used || !at->store->objects_from({}, 1).empty() || mover_.uses(*at)) return false;
  const StoreStats stats = at->store->stats();
  return stats.dirty_objects == 0 && stats.disk_in_flight == 0;  // their files are gone too
}

bool Disks::ready() const {
  return !disks_.all.empty() &&
         std::ranges::all_of(disks_.all, [](const Disk& disk) { return !disk.fresh && disk.store->ready(); });
}

bool Disks::failed() const { return !disks_.all.empty() && disks_.all.front().store->failed(); }

// A store opened, or failed. All that waited for it has been answered.
void Disks::notice_changes() {
  for (std::size_t i = 0; i < disks_.all.size(); ++i) {
    Disk& disk = disks_.all[i];
    if (!disk.used && !disk.fresh && disk.store->ready()) take_into_use(disk);
    if (disk.number == 0 || !disk.store->failed()) continue;
    SD_SOMETIMES(true, further_disk_failed);
    mover_.on_failed(disk);
    if (disk.fresh) {
      unusable_.push_back(disk.number);
    } else if (!disk.spent) {
      failed_.push_back(disk.number);
      unnoted_ = true;
      if (is_taking_back()) lost_writes_ = std::exchange(taken_back_through_, 0);
    }
    disks_.all.erase(disks_.all.begin() + static_cast<std::ptrdiff_t>(i--));
    mover_.forget_singles();
    lay_out();
  }
}

std::vector<Oid> Disks::objects_from(Oid from, std::size_t most) const {
  std::vector<Oid> all = disks_.all.front().store->objects_from(from, most);
  for (std::size_t i = 1; i < disks_.all.size(); ++i) {
    const std::vector<Oid> before = std::exchange(all, {}), some = disks_.all[i].store->objects_from(from, most);
    std::ranges::set_union(before, some, std::back_inserter(all));
    if (all.size() > most) all.resize(most);
  }
  return all;
}

// --- The stores together

void Disks::on_disk(Time now, DiskDone&& done, StoreEffects& out) {
  if (visitor_ && done.disk == visitor_number_) return visitor_->on_disk(now, std::move(done), out);
  Disk* disk = disks_.find(done.disk);
  if (!disk) return;  // it was given up
  disk->local->on_disk(now, std::move(done), out);
  notice_changes();
}

void Disks::on_report(LoopReport&& report, StoreEffects& out) {
  Disk* disk = disks_.find(report.disk);
  if (!disk) return;  // it was given up
  const bool is_view = std::holds_alternative<StoreView>(report.what);
  disk->remote->on_report(std::move(report), out);
  if (is_view) notice_changes();
}

void Disks::tick(Time now, StoreEffects& out) {
  // A power failure must not bring back the outdated copies.
  if (is_taking_back() && ready() && !mover_.has_doubles() && !std::exchange(is_ending_take_back_, true))
    flush(now, take_back_ticket, out);
  if (visitor_) visitor_->tick(now, out);
  for (Disk& disk : disks_.all)
    if (disk.local) disk.local->tick(now, out);
}

Time Disks::next_deadline() const {
  Time next = visitor_ ? visitor_->next_deadline() : never;
  for (const Disk& disk : disks_.all)
    if (disk.local) next = std::min(next, disk.local->next_deadline());
  return next;
}

void Disks::flush_batch(Time now, StoreEffects& out) {
  if (visitor_) visitor_->flush_batch(now, out);
  for (Disk& disk : disks_.all)
    if (disk.local) disk.local->flush_batch(now, out);
}

void Disks::grow(std::uint8_t number, std::uint64_t extent_bytes, bool may_move_log) {
  if (Disk* disk = disks_.find(number)) disk->store->grow(extent_bytes, may_move_log);
}

void Disks::set_space(std::uint8_t number, std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint64_t keep_free,
                      std::uint64_t free_inodes) {
  Disk* disk = disks_.find(number);
  if (!disk) return;
  disk->store->set_space(free_bytes, total_bytes, free_inodes);
  if (const StoreStats own = disk->store->stats(); disk->used && own.total_bytes > 0) {
    free_bytes = std::min(free_bytes, own.free_bytes);
    total_bytes = own.total_bytes;
  }
  disk->free = free_bytes;
  disk->total = total_bytes;
  disk->keep_free = keep_free;
  if (disk->emptying && disk->store->stats().objects > 0) mover_.try_again();  // there may be room by now
  const std::uint64_t least = crowded_below(options_, total_bytes), left = disk->left();
  const bool crowded = left < (disk->crowded ? 2 * least : least);
  if (std::exchange(disk->crowded, crowded) != crowded) mover_.look_again();
  // Some file systems change a little all the time.
  const std::uint64_t change = std::max(disk->weighed, total_bytes) - std::min(disk->weighed, total_bytes);
  if (change <= disk->weighed / 16) return;
  disk->weighed = total_bytes;
  lay_out();
}

bool Disks::has_place() const {
  return !is_first_barred_ ||
         std::ranges::any_of(disks_.all, [](const Disk& disk) { return disk.number != 0 && disk.used; });
}

std::uint64_t Disks::space_left() const {
  // As in DiskRing::lay_out, drives that are being emptied take new objects if no other is in use.
  const bool all_emptied =
      std::ranges::all_of(disks_.all, [](const Disk& disk) { return !disk.used || disk.emptying; });
  std::uint64_t most = 0;
  for (const Disk& disk : disks_.all) {
    if (disk.number == 0 && is_first_barred_) continue;
    if (disks_.all.size() == 1 || (disk.used && (!disk.emptying || all_emptied)))
      most = std::max(most, disk.store->space_left());
  }
  return most;
}

std::size_t Disks::list(Time now, std::uint64_t ticket, Oid from, Oid until, std::uint32_t count, bool only_pending,
                        StoreEffects& out) {
  std::size_t asked = 0;
  for (Disk& disk : disks_.all) {
    if (!disk.used) continue;
    StoreCall call{StoreCall::Kind::list, ticket, from};
    call.length = count;
    call.mask = only_pending;
    call.until = until;
    call.keep_versions = keep_versions_;
    disk.store->call(now, std::move(call), out);
    ++asked;
  }
  return asked;
}

void Disks::call(Time now, StoreCall&& call, StoreEffects& out) {
  call.keep_versions = keep_versions_;
  if (call.kind != StoreCall::Kind::flush) return disks_.of(call.key.oid).call(now, std::move(call), out);
  const std::uint64_t ticket = call.ticket;
  if (unnoted_) {
    StoreDone& refused = out.done.emplace_back();
    refused.ticket = ticket;
    refused.status = Status::unavailable;
    return;
  }
  std::size_t used = 0;
  for (const Disk& disk : disks_.all) used += disk.used;
  if (used > 1) flushes_[ticket] = {used, Status::ok};
  for (Disk& disk : disks_.all)
    if (disk.used) disk.store->flush(now, ticket, out);
}

// A drive that has failed has nothing left to make durable, but no flush succeeds until its loss is noted: the node
// stops instead if the drive had the only copy of something.
bool Disks::is_last_reply(StoreDone& done) {
  if (flushes_.empty()) return true;
  const auto at = flushes_.find(done.ticket);
  if (at == flushes_.end()) return true;
  Flush& flush = at->second;
  if (done.status != Status::ok && done.status != Status::io_error && flush.status == Status::ok)
    flush.status = done.status;
  if (--flush.left > 0) return false;
  done.status = failed() ? Status::io_error : unnoted_ ? Status::unavailable : flush.status;
  flushes_.erase(at);
  return true;
}

bool Disks::ended(StoreDone& done) {
  if (!is_last_reply(done)) return false;
  if (done.ticket != take_back_ticket) return true;
  if (done.status == Status::ok) taken_back_through_ = 0;
  is_ending_take_back_ = false;
  return false;
}

StoreStats Disks::stats() const {
  StoreStats all;
  for (const Disk& disk : disks_.all) all += disk.store->stats();
  return all;
}

// --- Allocated space

void Disks::start_census(Time now, StoreEffects& out) {
  for (Disk& disk : disks_.all) disk.store->start_census(now, out);
}

std::uint64_t Disks::uncounted() const {
  std::uint64_t objects = 0;
  for (const Disk& disk : disks_.all) objects += disk.store->ready() ? disk.store->stats().uncounted : !disk.fresh;
  return objects;
}

AllocationPage Disks::allocations(Oid from, Oid until, std::size_t most) const {
  if (disks_.all.size() == 1) return disks_.all.front().store->allocations(from, until, most);
  AllocationPage all;
  for (const Disk& disk : disks_.all) {
    const AllocationPage page = disk.store->allocations(from, all.next.value_or(until), most / disks_.all.size());
    all.objects.insert(all.objects.end(), page.objects.begin(), page.objects.end());
    if (page.next) all.next = page.next;
  }
  std::erase_if(all.objects, [&](const AllocatedObject& each) { return each.key.oid >= all.next.value_or(until); });
  std::ranges::sort(all.objects, {}, [](const AllocatedObject& each) {
    return std::tuple(each.key, -each.allocation.blocks, each.allocation.stored, each.allocation.meta_blocks);
  });
  const auto duplicates = std::ranges::unique(all.objects, {}, &AllocatedObject::key);
  all.objects.erase(duplicates.begin(), duplicates.end());
  return all;
}

// --- For others to look at

std::vector<Disks::Info> Disks::infos() const {
  std::vector<Info> infos;
  const bool room = std::ranges::any_of(disks_.all, &Disk::takes_moves);
  for (const Disk& disk : disks_.all) {
    const StoreStats stats = disk.store->stats();
    infos.push_back({disk.number, !disk.used, disk.emptying, stats.objects, disk.free, disk.total,
                     disk.emptying && stats.objects > 0 && !room, stats.journal});
  }
  return infos;
}

std::string_view Disks::check_state() const {
  if (disks_.all.size() > 1 && !std::ranges::is_sorted(disks_.all, {}, &Disk::number)) return "disks are in order";
  for (const auto& [ticket, flush] : flushes_)
    if (flush.left == 0) return "a flush ends when all disks have answered";
  return mover_.check_state();
}

}  // namespace sd
