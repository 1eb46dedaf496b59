#include "runtime/client/cluster_client.hpp"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <thread>

#include "core/base/codec.hpp"
#include "core/compat/frames.hpp"

namespace sd::runtime {
namespace cluster_client_test {

using client::SdError;
using Kind = ClusterError::Kind;
using Reply = std::optional<client::ResponseResult>;  // none: the node closes the connection
const Reply ok = client::Success{}, busy = client::Error{SdError::again}, hang_up;
const Reply unsupported = client::Error{SdError::no_support};
constexpr RetryPolicy retry{.timeout_ms = 60'000}, waiting{.timeout_ms = 60'000, .wait_for_node = true};
const client::SdRequest request = client::ClusterStatus{};

// Gives the replies in order and then repeats the last. Without replies, its port refuses connections.
class ScriptedNode {
 public:
  explicit ScriptedNode(std::vector<Reply> replies = {}) : replies_(std::move(replies)) {
    sockaddr_in bound{};
    bound.sin_family = AF_INET;
    bound.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof bound;
    EXPECT_EQ(::bind(listener_, reinterpret_cast<sockaddr*>(&bound), size), 0);
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&bound), &size);
    address = {"127.0.0.1", ntohs(bound.sin_port)};
    if (replies_.empty()) return;
    EXPECT_EQ(::listen(listener_, 4), 0);
    thread_ = std::thread([this] {
      for (int fd = 0; (fd = ::accept(listener_, nullptr, nullptr)) >= 0; ::close(fd)) serve(fd);
    });
  }
  ~ScriptedNode() {
    ::shutdown(listener_, SHUT_RDWR);
    if (thread_.joinable()) thread_.join();
    ::close(listener_);
  }

  HostPort address;
  std::atomic<std::size_t> requests = 0;

 private:
  void serve(int fd) {
    std::string length(4, '\0');
    for (std::uint32_t id = 1; ::recv(fd, length.data(), 4, MSG_WAITALL) == 4; ++id) {
      std::string body(BigEndianReader(length).u32(), '\0'), frame;
      ASSERT_EQ(::recv(fd, body.data(), body.size(), MSG_WAITALL), std::ssize(body));
      const Reply& reply = replies_[std::min(requests++, replies_.size() - 1)];
      if (!reply) return;
      body = client::encode_response({client::own_version, 0, id, *reply});
      BigEndianWriter(frame).u32(static_cast<std::uint32_t>(body.size()));
      frame += body;
      ::send(fd, frame.data(), frame.size(), MSG_NOSIGNAL);
    }
  }

  const std::vector<Reply> replies_;
  const int listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
  std::thread thread_;
};

ClusterClient client_of(const auto&... nodes) {
  return ClusterClient({.nodes = {nodes.address...}, .check_release = false});
}

template <typename T>
ClusterError error_of(const ClusterResult<T>& result) {
  EXPECT_FALSE(result.has_value());
  return result ? ClusterError{} : result.error();
}

Reply page(const char* name, std::uint32_t next_vid, bool deleting = false) {
  client::VdiPage one{std::vector<client::VdiEntry>(1), next_vid};
  one.vdis[0].name = name;
  one.vdis[0].deleting = deleting;
  return client::Data{client::bincode::to_bytes(one)};
}

TEST(ClusterClient, StaysWithTheFirstNodeThatAccepts) {
  const ScriptedNode down, up({ok}), spare({ok});
  auto cluster = client_of(down, up, spare);
  EXPECT_TRUE(cluster.call(request));
  EXPECT_TRUE(cluster.call(request));
  EXPECT_EQ(up.requests, 2u);
}

TEST(ClusterClient, NamesEveryNodeThatItCouldNotReach) {
  const ScriptedNode a, b;
  const ClusterError error = error_of(client_of(a, b).call(request, {}, retry));
  EXPECT_EQ(error.kind, Kind::connection_refused);
  EXPECT_FALSE(error.reply_lost);
  for (const auto* node : {&a, &b}) EXPECT_TRUE(error.message.contains(std::to_string(node->address.port)));
}

TEST(ClusterClient, SendsARequestOnceByDefault) {
  const ScriptedNode a({busy, hang_up}), b({ok});
  auto cluster = client_of(a, b);
  EXPECT_EQ(error_of(cluster.call(request)).code, SdError::again);
  EXPECT_EQ(error_of(cluster.call(request)).kind, Kind::no_reply);
  EXPECT_EQ(b.requests, 0u);
  EXPECT_TRUE(cluster.call(request)) << "the next call goes to the next node";
}

