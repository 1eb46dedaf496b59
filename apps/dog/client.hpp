// A command's way to the cluster: a connection to one of several sheep, typed requests, and failures as exceptions that
// carry the exit code.
#pragma once
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "core/client/protocol.hpp"
#include "core/client/report.hpp"
#include "runtime/client/cluster_client.hpp"
#include "runtime/net/address.hpp"

namespace sd::dog {

// Documented in docs/troubleshooting.md and in `dog --help`; they stay what they are.
namespace exit_code {
inline constexpr int ok = 0, failed = 1, system = 2, exists = 3, full = 4, missing = 5, unhealthy = 6, unformatted = 7,
                     not_now = 8, in_use = 9, usage = 64;
}

// Ends a command. Thrown and caught inside apps/dog only.
struct CommandError : std::runtime_error {
  CommandError(int exit, const std::string& message) : std::runtime_error(message), code(exit) {}
  int code;
};

// The cluster cannot read or write that: nobody has good data there any more, or too many nodes are away.
struct IoError : CommandError {
  using CommandError::CommandError;
};

// The sheep is of an older release, and does not know the request.
struct NotSupported : CommandError {
  using CommandError::CommandError;
};

// The node runs a release whose protocol this program cannot speak.
struct IncompatibleRelease : CommandError {
  using CommandError::CommandError;
};

struct Options {
  std::string addresses = "127.0.0.1";    // of sheep, separated by commas: HOST, HOST:PORT, [IPv6]:PORT
  std::uint16_t port = 7000;              // of those that name none
  std::string address_origin;             // for error messages: where `addresses` came from
  std::string output;                     // wide, plain, json, or empty: tables for people
  std::string cluster_key, certificates;  // with which to prove who this is; empty: none
  bool json = false;
  bool verbose = false;
  int timeout_s = 30;
};

// Null: the options name none. Throws CommandError.
std::shared_ptr<const secure::Keys> keys_of(const Options& options);

class Client {
 public:
  explicit Client(const Options& options) : options_(options) {}
  // Of that node alone, which need not be among the options' addresses.
  Client(const Options& options, runtime::HostPort node, int timeout_s)
      : options_(options), node_(std::move(node)), timeout_s_(timeout_s) {}

  // The answer, which is no error; throws CommandError otherwise. Connects at the first call, to the first address that
  // takes the connection.
  client::ResponseResult call(const client::SdRequest& request, std::string_view data = {});
  // As `call`, and asks again (another sheep if need be) while the cluster says "again" or the connection breaks, up to
  // the time-out. For requests that may be repeated.
  client::ResponseResult call_until_done(const client::SdRequest& request, std::string_view data = {});

  // Data answers.
  std::string bytes(client::ResponseResult result);
  template <typename Report>
  Report report(const client::SdRequest& request) {
    return decoded<Report>(call(request));
  }
  template <typename Report>
  Report report_until_done(const client::SdRequest& request) {
    return decoded<Report>(call_until_done(request));
  }
  // All pages of a list.
  template <typename Page>
  std::vector<Page> pages(const auto& request) {
    return runtime::read_pages(request, [this](const auto& next) { return this->report<Page>(next); });
  }
  template <typename Page>
  std::vector<Page> pages_until_done(const auto& request) {
    return runtime::read_pages(request, [this](const auto& next) { return this->report_until_done<Page>(next); });
  }
  std::string where() const { return cluster().where(); }
  CommandError invalid_reply() const;

  struct Unreachable : CommandError {
    using CommandError::CommandError;
  };
  // Nothing listens on the port: the node may still be starting.
  struct ConnectionRefused : Unreachable {
    using Unreachable::Unreachable;
  };

 private:
  template <typename Report>
  Report decoded(const client::ResponseResult& result) {
    auto report = runtime::decode_report<Report>(result);
    if (!report) throw invalid_reply();
    return std::move(*report);
  }
  runtime::ClusterClient& cluster() const;
  client::ResponseResult send(const client::SdRequest& request, std::string_view data,
                              const runtime::RetryPolicy& retry);
  std::string origin_note() const;
  int timeout_s() const { return timeout_s_ > 0 ? timeout_s_ : options_.timeout_s; }

  const Options& options_;
  std::optional<runtime::HostPort> node_;                  // none: the options' addresses
  int timeout_s_ = 0;                                      // 0: the options'
  mutable std::optional<runtime::ClusterClient> cluster_;  // made at first use, when the options have been parsed
};

// Nodes stand in the order of their addresses; of those that had an address one after the other, the one that is up
// comes first.
client::ClusterReport cluster_report(Client& client);
// Those with a node that is up and stores data.
std::size_t zones_up(const client::ClusterReport& report);

// What each node that is up says for itself.
template <typename Report>
struct NodeAnswer {
  client::NodeEntry node;
  std::optional<Report> report;  // none: it does not answer
};
template <typename Report>
std::vector<NodeAnswer<Report>> ask_all_nodes(const Options& options, const client::ClusterReport& cluster,
                                              const client::SdRequest& request) {
  constexpr int patience_s = 3;
  constexpr std::size_t at_once = 64;
  std::vector<NodeAnswer<Report>> answers;
  for (const auto& node : cluster.nodes)
    if (node.up && !node.witness) answers.push_back({node, {}});
  const auto ask = [&](NodeAnswer<Report>& answer) {
    try {
      Client one(options, runtime::split_address(answer.node.address, {}).value(),
                 std::min(options.timeout_s, patience_s));
      answer.report = one.report<Report>(request);
    } catch (const CommandError&) {
    }
  };
  for (std::size_t begin = 0; begin < answers.size(); begin += at_once) {
    std::vector<std::future<void>> asked;
    for (std::size_t i = begin; i < std::min(begin + at_once, answers.size()); ++i)
      asked.push_back(std::async(std::launch::async, ask, std::ref(answers[i])));
    for (auto& each : asked) each.get();
  }
  return answers;
}

}  // namespace sd::dog
