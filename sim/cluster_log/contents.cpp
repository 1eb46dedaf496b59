#include "sim/cluster_log/contents.hpp"

#include <algorithm>

#include "core/cluster/target.hpp"

namespace sd::sim::cluster_log {

using cluster::State;
using cluster::Vdi;

static const Vdi& entry_with(const State& state, const Vdi& vdi, std::uint64_t object) {
  return vdi.successor != 0 && object < vdi.moved ? *state.find(vdi.successor) : vdi;
}

std::uint64_t Contents::read_own_or_shared(const State& state, const Vdi& entry, std::uint64_t object) const {
  for (const Vdi* each = &entry; each && !each->deleting; each = state.find(each->parent)) {
    if (const auto own = stored_.find({each->vid, object}); own != stored_.end()) return own->second;
    if (object * limits::object_size >= each->inherited) break;
  }
  return 0;
}

Contents::Image Contents::read(const State& state, const Vdi& vdi) const {
  Image image{};
  for (std::uint64_t i = 0; i < vdi.objects(); ++i)
    image.at(i) = read_own_or_shared(state, entry_with(state, vdi, i), i);
  return image;
}

// An owner holds writes back only for as long as its command could take effect.
const cluster::MoveOn* Contents::move_in_flight(const State& state, const Vdi& vdi) const {
  const auto at = moves_.find(vdi.vid);
  return at != moves_.end() && at->second.generation == state.generation_of(vdi) &&
                 at->second.cancelled == vdi.cancelled
             ? &at->second
             : nullptr;
}

bool Contents::write(const State& state, const Vdi& vdi, std::uint64_t object, std::uint64_t value) {
  if (const auto* held = move_in_flight(state, vdi))
    if (object >= std::min(held->from, held->to) && object < std::max(held->from, held->to)) return false;
  stored_[{entry_with(state, vdi, object).vid, object}] = expected_[vdi.known_as].at(object) = value;
  return true;
}

std::optional<cluster::MoveOn> Contents::move(const State& state, const Vdi& vdi, std::uint64_t objects) {
  if (vdi.successor == 0 || !state.is_up(vdi.owner) || move_in_flight(state, vdi)) return {};
  const std::uint64_t to =
      vdi.returning ? vdi.moved - std::min(vdi.moved, objects) : std::min(vdi.moved + objects, vdi.objects());
  const Image image = read(state, vdi);
  for (std::uint64_t i = std::min(vdi.moved, to); i < std::max(vdi.moved, to); ++i)
    stored_[{vdi.returning ? vdi.vid : vdi.successor, i}] = image.at(i);
  const bool finishes = to == (vdi.returning ? 0 : vdi.objects());
  return moves_[vdi.vid] = {vdi.disk(), state.generation_of(vdi), vdi.moved, to, finishes, vdi.cancelled};
}

void Contents::copy_shared(const State& state, const Vdi& entry, std::uint64_t from_byte) {
  for (std::uint64_t i = from_byte / limits::object_size; i < entry.objects(); ++i)
    stored_[{entry.vid, i}] = read_own_or_shared(state, entry, i);
}

// Nothing if the command does not say it.
std::optional<Contents::Image> Contents::image_of_new(const Step& step, const Vdi& vdi) const {
  const auto image_of = [&](const Vdi* source) -> std::optional<Image> {
    const auto found = source ? expected_.find(source->known_as) : expected_.end();
    return found == expected_.end() ? std::nullopt : std::optional(found->second);
  };
  if (vdi.frozen != 0) return image_of(step.before.find(vdi.vid));
  if (step.accepted<cluster::CreateVdi>()) return Image{};
  if (const auto* clone = step.accepted<cluster::CloneVdi>()) return image_of(find_target(step.before, clone->source));
  if (const auto* back = step.accepted<cluster::RollbackVdi>())
    return image_of(find_target(step.before, back->snapshot));
  for (const auto& [id, item] : step.after.trash.items)
    if (item.vdi_name() == vdi.name) return image_of(step.before.find(item.name));
  return {};
}

std::string Contents::follow(const Step& step) {
  const State& before = step.before;
  if (const auto* move = step.accepted<cluster::MoveOn>())
    if (const auto* held = move_in_flight(before, *before.find(move->disk.vid));
        !held || held->generation != move->generation || held->cancelled != move->cancelled)
      return "objects move although their owner has let writes to them go on";
  if (const auto* move = step.command.get_if<cluster::MoveOn>())
    std::erase_if(moves_, [&](const auto& each) {
      return each.first == move->disk.vid && each.second.generation == move->generation &&
             each.second.cancelled == move->cancelled;
    });
  if (const auto* release = step.accepted<cluster::ReleaseVdi>())
    for (const Vid child : before.children(release->snapshot.vid))
      for (std::uint64_t i = 0; i < max_objects; ++i)
        if (stored_.contains({release->snapshot.vid, i}) && i * limits::object_size < before.find(child)->inherited)
          stored_.try_emplace({child, i}, stored_.at({release->snapshot.vid, i}));
  if (const auto* unshare = step.accepted<cluster::UnshareVdi>())
    copy_shared(before, *before.find(unshare->disk.vid), unshare->to);
  if (const auto* purge = step.accepted<cluster::PurgeVdi>())
    std::erase_if(stored_, [&](const auto& each) { return each.first.first == purge->disk.vid; });
  for (const auto& [identity, vid] : step.after.lookup.known) {
    const Vdi& vdi = *step.after.find(vid);
    const Image image = read(step.after, vdi);
    if (!before.known(identity)) {
      if (expected_.contains(identity)) return vdi.full_name() + " gets the identity of another VDI";
      expected_[identity] = image_of_new(step, vdi).value_or(image);
    }
    Image& expected = expected_.at(identity);
    if (step.accepted<cluster::ShrinkVdi>()) std::fill(expected.begin() + vdi.objects(), expected.end(), 0);
    if (image != expected) return vdi.full_name() + " no longer reads as what was written to it";
  }
  return "";
}

}  // namespace sd::sim::cluster_log
