// What one node shows to programs that watch it: GET /metrics for Prometheus (docs/metrics.md), GET /healthz for load
// balancers and the like: 200 if the node serves, else 503 and why not. Whoever reaches the port may read it.
#pragma once
#include <memory>
#include <optional>

#include "core/services/monitor/node_metrics.hpp"
#include "runtime/node/inspector.hpp"
#include "runtime/os/request_meter.hpp"
#include "runtime/services/monitor/http_service.hpp"

namespace sd::monitor {

class NodeServer final : public HttpService {
 public:
  ~NodeServer() override { stop(); }
  // Before serve(). Null: the service is off.
  std::shared_ptr<const runtime::RequestMeter> s3, nfs;

  void serve(const runtime::Inspector& node) {
    node_ = node;
    start();
  }

 private:
  void handle(http::Exchange& exchange) override;
  // Nothing if the node's loop stands still.
  std::optional<NodeMetrics> ask(http::Exchange& exchange);

  std::optional<runtime::Inspector> node_;
};

ProcessMetrics own_process();

}  // namespace sd::monitor
