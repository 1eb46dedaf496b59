// An owner applies a forwarded change only if a request for it was still valid when it arrived. A request is outdated
// if it was sent to an earlier owner or under an earlier lock, or if its node has been removed: its client may be gone,
// and others may have written since. And a gateway forwards no read or write that it knows to be beyond the end of its
// VDI.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class ForwardingChecker final : public Observer {
 public:
  explicit ForwardingChecker(Context& context) : context_(context) {}

 private:
  static bool is_outdated(const cluster::State& state, NodeId from, const peer::GatewayRequest& request) {
    const cluster::Vdi* vdi = state.disk(request.vid, request.created_index);
    // An owner that lags behind the sender judges the request later.
    if (!vdi || std::max({request.owner_index, request.first_index, request.lock_index}) > state.applied) return false;
    return request.owner_index < vdi->owner_since || request.lock_index < vdi->lock.index || !state.is_up(from);
  }

  void on_delivered(const Host& to, const Packet& packet) override {
    const auto* request = std::get_if<peer::GatewayRequest>(&packet.message);
    if (request && !is_outdated(to.state, packet.from, *request)) valid_[to.id].insert({packet.from, request->origin});
  }

  void on_sent(const Host& from, const Packet& packet) override {
    if (const auto* asked = std::get_if<peer::GatewayRequest>(&packet.message);
        asked && asked->of_client && asked->op <= peer::GatewayRequest::Op::zero) {
      const cluster::Vdi* vdi = from.state.disk(asked->vid, asked->created_index);
      if (vdi && asked->offset + asked->length > vdi->size)
        context_.fail("a request beyond the end is forwarded: " + describe(packet));
    }
    const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
    if (request && is_change(*request) && request->origin != Origin{} && request->origin.gateway != from.id &&
        !valid_[from.id].contains(request->origin))
      context_.fail("an owner applies an outdated request: " + describe(packet));
  }

  void on_stopped(const Host& at, bool) override { valid_.erase(at.id); }

  Context& context_;
  std::map<NodeId, std::set<Origin>> valid_;  // by owner
};

}  // namespace sd::sim::io_path
