#include "core/node/node_invariants.hpp"

#include <optional>
#include <vector>

#include "core/base/assert.hpp"
#include "core/node/node_impl.hpp"
#include "core/node/shards/worker.hpp"
#include "core/raft/raft_invariants.hpp"
#include "core/store/store_invariants.hpp"

namespace sd {

// What the machines were like after the step before, as far as a change is judged by it.
struct NodeInvariants::Past {
  std::optional<raft::Observation> raft;
  std::vector<std::optional<StoreObservation>> stores;  // by disk
};

namespace {
[[noreturn]] void is_broken(std::string_view what) {
  invariant_failed("broken.empty()", std::string(what).c_str(), __FILE__, __LINE__);
}
void demand_none(std::string_view broken) {
  if (!broken.empty()) is_broken(broken);
}
}  // namespace

void NodeInvariants::check(std::uint8_t disk, const Store& store) {
  if (past_->stores.size() <= disk) past_->stores.resize(disk + 1u);
  std::optional<StoreObservation>& before = past_->stores[disk];
  const StoreObservation seen = observe(store);
  if (before) demand_none(check_change(*before, seen));
  demand_none(check_state(store));
  before = seen;
}

NodeInvariants::NodeInvariants() : past_(std::make_unique<Past>()) {}
NodeInvariants::~NodeInvariants() = default;
NodeInvariants::NodeInvariants(NodeInvariants&&) noexcept = default;
NodeInvariants& NodeInvariants::operator=(NodeInvariants&&) noexcept = default;

void NodeInvariants::each_store(const Node& node, const std::function<void(std::uint8_t, const Store&)>& visit) {
  if (node.impl_->store) node.impl_->store->each(visit);
}

std::uint64_t NodeInvariants::durable_ticket(const Node& node) {
  return node.impl_->control.opened() ? raft::durable_ticket(node.impl_->control.raft()) : 0;
}

bool NodeInvariants::has_stored_log(const Node& node) { return node.impl_->identity.had_log(); }

const raft::Raft* NodeInvariants::log_of(const Node& node) {
  return node.impl_->control.ready() ? &node.impl_->control.raft() : nullptr;
}

bool NodeInvariants::serves(const Shard& shard, Vid vid) { return shard.vdi_shard_->gateway().serves(vid); }

peer::SentMessages NodeInvariants::sent(const Node& node) { return node.impl_->outbox.sent; }

std::size_t NodeInvariants::volumes(const Node& node) {
  return node.impl_->vdis.is_open() ? node.impl_->vdis.gateway().volumes() : 0;
}

void NodeInvariants::check(const Node& node) {
  const Node::Impl& n = *node.impl_;
  if (!n.store) return;  // its machines do not exist yet
  const raft::Observation seen = raft::observe(n.control.raft());
  demand_none(raft::check_all_but_log(n.control.raft(), seen));
  if (past_->raft != seen) {
    demand_none(raft::check_log(n.control.raft()));
    if (past_->raft) demand_none(raft::check_change(*past_->raft, seen));
    past_->raft = seen;
  }
  n.store->each([this](std::uint8_t disk, const Store& store) { check(disk, store); });
  demand_none(n.store->check_state());
  demand_none(n.replica->check_state());
  demand_none(n.vdis.check_state());
  demand_none(n.chores->check_state());
  demand_none(n.peers.check_state());
  demand_none(n.control.check_state());
  demand_none(n.places.check_state());
  n.fronts.clients.check_invariants();
}

void NodeInvariants::check(const Worker& worker) {
  demand_none(static_cast<const Shard&>(worker).vdi_shard_->check_state());
  worker.stores().each([this](std::uint8_t disk, const Store& store) { check(disk, store); });
}

}  // namespace sd
