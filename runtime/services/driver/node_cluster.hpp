// Cluster, over the client port of this process's node.
#pragma once
#include <list>

#include "runtime/client/cluster_client.hpp"
#include "runtime/services/driver/cluster_space.hpp"
#include "runtime/services/env/environment.hpp"

namespace sd::services {

class NodeCluster final : public Cluster {
 public:
  NodeCluster(Environment& env, const Endpoint& client_port, SpaceSurvey::Keys keys)
      : env_(env), port_(client_port), survey_{std::move(keys)} {}

  Result<Level> level(Fiber& fiber) override;
  Result<bool> has_vdi(Fiber& fiber, const std::string& name) override;
  Result<std::vector<std::string>> list_vdis(Fiber& fiber, const std::string& prefix) override;
  Result<void> create_vdi(Fiber& fiber, const std::string& name, std::uint64_t size, const std::string& like) override;
  Result<void> snapshot_vdi(Fiber& fiber, const std::string& name, const std::string& tag) override;
  Result<std::string> read(Fiber& fiber, const std::string& name, std::uint64_t offset, std::uint32_t size) override;
  Result<void> write(Fiber& fiber, const std::string& name, std::uint64_t offset, const std::string& bytes) override;
  Result<std::vector<Space>> space(Fiber& fiber, const std::vector<std::string>& vdis) override;
  Result<void> create_vdi_in(Fiber& fiber, const std::string& name, std::uint64_t size,
                             const Storage& storage) override;
  Result<void> delete_vdi(Fiber& fiber, const std::string& name) override;
  Result<std::vector<std::string>> pools(Fiber& fiber) override;
  Result<Allowance> allowance(Fiber& fiber, const std::string& vdi) override;
  Result<void> charge(Fiber& fiber, const std::string& vdi, std::uint64_t bytes, bool force) override;

 private:
  struct Line {  // a blocking client and its thread
    runtime::ClusterClient client;
    std::shared_ptr<Worker> worker;
    bool busy = false;
  };
  void on_free_line(Fiber& fiber, const std::function<void(runtime::ClusterClient&)>& job);
  void survey_space(Fiber& fiber);
  static Failure failure_of(const runtime::ClusterError& error);

  // Runs job(client) on another thread.
  template <typename T>
  Result<T> ask(Fiber& fiber, const std::function<runtime::ClusterResult<T>(runtime::ClusterClient&)>& job) {
    std::optional<runtime::ClusterResult<T>> result;
    on_free_line(fiber, [&](runtime::ClusterClient& node) { result.emplace(job(node)); });
    if (!*result) return std::unexpected(failure_of(result->error()));
    return std::move(**result);
  }
  Result<void> command(Fiber& fiber, const client::SdRequest& request, std::string_view data = {});
  Result<client::VdiEntry> find_vdi(Fiber& fiber, const std::string& name);
  Result<client::VdiDetailsEntry> details_of(Fiber& fiber, const std::string& name);
  Result<client::PoolReport> pool_report(Fiber& fiber);

  // For requests that may run twice: the node may have closed an idle connection.
  static constexpr runtime::RetryPolicy reconnect{.timeout_ms = 1000, .max_attempts = 2};

  Environment& env_;
  const Endpoint port_;
  std::list<Line> lines_;
  Signal line_freed_;
  SpaceSurvey survey_;
};

}  // namespace sd::services
