#include "apps/dog/client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "apps/node_client/connect.hpp"
#include "core/client/cluster_view.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::dog {

namespace {

using client::SdError;

int exit_code_for(SdError error) {
  switch (error) {
    case SdError::vdi_exist:
    case SdError::oid_exist: return exit_code::exists;
    case SdError::no_space:
    case SdError::full_vdi: return exit_code::full;
    case SdError::no_vdi:
    case SdError::no_obj:
    case SdError::no_tag:
    case SdError::no_base_vdi:
    case SdError::not_found: return exit_code::missing;
    case SdError::wait_for_format: return exit_code::unformatted;
    case SdError::vdi_locked: return exit_code::in_use;
    case SdError::network_error:
    case SdError::ver_mismatch:
    case SdError::system_error: return exit_code::system;
    default: return exit_code::failed;
  }
}

constexpr int connect_timeout_ms = 5000;

// Whether it may leave something changed. Of those that only ask nothing can take effect late.
bool changes(const client::SdRequest& request) {
  using namespace client;
  return !request
              .is<ClusterStatus, VdiList, VdiRead, NodeDetail, ClusterCheck, NodeRecovery, client::DiskUsers, VdiCheck,
                  VdiMap, VdiSources, VdiTree, VdiTrack, VdiAttributes, StoredObjects, DiskTraffic, DiskCacheHits,
                  GetLogLevel, NodeDisks, EntryCheck, EntryTrack, DiskUserKeys, VdiHolders, DegradedVdis>();
}

std::vector<runtime::HostPort> endpoints_of(const Options& options) {
  std::vector<runtime::HostPort> endpoints;
  std::string_view rest = options.addresses;
  while (true) {
    const std::size_t comma = rest.find(',');
    const auto one = runtime::split_address(rest.substr(0, comma), options.port);
    if (!one) throw CommandError(exit_code::usage, fmt::format("{} ({})", one.error(), options.address_origin));
    endpoints.push_back(*one);
    if (comma == rest.npos) return endpoints;
    rest.remove_prefix(comma + 1);
  }
}

}  // namespace

std::string Client::where() const { return endpoints_[at_].host + ":" + std::to_string(endpoints_[at_].port); }

void Client::try_another() {
  connection_.reset();
  if (!endpoints_.empty()) at_ = (at_ + 1) % endpoints_.size();
}

std::shared_ptr<const secure::Keys> keys_of(const Options& options) {
  const secure::KeyPaths paths{options.cluster_key, options.certificates};
  if (paths.empty()) return nullptr;
  auto loaded = secure::Keys::load(paths);
  if (!loaded) throw CommandError(exit_code::system, loaded.error());
  return std::move(*loaded);
}

void Client::connect() {
  using Kind = node_client::ConnectError::Kind;
  if (endpoints_.empty()) {
    endpoints_ = endpoints_of(options_);
    from_options_ = true;
  }
  const auto keys = keys_of(options_);
  std::string problems;
  bool refused = false;
  for (std::size_t tries = 0; tries < endpoints_.size(); ++tries) {
    const int timeout_ms = timeout_s() * 1000;
    auto opened =
        node_client::connect_to_node(endpoints_[at_], std::min(connect_timeout_ms, timeout_ms), timeout_ms, keys);
    if (opened) {
      connection_ = std::move(*opened);
      return;
    }
    const auto& [kind, message] = opened.error();
    // The next address would be a node of the same release, or of another cluster.
    if (kind == Kind::incompatible) throw IncompatibleRelease(exit_code::system, message + origin_note());
    refused = refused || kind == Kind::refused;
    problems += (problems.empty() ? "" : "; ") + message;
    try_another();
  }
  problems += origin_note();
  if (refused) throw ConnectionRefused(exit_code::system, problems);
  throw Unreachable(exit_code::system, problems);
}

std::string Client::origin_note() const {
  return from_options_ ? fmt::format("\n({}; select other nodes with -a A,B,C)", options_.address_origin) : "";
}

client::ResponseResult Client::call_once(const client::SdRequest& request, std::string_view data) {
  if (!connection_) connect();
  const auto begin = std::chrono::steady_clock::now();
  auto result = connection_->call(request, data);
  if (options_.verbose) {
    const std::chrono::duration<double, std::milli> taken = std::chrono::steady_clock::now() - begin;
    fmt::print(stderr, "request to {}: {:.2f} ms\n", where(), taken.count());
  }
  if (result) return std::move(*result);
  const auto& [message, error] = result.error();
  if (!error) {
    try_another();
    throw Unreachable(exit_code::system,
                      message + (changes(request) ? ". The request may still take effect; check before you retry"
                                                  : "; try another node: dog -a HOST:PORT ..."));
  }
  if (*error == SdError::again) throw Again(exit_code::not_now, message);
  if (*error == SdError::eio) throw IoError(exit_code_for(*error), message);
  if (*error == SdError::no_support) throw NotSupported(exit_code_for(*error), message);
  throw CommandError(exit_code_for(*error), message);
}

client::ResponseResult Client::call(const client::SdRequest& request, std::string_view data) {
  return call_once(request, data);
}

client::ResponseResult Client::call_until_done(const client::SdRequest& request, std::string_view data) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(timeout_s());
  const bool was_connected = connection_.has_value();
  while (true) {
    try {
      return call_once(request, data);
    } catch (const Unreachable&) {
      // A sheep that was never there is a wrong address, and waiting does not help.
      if (!was_connected || std::chrono::steady_clock::now() >= end) throw;
    } catch (const Again&) {
      if (std::chrono::steady_clock::now() >= end) throw;
      if (endpoints_.size() > 1) try_another();
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

client::ClusterReport cluster_report(Client& client) {
  auto report = client.report<client::ClusterReport>(client::ClusterStatus{});
  client::sort_by_address(report.nodes);
  return report;
}

std::size_t zones_up(const client::ClusterReport& report) {
  std::set<std::uint32_t> zones;
  for (const client::NodeEntry& node : report.nodes)
    if (node.up && node.vnodes > 0) zones.insert(node.zone);
  return zones.size();
}

std::string Client::bytes(client::ResponseResult result) {
  if (auto* data = std::get_if<client::Data>(&result)) return std::move(data->bytes);
  throw invalid_reply();
}

CommandError Client::invalid_reply() const {
  return CommandError(exit_code::system, "invalid reply from " + where() + "; check that it runs a compatible release");
}

}  // namespace sd::dog
