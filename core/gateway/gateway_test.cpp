// What becomes of forwarded requests when the disk changes its owner, or their client goes.
#include "core/gateway/gateway.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"

namespace sd {
namespace gateway_test {

constexpr NodeId self = 1, other = 2;
constexpr Vid vid = 7;

class GatewayTest : public ::testing::Test {
 protected:
  GatewayTest() {
    for (const NodeId id : {self, other}) {
      cluster::Member member;
      member.id = id;
      member.incarnation = 1;
      member.up = member.placed = true;
      state_.members[id] = member;
    }
    cluster::Vdi& vdi = state_.vdis[vid];
    vdi.vid = vid;
    vdi.size = 64 << 20;
    vdi.copies = 1;
    vdi.created_index = vdi.known_as = 5;
    gateway_.set_serving(now_, true, fx_);
  }

  void owned_by(NodeId node, std::uint64_t since) {
    state_.vdis[vid].owner = node;
    state_.vdis[vid].owner_index = state_.vdis[vid].owner_since = since;
    gateway_.on_state(now_, fx_);
  }
  static IoRequest write_request() {
    IoRequest request;
    request.kind = IoRequest::Kind::zero;
    request.vid = vid;
    request.created_index = 5;
    request.length = 4096;
    return request;
  }
  std::vector<peer::GatewayRequest> sent() {
    std::vector<peer::GatewayRequest> requests;
    for (auto& [to, message] : std::exchange(fx_.messages, {}))
      if (auto* request = std::get_if<peer::GatewayRequest>(&message)) requests.push_back(std::move(*request));
    return requests;
  }
  void pass(Time time) {
    now_ += time;
    gateway_.tick(now_, fx_);
  }

