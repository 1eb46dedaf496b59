// One RPC connection, of a client or of a node that relays for one: admits its calls within bounds, and runs each in a
// fiber.
#pragma once
#include <boost/asio/steady_timer.hpp>

#include "runtime/services/nfs/call_meter.hpp"
#include "runtime/services/nfs/discovery.hpp"
#include "runtime/services/nfs/router.hpp"
#include "runtime/services/nfs/upstream.hpp"

namespace sd::nfs {

class Session final : public Peer {
 public:
  struct Shared {  // by all sessions
    services::ServiceThread& thread;
    Router& router;
    Discovery& discovery;
    runtime::RequestMeter& meter;
    std::size_t calls = 0, upstreams = 0;
    std::size_t bytes = 0;  // of calls in flight and queued replies
    bool is_overloaded() const;
  };
  Session(Shared& shared, services::Connection& connection, const Endpoint& from);

  // Returns when the connection and all its fibers have ended.
  void run(const services::Yield& yield);

  const Endpoint& client() const override { return client_; }
  bool relayed() const override { return connection_.relayed(); }
  bool is_open() const override { return connection_.stream.is_open(); }
  Time connected_at() const override { return connection_.connected_at; }
  bool connect(Fiber& fiber, services::CatalogId catalog, const services::Holder& holder) override;
  std::optional<Slice> forward(Fiber& fiber, const services::Holder& holder, const Message& message) override;

 private:
  struct Lane {  // the calls for one catalog
    std::size_t in_flight = 0;
    Time progress_at = 0;  // when the last one was admitted; 0: never
  };
  bool take(const Slice& record, const services::Yield& yield);
  bool is_permitted();
  bool wait_for_slot(const Lane& lane, const services::Yield& yield);
  void start_call(Message message, std::optional<services::CatalogId> catalog, Lane& lane);
  void start(std::move_only_function<void(const services::Yield&)> body);
  void wait_for_a_fiber(const services::Yield& yield);
  void close();

  Shared& shared_;
  services::ServiceThread& thread_;
  services::Connection& connection_;
  Endpoint client_;
  std::string record_secret_;                           // of the RelayRecord, if there was one
  std::optional<services::CatalogId> relayed_catalog_;  // see upstream.hpp
  RecordStream records_;
  std::array<Lane, services::max_catalogs + 1> lanes_{};        // the last is for MOUNT and `/`
  std::map<std::string, std::shared_ptr<Upstream>> upstreams_;  // by secret
  std::size_t fibers_ = 0, calls_ = 0;
  bool announced_ = false;  // to Discovery
  boost::asio::steady_timer fiber_ended_;
};

}  // namespace sd::nfs
