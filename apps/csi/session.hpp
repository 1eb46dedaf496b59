// The connection to the cluster for one call. Failures throw a Refusal.
#pragma once
#include <atomic>
#include <optional>

#include "apps/csi/protocol/refusal.hpp"
#include "runtime/client/cluster_client.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::csi {

struct ClusterAccess {
  std::vector<runtime::HostPort> nodes;
  secure::KeyPaths keys;  // read for each call, so a changed Secret takes effect
  int timeout_s = 0;
  mutable std::atomic<std::size_t> first = 0;  // the node that replied last
};

// Requests are retried, so each must be one that may be executed twice.
class Session {
 public:
  // Finds a node that has applied all earlier changes. One that is cut off would report existing volumes as missing.
  explicit Session(const ClusterAccess& access);

  // False if it fails with one of the `accepted` errors.
  bool call(const client::SdRequest& request, std::initializer_list<client::SdError> accepted = {});
  std::string data(const client::SdRequest& request);
  template <typename Report>
  Report report(const client::SdRequest& request) {
    return value_of(client_.report<Report>(request, on_this_node));
  }
  template <typename Page>
  std::vector<Page> pages(const auto& request) {
    return value_of(client_.pages<Page>(request, on_this_node));
  }

  std::optional<client::VdiEntry> find(const std::string& name);  // a VDI or snapshot, with its status
  client::VdiEntry volume(const std::string& id);                 // which must exist
  client::VdiEntry snapshot(const std::string& id);               // likewise
  std::vector<client::RegistrationEntry> registrations(const std::string& volume);

  // Returns once the owner of a snapshot's or clone's source has made the cut, so that no later write can reach it.
  void await_cut(const std::string& name);

  // Another connection, with short timeouts. Any thread may call this.
  runtime::ClusterClient client_of(const client::NodeEntry& node) const;

 private:
  static constexpr runtime::RetryPolicy on_this_node{};  // for lookups, which another node could answer from old state

  [[noreturn]] static void fail(const runtime::ClusterError& error);
  template <typename T>
  static T value_of(runtime::ClusterResult<T>&& result) {
    if (!result) fail(result.error());
    return std::move(*result);
  }

  std::shared_ptr<const secure::Keys> keys_;
  runtime::ClusterClient client_;
  runtime::RetryPolicy retry_;
};

}  // namespace sd::csi
