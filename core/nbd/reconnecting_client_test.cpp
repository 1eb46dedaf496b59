// The reconnecting client against sessions of several gateways that vanish, refuse, stop, and serve one disk in any
// order they like.
#include "core/nbd/reconnecting_client.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>

#include "core/base/random.hpp"
#include "core/nbd/test_support.hpp"

namespace sd::nbd {
namespace reconnecting_client_test {

using test::Server;

constexpr std::size_t disk_size = 32u << 10;

// Gateways that serve one disk, and the one stream that the client has to one of them.
struct World {
  explicit World(const ReconnectingOptions& options, std::uint64_t seed = 1)
      : content(disk_size, '\0'), up(options.gateways, true), client(options, pool), random(seed) {}

  void carry_out() {
    if (std::exchange(fx.close, false)) cut();
    if (fx.dial) {
      const std::size_t to = *std::exchange(fx.dial, std::nullopt);
      dialled.push_back(to);
      if (up[to]) server = std::make_unique<Server>();
      client.on_connected(now, up[to], "refused", fx);
      return carry_out();
    }
    for (DiskAnswer& answer : fx.answers) answers.emplace(answer.tag, std::move(answer));
    fx.answers.clear();
    client.check_invariants();
  }

  // The stream ends; what its gateway has taken in may still happen.
  void cut() {
    if (!server) return;
    for (const Request& request : server->effects.requests)
      if (random.below(2) == 0) apply(request);
    server.reset();
  }
  void break_stream() {
    if (!server) return;
    cut();
    client.on_stream_end(now, "reset", fx);
    carry_out();
  }

  void apply(const Request& r) {
    if (r.command == Command::write) content.replace(r.offset, r.length, r.data.text());
    if (r.command == Command::trim || r.command == Command::write_zeroes)
      content.replace(r.offset, r.length, r.length, '\0');
  }

  // Moves some bytes each way, and serves one request, picked at random. False when there was nothing to do.
  bool step(std::size_t piece = 4096) {
    if (!server) return false;
    bool moved = false;
    if (const OutQueue* out = client.output(); out && !out->empty()) {
      std::string bytes;
      out->peek(SIZE_MAX,
                [&](std::span<const std::byte> b) { bytes.append(reinterpret_cast<const char*>(b.data()), b.size()); });
      const std::size_t taken = server->feed(std::string_view(bytes).substr(0, piece));
      client.on_sent(now, taken);
      moved |= taken > 0;
    }
    if (server->effects.open_export) {
      const std::string name = *std::exchange(server->effects.open_export, std::nullopt);
      ExportInfo info = test::disk(disk_size);
      info.identity = identity;
      if (name == "disk")
        server->session.on_export(info, server->effects);
      else
        server->session.on_export(std::unexpected(Status::not_found), server->effects);
      moved = true;
    }
    if (auto& requests = server->effects.requests; !requests.empty() && !stopped) {
      const std::size_t pick = random.below(requests.size());
      const Request request = std::move(requests[pick]);
      requests.erase(requests.begin() + static_cast<std::ptrdiff_t>(pick));
      apply(request);
      if (request.command == Command::read)
        server->session.reply(
            request.id, Status::ok,
            std::vector{server->bytes(std::string_view(content).substr(request.offset, request.length))},
            server->effects);
      else
        server->session.reply(request.id, refuse_all ? Status::shutting_down : Status::ok, server->effects);
      moved = true;
    }
    std::string bytes = stopped ? std::string() : server->sent();
    moved |= !bytes.empty();
    for (std::string_view rest = bytes; !rest.empty();) {
      const auto span = client.receive_buffer();
      const std::size_t n = std::min(span.size(), rest.size());
      if (n == 0) break;
      std::memcpy(span.data(), rest.data(), n);
      client.on_received(now, n, fx);
      rest.remove_prefix(n);
    }
    carry_out();
    return moved;
  }
  void settle() {
    while (step()) {
    }
  }
  // Lets time pass up to the next deadline of the client.
  void wait() {
    ASSERT_NE(client.next_deadline(), never);
    now = std::max(now, client.next_deadline());
    client.tick(now, fx);
    carry_out();
  }
  void open() {
    client.open(now, fx);
    carry_out();
    settle();
  }
  std::uint64_t ask(DiskRequest request) {
    request.tag = ++tags;
    client.submit(now, std::move(request), fx);
    carry_out();
    return tags;
  }
  std::uint64_t write(std::uint64_t offset, const std::string& text) {
    return ask({.command = Command::write,
                .offset = offset,
                .length = static_cast<std::uint32_t>(text.size()),
                .data = pool.copy_of(text)});
  }
  std::uint64_t read(std::uint64_t offset, std::uint32_t length) { return ask({.offset = offset, .length = length}); }

