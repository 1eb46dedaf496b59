// For tests of peering: an owner that reads one object of a VDI on a few nodes. The test replies for the replicas.
#pragma once
#include <gtest/gtest.h>

#include <set>

#include "core/cluster/some_members.hpp"
#include "core/replication/object_log.hpp"

namespace sd::replication::peering_bench_test {

class PeeringBench final : private OpOwner {
 public:
  using Requests = std::vector<std::pair<NodeId, peer::ObjectRequest>>;

  explicit PeeringBench(Redundancy redundancy, Level level = disasters_level,
                        const std::vector<cluster::CommandBody>& before_read = {}, NodeId members = 3)
      : state_(cluster::testing::some_members(members)) {
    apply(cluster::Format{1, static_cast<std::uint8_t>(redundancy.size()), true, 0});
    state_.level = level;
    apply(cluster::CreateVdi{.name = "a", .size = limits::object_size, .policy = redundancy.policy()});
    const Vid vid = state_.find("a")->vid;
    apply(cluster::TakeOwnership{vid, 1, 1, 0});
    for (const cluster::CommandBody& command : before_read) apply(command);
    generation_ = state_.applied;
    context_.reset(new Context{1, vid, pool_, state_, placement_, Limits{}, *this});
    context_->requests = &requests_;
    context_->notices = &notices_;
    context_->generation = generation();
    context_->serving = true;
    context_->data_redundancy = redundancy;
    if (redundancy.coded()) context_->code.emplace(ec::policy_of(redundancy));
    log_.emplace(*context_);
    Op read;
    read.kind = Op::Kind::read;
    read.length = limits::block_size;
    log_->enqueue(log_->get(Oid::data(vid, 0)), context_->ops.insert(std::move(read)));
  }

  [[nodiscard]] std::uint64_t generation() const { return generation_; }
  [[nodiscard]] peer::ObjectReply copy_at(std::uint64_t sequence) const {
    peer::ObjectReply reply;
    reply.version = {Version::generation_of(generation(), 0), sequence};
    reply.generation = generation();
    reply.exists = true;
    return reply;
  }
  [[nodiscard]] Context& context() { return *context_; }
  // Those that have no reply yet.
  [[nodiscard]] const Requests& requests() const { return requests_; }
  void mark_clean() { apply(cluster::MarkClean{state_.epochs.back().epoch}); }
  void require_spare_replica() { context_->spare_replicas = 1; }
  // Returns the operation.
  std::uint64_t recall(Origin origin) {
    Op op;
    op.kind = Op::Kind::recall;
    op.origin = origin;
    op.exactly_once = true;
    const std::uint64_t id = context_->ops.insert(std::move(op));
    log_->enqueue(log_->get(Oid::data(context_->vid, 0)), id);
    return id;
  }
  [[nodiscard]] bool is_finished(std::uint64_t op) const { return finished_.contains(op); }
  void reply(const Requests::value_type& to, peer::ObjectReply reply) {
    log_->on_reply(to.second.id, *context_->ops.find(to.second.id), to.first, std::move(reply));
  }
  void reply_to_all(const std::function<peer::ObjectReply(NodeId)>& reply_of) {
    for (const auto& request : std::exchange(requests_, {})) reply(request, reply_of(request.first));
  }

 private:
  void finish(std::uint64_t op, Status /*status*/, Payload&& /*data*/) override { finished_.insert(op); }
  void restored(Oid /*oid*/) override {}
  void apply(cluster::CommandBody body) {
    state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)});
    placement_.follow(state_);
  }

  BufferPool pool_;
  cluster::State state_;
  cluster::Placement placement_;
  std::uint64_t generation_ = 0;
  Requests requests_;
  std::set<std::uint64_t> finished_;
  std::vector<std::string> notices_;
  std::unique_ptr<Context> context_;
  std::optional<ObjectLog> log_;
};

}  // namespace sd::replication::peering_bench_test
