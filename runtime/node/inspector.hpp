// How other threads of this process see its node.
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "core/base/tenure.hpp"
#include "core/node/metrics.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::runtime {

// Whom the node believes now.
struct Trust {
  std::shared_ptr<const secure::Keys> keys{};  // null: it has none
  bool takes_plain = true;                     // from other nodes and operators
  bool secure = false;                         // the cluster is: no port takes anything in plain
};

// Copies ask the same node, and may outlive it.
class Inspector {
 public:
  using Answer = std::function<void(NodeMetrics)>;

  // `post` hands a question to the loop's thread.
  explicit Inspector(std::function<void(Answer)> post) : gate_(std::make_shared<Gate>()) {
    gate_->post = std::move(post);
  }

  // `answer` is called soon, by the loop's thread; or never, if the loop ends before.
  void ask(Answer answer) const {
    const std::lock_guard lock(gate_->mutex);
    if (gate_->post) gate_->post(std::move(answer));
  }
  Trust trust() const {
    const std::lock_guard lock(gate_->mutex);
    return gate_->trust;
  }
  // Reads the lease first, so a new lease never comes with an old time of removal.
  Tenure tenure() const { return {gate_->lease_until, gate_->removed_at}; }
  // For the loop.
  void set_tenure(Tenure tenure) const {
    gate_->removed_at = tenure.removed_at;
    gate_->lease_until = tenure.lease_until;
  }
  void set_trust(Trust trust) const {
    const std::lock_guard lock(gate_->mutex);
    gate_->trust = std::move(trust);
  }
  // The S3 gateway's certificate, so that the node can warn before it expires. Null: there is none.
  std::shared_ptr<const secure::Keys> http_certificate() const {
    const std::lock_guard lock(gate_->mutex);
    return gate_->http_certificate;
  }
  void set_http_certificate(std::shared_ptr<const secure::Keys> keys) const {
    const std::lock_guard lock(gate_->mutex);
    gate_->http_certificate = std::move(keys);
  }
  // Nobody is asked from now on.
  void close() const {
    const std::lock_guard lock(gate_->mutex);
    gate_->post = nullptr;
  }

 private:
  struct Gate {
    std::mutex mutex;
    std::function<void(Answer)> post;
    Trust trust;
    std::atomic<Time> lease_until = 0, removed_at = 0;
    std::shared_ptr<const secure::Keys> http_certificate;
  };
  std::shared_ptr<Gate> gate_;
};

}  // namespace sd::runtime
