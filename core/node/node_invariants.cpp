#include "core/node/node_invariants.hpp"

#include <map>
#include <optional>

#include "core/base/assert.hpp"
#include "core/node/node_impl.hpp"
#include "core/raft/raft_invariants.hpp"
#include "core/store/store_invariants.hpp"

namespace sd {

// What the machines were like after the step before, as far as a change is judged by it.
struct NodeInvariants::Past {
  std::optional<raft::Observation> raft;
  std::map<std::uint8_t, StoreObservation> stores;  // by disk
};

void NodeInvariants::check(std::uint8_t disk, const Store& store) {
  const StoreObservation seen = observe(store);
  const auto before = past_->stores.find(disk);
  std::string broken = before == past_->stores.end() ? "" : check_change(before->second, seen);
  if (broken.empty()) broken = check_state(store);
  SD_ASSERT(broken.empty(), broken.c_str());
  past_->stores[disk] = seen;
}

NodeInvariants::NodeInvariants() : past_(std::make_unique<Past>()) {}
NodeInvariants::~NodeInvariants() = default;
NodeInvariants::NodeInvariants(NodeInvariants&&) noexcept = default;
NodeInvariants& NodeInvariants::operator=(NodeInvariants&&) noexcept = default;

void NodeInvariants::check(const Node& node) {
  const Node::Impl& n = *node.impl_;
  if (!n.gateway) return;  // its machines do not exist yet
  const std::string broken_state = raft::check_state(n.control.raft());
  SD_ASSERT(broken_state.empty(), broken_state.c_str());
  const raft::Observation seen = raft::observe(n.control.raft());
  if (past_->raft) {
    const std::string broken_change = raft::check_change(*past_->raft, seen);
    SD_ASSERT(broken_change.empty(), broken_change.c_str());
  }
  past_->raft = seen;
  n.store->each([this](std::uint8_t disk, const Store& store) { check(disk, store); });
  for (const std::string& broken :
       {n.store->check_state(), n.replica->check_state(), n.gateway->check_state(), n.chores->check_state(),
        n.peers.check_state(), n.control.check_state(), n.places.check_state()})
    SD_ASSERT(broken.empty(), broken.c_str());
  n.fronts.clients.check_invariants();
  n.fronts.nbd.check_invariants();
}

}  // namespace sd