TEST(ClusterClient, RetriesOnOtherNodesUntilOneDecides) {
  const ScriptedNode a({ok, hang_up}), b({busy}), c({client::Error{SdError::vdi_exist}});
  auto cluster = client_of(a, b, c);
  ASSERT_TRUE(cluster.call(request));
  const ClusterError error = error_of(cluster.call(request, {}, retry));
  EXPECT_EQ(error.code, SdError::vdi_exist);
  EXPECT_TRUE(error.reply_lost);
  EXPECT_EQ(c.requests, 1u);
  EXPECT_FALSE(error_of(cluster.call(request, {}, retry)).reply_lost);
}

TEST(ClusterClient, WaitsForItsFirstConnectionOnlyOnRequest) {
  const ScriptedNode node({hang_up, hang_up, ok});
  auto cluster = client_of(node);
  EXPECT_FALSE(cluster.call(request, {}, retry));
  EXPECT_TRUE(cluster.call(request, {}, waiting));
}

TEST(ClusterClient, RetriesEndAtEitherLimit) {
  const ScriptedNode node({busy});
  auto cluster = client_of(node);
  EXPECT_FALSE(cluster.call(request, {}, {.timeout_ms = 60'000, .max_attempts = 2}));
  EXPECT_EQ(node.requests, 2u);
  EXPECT_EQ(error_of(cluster.call(request, {}, {.timeout_ms = 50})).code, SdError::again);
}

TEST(ClusterClient, SendsNothingButTheProbeToAnIncompatibleRelease) {
  const ScriptedNode old({client::Error{SdError::no_support}}), other({ok});
  ClusterClient cluster({.nodes = {old.address, other.address}});
  EXPECT_EQ(error_of(cluster.call(request, {}, waiting)).kind, Kind::incompatible);
  EXPECT_EQ(old.requests + other.requests, 1u);
}

TEST(ClusterClient, RefusesRepliesThatAreNotTheReport) {
  const ScriptedNode node({ok, client::Data{"\x01"}});
  auto cluster = client_of(node);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(error_of(cluster.report<client::VdiPage>(request)).kind, Kind::invalid_reply);
}

TEST(ClusterClient, ReadsAllPagesAcrossAFailover) {
  const ScriptedNode a({page("vm-10", 5), hang_up}), b({page("gone", 9, true), page("vm-2", 0), unsupported});
  const auto vdis = join_pages(client_of(a, b).pages<client::VdiPage>(client::VdiList{}, retry).value());
  ASSERT_EQ(vdis.size(), 2u);
  EXPECT_EQ(vdis[0].name, "vm-2");
  EXPECT_EQ(vdis[1].name, "vm-10");
}

TEST(ClusterClient, ListsEachVdiOnceWhileSnapshotsAndRenamesMoveIt) {
  const auto vdi = [](const char* name, std::uint64_t identity, std::uint32_t next_vid) -> Reply {
    client::VdiPage one{std::vector<client::VdiEntry>(1), next_vid};
    one.vdis[0].name = name;
    one.vdis[0].snapshot = one.vdis[0].name.contains('@');
    one.vdis[0].taken = identity;
    return client::Data{client::bincode::to_bytes(one)};
  };
  const ScriptedNode node({vdi("twice", 1, 1), vdi("twice", 1, 2), vdi("missed@s", 5, 3), vdi("old", 3, 4),
                           vdi("renamed", 4, 0),  // the pages by name follow
                           vdi("missed", 2, 1), vdi("new", 3, 1), vdi("twice", 6, 0)});
  std::string names;
  for (const auto& each : join_pages(client_of(node).pages<client::VdiPage>(client::VdiList{}).value()))
    names += each.name + " ";
  EXPECT_EQ(names, "missed missed@s new renamed twice ");
}

TEST(ClusterClient, ReturnsNoPartialList) {
  const ScriptedNode node({page("a", 5), busy});
  EXPECT_EQ(error_of(client_of(node).pages<client::VdiPage>(client::VdiList{})).code, SdError::again);
}

TEST(ClusterClient, PagingEndsWhenANodeDoesNotAdvance) {
  std::vector<std::uint32_t> asked;
  read_pages(client::VdiPins{}, [&](const client::VdiPins& next) {
    asked.push_back(next.first_vid);
    return client::PinPage{{}, 7};
  });
  EXPECT_EQ(asked, (std::vector<std::uint32_t>{0, 7}));
}

}  // namespace cluster_client_test
}  // namespace sd::runtime
