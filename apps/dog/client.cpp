#include "apps/dog/client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "apps/dog/node/node_names.hpp"
#include "core/admin/cluster_view.hpp"
#include "core/admin/named_disks.hpp"
#include "core/api/internal_vdis.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::dog {

namespace {

constexpr int connect_timeout_ms = 5000;

// Whether it may leave something changed. Of those that only ask nothing can take effect late.
bool changes(const client::SdRequest& request) {
  using namespace client;
  return !only_asks(request) &&
         !request
              .is<ClusterStatus, VdiList, VdiRead, NodeDetail, ClusterCheck, NodeRecovery, client::DiskUsers, VdiCheck,
                  VdiMap, VdiSources, VdiTree, VdiTrack, VdiAttributes, StoredObjects, DiskTraffic, DiskCacheHits,
                  GetLogLevel, NodeDisks, NodeDrives, EntryCheck, EntryTrack, DiskUserKeys, VdiHolders, DegradedVdis>();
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

std::shared_ptr<const secure::Keys> keys_of(const Options& options) {
  const secure::KeyPaths paths{options.cluster_key, options.certificates};
  if (paths.empty()) return nullptr;
  auto loaded = secure::Keys::load(paths);
  if (!loaded) throw CommandError(exit_code::system, loaded.error());
  return std::move(*loaded);
}

runtime::ClusterClient& Client::cluster() const {
  if (cluster_) return *cluster_;
  runtime::ClusterClientOptions settings;
  settings.nodes = node_ ? std::vector{*node_} : endpoints_of(options_);
  settings.reply_timeout_ms = timeout_s() * 1000;
  settings.connect_timeout_ms = std::min(connect_timeout_ms, settings.reply_timeout_ms);
  settings.keys = keys_of(options_);
  if (options_.verbose)
    settings.on_attempt = [](const std::string& node, std::chrono::duration<double, std::milli> elapsed) {
      fmt::print(stderr, "request to {}: {:.2f} ms\n", node, elapsed.count());
    };
  return cluster_.emplace(std::move(settings));
}

const NodeNames& Client::names() {
  Options briefly = options_;
  briefly.timeout_s = 1;
  if (!names_) names_ = std::make_shared<NodeNames>(briefly, *this);
  return *names_;
}

std::string Client::origin_note() const {
  return node_ ? "" : fmt::format("\n({}; select other nodes with -a A,B,C)", options_.address_origin);
}

client::ResponseResult Client::send(const client::SdRequest& request, std::string_view data, bool retry) {
  using Kind = runtime::ClusterError::Kind;
  auto reply = cluster().call(request, data, {.timeout_ms = retry ? timeout_s() * 1000 : 0});
  if (reply) {
    options_.spare_watch->on_done(request);
    return std::move(*reply);
  }
  const runtime::ClusterError& error = reply.error();
  if (error.code) throw_rejection(*error.code, error.message);
  if (error.kind == Kind::no_reply)
    throw Unreachable(exit_code::system,
                      error.message + (changes(request) ? ". The request may still take effect; check before you retry"
                                                        : "; try another node: dog -a HOST:PORT ..."));
  const std::string message = error.message + origin_note();
  if (error.kind == Kind::incompatible) throw IncompatibleRelease(exit_code::system, message);
  if (error.kind == Kind::connection_refused) throw ConnectionRefused(exit_code::system, message);
  throw Unreachable(exit_code::system, message);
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

client::VdiListing list_vdis(Client& client, const std::string& name, bool hidden) {
  auto all = client::list_with_status(name, [&]<typename Page>(const Page&, const auto& request) {
    try {
      return name.empty() ? client.pages<Page>(request) : client.pages_until_done<Page>(request);
    } catch (const NotSupported&) {
      return std::vector<Page>();
    }
  });
  all.vdis = runtime::join_pages({client::VdiPage{std::move(all.vdis)}});
  if (!hidden) std::erase_if(all.vdis, [](const auto& vdi) { return client::is_hidden_name(vdi.name); });
  if (name.empty() || !all.vdis.empty()) return all;
  throw CommandError(exit_code::missing, fmt::format("VDI '{}' not found; see `dog vdi list`", name));
}

client::VdiDetailsEntry details_of(Client& client, const std::string& name) try {
  find_vdi(client, name);
  const auto page = client.report_until_done<client::VdiDetailsPage>(client::VdiDetails{name});
  return page.entries.empty() ? client::VdiDetailsEntry{} : page.entries.front();
} catch (const NotSupported&) {
  return {.pool = std::string(cluster::default_pool_name)};
}

CommandError Client::invalid_reply() const {
  return CommandError(exit_code::system, cluster().invalid_reply().message);
}

}  // namespace sd::dog
