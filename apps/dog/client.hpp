// A command's way to the cluster: a connection to one of several sheep, typed requests, and failures as exceptions that
// carry the exit code.
#pragma once
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "apps/dog/vdi/spare_watch.hpp"
#include "core/api/protocol.hpp"
#include "core/compat/report.hpp"
#include "core/compat/vdi_listing.hpp"
#include "runtime/backup/vdi_client.hpp"
#include "runtime/client/cluster_client.hpp"
#include "runtime/net/address.hpp"

namespace sd::dog {

using Clock = std::chrono::steady_clock;

// All commands share the library's errors, VDI lookups and data transfer.
using namespace backup;

// The node runs a release whose protocol this program cannot speak.
struct IncompatibleRelease : CommandError {
  using CommandError::CommandError;
};

struct Options {
  std::string addresses = "127.0.0.1";    // of sheep, separated by commas: HOST, HOST:PORT, [IPv6]:PORT
  std::uint16_t port = 7000;              // of those that name none
  std::string address_origin;             // for error messages: where `addresses` came from
  bool names_several_nodes = false;       // `addresses` may lead to one node or another
  std::string output;                     // wide, plain, json, or empty: tables for people
  std::string cluster_key, certificates;  // with which to prove who this is; empty: none
  bool json = false;
  bool verbose = false;
  int timeout_s = 30;
  std::shared_ptr<SpareWatch> spare_watch = std::make_shared<SpareWatch>();  // of all clients of the command
};

// Null: the options name none. Throws CommandError.
std::shared_ptr<const secure::Keys> keys_of(const Options& options);

class NodeNames;

class Client final : public VdiClient {
 public:
  explicit Client(const Options& options) : options_(options) {}
  // Of that node alone, which need not be among the options' addresses.
  Client(const Options& options, runtime::HostPort node, int timeout_s)
      : options_(options), node_(std::move(node)), timeout_s_(timeout_s) {}

  std::string where() const { return cluster().where(); }
  CommandError invalid_reply() const override;
  // Fetched at the first call, and kept for the rest of the command.
  const NodeNames& names();

  struct Unreachable : CommandError {
    using CommandError::CommandError;
  };
  // Nothing listens on the port: the node may still be starting.
  struct ConnectionRefused : Unreachable {
    using Unreachable::Unreachable;
  };

 private:
  runtime::ClusterClient& cluster() const;
  client::ResponseResult send(const client::SdRequest& request, std::string_view data, bool retry) override;
  std::string origin_note() const;
  int timeout_s() const { return timeout_s_ > 0 ? timeout_s_ : options_.timeout_s; }

  const Options& options_;
  std::optional<runtime::HostPort> node_;                  // none: the options' addresses
  int timeout_s_ = 0;                                      // 0: the options'
  mutable std::optional<runtime::ClusterClient> cluster_;  // made at first use, when the options have been parsed
  std::shared_ptr<const NodeNames> names_;
};

// Nodes stand in the order of their addresses; of those that had an address one after the other, the one that is up
// comes first.
client::ClusterReport cluster_report(Client& client);
// Those with a node that is up and stores data.
std::size_t zones_up(const client::ClusterReport& report);

// With VdiEntry::status, sorted as by all_vdis. With a name, exactly that VDI; throws if there is none.
client::VdiListing list_vdis(Client& client, const std::string& name = {}, bool hidden = true);
// Cheaper for the node than list_vdis, and allowed with a client's key. Throws if there is no such VDI.
client::VdiDetailsEntry details_of(Client& client, const std::string& name);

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
