#include "apps/legacy/choice.hpp"

#include <algorithm>

namespace sd::legacy {

namespace {

bool is_complete(const Copy& copy) { return !copy.metadata.incomplete && !copy.metadata.lost; }

// Whether the node's journal or directory may have lost writes that the operator could still supply.
bool is_missing(const Cluster& cluster, NodeId id) {
  const auto node = cluster.nodes().find(id);
  if (node == cluster.nodes().end() || node->second.outdated) return true;
  const auto status = node->second.store.journal_status();
  return status == Store::JournalStatus::absent || status == Store::JournalStatus::foreign;
}

// Whether the node shows that it acknowledged no write that the winner lacks.
bool confirms(const Cluster& cluster, NodeId id, const Choice& choice) {
  if (is_missing(cluster, id)) return false;
  const Store& store = cluster.nodes().at(id).store;
  if (store.journal_status() != Store::JournalStatus::intact) return false;
  const auto source = std::ranges::find(choice.sources, &store, &Choice::Source::store);
  if (source == choice.sources.end()) return true;
  const Copy& copy = source->copy;
  const Version winner = choice.has_winner ? choice.sources.front().copy.metadata.version : Version{};
  return !copy.metadata.lost && !copy.maybe_outdated && copy.metadata.version <= winner;
}

void check_coverage(const Cluster& cluster, const Vdi& vdi, Choice& choice) {
  const auto& epochs = cluster.state().epochs;
  for (std::size_t epoch = 0; epoch < epochs.size(); ++epoch) {
    if (epoch + 1 < epochs.size() && epochs[epoch + 1].log_index <= vdi.created_index) continue;
    const auto acting = cluster.acting(epoch, choice.object, vdi.copies);
    const auto covers = [&](const Epoch::Node& node) { return confirms(cluster, node.id, choice); };
    if (acting.empty() || std::ranges::any_of(acting, covers)) continue;
    // After `dog cluster recover force` the old cluster served any copy that was left, but did not invent zeros.
    if (choice.has_winner && std::ranges::all_of(acting, &Epoch::Node::given_up)) continue;
    bool explained = false;
    for (const Epoch::Node& node : acting) {
      if (node.given_up || !is_missing(cluster, node.id)) continue;
      choice.missing.insert(node.id);
      explained = true;
    }
    choice.damaged = choice.damaged || !explained;
  }
}

}  // namespace

Choice choose_copy(const Cluster& cluster, const Vdi& vdi, ObjectId object) {
  Choice choice;
  choice.object = object;
  for (const auto& [id, node] : cluster.nodes()) {
    const auto copy = node.store.find(object);
    if (!copy) continue;
    const bool is_uncertain = copy->metadata.lost || copy->maybe_outdated;
    const bool is_leftover = copy->metadata.version.log_index() < vdi.created_index;
    if (is_leftover && !is_uncertain) continue;
    choice.sources.push_back({&node.store, *copy});
    if (is_leftover) choice.sources.back().copy.metadata.lost = true;
  }
  std::ranges::sort(choice.sources, std::greater(), [](const Choice::Source& source) {
    return std::pair(is_complete(source.copy), source.copy.metadata.version);
  });
  choice.has_winner = !choice.sources.empty() && is_complete(choice.sources.front().copy);
  if (vdi.opened) check_coverage(cluster, vdi, choice);
  return choice;
}

Blocks read_blocks(const Choice& choice) {
  Blocks blocks;
  if (!choice.has_winner) return blocks;
  const Metadata& winner = choice.sources.front().copy.metadata;
  if (winner.allocated.none()) return blocks;
  std::uint32_t end = object_blocks;
  while (!winner.allocated[blocks.first]) ++blocks.first;
  while (!winner.allocated[end - 1]) --end;
  blocks.bytes.resize(std::size_t{end - blocks.first} * block_bytes);
  blocks.damaged = winner.allocated;
  for (const Choice::Source& source : choice.sources)
    if (blocks.damaged.any())
      source.store->read(choice.object, source.copy, winner, blocks.damaged, blocks.first, blocks.bytes);
  return blocks;
}

}  // namespace sd::legacy
