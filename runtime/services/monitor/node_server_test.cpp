// What programs that watch a node are told, also when its loop stands still.
#include "runtime/services/monitor/node_server.hpp"

#include <gtest/gtest.h>

#include <boost/asio/ip/tcp.hpp>
#include <iterator>

namespace sd::monitor {
namespace node_server_test {

using boost::asio::ip::tcp;

class NodeServerTest : public ::testing::Test {
 protected:
  // A port that was free a moment ago.
  void SetUp() override {
    boost::asio::io_context io;
    port_ = tcp::acceptor(io, {boost::asio::ip::address_v4::loopback(), 0}).local_endpoint().port();
    const auto listens = server_.listen(Endpoint::v4(127, 0, 0, 1, port_));
    ASSERT_TRUE(listens) << listens.error();
  }
  void serve(std::function<void(runtime::Inspector::Answer)> node) {
    server_.serve(runtime::Inspector(std::move(node)));
  }
  std::string get(const std::string& path) const {
    tcp::iostream stream("127.0.0.1", std::to_string(port_));
    stream << "GET " << path << " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n" << std::flush;
    return {std::istreambuf_iterator<char>(stream), {}};
  }

  std::uint16_t port_ = 0;
  NodeServer server_;
};

TEST_F(NodeServerTest, ANodeThatServesIsHealthy) {
  serve([](const auto& answer) { answer({}); });
  EXPECT_TRUE(get("/healthz").starts_with("HTTP/1.1 200 "));
  EXPECT_NE(get("/metrics").find("\nsheepdog_serving 0\n"), std::string::npos);
  EXPECT_TRUE(get("/").starts_with("HTTP/1.1 404 "));
}

TEST_F(NodeServerTest, ANodeThatDoesNotServeSaysWhy) {
  serve([](const auto& answer) {
    NodeMetrics metrics;
    metrics.status.trouble = "no lease";
    answer(std::move(metrics));
  });
  const std::string said = get("/healthz");
  EXPECT_TRUE(said.starts_with("HTTP/1.1 503 ")) << said;
  EXPECT_TRUE(said.ends_with("\r\n\r\nno lease\n")) << said;
}

TEST_F(NodeServerTest, ALoopThatStandsStillIsNoticedAndMayAnswerTooLate) {
  runtime::Inspector::Answer late;
  serve([&late](runtime::Inspector::Answer answer) { late = std::move(answer); });
  EXPECT_TRUE(get("/healthz").starts_with("HTTP/1.1 503 "));
  server_.stop();
  late({});
}

}  // namespace node_server_test
}  // namespace sd::monitor
