#include "sim/protection/losses.hpp"

#include <algorithm>

namespace sd::sim::protection {

// An entry stays a reader when a merge or a conversion takes its parent away.
void Losses::Loss::follow(const cluster::State& state) {
  for (std::size_t known = 0; known != readers.size();) {
    known = readers.size();
    for (const auto& [vid, vdi] : state.vdis) {
      if (readers.contains(vdi.parent)) readers.insert(vid);
      if (vdi.successor != 0 && readers.contains(vid)) readers.insert(vdi.successor);
    }
  }
  std::erase_if(readers, [&](Vid vid) { return !state.find(vid); });
}

void Losses::on_transition(const Transition& change, Time now) {
  std::erase_if(sealed_, [&](const auto& each) { return !change.after.find(each.first); });
  for (const auto& [vid, vdi] : change.after.vdis)
    if (vdi.sealed) sealed_.try_emplace(vid, now);
  for (Loss& loss : losses_) loss.follow(change.after);
}

void Losses::add(const cluster::State& state, Vid sealed_entry, std::uint32_t block) {
  losses_.push_back({block, sealed_.at(sealed_entry), {sealed_entry}});
  losses_.back().follow(state);
}

std::set<std::uint32_t> Losses::blocks_of(Vid entry) const {
  std::set<std::uint32_t> blocks;
  for (const Loss& loss : losses_)
    if (loss.readers.contains(entry)) blocks.insert(loss.block);
  return blocks;
}

bool Losses::excuses(Vid entry, const Image& image, std::uint32_t block) const {
  return std::ranges::any_of(losses_, [&](const Loss& loss) {
    return loss.block == block && loss.readers.contains(entry) &&
           (block >= region_blocks || !is_overwritten(image, block, loss.sealed));
  });
}

bool Losses::is_newer_than(Vid entry, Vid base, std::uint32_t block) const {
  return std::ranges::any_of(losses_, [&](const Loss& loss) {
    return loss.block == block && loss.readers.contains(entry) && !loss.readers.contains(base);
  });
}

}  // namespace sd::sim::protection
