// Follows a cluster through any of its nodes, as a client of theirs that only asks. Blocks: for a thread of its own.
#pragma once
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/services/monitor/look.hpp"
#include "runtime/client/cluster_client.hpp"
#include "runtime/client/node_survey.hpp"
#include "runtime/secure/key_watch.hpp"
#include "runtime/services/monitor/known_cluster.hpp"

namespace sd::monitor {

class Follower {
 public:
  // `first`: nodes to ask until others are known. `keys`: with which to prove that one may ask; may be empty.
  Follower(std::vector<Endpoint> first, secure::KeyPaths keys, secure::KeyWatch::Warn warn, KnownCluster cluster)
      : first_(std::move(first)),
        keys_("monitor", std::move(keys), nullptr, std::move(warn)),
        cluster_(std::move(cluster)) {}

  // Asks all nodes that are up. Takes some seconds at most, however many do not answer.
  Look look();
  // From another thread: nobody is asked any more, and `look` returns soon.
  void end() { ended_ = true; }

 private:
  using Connections = std::map<std::string, runtime::ClusterClient>;  // by address
  // Facts that change only when a node restarts.
  struct Process {
    std::optional<std::uint64_t> incarnation;  // none: not asked yet
    std::string release, host_name;
    bool knows_pools = true;
    client::NodeLabelEntry labels;  // as recorded, or else from its options
  };
  // What one node reports about others too.
  struct NodeReplies {
    std::optional<client::CheckReport> findings;
    std::vector<client::SlowNode> slow;
  };

  template <typename Report>
  std::optional<Report> ask(const std::string& address, const client::SdRequest& request);
  // Empty if a page cannot be read.
  template <typename Page>
  std::vector<Page> ask_pages(const std::string& address, const auto& request);
  // Lends the client of that node to `use`, which returns a ClusterResult<T>.
  template <typename T>
  std::optional<T> with_node(const std::string& address, const auto& use);
  bool ask_any(Look& look, std::string& asked);
  void ask_nodes(Look& look);
  NodeReplies ask_node(Look::Node& node, Process& process);
  void identify(const client::NodeReport& node, const std::string& address, Process& process);
  std::optional<std::vector<client::NodeDrive>> ask_for_drives(const std::string& address, const Process& process);
  bool may_ask_for_pools(const Look& look) const;
  void ask_for_labels(Look& look, const std::string& asked);
  void ask_for_pools(Look& look, const std::string& asked, client::PoolEntry only_pool);
  void ask_for_disks(Look& look, const std::string& asked);
  bool list_vdis(const Look& look, const std::string& asked, client::VdiTreePage& tree);
  void ask_for_space(const Look& look, const client::VdiTreePage& tree);
  void ask_for_health(Look& look, const std::string& asked);
  void ask_for_protection(Look& look, const std::string& asked);
  void ask_for_events(Look& look, const std::string& asked);
  void check_certificates(Look& look);

  std::atomic<bool> ended_ = false;
  const std::vector<Endpoint> first_;
  secure::KeyWatch keys_;
  KnownCluster cluster_;
  std::vector<std::string> known_;  // nodes that were up at the last look
  std::string problem_;             // why the last one that was asked did not answer
  std::mutex mutex_;                // of all below
  Connections idle_;
  // What takes long to count is asked for now and then.
  unsigned looks_ = 0;
  Inventory inventory_;
  std::optional<std::vector<client::PoolEntry>> pools_;
  std::uint64_t listed_index_ = 0;  // of the cluster log, when the VDIs were listed
  runtime::SurveyPace list_pace_, survey_pace_;
  std::map<std::uint64_t, Process> processes_;  // by node id
};

}  // namespace sd::monitor
