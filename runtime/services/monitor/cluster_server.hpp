// The monitor's page and what is behind it:
//   /             the page, with its files below /page/; it needs nothing from other hosts
//   /api/status, nodes, node, pools, pool, vdis, vdi   the data of its views (core/services/monitor/views.hpp)
//   /api/events   server-sent events: `history` once, then `overview` after each look at the cluster
//   /api/overview, /api/history, /api/disks?search=TEXT&first=NUMBER   the same as JSON, and disks, some at a time
//   /healthz      200 if nothing is wrong, else 503 and what is
//   /metrics      the cluster's, for Prometheus (docs/metrics.md)
// Nothing here changes anything. Whoever reaches the port may read it.
#pragma once
#include <chrono>
#include <condition_variable>
#include <list>
#include <mutex>
#include <thread>
#include <vector>

#include "core/services/monitor/cluster_story.hpp"
#include "runtime/services/monitor/alert_sender.hpp"
#include "runtime/services/monitor/follower.hpp"
#include "runtime/services/monitor/history_file.hpp"
#include "runtime/services/monitor/http_service.hpp"

namespace sd::monitor {

struct MonitorOptions {
  std::vector<Endpoint> first;  // nodes to ask until others are known
  secure::KeyPaths keys;
  std::chrono::milliseconds interval{};         // between two looks
  std::chrono::milliseconds failure_timeout{};  // what is wrong for so long causes an alert
  std::string history_path;                     // empty: the history ends with the process
  std::string cluster_path;                     // see KnownCluster
  std::vector<Receiver> receivers;
};

class ClusterServer final : public HttpService {
 public:
  ~ClusterServer() override;
  // Once. Trouble with the history is only logged: alerts, and a witness's vote, matter more.
  void follow(const MonitorOptions& options, const runtime::Log& log);
  // How the cluster is, in one line. After `follow`; waits for the serving thread.
  std::string status();

 private:
  void handle(http::Exchange& exchange) override;
  std::optional<nlohmann::ordered_json> api_reply(const http::Request& request) const;  // nothing: no such route
  void send_events(http::Exchange& exchange);
  void add(Look look);
  void send_alerts(std::span<const Alert> alerts);
  Past read_history(const std::string& path);

  // Of the serving thread.
  runtime::Log log_ = runtime::Log::none();
  ClusterStory story_;
  std::optional<HistoryFile> history_;
  std::list<AlertSender> senders_;
  std::string overview_;
  std::uint64_t looks_ = 0;
  std::chrono::milliseconds interval_{};
  std::chrono::steady_clock::time_point looked_ = std::chrono::steady_clock::now();
  std::vector<http::Exchange::Resume> waiting_;  // for the next look

  std::mutex mutex_;
  std::condition_variable ended_;
  bool end_ = false;
  std::unique_ptr<Follower> follower_;
  std::thread looking_;
};

}  // namespace sd::monitor