  BufferPool pool;
  std::string content;
  std::vector<bool> up;
  std::uint64_t identity = 5;  // of the VDI that has the name now
  bool stopped = false;        // the gateway takes bytes, and does nothing
  bool refuse_all = false;     // it says that it is shutting down
  ReconnectingClient client;
  std::unique_ptr<Server> server;
  ReconnectingEffects fx;
  std::map<std::uint64_t, DiskAnswer> answers;
  std::vector<std::size_t> dialled;
  std::uint64_t tags = 0;
  Time now = seconds(1);
  Random random;
};

TEST(ReconnectingClient, EveryRequestSeesThoseBeforeItWhateverHappensToConnections) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    World world({.export_name = "disk", .gateways = 3, .max_in_flight_requests = 8, .patience = seconds(100'000)},
                seed);
    world.client.open(world.now, world.fx);
    world.carry_out();
    Random random(seed * 77);
    std::string model(disk_size, '\0');
    std::map<std::uint64_t, std::string> reads;
    std::size_t asked = 0;
    while (asked < 300 || world.client.waiting() > 0) {
      ASSERT_LT(world.now, seconds(3600)) << "seed " << seed << ": no end";
      const auto offset = random.below(disk_size - 1);
      const auto length =
          static_cast<std::uint32_t>(1 + random.below(std::min<std::uint64_t>(disk_size - offset, 3000)));
      switch (random.below(asked < 300 ? 40 : 30)) {
        case 0: world.break_stream(); break;
        case 1: world.up[random.below(3)] = random.below(2) == 0; break;
        case 2: world.refuse_all = random.below(10) == 0; break;
        case 3:
        case 4:
          if (world.client.next_deadline() != never) world.wait();
          break;
        case 30:
        case 31:
        case 32: {
          const std::string text(length, static_cast<char>('a' + random.below(26)));
          world.write(offset, text);
          model.replace(offset, length, text);
          ++asked;
          break;
        }
        case 33:
          world.ask({.command = random.below(2) == 0 ? Command::trim : Command::write_zeroes,
                     .offset = offset,
                     .length = length});
          model.replace(offset, length, length, '\0');
          ++asked;
          break;
        case 34: world.ask({.command = Command::flush}); break;
        case 35:
        case 36:
          reads.emplace(world.read(offset, length), model.substr(offset, length));
          ++asked;
          break;
        default: world.step(1 + random.below(5000));
      }
    }
    EXPECT_TRUE(world.content == model) << "seed " << seed;
    for (const auto& [id, expected] : reads) {
      ASSERT_EQ(world.answers.at(id).status, Status::ok) << "seed " << seed;
      EXPECT_TRUE(world.answers.at(id).data.text() == expected) << "seed " << seed;
    }
    for (const auto& [id, answer] : world.answers) EXPECT_EQ(answer.status, Status::ok) << "seed " << seed;
    EXPECT_GT(world.dialled.size(), 1u) << "seed " << seed << ": no connection ended";
  }
}

TEST(ReconnectingClient, GoesToTheNextGatewayAtOnceAndPausesWhenAllHaveFailed) {
  World world({.export_name = "disk", .gateways = 3});
  world.up = {true, false, true};
  world.open();
  ASSERT_TRUE(world.fx.opened);
  EXPECT_EQ(world.client.served().size, disk_size);
  const Time began = world.now;
  world.break_stream();
  world.settle();
  EXPECT_EQ(world.dialled, (std::vector<std::size_t>{0, 1, 2}));
  EXPECT_TRUE(world.client.serving());
  world.up = {false, false, false};
  world.break_stream();
  EXPECT_EQ(world.now, began) << "no time was lost so far";
  const std::size_t before = world.dialled.size();
  while (world.now < began + seconds(30)) world.wait();
  EXPECT_GE(world.dialled.size() - before, 30u);
  EXPECT_LE(world.dialled.size() - before, 40u) << "dials without a pause";
}

TEST(ReconnectingClient, RequestsFailAfterThePatienceAndLaterOnesAreServed) {
  World world({.export_name = "disk", .gateways = 2, .patience = seconds(5)});
  world.open();
  world.up = {false, false};
  world.break_stream();
  const Time asked = world.now;
  const auto id = world.write(0, "lost");
  while (!world.answers.contains(id)) world.wait();
  EXPECT_EQ(world.answers.at(id).status, Status::unavailable);
  EXPECT_EQ(world.now, asked + seconds(5));
  world.up = {true, true};
  const auto later = world.write(0, "kept");
  while (!world.client.serving()) {
    world.wait();
    world.settle();
  }
  world.settle();
  EXPECT_EQ(world.answers.at(later).status, Status::ok);
  EXPECT_EQ(world.content.substr(0, 4), "kept");
}

TEST(ReconnectingClient, WaitsForAnIoLimitAsLongAsKeepalivesArrive) {
  World world({.export_name = "disk", .reconnect = false});
  world.open();
  world.stopped = true;
  const auto id = world.read(0, 100);
  world.step();
  world.server->effects.requests.clear();
  world.stopped = false;
  for (int second = 0; second < 300; ++second) {
    ASSERT_TRUE(world.server->session.send_keepalive());
    EXPECT_FALSE(world.server->session.send_keepalive()) << "unread keepalives do not pile up";
    world.step();
    world.client.tick(world.now += seconds(1), world.fx);
    ASSERT_TRUE(world.client.serving()) << second;
  }
  world.wait();
  EXPECT_EQ(world.answers.at(id).status, Status::unavailable);
}

TEST(ReconnectingClient, LeavesAGatewayThatDoesNotAnswer) {
  World world({.export_name = "disk", .gateways = 2});
  world.open();
  world.stopped = true;
  const auto id = world.read(0, 100);
  world.step();
  world.wait();
  EXPECT_EQ(world.dialled, (std::vector<std::size_t>{0, 1}));
  world.stopped = false;
  world.settle();
  EXPECT_EQ(world.answers.at(id).status, Status::ok);
}

TEST(ReconnectingClient, AMissingDiskIsSaidAtOnceAndFailsWhatWaits) {
  World world({.export_name = "none", .gateways = 2});
  world.client.open(world.now, world.fx);
  const auto id = world.read(0, 1);
  world.carry_out();
  world.settle();
  EXPECT_EQ(world.fx.not_opened, Status::not_found);
  EXPECT_EQ(world.answers.at(id).status, Status::not_found);
  EXPECT_EQ(world.answers.at(world.read(0, 1)).status, Status::unavailable) << "the end is the end";
  EXPECT_EQ(world.client.next_deadline(), never);
}

TEST(ReconnectingClient, SendsNothingToAnotherVdiThatHasTakenTheName) {
  World world({.export_name = "disk", .gateways = 2});
  world.open();
  world.identity = 6;
  world.break_stream();
  const auto id = world.write(0, "mine");
  world.settle();
  EXPECT_EQ(world.answers.at(id).status, Status::not_found);
  EXPECT_TRUE(world.client.ended());
  EXPECT_TRUE(world.content == std::string(disk_size, '\0'));
}

TEST(ReconnectingClient, OpensOnlyTheVdiWithTheExpectedIdentity) {
  World right({.export_name = "disk", .identity = 5}), wrong({.export_name = "disk", .identity = 4});
  right.open();
  wrong.open();
  EXPECT_TRUE(right.fx.opened);
  EXPECT_FALSE(wrong.fx.opened);
  EXPECT_EQ(wrong.fx.not_opened, Status::not_found);
}

TEST(ReconnectingClient, UsesAGatewayThatSendsNoIdentityAndStillChecksTheNextOne) {
  World world({.export_name = "disk", .gateways = 3});
  world.open();
  world.identity = 0;
  world.break_stream();
  world.settle();
  EXPECT_TRUE(world.client.serving());
  world.identity = 6;
  world.break_stream();
  world.settle();
  EXPECT_TRUE(world.client.ended());
}

TEST(ReconnectingClient, WithoutReconnectingTheFirstEndIsTheEnd) {
  World world({.export_name = "disk", .gateways = 2, .reconnect = false});
  world.up = {false, true};
  world.open();
  EXPECT_TRUE(world.fx.opened) << "to open it, any gateway may be asked";
  const auto id = world.write(0, "lost");
  world.break_stream();
  EXPECT_EQ(world.answers.at(id).status, Status::unavailable);
  EXPECT_EQ(world.dialled.size(), 2u);
}

// The driver closes the stream in a later turn, and may report events of it until then.
TEST(ReconnectingClient, IgnoresTheStreamAfterClose) {
  for (const bool breaks : {false, true}) {
    World world({.export_name = "disk", .gateways = 2});
    world.open();
    const auto id = world.write(0, "in flight");
    world.client.close(world.fx);
    breaks ? world.break_stream() : world.settle();
    EXPECT_EQ(world.answers.at(id).status, Status::unavailable);
    EXPECT_TRUE(world.client.ended());
    EXPECT_EQ(world.dialled.size(), 1u);
  }
}

TEST(ReconnectingClient, RefusesWhatNoGatewayWouldTake) {
  World world({.export_name = "disk"});
  world.open();
  EXPECT_EQ(world.answers.at(world.read(0, limits::max_nbd_payload + 1)).status, Status::invalid);
  EXPECT_TRUE(world.client.serving());
}

}  // namespace reconnecting_client_test
}  // namespace sd::nbd
