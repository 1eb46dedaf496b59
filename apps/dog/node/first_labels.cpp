#include "apps/dog/node/first_labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <thread>

#include "core/api/printable_text.hpp"
#include "core/cluster/domains.hpp"

namespace sd::dog {

FirstLabels::FirstLabels(const Options& options, Client& client)
    : cluster_(cluster_report(client)), names_(options, client) {
  std::map<std::string, const client::NodeEntry*> claims;
  for (const client::NodeEntry& node : cluster_.nodes) {
    const auto labels = names_.of(node.id);
    if (labels.name.empty()) continue;
    const auto [claim, first] = claims.emplace(labels.host_name.empty() ? labels.name : labels.host_name, &node);
    // The cluster makes equal default names distinct.
    if (first || (!labels.host_name.empty() && !names_.of(claim->second->id).host_name.empty())) continue;
    throw CommandError(exit_code::failed,
                       fmt::format("the nodes at {} and {} both want the name '{}'; restart one with another --name",
                                   claim->second->address, node.address, claim->first));
  }
}

// The cluster's own rules judge the state that it will have after the format.
client::PoolSet FirstLabels::plan_default_pool(client::PoolSet request, unsigned most_copies) const {
  cluster::State state;
  state.formatted = true;
  state.level = pools_level;
  for (const client::NodeEntry& node : cluster_.nodes) {
    if (node.vnodes == 0 || node.draining) continue;
    const auto labels = names_.of(node.id);
    if (labels.name.empty())
      throw CommandError(exit_code::failed,
                         fmt::format("the class and location of node {} are unknown; start it, or format without "
                                     "--class and --failure-domain and then use `dog pool set default`",
                                     node.address));
    cluster::Member& member = state.members[node.id];
    member.id = node.id;
    member.zone = node.zone;
    member.vnodes = node.vnodes;
    member.up = true;
    member.labels = {labels.name, labels.node_class, labels.location};
  }
  if (request.copies == 0 && request.policy == 0) {
    cluster::Pool pool{.node_class = lower_case_label(request.node_class)};
    if (!request.domain.empty()) pool.domain = lower_case_label(request.domain);
    const std::size_t domains = cluster::count_domains(state.members, pool, cluster::is_kept);
    request.copies = static_cast<std::uint8_t>(std::clamp<std::size_t>(domains, 1, most_copies));
  }
  const cluster::SetPool set{request.name, false, request.node_class, request.domain, request.copies, request.policy};
  if (const cluster::Objection no = objection(state, set)) throw CommandError(exit_code::failed, no.text);
  return request;
}

void FirstLabels::note_unused(const client::PoolSet& request) const {
  std::set<std::string> classes, keys;
  for (const client::NodeEntry& node : cluster_.nodes) {
    if (node.vnodes == 0) continue;
    const auto labels = names_.of(node.id);
    classes.insert(labels.node_class.empty() ? "no class" : client::printable(labels.node_class));
    for (std::string_view left = labels.location; !left.empty();)
      keys.insert(client::printable(take_location_pair(left).key));
  }
  if (request.domain.empty() && !keys.empty())
    fmt::print(stderr,
               "note: copies are placed by zone, not by location ({}); to change that: dog pool set default "
               "--failure-domain KEY\n",
               fmt::join(keys, ", "));
  if (request.node_class.empty() && classes.size() > 1)
    fmt::print(stderr,
               "note: the default pool mixes all classes ({}); to choose one: dog pool set default --class CLASS\n",
               fmt::join(classes, ", "));
}

// A node records all its labels at once, and always has a name among them.
void FirstLabels::wait_until_recorded(const Options& options, Client& client) const {
  if (names_.recorded()) return;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(options.timeout_s);
  for (NodeNames now(options, client); now.recorded(); now = NodeNames(options, client)) {
    const auto nodes = cluster_report(client).nodes;
    const auto late =
        std::ranges::find_if(nodes, [&](const auto& node) { return node.up && now.of(node.id).name.empty(); });
    if (late == nodes.end()) return;
    if (std::chrono::steady_clock::now() >= deadline)
      return fmt::print(stderr, "warning: node {} has not recorded its name yet; see `dog cluster check`\n",
                        names_.text(*late));
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

}  // namespace sd::dog
