// Real replicas on stores in memory, for tests that play the owner of one object.
#pragma once
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>

#include "core/member/replica.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd::members_test {

using peer::ObjectReply;
using peer::ObjectRequest;
using testing::StoreBench;
inline constexpr std::uint32_t block = limits::block_size;
inline const Oid oid = Oid::data(1, 3);
inline constexpr NodeId owner = 99;

// Members 1, 2, ... of a cluster whose messages arrive at once.
class Members {
 public:
  explicit Members(std::size_t count, std::uint8_t policy = 0, std::uint64_t journal_bytes = 1u << 20,
                   std::uint32_t max_all_pending = StoreOptions{}.max_all_pending) {
    cluster::Vdi vdi;
    vdi.vid = 1;
    vdi.size = limits::object_size * 8;
    vdi.created_index = 1;
    vdi.policy = policy;
    vdi.owner = owner;
    vdi.owner_index = 5;
    state_.vdis.emplace(1, vdi);
    state_.applied = 9;
    state_.epochs.push_back({1, 5, {}});
    for (NodeId id = 1; id <= count; ++id) {
      StoreOptions options;
      options.journal_bytes = journal_bytes;
      options.max_all_pending = max_all_pending;
      auto member = std::make_unique<Member>(options);
      member->disks = std::make_unique<Disks>(*member->bench.store, member->bench.pool);
      member->replica = std::make_unique<Replica>(id, member->bench.pool, *member->disks, state_, placement_);
      members_.emplace(id, std::move(member));
    }
  }
  // What one member was sent it may still hold, out of the other's pool.
  ~Members() {
    said_.clear();
    for (auto& [id, member] : members_) {
      member->replica.reset();
      member->fx = {};
      member->bench.crash(false);
      member->bench.store.reset();
    }
  }
  StoreBench& at(NodeId id) { return members_.at(id)->bench; }
  Disks& disks(NodeId id) { return *members_.at(id)->disks; }
  void rot(NodeId id, std::uint32_t at_block) {
    (*at(id).disk.contents({FileKind::object, 0, oid.value}))[at_block * block + 5] ^= std::byte{1};
  }

  // Told of each request before it arrives.
  std::function<void(NodeId to, const ObjectRequest&)> on_request = [](NodeId, const ObjectRequest&) {};

  // May change each answer of a member to another.
  std::function<void(NodeId from, ObjectReply&)> on_answer = [](NodeId, ObjectReply&) {};
  // Before each answer of a member to another, all earlier ones of this one arrive once more.
  NodeId echoing = 0;
  NodeId stops_with_reply = 0;  // it writes nothing more once it has a reply
  NodeId asking = owner;        // who sends the test's requests

  void deliver(NodeId from, NodeId to, ObjectReply reply) {
    members_.at(to)->replica->on_reply(now_, from, std::move(reply), members_.at(to)->fx);
  }

  std::size_t unreadable(NodeId id) const { return members_.at(id)->replica->unreadable(); }
  void set_rate(std::uint64_t rate) { state_.recovery_rates = {rate, rate}; }
  void keep_free(NodeId id, std::uint64_t bytes) { members_.at(id)->replica->keep_free(bytes); }
  void set_level(Level level) { state_.level = level; }
  void admit_owner() { state_.members[owner].up = true; }  // from ranges_level on, its requests need that
  void set_size(std::uint64_t size) { state_.vdis.at(1).size = size; }
  void set_copies(std::uint8_t copies) { state_.vdis.at(1).copies = copies; }
  void begin_generation() { ++state_.vdis.at(1).owner_index; }
  // Puts all members on the ring, each with a copy of the object. Their order there.
  ActingSet place(Incarnation incarnation = 1) {
    for (const auto& [id, member] : members_)
      state_.epochs.back().members.push_back({id, incarnation, static_cast<std::uint32_t>(id), 8, true});
    state_.vdis.at(1).copies = static_cast<std::uint8_t>(members_.size());
    placement_.follow(state_);
    return placement_.of(cluster::default_pool).acting(oid, members_.size());
  }
  Time now() const { return now_; }

  // Its answer is not waited for, and not looked at.
  void send(NodeId id, ObjectRequest request) {
    request.vid = 1;
    request.generation = 5;
    request.oid = oid;
    members_.at(id)->replica->on_request(now_, asking, std::move(request), true, members_.at(id)->fx);
  }
  // Waits for the reply for at most `max_ticks` ticks of half a second.
  ObjectReply ask(NodeId id, ObjectRequest request, int max_ticks = 20) {
    request.id = 7;
    send(id, std::move(request));
    std::optional<ObjectReply> answer;
    for (int ticks = 0; !answer && ticks < max_ticks;) {
      bool moved = false;
      for (auto& [self, member] : members_) moved = settle(self, *member, answer) || moved;
      if (moved) continue;
      ++ticks;  // what is asked again is asked after a pause
      now_ += milliseconds(500);
      for (auto& [self, member] : members_) member->replica->tick(now_, member->fx);
    }
    EXPECT_TRUE(answer);
    return answer.value_or(ObjectReply{});
  }

 private:
  struct Member {
    explicit Member(StoreOptions options) : bench(options) {}
    StoreBench bench;
    std::unique_ptr<Disks> disks;
    std::unique_ptr<Replica> replica;
    ReplicaEffects fx;
  };
  struct Said {
    NodeId from, to;
    ObjectReply reply;
  };
  bool settle(NodeId self, Member& member, std::optional<ObjectReply>& answer) {
    bool moved = false;
    member.replica->on_store(now_, member.fx);
    if (self == stops_with_reply && !member.fx.replies.empty()) {
      answer = std::move(member.fx.replies.front().second);
      return true;
    }
    member.bench.store->flush_batch(now_, member.fx.store);
    for (auto& op : std::exchange(member.fx.store.disk, {})) {
      member.bench.disk.submit(std::move(op));
      moved = true;
    }
    if (member.bench.disk.in_flight() > 0) {
      member.bench.store->on_disk(now_, member.bench.disk.complete_any(), member.fx.store);
      moved = true;
    }
    for (auto& [to, request] : std::exchange(member.fx.requests, {})) {
      on_request(to, request);
      if (to == owner) continue;  // who is told of a lost copy
      members_.at(to)->replica->on_request(now_, self, std::move(request), true, members_.at(to)->fx);
      moved = true;
    }
    for (auto& [to, reply] : std::exchange(member.fx.replies, {})) {
      moved = true;
      if (to == asking) {
        if (reply.id != 0) answer = std::move(reply);
        continue;
      }
      on_answer(self, reply);
      for (const Said& said : said_) deliver(said.from, said.to, said.reply);
      if (self == echoing) said_.push_back({self, to, reply});
      deliver(self, to, std::move(reply));
    }
    return moved || !member.fx.store.done.empty();
  }

  cluster::State state_;
  cluster::Placement placement_;
  std::map<NodeId, std::unique_ptr<Member>> members_;
  std::vector<Said> said_;
  Time now_ = seconds(1);
};

inline constexpr Version v1{5ull << Version::round_bits, 1}, v2{5ull << Version::round_bits, 2};

}  // namespace sd::members_test
