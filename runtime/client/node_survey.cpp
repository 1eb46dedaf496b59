#include "runtime/client/node_survey.hpp"

#include <algorithm>
#include <chrono>
#include <future>
#include <optional>
#include <thread>

#include "runtime/client/cluster_client.hpp"
#include "runtime/net/address.hpp"
#include "runtime/os/clock.hpp"

namespace sd::runtime {

namespace {

class ConnectedUsageSource final : public client::UsageSource {
 public:
  ConnectedUsageSource(std::span<const client::NodeEntry> nodes, const SurveyAccess& access)
      : nodes_(nodes), access_(access), connections_(nodes.size()) {}

  std::vector<Reply> ask(std::span<const Question> questions) override {
    constexpr std::size_t max_threads = 64;
    std::vector<Reply> replies(questions.size());
    std::atomic<std::size_t> next = 0;
    const auto work = [&] {
      for (std::size_t i = next++; i < questions.size(); i = next++) replies[i] = ask_one(questions[i]);
    };
    std::vector<std::future<void>> threads;
    while (threads.size() + 1 < std::min(questions.size(), max_threads))
      threads.push_back(std::async(std::launch::async, work));
    work();
    for (auto& thread : threads) thread.get();
    return replies;
  }

  void pause(std::uint32_t ms) override { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }

 private:
  Reply ask_one(const Question& question) {
    if (access_.cancelled && *access_.cancelled) return {};
    std::optional<ClusterClient>& connection = connections_[question.node];
    if (!connection) {
      const auto address = split_address(nodes_[question.node].address, {});
      if (!address) return {};
      connection.emplace(ClusterClientOptions{.nodes = {*address},
                                              .connect_timeout_ms = access_.timeout_ms,
                                              .reply_timeout_ms = access_.timeout_ms,
                                              .keys = access_.keys,
                                              .check_release = false});
    }
    auto result = connection->call(question.request);
    if (auto* data = result ? std::get_if<client::Data>(&*result) : nullptr)
      return {Reply::Kind::data, std::move(*data)};
    connection.reset();
    if (result) return {};
    // To a key that may only observe, an older node denies an unknown request instead of calling it unsupported.
    const auto error = result.error().code;
    const bool refused = error == client::SdError::no_support || error == client::SdError::invalid_parms;
    return {refused ? Reply::Kind::refused : Reply::Kind::silent};
  }

  std::span<const client::NodeEntry> nodes_;
  const SurveyAccess& access_;
  std::vector<std::optional<ClusterClient>> connections_;  // by node
};

}  // namespace

client::UsageSurvey survey_nodes(std::span<const client::NodeEntry> nodes, const client::UsageQuery& query,
                                 const SurveyAccess& access) {
  ConnectedUsageSource source(nodes, access);
  return client::survey_usage(nodes, query, source);
}

bool SurveyPace::is_due() const { return steady_now() >= due_; }
void SurveyPace::begin() { began_ = steady_now(); }
void SurveyPace::end() { due_ = began_ + 20 * (steady_now() - began_); }

}  // namespace sd::runtime
