// Requests that wait for free space or absent replicas, and the flush at a clean disconnect.
#include "core/base/planted_bug_test.hpp"
#include "core/front/test_support.hpp"

namespace sd::front::nbd_front_test {

class NbdWaitsTest : public NbdFrontTest {
 protected:
  void write(Status result) {
    peer_.client.write(4096, pool_.copy_of(std::string(4096, 'w')));
    peer_.carry(0);
    finish(result);
  }
  void finish(Status result) {
    answer(host_.requests.size() - 1, {}, result);
    peer_.carry(0);
  }
  void disconnect() {
    peer_.client.disconnect();
    peer_.carry(0);
  }
  void expect_close_without_reply() {
    front_.tick(seconds(1), fx_);
    peer_.carry(0);
    EXPECT_EQ(fx_.close, std::vector<StreamId>{1});
    EXPECT_TRUE(peer_.done.completions.empty());
    EXPECT_EQ(host_.requests.size(), 1u);
  }

  Peer peer_{front_, pool_, 1, "a", {}, true};
};

TEST_F(NbdWaitsTest, AWriteIsRetriedUntilThereIsSpace) {
  write(Status::no_space);
  for (const std::uint64_t attempt : {1, 2}) {
    EXPECT_TRUE(peer_.done.completions.empty());
    front_.tick(seconds(attempt), fx_);
    ASSERT_EQ(host_.requests.size(), attempt + 1);
    EXPECT_EQ(host_.requests.back().second.payload.front().data(), host_.requests[0].second.payload.front().data());
    finish(attempt == 1 ? Status::no_space : Status::ok);
  }
  ASSERT_EQ(peer_.done.completions.size(), 1u);
  EXPECT_EQ(peer_.done.completions[0].status, Status::ok);
}

TEST_F(NbdWaitsTest, SoAreReadsFlushesAndThePiecesOfAZeroing) {
  peer_.client.submit(nbd::Command::write_zeroes, 0, 2 * limits::object_size, nbd::command_flag::no_hole);
  peer_.client.read(0, 4096);
  peer_.client.flush();
  peer_.carry(0);
  const std::size_t refused = host_.requests.size();
  for (std::size_t i = 0; i < refused; ++i) answer(i, {}, Status::no_space);
  front_.tick(seconds(1), fx_);
  for (std::size_t i = refused; i < host_.requests.size(); ++i) answer(i);
  peer_.carry(0);
  ASSERT_EQ(peer_.done.completions.size(), 3u);
  for (const auto& each : peer_.done.completions) EXPECT_EQ(each.status, Status::ok);
}

TEST_F(NbdWaitsTest, OtherErrorsEndTheWait) {
  write(Status::no_space);
  front_.tick(seconds(1), fx_);
  finish(Status::locked);
  ASSERT_EQ(peer_.done.completions.size(), 1u);
  EXPECT_NE(peer_.done.completions[0].status, Status::ok);
}

TEST_F(NbdWaitsTest, TheWaitDoesNotBlockAStop) {
  write(Status::no_space);
  front_.stop(0, fx_);
  expect_close_without_reply();
}

TEST_F(NbdWaitsTest, TheWaitDoesNotBlockADisconnect) {
  write(Status::no_space);
  disconnect();
  expect_close_without_reply();
}

TEST_F(NbdWaitsTest, NothingIsRetriedAfterTheNodeWasRemoved) {
  write(Status::no_space);
  front_.on_removed(0, fx_);
  expect_close_without_reply();
}

TEST_F(NbdWaitsTest, TheWaitDoesNotKeepMemoryFromOthers) {
  NbdFront small(host_, locks_, pool_, {}, 1u << 20);
  Peer mapped(small, pool_, 2, "a", {}, true), other(small, pool_, 3, "a");
  mapped.client.write(0, pool_.copy_of(std::string(512u << 10, 'w')));
  mapped.carry(0);
  IoDone refused;
  refused.status = Status::no_space;
  small.on_io(0, host_.requests.at(0).first, std::move(refused), fx_);
  other.client.read(0, 512u << 10);
  other.carry(0);
  small.tick(seconds(1), fx_);
  ASSERT_EQ(fx_.close, std::vector<StreamId>{2});
  small.on_closed(seconds(1), 2, fx_);
  EXPECT_EQ(host_.requests.back().second.kind, IoRequest::Kind::read);
}

TEST_F(NbdWaitsTest, RequestsForAbsentReplicasLeaveMemoryToOtherVdis) {
  host_.create("b");
  host_.stalled = "a";
  expect_only_bug_breaks(SimBug::waiting_takes_all_memory, [&] {
    NbdFront small(host_, locks_, pool_, {}, 4u << 20);
    std::deque<Peer> peers;
    for (StreamId stream = 2; stream < 12; ++stream) {
      Peer& peer = peers.emplace_back(small, pool_, stream, stream < 11 ? "a" : "b");
      for (int i = 0; i < 4; ++i) peer.client.read(0, 256u << 10);
      peer.carry(0);
    }
    return std::exchange(host_.requests, {}).back().second.vid == host_.state().find("b")->vid;
  });
}

TEST_F(NbdWaitsTest, ACleanDisconnectFlushesBeforeItCloses) {
  write(Status::ok);
  disconnect();
  ASSERT_EQ(host_.requests.back().second.kind, IoRequest::Kind::flush);
  front_.on_hung_up(0, 1, {}, fx_);
  EXPECT_TRUE(host_.abandoned.empty());
  finish(Status::ok);
  EXPECT_EQ(fx_.close, std::vector<StreamId>{1});
}

TEST_F(NbdWaitsTest, ThatFlushHasATimeout) {
  write(Status::ok);
  disconnect();
  front_.tick(seconds(15), fx_);
  EXPECT_EQ(fx_.close, std::vector<StreamId>{1});
}

TEST_F(NbdWaitsTest, AClientThatFlushedNeedsNone) {
  write(Status::ok);
  peer_.client.flush();
  peer_.carry(0);
  finish(Status::ok);
  disconnect();
  EXPECT_EQ(host_.requests.size(), 2u);
}

TEST_F(NbdWaitsTest, AWaitEndsWithItsConnection) {
  write(Status::no_space);
  front_.on_closed(0, 1, fx_);
  front_.tick(seconds(1), fx_);
  EXPECT_EQ(host_.requests.size(), 1u);
  EXPECT_EQ(front_.connections(), 0u);
}

}  // namespace sd::front::nbd_front_test
