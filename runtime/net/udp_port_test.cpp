#include "runtime/net/udp_port.hpp"

#include <gtest/gtest.h>
#include <poll.h>

#include <string>
#include <vector>

namespace sd::runtime {
namespace udp_port_test {

// What comes, until there are as many as that.
std::vector<std::string> arrived_at(PacketPort& port, std::size_t count) {
  std::vector<std::string> datagrams;
  while (datagrams.size() < count) {
    pollfd p{port.wait_fd(), POLLIN, 0};
    if (::poll(&p, 1, 10'000) != 1) break;
    port.receive([&](const Endpoint&, std::span<const std::byte> bytes) {
      datagrams.emplace_back(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    });
  }
  return datagrams;
}

// Packets of one size leave together, and are still packets of their own.
TEST(UdpPort, DatagramsArriveAsTheyWereSentWhoeverElseIsSentTo) {
  BufferPool pool;
  const auto any = [](std::uint16_t port) { return Endpoint::v4(127, 0, 0, 1, port); };
  std::vector<std::shared_ptr<PacketPort>> ports;
  std::vector<Endpoint> at;
  for (std::uint16_t port = 21'000; ports.size() < 3 && port < 22'000; ++port)
    if (auto opened = open_udp_port(any(port))) {
      ports.push_back(std::move(*opened));
      at.push_back(any(port));
    }
  ASSERT_EQ(ports.size(), 3u);
  std::vector<std::string> sent[3];
  const auto send = [&](std::size_t to, std::size_t size) {
    const std::string head = "head " + std::to_string(sent[to].size());
    const Slice body = pool.copy_of(std::string(size, static_cast<char>('a' + sent[to].size() % 26)));
    ports[0]->send(at[to], head, std::span(&body, 1));
    sent[to].push_back(head + std::string(body.text()));
  };
  for (const std::size_t size : {1000u, 1000u, 1000u, 10u, 1000u, 1200u, 1200u, 1u}) send(1, size);
  for (const std::size_t size : {500u, 500u}) send(2, size);
  send(1, 500);
  ports[0]->send(Endpoint::v4(255, 255, 255, 255, 9), "to nobody", {});  // refused by the system
  for (int i = 0; i < 100; ++i) send(2, 700);
  ports[0]->flush();
  for (const std::size_t to : {1u, 2u}) EXPECT_EQ(arrived_at(*ports[to], sent[to].size()), sent[to]) << to;
  EXPECT_EQ(pool.outstanding(), 0u) << "what has left is held no more";
}

}  // namespace udp_port_test
}  // namespace sd::runtime