  Time now_ = seconds(1);
  BufferPool pool_;
  cluster::State state_;
  cluster::Placement placement_;
  GatewayEffects fx_;
  Gateway gateway_{self, 1, pool_, state_, placement_};
};

TEST_F(GatewayTest, WhatAClientThatIsGoneAskedForIsNotSentAgain) {
  owned_by(other, 10);
  gateway_.submit(now_, 1, write_request(), fx_);
  gateway_.submit(now_, 2, write_request(), fx_);
  ASSERT_EQ(sent().size(), 2u);
  gateway_.abandon(1, fx_);
  EXPECT_EQ(gateway_.under_way(), 1u);
  pass(seconds(3));
  EXPECT_EQ(sent().size(), 1u) << "of the client that is there";
  owned_by(other, 20);
  EXPECT_EQ(sent().size(), 1u);
}

TEST_F(GatewayTest, WhatWasReadOfASnapshotThatIsDeletedMeanwhileIsNotShown) {
  state_.vdis[vid].frozen = 5;
  state_.vdis[vid].sealed = true;
  owned_by(other, 10);
  IoRequest read = write_request();
  read.kind = IoRequest::Kind::read;
  gateway_.submit(now_, 1, std::move(read), fx_);
  const peer::GatewayRequest request = sent().at(0);
  EXPECT_TRUE(request.of_client) << "the owner may know sooner";
  state_.vdis[vid].hidden = true;
  state_.lookup.add(state_.vdis[vid]);
  gateway_.on_reply(now_, other, peer::GatewayReply{request.id, Status::ok, {pool_.zeros(4096)}}, fx_);
  EXPECT_EQ(fx_.done.at(0).status, Status::not_found);
}

TEST_F(GatewayTest, AReadThatTheOwnerMistookForAChildsIsSentAgain) {
  owned_by(other, 10);
  IoRequest read = write_request();
  read.kind = IoRequest::Kind::read;
  gateway_.submit(now_, 1, std::move(read), fx_);
  const std::uint64_t number = sent().at(0).id;

  // A live clone: the VDI continues in a new entry, and the old one becomes a hidden snapshot.
  cluster::Vdi &frozen = state_.vdis[vid], &successor = state_.vdis[vid + 1] = frozen;
  successor.vid = vid + 1;
  successor.created_index = 20;
  frozen.known_as = frozen.frozen = 20;
  frozen.hidden = frozen.sealed = true;
  state_.lookup.add(frozen);
  state_.lookup.add(successor);
  gateway_.on_reply(now_, other, peer::GatewayReply{number, Status::not_found, {}}, fx_);
  EXPECT_TRUE(fx_.done.empty());
  pass(seconds(1));
  EXPECT_EQ(sent().size(), 1U);
}

TEST_F(GatewayTest, AForwardedRequestBeyondTheEndOfAShrunkVdiFails) {
  owned_by(other, 10);
  expect_only_bug_breaks(SimBug::resend_beyond_end, [&] {
    state_.vdis[vid].size = 64 << 20;
    gateway_.submit(now_, 1, write_request(), fx_);
    state_.vdis[vid].size = 512;
    gateway_.on_reply(now_, other, peer::GatewayReply{sent().at(0).id, Status::stale, {}}, fx_);
    pass(seconds(1));
    const auto done = std::exchange(fx_.done, {});
    return done.size() == 1 && done.front().status == Status::invalid;
  });
}

TEST_F(GatewayTest, AnOwnerRefusesToReplayWhatAShrinkHasCutOff) {
  state_.applied = 30;
  state_.keepers[5] = {.node = other, .since = 25, .replay_due = true, .shrunk_to = 512};
  owned_by(self, 20);
  peer::GatewayRequest request;
  request.op = peer::GatewayRequest::Op::zero;
  request.vid = vid;
  request.created_index = 5;
  request.length = 4096;
  request.owner_index = 20;
  request.keeper = 25;
  request.replays = true;
  expect_only_bug_breaks(SimBug::replay_past_shrink, [&] {
    request.oldest = request.origin = ++request.id;
    gateway_.on_request(now_, other, peer::GatewayRequest(request), fx_);
    return std::ranges::any_of(std::exchange(fx_.messages, {}), [](const auto& each) {
      const auto* reply = std::get_if<peer::GatewayReply>(&each.second);
      return reply && reply->status == Status::behind;
    });
  });
}

TEST_F(GatewayTest, AnOwnerThatIsOneAgainIsAskedAnew) {
  owned_by(other, 10);
  gateway_.submit(now_, 1, write_request(), fx_);
  const auto first = sent();
  ASSERT_EQ(first.size(), 1u);
  EXPECT_EQ(first[0].owner_index, 10u);
  owned_by(other, 20);  // somebody else was it in between, which this node did not see
  const auto second = sent();
  ASSERT_EQ(second.size(), 1u);
  EXPECT_EQ(second[0].owner_index, 20u);
  EXPECT_GT(second[0].id, first[0].id);
}

TEST_F(GatewayTest, AnOwnerThatHasStartedAgainIsAskedAtOnce) {
  owned_by(other, 10);
  gateway_.submit(now_, 1, write_request(), fx_);
  ASSERT_EQ(sent().size(), 1u);
  state_.members[other].incarnation = 2;
  gateway_.on_state(now_, fx_);
  EXPECT_EQ(sent().size(), 1u);
}

TEST_F(GatewayTest, AnOwnerThatWasDownForAWhileIsAskedUnderTheSameNumber) {
  owned_by(other, 10);
  gateway_.submit(now_, 1, write_request(), fx_);
  const std::uint64_t number = sent().at(0).id;
  state_.members[other].up = false;
  gateway_.on_state(now_, fx_);
  pass(seconds(3));
  EXPECT_TRUE(sent().empty());
  EXPECT_EQ(gateway_.check_state(), "");
  state_.members[other].up = true;
  gateway_.on_state(now_, fx_);
  EXPECT_EQ(sent().at(0).id, number);
}

TEST_F(GatewayTest, AWriteOfAnEarlierProcessIsRefusedWhicheverShardSentIt) {
  owned_by(self, 20);
  state_.members[other].incarnation = Incarnation{2} << 32;
  peer::GatewayRequest request;
  request.id = request.oldest = std::uint64_t{1} << 40 | 1;
  request.shard = 3;
  request.op = peer::GatewayRequest::Op::zero;
  request.vid = vid;
  request.created_index = 5;
  request.length = 4096;
  request.owner_index = 20;
  gateway_.on_request(now_, other, std::move(request), fx_);
  const auto& reply = std::get<peer::GatewayReply>(fx_.messages.at(0).second);
  EXPECT_EQ(reply.status, Status::stale);
  EXPECT_EQ(reply.shard, 3);
}

TEST_F(GatewayTest, AGatewayThatNeverSaysWhatIsOverIsRememberedToABound) {
  owned_by(self, 20);
  peer::GatewayRequest request;
  request.op = peer::GatewayRequest::Op::write;  // without data: it is answered at once, and remembered
  request.vid = vid;
  request.created_index = 5;
  request.length = 4096;
  request.owner_index = 20;
  constexpr std::uint64_t asked = 300'000;
  for (request.id = 1; request.id <= asked; ++request.id)
    gateway_.on_request(now_, other, peer::GatewayRequest(request), fx_);
  const std::size_t answered = std::exchange(fx_.messages, {}).size();
  EXPECT_GT(answered, 100'000u);
  EXPECT_LT(answered, asked);
  request.oldest = request.id;
  gateway_.on_request(now_, other, peer::GatewayRequest(request), fx_);
  EXPECT_EQ(fx_.messages.size(), 1u) << "when it says so, it goes on";
  gateway_.on_request(now_, 99, peer::GatewayRequest(request), fx_);
  EXPECT_EQ(fx_.messages.size(), 1u) << "who is no member is not remembered at all";
}

TEST_F(GatewayTest, AnOwnerRefusesWhatWasSentWhileItOwnedTheDiskAnEarlierTime) {
  owned_by(self, 20);
  peer::GatewayRequest request;
  request.op = peer::GatewayRequest::Op::zero;
  request.id = request.oldest = request.origin = 3;
  request.vid = vid;
  request.created_index = 5;
  request.length = 4096;
  request.owner_index = 10;
  gateway_.on_request(now_, other, peer::GatewayRequest(request), fx_);
  ASSERT_EQ(fx_.messages.size(), 1u);
  EXPECT_EQ(std::get<peer::GatewayReply>(fx_.messages[0].second).status, Status::stale);
  EXPECT_EQ(gateway_.under_way(), 0u);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::carry_out_late;
  gateway_.on_request(now_, other, std::move(request), fx_);
  EXPECT_EQ(gateway_.under_way(), 1u) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

TEST_F(GatewayTest, ARequestForTheFormerNodeAtThisAddressDoesNotHideOlderOnes) {
  owned_by(self, 20);
  const auto forward = [&](std::uint64_t id, std::uint64_t owner_index) {
    peer::GatewayRequest request;
    request.id = request.oldest = id;
    request.vid = vid;
    request.created_index = 5;
    request.length = 4096;
    request.owner_index = owner_index;
    gateway_.on_request(now_, other, std::move(request), fx_);
  };
  forward(9, 10);
  EXPECT_EQ(gateway_.under_way(), 0u);
  forward(3, 20);
  EXPECT_EQ(gateway_.under_way(), 1u);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::watermark_of_former_node;
  forward(19, 10);
  forward(13, 20);
  planted_bug = SimBug::count;
  EXPECT_EQ(gateway_.under_way(), 1u) << "the bug hides the second request";
#endif
}

TEST_F(GatewayTest, ANodeThatHasNotReadItsLogDoesNotDenyADisk) {
  state_.vdis.clear();
  const auto answer_to = [&](std::uint64_t id) {
    peer::GatewayRequest request;
    request.id = request.oldest = id;
    request.vid = vid;
    request.created_index = 5;
    request.length = 4096;
    gateway_.on_request(now_, other, std::move(request), fx_);
    return std::get<peer::GatewayReply>(std::exchange(fx_.messages, {}).at(0).second).status;
  };
  EXPECT_EQ(answer_to(3), Status::stale);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::deny_before_log;
  EXPECT_EQ(answer_to(4), Status::not_found) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

// --- Locks

// As another gateway sends it, that knows the disk to be locked, or free, since that log index.
peer::GatewayRequest sent_under(std::uint64_t id, std::uint64_t lock_index, bool exclusive) {
  peer::GatewayRequest request;
  request.op = peer::GatewayRequest::Op::zero;
  request.id = request.origin = id;
  request.oldest = 1;
  request.vid = vid;
  request.created_index = 5;
  request.length = 4096;
  request.owner_index = 10;
  request.lock_index = lock_index;
  request.exclusive = exclusive;
  return request;
}

TEST_F(GatewayTest, AnOwnerTakesChangesFromTheHolderOfTheDiskAlone) {
  owned_by(self, 10);
  const auto answer = [&](peer::GatewayRequest request) -> std::optional<Status> {
    fx_.messages.clear();
    gateway_.on_request(now_, other, std::move(request), fx_);
    if (fx_.messages.empty()) return std::nullopt;  // it is carried out
    return std::get<peer::GatewayReply>(fx_.messages.front().second).status;
  };
  cluster::DiskLock& lock = state_.vdis[vid].lock;
  lock = {other, 1, 3, 20};
  EXPECT_EQ(answer(sent_under(1, 20, false)), Status::locked);
  EXPECT_EQ(answer(sent_under(2, 0, false)), Status::locked) << "its gateway has yet to hear of the lock";
  EXPECT_EQ(answer(sent_under(3, 15, true)), Status::locked) << "an earlier holder";
  EXPECT_EQ(answer(sent_under(5, 20, true)), std::nullopt);
  lock = {0, 0, 0, 40};
  EXPECT_EQ(answer(sent_under(6, 20, true)), Status::locked) << "it has lost the disk";
  EXPECT_EQ(answer(sent_under(7, 0, false)), Status::stale) << "older than a lock that was: whose is it?";
  std::uint64_t id = 7;
  expect_only_bug_breaks(SimBug::take_fenced_writes, [&] { return answer(sent_under(++id, 20, true)).has_value(); });
}

// The holder was unregistered at log index 30, while another one keeps the lock. Its node is still at 20.
TEST_F(GatewayTest, AnUnregisteredHolderCannotReadThroughANodeThatLags) {
  owned_by(self, 10);
  state_.vdis[vid].lock = {.attachment = 3, .index = 30, .first_index = 20};
  state_.holders[5].registered = {{"manager~other", "group", 20, 20}};
  std::uint64_t id = 0;
  expect_only_bug_breaks(SimBug::unregistered_holder_reads, [&] {
    peer::GatewayRequest read = sent_under(++id, 20, true);
    read.op = peer::GatewayRequest::Op::read;
    gateway_.on_request(now_, other, std::move(read), fx_);
    const auto replies = std::exchange(fx_.messages, {});
    return replies.size() == 1 && std::get<peer::GatewayReply>(replies[0].second).status == Status::stale;
  });
}

TEST_F(GatewayTest, AnOwnerWaitsBrieflyForALockThatItHasNotSeen) {
  owned_by(self, 10);
  const auto reply = [&] { return std::get<peer::GatewayReply>(std::exchange(fx_.messages, {}).at(0).second).status; };
  gateway_.on_request(now_, other, sent_under(1, 20, true), fx_);
  pass(seconds(1));
  EXPECT_EQ(reply(), Status::stale);

  peer::GatewayRequest flush = sent_under(2, 20, true);
  flush.op = peer::GatewayRequest::Op::flush;
  now_ += seconds(1);
  gateway_.on_request(now_, other, std::move(flush), fx_);
  pass(milliseconds(1));
  ASSERT_TRUE(fx_.messages.empty());
  state_.vdis[vid].lock = {self, 1, 3, 30};
  gateway_.on_state(now_, fx_);
  EXPECT_EQ(reply(), Status::locked);
}

TEST_F(GatewayTest, ARequestThatCrossedALockChangeIsRetriedAtOnce) {
  owned_by(other, 10);
  const auto change_lock = [&] {
    state_.vdis[vid].lock.index += 10;
    gateway_.on_state(now_, fx_);
  };
  gateway_.submit(now_, 1, write_request(), fx_);
  const std::uint64_t id = sent().at(0).id;
  const auto refuse = [&] { gateway_.on_reply(now_, other, peer::GatewayReply{id, Status::stale, {}}, fx_); };
  for (const bool log_first : {true, false}) {
    log_first ? change_lock() : refuse();
    pass(0);
    EXPECT_TRUE(sent().empty());
    log_first ? refuse() : change_lock();
    ASSERT_EQ(gateway_.next_deadline(), now_);
    pass(0);
    EXPECT_EQ(sent().at(0).lock_index, state_.vdis[vid].lock.index);
  }
}

TEST_F(GatewayTest, AnOwnerStartsNoWriteForARemovedGateway) {
  owned_by(self, 10);
  state_.members[other].up = false;
  gateway_.on_request(now_, other, sent_under(1, 0, false), fx_);
  ASSERT_EQ(fx_.messages.size(), 1u);
  EXPECT_EQ(std::get<peer::GatewayReply>(fx_.messages.front().second).status, Status::stale);
}

TEST_F(GatewayTest, WithoutALeaseAWriteIsNeitherResentNorFailed) {
  owned_by(other, 10);
  gateway_.submit(now_, 1, write_request(), fx_);
  const std::uint64_t id = sent().at(0).id;
  gateway_.set_serving(now_, false, fx_);
  gateway_.on_reply(now_, other, peer::GatewayReply{id, Status::locked, {}}, fx_);
  pass(seconds(3));
  EXPECT_TRUE(fx_.done.empty());
  EXPECT_TRUE(sent().empty());
  gateway_.set_serving(now_, true, fx_);
  pass(seconds(1));
  EXPECT_EQ(sent().size(), 1u);
}

TEST_F(GatewayTest, NothingBeginsUnderALockBeforeEarlierChangesAreOver) {
  owned_by(self, 10);
  gateway_.on_request(now_, other, sent_under(1, 0, false), fx_);
  state_.vdis[vid].lock = {self, 1, 3, 20};
  IoRequest request = write_request();
  request.kind = IoRequest::Kind::flush;
  request.lock = 20;
  gateway_.submit(now_, 1, std::move(request), fx_);
  EXPECT_TRUE(fx_.done.empty());
  EXPECT_NE(gateway_.next_deadline(), never) << "it looks again";
  EXPECT_EQ(gateway_.check_state(), "");
}

TEST_F(GatewayTest, AClientThatLostTheDiskIsToldSoWhateverItAsksFor) {
  owned_by(self, 10);
  state_.vdis[vid].lock = {other, 1, 3, 20};
  for (const auto kind : {IoRequest::Kind::read, IoRequest::Kind::zero, IoRequest::Kind::flush}) {
    IoRequest request = write_request();
    request.kind = kind;
    request.lock = 15;
    gateway_.submit(now_, 1, std::move(request), fx_);
    ASSERT_EQ(fx_.done.size(), 1u);
    EXPECT_EQ(std::exchange(fx_.done, {}).front().status, Status::locked);
  }
}

}  // namespace gateway_test
}  // namespace sd
