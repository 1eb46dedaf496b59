// Follows a cluster through any of its nodes, as a client of theirs that only asks. Blocks: for a thread of its own.
#pragma once
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/services/monitor/cluster_story.hpp"
#include "runtime/client/cluster_client.hpp"
#include "runtime/client/node_survey.hpp"
#include "runtime/secure/key_watch.hpp"

namespace sd::monitor {

class Follower {
 public:
  // `first`: nodes to ask until others are known. `keys`: with which to prove that one may ask; may be empty.
  Follower(std::vector<Endpoint> first, secure::KeyPaths keys, secure::KeyWatch::Warn warn)
      : first_(std::move(first)), keys_("monitor", std::move(keys), nullptr, std::move(warn)) {}

  // Asks all nodes that are up. Takes some seconds at most, however many do not answer.
  Look look();
  // From another thread: nobody is asked any more, and `look` returns soon.
  void end() { ended_ = true; }

 private:
  using Connections = std::map<std::string, runtime::ClusterClient>;  // by address

  template <typename Report>
  std::optional<Report> ask(const std::string& address, const client::SdRequest& request);
  // Empty if a page cannot be read.
  template <typename Page>
  std::vector<Page> ask_pages(const std::string& address, const auto& request);
  // Lends the client of that node to `use`, which returns a ClusterResult<T>.
  template <typename T>
  std::optional<T> with_node(const std::string& address, const auto& use);
  bool ask_any(Look& look, std::string& asked);
  void ask_for_disks(Look& look, const std::string& asked);
  void ask_for_space(const Look& look, const std::string& asked);
  void ask_for_protection(Look& look, const std::string& asked);
  void check_certificates(Look& look);

  std::atomic<bool> ended_ = false;
  const std::vector<Endpoint> first_;
  secure::KeyWatch keys_;
  std::vector<std::string> known_;  // nodes that were up at the last look
  std::string problem_;             // why the last one that was asked did not answer
  std::mutex mutex_;                // of all below
  Connections idle_;
  // What takes long to count is asked for now and then.
  unsigned looks_ = 0;
  std::vector<client::VdiEntry> disks_;
  client::SpaceAccount space_;
  runtime::SurveyPace survey_pace_;
  std::map<std::uint32_t, Redundancy> weak_;
};

}  // namespace sd::monitor
