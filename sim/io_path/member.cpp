#include "sim/io_path/member.hpp"

#include "core/base/assert.hpp"
#include "sim/checkers/device_model.hpp"

namespace sd::sim::io_path {

namespace {
constexpr std::uint64_t plenty = 1ull << 40;
}  // namespace

StoredMember::StoredMember(NodeId id, BufferPool& pool, const cluster::State& state,
                           const cluster::Placement& placement, std::uint64_t seed, const Options& options)
    : id_(id),
      pool_(pool),
      state_(state),
      placement_(placement),
      options_(options),
      random_(seed),
      disk_(pool, seed ^ 0xd15c) {
  for (std::uint8_t number = 0; number < options.disks; ++number) {
    numbers_.push_back(number);
    if (extents(number).extent_bytes > 0) disk_.create(extents(number), number);
  }
}

ExtentDrive StoredMember::extents(std::uint8_t number) const {
  if ((options_.extent_drives >> number & 1) == 0) return {};
  return {options_.store.journal_bytes, 16u << 20};
}

StoredMember::~StoredMember() { stop(false); }

void StoredMember::start(Time now) {
  disks_ = std::make_unique<Disks>(options_.store, 1, pool_, random_.next());
  for (const std::uint8_t number : numbers_)
    disks_->add(now, number, number + 1u, fx.store, Disks::Past::unknown, {}, extents(number));
  submit();
  while (!disks_->ready()) {
    SD_ASSERT(!disks_->failed() && disk_.in_flight() > 0, "a store opens on a disk that keeps its contract");
    disks_->on_disk(now, disk_.complete_any(), fx.store);
    submit();
  }
  for (const std::uint8_t number : numbers_) disks_->set_space(number, plenty, plenty);
  if (missing_) disks_->miss(0);
  replica_ = std::make_unique<Replica>(id_, pool_, *disks_, state_, placement_);
  set_tight(tight_);
}

void StoredMember::stop(bool power) {
  if (disks_) missing_ = disks_->missing_since().has_value();
  replica_.reset();
  disks_.reset();
  seen_.clear();
  fx = {};
  if (power)
    disk_.power_loss();
  else
    disk_.kill();
}

bool StoredMember::lose_disk(Time now, std::uint64_t applied) {
  if (numbers_.size() < 2) return false;
  const std::size_t which = 1 + random_.below(numbers_.size() - 1);
  const std::uint8_t number = numbers_[which];
  numbers_.erase(numbers_.begin() + static_cast<std::ptrdiff_t>(which));
  disks_->take_out(now, number, "it is gone", fx.store);
  disks_->miss(applied);
  disks_->loss_is_noted();
  std::erase_if(fx.store.disk, [&](const DiskOp& op) { return op.file.disk == number; });
  disk_.lose(number);
  disk_.durability.drive_lost(number);
  seen_.erase(number);
  return true;
}

std::string_view StoredMember::check_state() {
  std::string_view broken = disks_->check_state();
  disks_->each([&](std::uint8_t number, const Store& store) {
    const StoreObservation now = observe(store);
    const auto before = seen_.find(number);
    if (broken.empty() && before != seen_.end()) broken = check_change(before->second, now);
    seen_[number] = now;
    disk_.durability.check(number, now);
    if (broken.empty()) broken = disk_.durability.violation();
    if (broken.empty()) broken = sd::check_state(store);
    if (broken.empty()) broken = check_space(store);
  });
  return broken.empty() ? replica_->check_state() : broken;
}

StoredMember::JournalEnds StoredMember::journal_ends() const {
  JournalEnds ends;
  disks_->each([&](std::uint8_t number, const Store& store) { ends[number] = observe(store).next; });
  return ends;
}

bool StoredMember::has_synced_past(const JournalEnds& ends) const {
  bool synced = false;
  disks_->each([&](std::uint8_t number, const Store& store) {
    synced = synced || (ends.contains(number) && observe(store).durable >= ends.at(number));
  });
  return synced;
}

void StoredMember::submit() {
  for (DiskOp& op : fx.store.disk) disk_.submit(std::move(op));
  fx.store.disk.clear();
}

void StoredMember::on_request(Time now, NodeId from, peer::ObjectRequest&& request, bool member) {
  replica_->on_request(now, from, std::move(request), member, fx);
}

void StoredMember::on_reply(Time now, NodeId from, peer::ObjectReply&& reply) {
  replica_->on_reply(now, from, std::move(reply), fx);
}

void StoredMember::on_digest_request(Time now, NodeId from, peer::DigestRequest&& request, bool member) {
  replica_->on_digest_request(now, from, std::move(request), member, fx);
}

void StoredMember::on_state(Time now, bool member) { replica_->on_state(now, member, fx); }

void StoredMember::tick(Time now, bool may_empty_drives) {
  disks_->tick(now, fx.store);
  replica_->tick(now, fx);
  if (may_empty_drives && numbers_.size() > 1 && random_.below(16) == 0) {
    const std::uint8_t number = numbers_[random_.below(numbers_.size())];
    disks_->empty(number, random_.below(2) == 0);
  }
  replica_->rebalance(now, fx);
}

bool StoredMember::settle(Time now) {
  replica_->on_store(now, fx);
  disks_->flush_batch(now, fx.store);
  submit();
  fx.fences.clear();
  replica_->set_full(disks_->space_left() < options_.store.reserve_bytes);
  return !fx.store.done.empty();
}

void StoredMember::step(Time now) { disks_->on_disk(now, disk_.complete_any(), fx.store); }

void StoredMember::set_full(bool full) {
  if (!disks_) return;
  for (const std::uint8_t number : numbers_) disks_->set_space(number, full ? 0 : plenty, plenty);
}

void StoredMember::set_tight(bool tight) {
  tight_ = tight;
  if (replica_) replica_->keep_free(tight ? plenty : 0);
}

bool StoredMember::may_lack_copies() const {
  return tight_ || (replica_ && (disks_->space_left() == 0 || replica_->reserve().missing() > 0));
}

void StoredMember::damage_extents(Random& random, std::uint8_t number) {
  const std::span<std::byte> bytes = *disk_.contents({FileKind::extents, 0, 0, number});
  std::vector<std::size_t> blocks;
  for (std::size_t at = 0; at < bytes.size(); at += limits::block_size)
    if (DeviceModel::has_payload(bytes.subspan(at, limits::block_size))) blocks.push_back(at);
  if (!blocks.empty()) bytes[blocks[random.below(blocks.size())]] ^= std::byte{0x10};
}

void StoredMember::damage(Random& random, const std::vector<std::pair<Oid, std::uint32_t>>& blocks) {
  const auto& [oid, block] = blocks[random.below(blocks.size())];
  const auto strips = disks_->strips(oid);
  std::vector<std::byte>* bytes = nullptr;
  for (const std::uint8_t number : numbers_)
    if (!bytes)
      bytes = disk_.contents({FileKind::object, strips.empty() ? std::uint8_t{0} : strips.front(), oid.value, number});
  for (const std::uint8_t number : numbers_)
    if (!bytes && extents(number).extent_bytes > 0) return damage_extents(random, number);
  std::size_t at = std::size_t{block} * limits::block_size + random.below(limits::block_size);
  // Guests use the beginnings of objects, which are those of strips.
  if (bytes && !bytes->empty() && at >= bytes->size()) at %= bytes->size();
  if (bytes && at < bytes->size()) (*bytes)[at] ^= std::byte{0x10};
}

}  // namespace sd::sim::io_path
