#include "core/drives/mover.hpp"

#include "core/base/assert.hpp"
#include "core/base/sim_probe.hpp"

namespace sd::disks {

namespace {
constexpr std::size_t looks_at_once = 4096;  // objects of which the place is looked up in one call
constexpr unsigned repairs_in_place = 3;     // a drive may read later what it cannot read now
constexpr std::size_t max_damaged_objects = 4096;
}  // namespace

// After a crash in the middle of a move an object may be on two disks.
void Mover::on_opened(const Disk& disk) {
  for (const Disk& other : disks_.all) {
    if (!other.used || &other == &disk) continue;
    for (const Oid oid : disk.store->objects())
      if (other.store->holds(oid)) doubles_.try_emplace(oid);
  }
  SD_SOMETIMES(!doubles_.empty(), object_on_two_disks);
}

void Mover::on_failed(const Disk& disk) {
  if (uses(disk)) move_->abort();
}

bool Mover::list_held(std::vector<Oid>& objects) const {
  constexpr std::size_t most = 64;
  if (doubles_.size() > most) return false;
  if (move_) objects.push_back(move_->oid());
  for (const auto& [oid, back] : doubles_) objects.push_back(oid);
  return true;
}

void Mover::forget_singles() {
  std::erase_if(doubles_, [&](const auto& each) { return disks_.holders(each.first).size() < 2; });
}

std::optional<Oid> Mover::next_to_move(const std::function<bool(Oid)>& may_move) {
  if (move_ || disks_.all.size() < 2) return {};
  forget_singles();
  auto at = doubles_.upper_bound(last_moved_);
  for (std::size_t left = doubles_.size(); left > 0; --left, ++at) {
    if (at == doubles_.end()) at = doubles_.begin();
    if (may_move(at->first)) return at->first;
  }
  if (scanned_) return {};
  for (std::size_t looks = 0; looks < looks_at_once; ++looks) {
    if (scan_.disk >= disks_.all.size()) {
      // What was in use is looked at again in the next pass.
      scanned_ = !scan_.skipped;
      scan_ = {};
      return {};
    }
    const Disk& disk = disks_.all[scan_.disk];
    const std::vector<Oid> next = disk.used ? disk.store->objects_from(scan_.next, 1) : std::vector<Oid>{};
    if (next.empty()) {
      scan_ = {scan_.disk + 1, {}, scan_.skipped};
      continue;
    }
    const Oid oid = next.front();
    scan_.next = {oid.value + 1};
    if (!disk.store->holds(oid) || !disks_.better_place(oid, disk)) continue;
    if (may_move(oid)) return oid;
    scan_.skipped = true;
  }
  return {};
}

void Mover::move(Time now, Oid oid, std::uint64_t ticket, StoreEffects& out, RemainsRules remains) {
  const std::vector<const Disk*> places = disks_.holders(oid);
  SD_ASSERT(!places.empty() && !move_, "what is moved is there, and nothing else is moved");
  const bool back = places.size() > 1 && doubles_[oid];
  const Disk* from = places[back ? 1 : 0];
  const Disk* to = places.size() > 1 ? places[back ? 0 : 1] : disks_.better_place(oid, *from);
  SD_ASSERT(to, "it has a better place");
  const auto repairs = repairs_.find(oid);
  const bool carries = repairs != repairs_.end() && repairs->second >= repairs_in_place;
  move_.emplace(oid, *from->store, *to->store, ticket, pool_,
                carries ? Move::OnDamage::carry_checksums : Move::OnDamage::stay, remains);
  move_->start(now, out);
}

bool Mover::on_moving(Time now, StoreDone&& done, StoreEffects& out) {
  SD_ASSERT(move_ && move_->ticket() == done.ticket, "one object is moved at a time");
  if (!move_->on_store(now, std::move(done), out)) return false;
  const Oid oid = last_moved_ = move_->oid();
  moved_objects_ += move_->complete();
  moved_bytes_ += move_->bytes();
  if (!move_->complete()) scan_.skipped = true;
  if (move_->met_damage()) damaged_ = oid;
  if (move_->complete() || !move_->met_damage())
    repairs_.erase(oid);
  else if (repairs_.size() < max_damaged_objects)
    repairs_.try_emplace(oid);
  move_.reset();
  if (disks_.holders(oid).size() < 2)
    doubles_.erase(oid);
  else
    doubles_[oid] = !doubles_[oid];
  return true;
}

void Mover::on_repaired(Oid oid, bool found_damage) {
  const auto repairs = repairs_.find(oid);
  if (repairs == repairs_.end()) return;
  if (found_damage)
    ++repairs->second;
  else
    repairs_.erase(repairs);
}

std::string_view Mover::check_state() const {
  return disks_.all.size() == 1 && !doubles_.empty() ? "with one disk no object is on two" : "";
}

}  // namespace sd::disks
