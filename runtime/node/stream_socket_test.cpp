#include "runtime/node/stream_socket.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <thread>

#include "core/base/random.hpp"
#include "runtime/node/send_batch.hpp"
#include "runtime/os/clock.hpp"

namespace sd::runtime {
namespace stream_socket_test {

// The parameter: with a ring.
class StreamSockets : public ::testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    if (GetParam()) {
      const auto ring = Uring::create();
      // Old kernels and some sandboxes have no ring. Nodes then use Asio, which the other parameter tests.
      if (!ring || !(*ring)->takes_sockets()) GTEST_SKIP() << "no io_uring for sockets";
      ASSERT_TRUE(reactor.ring());
    }
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    socket.emplace(reactor, ends[0]);
    peer = ends[1];
    // Enough small messages to begin reading ahead.
    for (int i = 0; i < 20; ++i) ASSERT_EQ(exchange("x", 10), "x");
  }
  void TearDown() override { ::close(peer); }

  void begin_wait() {
    ready = false;
    socket->wait_read([this] { ready = true; });
    reactor.poll();
  }
  void end_wait() {
    while (!ready) reactor.wait();
  }
  void send(const std::string& text) const { ASSERT_EQ(::write(peer, text.data(), text.size()), std::ssize(text)); }
  std::string receive(std::size_t most) {
    std::string text(most, '\0');
    const ssize_t n = socket->receive(std::as_writable_bytes(std::span(text)));
    error = n < 0 ? errno : 0;
    return text.substr(0, static_cast<std::size_t>(std::max<ssize_t>(n, 0)));
  }
  std::string exchange(const std::string& text, std::size_t piece) {
    send(text);
    std::string received;
    while (received.size() < text.size()) {
      begin_wait();
      end_wait();
      received += receive(piece);
    }
    return received;
  }

  boost::asio::io_context io;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{io.get_executor()};
  Reactor reactor{io, GetParam()};
  std::optional<StreamSocket> socket;
  int peer = -1;
  int error = 0;
  bool ready = false;
};

TEST_P(StreamSockets, LoseNothingWhenTheyMoveDuringAWait) {
  begin_wait();
  send("abc");
  reactor.poll();
  std::vector<std::byte> unread;
  const int fd = socket->release(unread);
  socket.emplace(reactor, fd).put_back(unread);
  EXPECT_EQ(receive(10), "abc");
  EXPECT_EQ(exchange("def", 10), "def");
}

TEST_P(StreamSockets, KeepTheOrderOfSmallAndLargeMessages) {
  Random random(1);
  for (int i = 0; i < 400; ++i) {
    std::string text(1 + random.below(i % 20 == 0 ? 60000 : 300), '\0');
    for (char& each : text) each = static_cast<char>(random.below(256));
    ASSERT_EQ(exchange(text, 100 + random.below(i % 3 == 0 ? 40000 : 200)), text);
  }
}

TEST_P(StreamSockets, GiveUpAllInputAfterAHangUp) {
  begin_wait();
  send("first");
  reactor.poll();
  send(" second");
  ::shutdown(peer, SHUT_WR);
  socket->end_read_ahead();
  std::string rest = receive(100);
  rest += receive(100);
  EXPECT_EQ(rest, "first second");
  EXPECT_EQ(receive(100), "");
  EXPECT_EQ(error, 0);
}

// Nodes take an orderly end for the end of the peer's process.
TEST_P(StreamSockets, ReportAResetAsAnError) {
  begin_wait();
  ASSERT_EQ(::write(socket->fd(), "unread", 6), 6);
  ::close(std::exchange(peer, -1));
  end_wait();
  receive(10);
  EXPECT_EQ(error, ECONNRESET);
}

TEST_P(StreamSockets, WaitForRoomInAHalfClosedSocket) {
  std::string bytes(1U << 20, 'x');
  while (::write(socket->fd(), bytes.data(), bytes.size()) > 0) continue;
  ::shutdown(peer, SHUT_WR);
  for (int early = 0; early < 2 && std::exchange(ready, false); ++early) {
    socket->wait_write([this] { ready = true; });
    reactor.poll();
  }
  EXPECT_FALSE(ready);
  while (::read(peer, bytes.data(), bytes.size()) > 0) continue;
  end_wait();
}

TEST_P(StreamSockets, EndTheConnectionWhenClosedDuringAWait) {
  begin_wait();
  socket.reset();
  char byte = 0;
  EXPECT_EQ(::read(peer, &byte, 1), 0);
  reactor.poll();
  EXPECT_FALSE(ready);
}

TEST_P(StreamSockets, LeaveTimersAndOtherThreadsToAsio) {
  begin_wait();
  for (int i = 0; i < 300; ++i) {  // first idle, then busy
    int events = 0;
    boost::asio::steady_timer timer(io, std::chrono::microseconds(10));
    timer.async_wait([&](boost::system::error_code) { ++events; });
    while (events < 1) reactor.wait();
    const std::jthread other([&] {
      boost::asio::post(io, [&] { ++events; });
      reactor.wake();
    });
    while (events < 2) reactor.wait();
    for (const Time deadline = steady_now() + microseconds(10); steady_now() < deadline;) reactor.wait(deadline);
  }
  EXPECT_FALSE(ready);
}

INSTANTIATE_TEST_SUITE_P(Rings, StreamSockets, ::testing::Bool());

TEST(SendBatch, NeverWaitsForAFullSocket) {
  const auto ring = Uring::create();
  if (!ring) GTEST_SKIP() << ring.error();  // nodes batch no sends then
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
  const std::vector<std::byte> bytes(32U << 20);
  std::array<Send, 2> sends;
  for (Send& send : sends) {
    send.fd = ends[0];
    send(bytes);
  }
  send_batch(**ring, sends);
  EXPECT_GT(sends[0].result, 0);
  EXPECT_LT(sends[0].result, std::ssize(bytes));
  EXPECT_EQ(sends[1].result, -EAGAIN);
  for (const int end : ends) ::close(end);
}

}  // namespace stream_socket_test
}  // namespace sd::runtime
