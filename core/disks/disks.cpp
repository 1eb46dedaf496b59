#include "core/disks/disks.hpp"

#include <algorithm>
#include <iterator>

#include "core/base/assert.hpp"
#include "core/base/sim_probe.hpp"

namespace sd {

namespace {

constexpr std::uint16_t most_places = 256;   // of the largest disk on the ring
constexpr std::size_t looks_at_once = 4096;  // objects of which the place is looked up in one call
constexpr std::uint64_t least_dirty = 16u << 20;

// Of the object's hash on the ring of the cluster only a few arcs belong to this node. Here all of the circle counts.
Oid spread(Oid oid) { return {oid.value * 0x9e3779b97f4a7c15ull ^ oid.value >> 29}; }

// A disk is crowded from here on, until it has twice as much room.
std::uint64_t crowded_below(const StoreOptions& options, std::uint64_t total) {
  return 2 * options.reserve_bytes + total / 50;
}

}  // namespace

Disks::Disks(StoreOptions options, std::size_t expected, BufferPool& pool, std::uint64_t random_seed,
             std::uint8_t store_loops)
    : options_(options), pool_(pool), random_(random_seed), store_loops_(store_loops) {
  if (expected <= 1) return;
  const std::uint64_t share = std::max(options.max_dirty_bytes / expected, least_dirty);
  options_.max_dirty_bytes = std::min(options.max_dirty_bytes, share);
  options_.apply_bytes = std::min(options.apply_bytes, options_.max_dirty_bytes / 3);
}

Disks::Disks(Store& only, BufferPool& pool) : pool_(pool), random_(0) {
  Disk& disk = disks_.emplace_back();
  disk.id = 1;
  disk.store = disk.local = &only;
  disk.used = true;
}

Disks::~Disks() = default;

// --- Which there are

void Disks::add(Time now, std::uint8_t number, std::uint64_t id, StoreEffects& out) {
  SD_ASSERT(id != 0 && (!disks_.empty() || number == 0) && !find(number), "each disk has a number of its own");
  const auto after = std::ranges::find_if(disks_, [&](const Disk& other) { return other.number > number; });
  Disk& disk = *disks_.emplace(after);
  disk.number = number;
  disk.id = id;
  StoreOptions options = options_;
  options.disk = number;
  if (store_loops_ == 0) {
    auto store = std::make_unique<Store>(options, pool_, random_.next());
    disk.local = store.get();
    disk.owned = std::move(store);
  } else {
    auto store = std::make_unique<disks::RemoteStore>(idlest_loop(), options, random_.next(), orders_);
    disk.remote = store.get();
    disk.owned = std::move(store);
  }
  disk.store = disk.owned.get();
  // Until there is another place it is the place of everything.
  if (disks_.size() == 1) lay_out();
  disk.store->open(now, out);
}

std::uint8_t Disks::idlest_loop() const {
  std::vector<std::size_t> stores(store_loops_);
  for (const Disk& disk : disks_)
    if (disk.remote) ++stores[disk.remote->loop() - 1u];
  return static_cast<std::uint8_t>(std::ranges::min_element(stores) - stores.begin() + 1);
}

void Disks::take_into_use(Disk& disk) {
  disk.used = true;
  // After a crash in the middle of a move an object may be on two disks.
  for (const Disk& other : disks_) {
    if (!other.used || &other == &disk) continue;
    for (const Oid oid : disk.store->objects())
      if (other.store->holds(oid)) doubles_.try_emplace(oid);
  }
  SD_SOMETIMES(!doubles_.empty(), object_on_two_disks);
  lay_out();
}

// Says anew how much of the ring each has.
void Disks::lay_out() {
  std::uint64_t largest = 0;
  for (const Disk& disk : disks_) largest = std::max(largest, disk.weighed);
  std::vector<RingNode> places;
  for (const bool also_emptied : {false, true}) {
    for (const Disk& disk : disks_) {
      if (disks_.size() > 1 && (!disk.used || (disk.emptying && !also_emptied))) continue;
      const auto vnodes = largest == 0
                              ? most_places
                              : static_cast<std::uint16_t>(std::max<std::uint64_t>(
                                    1, disk.weighed / 1024 * most_places / std::max<std::uint64_t>(largest / 1024, 1)));
      places.push_back({disk.id, disk.number, vnodes});
    }
    if (!places.empty()) break;
  }
  ring_ = Ring(places);
  look_again();
}

void Disks::empty(std::uint8_t number, bool on) {
  Disk* disk = find(number);
  if (!disk || disk->emptying == on) return;
  disk->emptying = on;
  lay_out();
}

void Disks::take_out(Time now, std::uint8_t number, std::string why, StoreEffects& out) {
  Disk* disk = find(number);
  if (!disk || !disk->owned || number == 0) return;
  disk->spent = is_empty(number);
  disk->store->give_up(now, std::move(why), out);
  notice_changes();
}

bool Disks::is_empty(std::uint8_t number) const {
  const auto at = std::ranges::find(disks_, number, &Disk::number);
  if (at == disks_.end()) return true;
  if (!at->used || !at->store->objects().empty() || (move_ && move_->uses(*at->store))) return false;
  const StoreStats stats = at->store->stats();
  return stats.dirty_objects == 0 && stats.disk_in_flight == 0;  // their files are gone too
}

bool Disks::ready() const {
  return !disks_.empty() && std::ranges::all_of(disks_, [](const Disk& disk) { return disk.store->ready(); });
}

bool Disks::failed() const { return !disks_.empty() && disks_.front().store->failed(); }

// A store opened, or failed. All that waited for it has been answered.
void Disks::notice_changes() {
  for (std::size_t i = 0; i < disks_.size(); ++i) {
    Disk& disk = disks_[i];
    if (!disk.used && disk.store->ready()) take_into_use(disk);
    if (disk.number == 0 || !disk.store->failed()) continue;
    SD_SOMETIMES(true, further_disk_failed);
    if (move_ && move_->uses(*disk.store)) move_->abort();
    if (!disk.spent) {
      failed_.push_back(disk.number);
      unnoted_ = true;
    }
    disks_.erase(disks_.begin() + static_cast<std::ptrdiff_t>(i--));
    std::erase_if(doubles_, [&](const auto& each) { return holders(each.first).size() < 2; });
    lay_out();
  }
}

// --- Where objects are

Disks::Disk* Disks::find(std::uint8_t number) {
  const auto at = std::ranges::find(disks_, number, &Disk::number);
  return at == disks_.end() ? nullptr : &*at;
}

const Disks::Disk& Disks::by_id(std::uint64_t id) const { return *std::ranges::find(disks_, id, &Disk::id); }

const Disks::Disk& Disks::home_of(Oid oid) const {
  const ActingSet first = ring_.locate(spread(oid), 1);
  if (first.empty()) return disks_.front();
  const Disk& disk = by_id(first.front());
  if (!disk.crowded) return disk;
  for (const std::uint64_t id : ring_.locate(spread(oid), disks_.size()))
    if (const Disk& other = by_id(id); !other.crowded) return other;
  return disk;
}

const Disks::Disk& Disks::disk_of(Oid oid) const {
  const Disk& home = home_of(oid);
  if (home.store->holds(oid)) return home;
  for (const Disk& disk : disks_)
    if (disk.used && &disk != &home && disk.store->holds(oid)) return disk;
  return home;
}

std::vector<const Disks::Disk*> Disks::holders(Oid oid) const {
  std::vector<const Disk*> holders;
  for (const Disk& disk : disks_)
    if (disk.used && disk.store->holds(oid)) holders.push_back(&disk);
  return holders;
}

// What left a disk that was nearly full comes back only when there is much room: else it would go to and fro for ever.
const Disks::Disk* Disks::better_place(Oid oid, const Disk& now) const {
  const Disk& home = home_of(oid);
  if (&home == &now) return nullptr;
  if (now.emptying && !home.emptying) return &home;
  if (home.crowded || home.emptying) return nullptr;
  if (now.crowded) return &home;
  return home.total == 0 || home.left() > home.total / 10 ? &home : nullptr;
}

std::vector<Oid> Disks::objects() const {
  std::vector<Oid> all = disks_.front().store->objects();
  for (std::size_t i = 1; i < disks_.size(); ++i) {
    const std::vector<Oid> before = std::exchange(all, {}), some = disks_[i].store->objects();
    std::ranges::set_union(before, some, std::back_inserter(all));
  }
  return all;
}

// --- The stores together

void Disks::on_disk(Time now, DiskDone&& done, StoreEffects& out) {
  Disk* disk = find(done.disk);
  if (!disk) return;  // it was given up
  disk->local->on_disk(now, std::move(done), out);
  notice_changes();
}

void Disks::on_report(LoopReport&& report, StoreEffects& out) {
  Disk* disk = find(report.disk);
  if (!disk) return;  // it was given up
  const bool is_view = std::holds_alternative<StoreView>(report.what);
  disk->remote->on_report(std::move(report), out);
  if (is_view) notice_changes();
}

void Disks::tick(Time now, StoreEffects& out) {
  for (Disk& disk : disks_)
    if (disk.local) disk.local->tick(now, out);
}

Time Disks::next_deadline() const {
  Time next = never;
  for (const Disk& disk : disks_)
    if (disk.local) next = std::min(next, disk.local->next_deadline());
  return next;
}

void Disks::flush_batch(Time now, StoreEffects& out) {
  for (Disk& disk : disks_)
    if (disk.local) disk.local->flush_batch(now, out);
}

void Disks::set_space(std::uint8_t number, std::uint64_t free_bytes, std::uint64_t total_bytes) {
  Disk* disk = find(number);
  if (!disk) return;
  disk->store->set_space(free_bytes, total_bytes);
  disk->free = free_bytes;
  disk->total = total_bytes;
  const std::uint64_t least = crowded_below(options_, total_bytes), left = disk->left();
  const bool crowded = left < (disk->crowded ? 2 * least : least);
  if (std::exchange(disk->crowded, crowded) != crowded) look_again();
  // Some file systems change a little all the time.
  const std::uint64_t change = std::max(disk->weighed, total_bytes) - std::min(disk->weighed, total_bytes);
  if (change <= disk->weighed / 16) return;
  disk->weighed = total_bytes;
  lay_out();
}

std::uint64_t Disks::space_left() const {
  const bool all_emptied = std::ranges::all_of(disks_, &Disk::emptying);
  std::uint64_t most = 0;
  for (const Disk& disk : disks_)
    if (disks_.size() == 1 || (disk.used && (!disk.emptying || all_emptied)))
      most = std::max(most, disk.store->space_left());
  return most;
}

void Disks::call(Time now, StoreCall&& call, StoreEffects& out) {
  if (call.kind != StoreCall::Kind::flush) return of(call.key.oid).call(now, std::move(call), out);
  const std::uint64_t ticket = call.ticket;
  std::size_t used = 0;
  for (const Disk& disk : disks_) used += disk.used;
  if (used > 1) flushes_[ticket] = {used, Status::ok};
  for (Disk& disk : disks_)
    if (disk.used) disk.store->flush(now, ticket, out);
}

// A disk that has failed has nothing left to make durable: the node says so of each of its objects.
bool Disks::ended(StoreDone& done) {
  if (flushes_.empty()) return true;
  const auto at = flushes_.find(done.ticket);
  if (at == flushes_.end()) return true;
  Flush& flush = at->second;
  if (done.status != Status::ok && done.status != Status::io_error && flush.status == Status::ok)
    flush.status = done.status;
  if (--flush.left > 0) return false;
  done.status = failed() ? Status::io_error : flush.status;
  flushes_.erase(at);
  return true;
}

StoreStats Disks::stats() const {
  StoreStats all;
  for (const Disk& disk : disks_) all += disk.store->stats();
  return all;
}

// --- Moving

std::optional<Oid> Disks::next_to_move(const std::function<bool(Oid)>& may_move) {
  if (move_ || disks_.size() < 2) return {};
  std::erase_if(doubles_, [&](const auto& each) { return holders(each.first).size() < 2; });
  for (const auto& [oid, back] : doubles_)
    if (may_move(oid)) return oid;
  if (scanned_) return {};
  for (std::size_t looks = 0; looks < looks_at_once; ++looks) {
    if (scan_.disk >= disks_.size()) {
      // What was in use is looked at again in the next pass.
      scanned_ = !scan_.skipped;
      scan_ = {};
      return {};
    }
    const Disk& disk = disks_[scan_.disk];
    if (!std::exchange(scan_.listed, true) && disk.used) scan_.objects = disk.store->objects();
    if (scan_.next >= scan_.objects.size()) {
      scan_ = {scan_.disk + 1, {}, 0, false, scan_.skipped};
      continue;
    }
    const Oid oid = scan_.objects[scan_.next++];
    if (!disk.store->holds(oid) || !better_place(oid, disk)) continue;
    if (may_move(oid)) return oid;
    scan_.skipped = true;
  }
  return {};
}

void Disks::move(Time now, Oid oid, std::uint64_t ticket, StoreEffects& out) {
  const std::vector<const Disk*> places = holders(oid);
  SD_ASSERT(!places.empty() && !move_, "what is moved is there, and nothing else is moved");
  const bool back = places.size() > 1 && doubles_[oid];
  const Disk* from = places[back ? 1 : 0];
  const Disk* to = places.size() > 1 ? places[back ? 0 : 1] : better_place(oid, *from);
  SD_ASSERT(to, "it has a better place");
  move_.emplace(oid, *from->store, *to->store, ticket, pool_);
  move_->start(now, out);
}

bool Disks::on_moving(Time now, StoreDone&& done, StoreEffects& out) {
  SD_ASSERT(move_ && move_->ticket() == done.ticket, "one object is moved at a time");
  if (!move_->on_store(now, std::move(done), out)) return false;
  const Oid oid = move_->oid();
  moved_objects_ += move_->complete();
  moved_bytes_ += move_->bytes();
  if (!move_->complete()) scan_.skipped = true;
  move_.reset();
  if (holders(oid).size() < 2)
    doubles_.erase(oid);
  else
    doubles_[oid] = !doubles_[oid];
  return true;
}

// --- For others to look at

std::vector<Disks::Info> Disks::infos() const {
  std::vector<Info> infos;
  for (const Disk& disk : disks_)
    infos.push_back({disk.number, !disk.used, disk.emptying, disk.store->stats().objects, disk.free, disk.total});
  return infos;
}

void Disks::each(const std::function<void(std::uint8_t, const Store&)>& look) const {
  for (const Disk& disk : disks_)
    if (disk.local) look(disk.number, *disk.local);
}

std::string Disks::check_state() const {
  if (disks_.size() > 1 && !std::ranges::is_sorted(disks_, {}, &Disk::number)) return "disks are in order";
  if (disks_.size() == 1 && !doubles_.empty()) return "with one disk no object is on two";
  for (const auto& [ticket, flush] : flushes_)
    if (flush.left == 0) return "a flush ends when all disks have answered";
  return {};
}

}  // namespace sd
