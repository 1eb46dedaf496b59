#include "runtime/backup/index_survey.hpp"

#include <ranges>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/limits.hpp"
#include "core/space/space_account.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

namespace {

struct SurveyUncertain {};

// The index objects of one VDI or ancestor on one node. Nodes do not list them, but report the total size of those from
// a given number on, which allows a bisection.
struct StoredIndex {
  VdiClient& node;
  Vid vid;
  Epoch epoch;

  std::uint64_t bytes_from(std::uint32_t number) const {
    stop_if_interrupted();
    const auto page =
        node.report<client::UsagePage>(client::SpaceUsage{.from = Oid::index_object(vid, number).value, .vids = {vid}});
    const client::UsageBasis clean{.epoch = epoch, .clean_epoch = epoch, .converted = 0};
    if (page.uncounted > 0 || page.lost_drive || page.next != 0 || page.basis != clean) throw SurveyUncertain{};
    std::uint64_t bytes = 0;
    for (const client::EntryUsage& entry : page.entries) bytes += entry.metadata;
    return bytes;
  }

  void collect(std::uint32_t begin, std::uint32_t end, std::set<std::uint32_t>& found) const {
    // The objects after the range are measured twice, so that a change of their size cannot hide one inside it.
    const std::uint64_t after = bytes_from(end), all = bytes_from(begin);
    if (all == 0 || (all == after && all == bytes_from(end))) return;
    if (end - begin <= 1) {
      found.insert(begin);
      return;
    }
    const std::uint32_t middle = begin + (end - begin) / 2;
    collect(begin, middle, found);
    collect(middle, end, found);
  }
};

// The VDI, then its parent, and so on.
std::vector<Vid> stable_ancestry(VdiClient& client, const client::VdiEntry& vdi) {
  const client::Lineage lineage(whole_tree(client));
  if (!vdi.ready || vdi.next_copies != 0 || vdi.next_policy != 0 || !lineage.contains(vdi.vid)) throw SurveyUncertain{};
  return lineage.chain(vdi.vid);
}

}  // namespace

std::optional<std::set<std::uint32_t>> survey_index(const Context& context, VdiClient& client,
                                                    const std::string& vdi) try {
  constexpr std::uint64_t covered_bytes = std::uint64_t{limits::index_entries_per_object} * limits::object_size;
  const client::VdiEntry entry = find_vdi(client, vdi);
  const auto end = static_cast<std::uint32_t>((entry.size + covered_bytes - 1) / covered_bytes);
  const std::vector<Vid> ancestry = stable_ancestry(client, entry);
  const auto status = client.report<client::ClusterReport>(client::ClusterStatus{});
  std::vector<std::unique_ptr<VdiClient>> nodes;
  for (const client::NodeEntry& node : status.nodes) {
    if (node.witness) continue;
    if (!node.up && (node.placed || node.awaited)) return std::nullopt;
    if (node.up) nodes.push_back(context.connect_to(node));
  }
  std::set<std::uint32_t> found;
  for (const Vid vid : ancestry | std::views::reverse)  // flattening moves entries from parent to child
    for (const auto& node : nodes) StoredIndex{*node, vid, status.epoch}.collect(0, end, found);
  if (nodes.empty() || stable_ancestry(client, find_vdi(client, vdi)) != ancestry) return std::nullopt;
  return found;
} catch (const SurveyUncertain&) {
  return std::nullopt;
} catch (const CommandError&) {
  stop_if_interrupted();
  return std::nullopt;
}

}  // namespace sd::backup
