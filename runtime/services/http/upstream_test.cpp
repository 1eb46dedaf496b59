#include "runtime/services/http/upstream.hpp"

#include <gtest/gtest.h>

#include <boost/asio/read_until.hpp>
#include <boost/asio/write.hpp>

namespace sd::http::upstream_test {

namespace asio = boost::asio;
using asio::ip::tcp;
using services::Connection;

struct Outcome {
  Forwarded result{};
  bool still_buffered = false;
  Connection::Clock::duration allowed_wait{};  // left to the client's connection while the holder works
};

// The holder reads the head, sends `reply` and closes. With `replaced`, it first waits until the relay knows that.
Outcome forward(const std::string& method, std::uint64_t length, const Headers& headers, const std::string& reply,
                bool replaced = false) {
  BufferPool pool(1u << 20);
  asio::io_context io;
  tcp::acceptor acceptor(io, {asio::ip::address_v4::loopback(), 0});
  tcp::socket user(io);
  user.connect(acceptor.local_endpoint());
  Connection client(acceptor.accept(), pool);
  client.idle_timeout = std::chrono::seconds(75);
  client.touch();
  const std::string head = method + " /b/k HTTP/1.1\r\n\r\n";
  asio::write(user, asio::buffer(head));
  Request request;
  request.method = method;
  request.length = length;
  request.headers = headers;

  Outcome outcome;
  services::Signal checked;
  services::Relay relay(
      io, pool, [] { return services::TlsPolicy(); },
      [&](std::string_view) {
        checked.notify_all();
        return !replaced;
      });
  services::start_fiber(io, [&](const services::Yield& yield) {
    tcp::socket holder = acceptor.async_accept(yield);
    std::string received;
    asio::async_read_until(holder, asio::dynamic_buffer(received), "\r\n\r\n", yield);
    outcome.allowed_wait = client.deadline - Connection::Clock::now();
    if (services::AsioFiber fiber(yield); replaced) checked.wait(fiber);
    asio::write(holder, asio::buffer(reply));
  });
  services::start_fiber(io, [&](const services::Yield& yield) {
    const services::Holder holder{"127.0.0.1:" + std::to_string(acceptor.local_endpoint().port()), "secret"};
    outcome.result = forward_request(relay, holder, client, request, head.size(), yield);
    outcome.still_buffered = client.buffered() == head;
    relay.stop();
  });
  io.run();
  return outcome;
}

TEST(Forwarding, RetriesWhatTheHolderCannotHaveCarriedOut) {
  const std::string moved = "HTTP/1.1 503 x\r\nx-sheep-moved: 1\r\ncontent-length: 0\r\n\r\n";
  for (const Outcome& outcome :
       {forward("GET", 0, {}, ""), forward("PUT", 1u << 20, {}, ""), forward("DELETE", 0, {}, moved)}) {
    EXPECT_EQ(outcome.result, Forwarded::not_delivered);
    EXPECT_TRUE(outcome.still_buffered);
  }
}

TEST(Forwarding, WaitsForTheReplyOfAHolderThatHasJustHandedOver) {
  EXPECT_EQ(forward("PUT", 0, {}, "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n", true).result, Forwarded::keep);
}

TEST(Forwarding, NeverRetriesWhatMayHaveTakenEffect) {
  EXPECT_EQ(forward("PUT", 0, {}, "").result, Forwarded::close);
  EXPECT_EQ(forward("DELETE", 1u << 20, {}, "").result, Forwarded::close);
  EXPECT_EQ(forward("PUT", 1u << 20, {{"x-amz-copy-source", "/b/other"}}, "").result, Forwarded::close);
  EXPECT_EQ(forward("PUT", 1u << 20, {{"x-copy-from", "/b/other"}}, "").result, Forwarded::close);
}

TEST(Forwarding, ALongCopyDoesNotCountAsAnIdleClient) {
  const Outcome outcome = forward("PUT", 0, {}, "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
  EXPECT_EQ(outcome.result, Forwarded::keep);
  EXPECT_GT(outcome.allowed_wait, std::chrono::minutes(10));
}

}  // namespace sd::http::upstream_test
