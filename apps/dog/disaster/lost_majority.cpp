// Finds the newest cluster log among the survivors of a lost majority, and continues from it.
#include <fmt/format.h>

#include <algorithm>
#include <thread>
#include <tuple>

#include "apps/dog/disaster/force.hpp"
#include "core/base/level.hpp"
#include "core/base/limits.hpp"

namespace sd::dog {

namespace lost_majority {

using Survivor = NodeAnswer<client::NodeReport>;

void expect_no_majority(const Survivor& survivor) {
  if (survivor.report->leader_id != 0)
    throw CommandError(exit_code::not_now,
                       "the cluster has a leader, so its majority is not lost: " + survivor.node.address +
                           " reaches it. Repair the network of the contacted node");
}

// A node that has lost its log, and has no copy of it, cannot tell.
bool is_of_group(const client::NodeReport& node, std::uint64_t group) {
  return node.group == group || (node.has_lost_log && node.group == 0);
}

// The others of the same Raft group that reply. A node that has restarted may know only some addresses.
std::vector<Survivor> find_others(const Options& options, const client::NodeReport& own) {
  std::vector<Survivor> others;
  std::set<std::string> asked;
  std::set<NodeId> found{own.id};
  for (std::vector<std::string> next = own.known_nodes; !next.empty();) {
    client::ClusterReport round;
    for (std::string& address : std::exchange(next, {}))
      if (asked.size() < 2 * limits::max_members && runtime::split_address(address, {}) && asked.insert(address).second)
        round.nodes.push_back({.address = std::move(address), .up = true});
    for (Survivor& answer : ask_all_nodes<client::NodeReport>(options, round, client::NodeDetail{})) {
      if (!answer.report) continue;
      if (!answer.report->open) {
        Client starting = client_of(options, answer.node);
        answer.report = report_after_start(options, starting);
      }
      if (!is_of_group(*answer.report, own.group) || !found.insert(answer.report->id).second) continue;
      expect_no_majority(answer);
      answer.node.id = answer.report->id;
      next.insert(next.end(), answer.report->known_nodes.begin(), answer.report->known_nodes.end());
      others.push_back(std::move(answer));
    }
  }
  return others;
}

std::vector<std::string> not_found(const client::NodeReport& newest, const std::vector<Survivor>& all) {
  std::vector<std::string> missing = newest.known_nodes;
  for (const Survivor& each : all) {
    std::erase(missing, each.node.address);
    std::erase(missing, each.report->address);
  }
  return missing;
}

std::string warning_of(Client& client, const std::vector<std::string>& missing, const std::string& founder,
                       std::size_t others, bool others_rejoin) {
  std::string text = missing.empty() ? "No majority of the voters has a cluster log."
                                     : "No majority of the voters is reachable. These are missing:";
  for (const std::string& address : missing) text += "\n  " + client.names().text(address);
  text += fmt::format(
      "\n\n{} will continue with a new cluster log.\n"
      "  - Recent changes to VDIs, owners and members that it has not received are lost.\n",
      founder);
  text += others_rejoin ? fmt::format(
                              "  - {} with the stored data. A node that returns later does too, unless its log "
                              "is newer.\n",
                              counted(others, "other survivor rejoins", "other survivors rejoin"))
                        : "  - All other nodes are rejected; each can rejoin only as a new node, with a new data "
                          "directory. Keep the old\n    directories until `dog vdi check` passes for every VDI.\n";
  return text +
         "  - Writes stored only on the lost nodes are lost: those objects revert to the version on other nodes.\n"
         "  - If the missing nodes are only partitioned, they keep running, and there will be two clusters.";
}

// The addresses of those that have not rejoined in time.
std::vector<std::string> await_survivors(const Options& options, Client& founder, const std::vector<Survivor>& all) {
  for (const auto deadline = Clock::now() + std::chrono::seconds(options.timeout_s);;) {
    const client::ClusterReport cluster = cluster_report(founder);
    std::vector<std::string> absent;
    for (const Survivor& survivor : all) {
      const auto node = std::ranges::find(cluster.nodes, survivor.node.id, &client::NodeEntry::id);
      if (cluster.leader == 0 || node == cluster.nodes.end() || !node->up) absent.push_back(survivor.node.address);
    }
    const bool is_late = Clock::now() >= deadline;
    if (is_late && cluster.leader == 0)
      throw CommandError(
          exit_code::not_now,
          founder.where() + " has begun a new cluster log, but does not lead yet; `dog cluster check` there says why");
    if (absent.empty() || is_late) return absent;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

}  // namespace lost_majority

client::NodeReport report_after_start(const Options& options, Client& client) {
  for (const auto deadline = Clock::now() + std::chrono::seconds(options.timeout_s);;) {
    auto report = client.report<client::NodeReport>(client::NodeDetail{});
    if (report.open) return report;
    if (Clock::now() >= deadline)
      throw CommandError(exit_code::not_now,
                         client.where() + " is still starting, and may have the newest cluster log; retry");
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

void replace_log(const Options& options, Client& client, const client::ClusterReport& cluster,
                 const ForceOptions& force) {
  using namespace lost_majority;
  const client::NodeReport own = report_after_start(options, client);
  if (own.has_lost_log && own.group == 0)
    throw CommandError(exit_code::failed,
                       "the drives of this node hold no copy of the cluster state; contact another node");
  const bool others_rejoin = own.stored_level >= disasters_level;
  std::vector<Survivor> all{{{.id = own.id, .address = client.where()}, own}};
  if (others_rejoin && !force.own_log) std::ranges::move(find_others(options, own), std::back_inserter(all));
  const Survivor& newest = *std::ranges::max_element(all, {}, [](const Survivor& each) {
    return std::tuple(each.report->last_term, each.report->last_index, each.report->member);
  });
  const std::string name = client.names().text(newest.node);
  const std::vector<std::string> missing = own.has_lost_log ? not_found(*newest.report, all) : cluster.waits_for;
  confirm_loss(warning_of(client, missing, name, all.size() - 1, others_rejoin), force.yes);
  client::RecoverForce request{true};
  request.were_cut_off = force.were_cut_off;
  for (const Survivor& survivor : all)
    if (&survivor != &newest) request.survivors.push_back(survivor.node.id);
  Client founder = client_of(options, newest.node);
  founder.call(request);
  const auto absent = await_survivors(options, founder, all);
  if (options.json)
    return fmt::print("{}\n", json({{"given_up", missing},
                                    {"new_configuration", true},
                                    {"log_from", newest.node.address},
                                    {"not_rejoined", absent}})
                                  .dump(2));
  if (all.size() == 1)
    fmt::print("This node continues alone.");
  else
    fmt::print("The cluster continues from the log of {}, with {}.", name,
               counted(all.size() - absent.size(), "node", "nodes"));
  for (const std::string& address : absent)
    fmt::print(" {} has not rejoined yet: see its log, and do not declare it lost.", client.names().text(address));
  fmt::print(
      " If `dog cluster info` shows that data is still waiting for other nodes, run the same command again to declare "
      "them lost.\n");
}

}  // namespace sd::dog
