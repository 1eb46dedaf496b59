// Checks the reported space of a world at rest:
//
// - Each node reports the bytes that a store finds when it is opened on the node's drives afterwards.
// - Each VDI's used bytes are those of one copy, or of the data strips, of each of its objects.
// - A replicated VDI has the same used bytes with any one node left out, unless they are called incomplete.
// - The used bytes lie between what the guests have certainly written and what they may have touched.
//
// Not checked: a node with a bad drive, whose metadata may read differently each time, and in such a run the VDIs.
// Strips with pending updates, which the store's queries do not show. The guests' bytes if VDIs have ancestors or an
// operator replaces them.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/cluster/placement.hpp"
#include "core/space/usage_survey.hpp"
#include "core/store/store.hpp"

namespace sd::sim {

class World;

// What a client would find at this instant, if it did not ask the node `without`.
client::UsageSurvey survey_now(World& world, const client::UsageQuery& query = {},
                               std::optional<std::uint32_t> without = {});
// Starts the census of every running node. True when all have ended.
bool census_is_over(World& world);

class UsageChecker {
 public:
  // Takes the reports of the running nodes. `has_models`: model i is that of the VDI "vol" + i.
  UsageChecker(World& world, bool has_models);
  // A copy or strip in the store of a node.
  void found(std::uint32_t node, ObjectKey key, const StoreDone& query);
  // Empty if all is well.
  std::string verdict(const cluster::State& state) const;

 private:
  std::string check_nodes() const;
  std::string check_entry(const cluster::Vdi& vdi) const;
  std::string check_models(const cluster::State& state) const;

  World& world_;
  bool has_models_;
  std::optional<std::uint32_t> bad_drive_;
  cluster::Placement placement_;
  client::UsageSurvey all_;
  std::vector<client::UsageSurvey> without_;                     // by node
  std::map<ObjectKey, std::map<NodeId, std::uint64_t>> blocks_;  // of data objects
  std::set<std::uint32_t> nodes_with_pending_;
  std::set<Vid> vids_with_pending_;
};

}  // namespace sd::sim
