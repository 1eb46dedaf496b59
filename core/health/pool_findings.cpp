#include "core/health/pool_findings.hpp"

#include <algorithm>
#include <set>

#include "core/api/internal_vdis.hpp"
#include "core/base/name_list.hpp"
#include "core/base/size_format.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/name_prefix.hpp"
#include "core/cluster/quota.hpp"
#include "core/cluster/voter_pools.hpp"
#include "core/services/nfs/label.hpp"

namespace sd::client {

namespace pool_checks {

using cluster::in_quotes;
using cluster::Member;
using cluster::Pool;
using cluster::State;
using Findings = std::vector<Finding>;

void own_labels(const State& state, const NodeStatus& status, Findings& findings) {
  const Member* self = state.member(status.id);
  if (!self) return;
  if (const cluster::Objection no = cluster::labels_objection(state, *self, status.labels))
    findings.push_back({Severity::warning, "LABELS_REFUSED",
                        "node " + node_text(*self) + " keeps its former name, class and location: " + no.text,
                        to_string(self->address)});
}

void unused_nodes(const State& state, Findings& findings) {
  NameList unused;
  for (const auto& [id, member] : state.members) {
    const auto wants = [&node = member](const auto& each) { return has_class_of(each.second, node); };
    if (is_storage_node(state, member) && std::ranges::none_of(state.pools, wants))
      unused.add(short_node_text(member) +
                 (member.labels.node_class.empty() ? " (no class)" : " (" + member.labels.node_class + ")"));
  }
  if (unused.count() == 0) return;
  findings.push_back({Severity::note,
                      "NODE_UNUSED",
                      unused.counted("storage node is", "storage nodes are") + " in no pool: " + unused.text() +
                          "; run `dog pool create NAME --class CLASS`, or restart each with a pool's --class",
                      {}});
}

void nodes_of(const State& state, const Pool& pool, Findings& findings) {
  NameList lacking, classes;
  std::set<std::string_view> seen{""};
  for (const auto& [id, member] : state.members) {
    if (!has_class_of(pool, member) || !is_storage_node(state, member)) continue;
    if (lacks_domain(pool, member)) lacking.add(short_node_text(member));
    if (seen.insert(member.labels.node_class).second) classes.add(member.labels.node_class);
  }
  if (lacking.count() > 0)
    findings.push_back({Severity::warning,
                        "NODE_WITHOUT_DOMAIN",
                        "pool " + in_quotes(pool.name) + " does not use " + lacking.counted("node", "nodes") +
                            " whose location has no " + in_quotes(pool.domain) + ": " + lacking.text() +
                            "; restart each with `sheep --location " + pool.domain + "=NAME`",
                        {},
                        {"pool", pool.name}});
  if (pool.node_class.empty() && classes.count() > 1)
    findings.push_back({Severity::note,
                        "POOL_MIXED",
                        "pool 'default' mixes the classes " + classes.text() +
                            "; choose one with `dog pool set default --class CLASS`, or keep all with --class any",
                        {},
                        {"pool", pool.name}});
}

void majority(const State& state, const Pool& pool, Findings& findings) {
  std::set<std::string_view> places;
  for (const auto& [id, member] : state.members) places.insert(location_value(member.labels.location, pool.domain));
  if (places.size() != 2) return;
  findings.push_back({Severity::note,
                      "TWO_DOMAINS",
                      "the cluster spans " + domains_text(pool, 2) + ", so pool " + in_quotes(pool.name) +
                          " stops serving if the one with most voters fails; add a node or a witness in a third " +
                          pool.domain,
                      {},
                      {"pool", pool.name}});
}

// It concerns the other pools. The name has no quotes, or released programs would take it for the subject.
void votes(const State& state, const NodeStatus& status, Findings& findings) {
  for (const auto& [id, stake] : cluster::pool_stakes(state)) {
    const auto held = static_cast<std::size_t>(
        std::ranges::count_if(status.voters, [&pool = stake](NodeId voter) { return pool.has(voter); }));
    if (held == 0 || 2 * held < status.voters.size()) continue;
    findings.push_back({Severity::note,
                        "POOL_HOLDS_VOTES",
                        "the nodes of pool " + state.pools.at(id).name + " hold " + std::to_string(held) + " of " +
                            std::to_string(status.voters.size()) +
                            " votes, so its outage stops the other pools too; add a witness (`shepherd --witness`) "
                            "in a failure domain of its own",
                        {}});
  }
}

void quota(const Pool& pool, std::uint64_t provisioned, Findings& findings) {
  if (pool.quota == 0 || provisioned < pool.quota - pool.quota / 10) return;
  findings.push_back({provisioned > pool.quota ? Severity::warning : Severity::note,
                      "POOL_QUOTA",
                      "pool " + in_quotes(pool.name) + " has provisioned " + format_size(provisioned) +
                          " of its quota of " + format_size(pool.quota) +
                          "; delete or move VDIs, or run `dog pool set " + pool.name + " --quota SIZE`",
                      {},
                      {"pool", pool.name}});
}

void shared_data(const State& state, const VdiTally& tally, Findings& findings) {
  for (const auto& [id, pool] : state.pools)
    if (const NameList& vdis = tally.of(id).shares_other_pool; vdis.count() > 0)
      findings.push_back({Severity::note,
                          "SHARES_OTHER_POOL",
                          "in pool " + in_quotes(pool.name) + ", " + vdis.counted("VDI depends", "VDIs depend") +
                              " on data in another pool: " + vdis.text() + "; `dog vdi flatten NAME` copies it",
                          {},
                          {"pool", pool.name}});
}

// Whether the pool never puts two copies in one domain of that kind.
static bool keeps_apart(const cluster::State& state, const cluster::Pool& pool, const std::string& kind) {
  cluster::Pool judged = pool;
  judged.domain = kind;
  std::map<std::string, std::string> own_domains;
  for (const auto& [id, member] : state.members) {
    const std::string own = cluster::domain_of(pool, member), other = cluster::domain_of(judged, member);
    if (!own.empty() && (other.empty() || own_domains.emplace(other, own).first->second != own)) return false;
  }
  return true;
}

static void check_catalog_domain(const cluster::State& state, const std::string& service, std::string_view prefix,
                                 std::vector<Finding>& findings) {
  std::set<cluster::PoolId> of_data, of_metadata;
  for (const auto& [name, vid] : cluster::names_with_prefix(state.live_disks(), prefix))
    (is_s3_data_vdi(name) || name.starts_with(nfs::data_disk_of("")) ? of_data : of_metadata)
        .insert(state.find(vid)->pool);
  for (const cluster::PoolId data_id : of_data)
    for (const cluster::PoolId metadata_id : of_metadata) {
      const cluster::Pool &data = state.pools.at(data_id), &metadata = state.pools.at(metadata_id);
      if (keeps_apart(state, metadata, data.domain)) continue;
      findings.push_back({Severity::note,
                          "CATALOG_DOMAIN",
                          service + " keeps names and small contents in pool '" + metadata.name +
                              "', so its data in pool '" + data.name + "' may not survive the loss of a " +
                              data.domain + "; run `dog catalog move " + service + " --pool " + data.name + "`",
                          {},
                          {"pool", metadata.name}});
      return;
    }
}

}  // namespace pool_checks

FindingSubject pool_subject(const cluster::State& state, cluster::PoolId pool) {
  return state.pools.size() == 1 ? FindingSubject{} : FindingSubject{"pool", state.pools.at(pool).name};
}

void add_pool_findings(const cluster::State& state, const NodeStatus& status, const VdiTally& tally,
                       std::vector<Finding>& findings) {
  if (!state.formatted || state.level < pools_level) return;
  pool_checks::own_labels(state, status, findings);
  pool_checks::unused_nodes(state, findings);
  pool_checks::votes(state, status, findings);
  cluster::PoolBytes provisioned = cluster::provisioned_bytes(state);
  for (const auto& [id, pool] : state.pools) {
    pool_checks::nodes_of(state, pool, findings);
    pool_checks::majority(state, pool, findings);
    pool_checks::quota(pool, provisioned[id], findings);
  }
  pool_checks::shared_data(state, tally, findings);
  pool_checks::check_catalog_domain(state, "s3", services::s3_prefix, findings);
  pool_checks::check_catalog_domain(state, "nfs", nfs::disk_prefix, findings);
}

}  // namespace sd::client
