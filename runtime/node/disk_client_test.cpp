// The client of disks against a real node, over TCP and Unix sockets, with futures and fibers.
#include "runtime/client/disk_client.hpp"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio.hpp>
#include <boost/asio/spawn.hpp>
#include <csignal>
#include <filesystem>
#include <future>
#include <thread>

#include "core/api/protocol.hpp"
#include "runtime/client/client_connection.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/loop.hpp"

namespace sd::runtime {
namespace disk_client_test {

namespace asio = boost::asio;
constexpr std::uint64_t disk_size = 64u << 20;

// Three neighbouring ports that were free a moment ago.
std::uint16_t free_ports() {
  for (;;) {
    int fds[3];
    std::uint16_t first = 0;
    bool good = true;
    for (int i = 0; i < 3; ++i) {
      fds[i] = ::socket(AF_INET, SOCK_STREAM, 0);
      sockaddr_in address{};
      address.sin_family = AF_INET;
      address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
      address.sin_port = htons(i == 0 ? 0 : static_cast<std::uint16_t>(first + i));
      socklen_t size = sizeof address;
      good = good && ::bind(fds[i], reinterpret_cast<sockaddr*>(&address), size) == 0 &&
             ::getsockname(fds[i], reinterpret_cast<sockaddr*>(&address), &size) == 0;
      if (i == 0) first = ntohs(address.sin_port);
    }
    for (const int fd : fds) ::close(fd);
    if (good && first < 65530) return first;
  }
}

// One sheep on a thread of its own; stopped by a signal, as a process is.
class Sheep {
 public:
  Sheep(const std::string& path, std::uint16_t port) {
    std::promise<void> created;
    thread_ = std::thread([&] {
      LoopOptions o;
      o.node.address = o.client = Endpoint::v4(127, 0, 0, 1, port);
      o.node.local_only = true;
      o.node.journal_bytes = 32u << 20;
      o.random_seed = 1;
      o.disk.directory = path;
      o.nbd = Endpoint::v4(127, 0, 0, 1, static_cast<std::uint16_t>(port + 2));
      o.nbd_socket = path + "/nbd";
      auto loop = Loop::create(std::move(o), Log::none());
      EXPECT_TRUE(loop) << loop.error();
      created.set_value();
      if (loop) {
        EXPECT_EQ((*loop)->run(), 0);
      }
    });
    created.get_future().wait();
  }
  ~Sheep() {
    ::kill(::getpid(), SIGTERM);
    thread_.join();
  }

 private:
  std::thread thread_;
};

class DiskClientTest : public ::testing::Test {
 protected:
  void SetUp() override {
    char name[] = "/var/tmp/sd-disk-client-XXXXXX";
    ASSERT_NE(::mkdtemp(name), nullptr);
    path_ = name;
    port_ = free_ports();
    ASSERT_TRUE(DataDirectory::open(path_, ""));
    sheep_.emplace(path_, port_);
    request(client::MakeFs{1, 0, 0, "plain"});
    request(client::VdiCreate{"disk", disk_size, 0, 0});
    thread_ = std::thread([this] { io_.run(); });
  }
  void TearDown() override {
    work_.reset();
    thread_.join();
    sheep_.reset();
    std::filesystem::remove_all(path_);
  }

  // Asks until the node is ready to do it.
  void request(const client::SdRequest& what) {
    for (int i = 0; i < 200; ++i) {
      auto connection = ClientConnection::open("127.0.0.1", port_, 5000);
      ASSERT_TRUE(connection) << connection.error();
      const auto answer = connection->call(what);
      if (answer) return;
      ASSERT_TRUE(answer.error().error) << answer.error().message;
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    FAIL() << "the node does not get ready";
  }
  Gateway tcp() const { return {.address = Endpoint::v4(127, 0, 0, 1, static_cast<std::uint16_t>(port_ + 2))}; }
  Gateway unix_socket() const { return {.socket = path_ + "/nbd"}; }
  static Gateway dead() { return {.socket = "/nonexistent/nbd"}; }

  std::string path_;
  std::uint16_t port_ = 0;
  std::optional<Sheep> sheep_;
  BufferPool pool_;  // of the client's thread
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  std::thread thread_;
};

TEST_F(DiskClientTest, ServesFuturesOverTcp) {
  BufferPool own;
  DiskClient disk(io_.get_executor(), pool_, {.export_name = "disk", .gateways = {dead(), tcp()}});
  const auto opened = disk.open(asio::use_future).get();
  ASSERT_TRUE(opened) << opened.error().text;
  EXPECT_EQ(opened->size, disk_size);
  EXPECT_FALSE(opened->read_only);
  const std::string text(100'000, 'x');
  EXPECT_EQ(disk.write(12345, own.copy_of(text), asio::use_future, true).get(), Status::ok);
  const auto data = disk.read(12344, 100'002, asio::use_future).get();
  ASSERT_TRUE(data);
  EXPECT_EQ(data->text(), '\0' + text + '\0');
  EXPECT_EQ(disk.flush(asio::use_future).get(), Status::ok);
  const auto extents = disk.block_status(0, 16u << 20, asio::use_future).get();
  ASSERT_TRUE(extents);
  ASSERT_EQ(extents->size(), 3u);
  EXPECT_EQ((*extents)[1], (nbd::Extent{25 * 4096, 0})) << "the blocks that were written";
  EXPECT_EQ(disk.write_zeroes(0, 4u << 20, asio::use_future).get(), Status::ok);
  EXPECT_EQ(disk.trim(0, 4u << 20, asio::use_future).get(), Status::ok);
  EXPECT_EQ(disk.read(12345, 1, asio::use_future).get()->text(), std::string(1, '\0'));
  EXPECT_EQ(disk.read(disk_size, 1, asio::use_future).get().error(), Status::invalid);
}

TEST_F(DiskClientTest, ServesManyFibersOverAUnixSocket) {
#ifdef SD_SANITIZES_THREAD
  GTEST_SKIP() << "the thread sanitizer cannot follow Boost.Context from one stack to the next";
#endif
  std::optional<DiskClient> disk;
  disk.emplace(io_.get_executor(), pool_,
               DiskClientOptions{.export_name = "disk", .gateways = {unix_socket()}, .max_in_flight = 8});
  std::vector<std::future<int>> fibers;
  ASSERT_TRUE(disk->open(asio::use_future).get());
  for (int i = 0; i < 50; ++i)
    fibers.push_back(asio::spawn(
        io_,
        [&, i](asio::yield_context yield) {
          const std::uint64_t at = static_cast<std::uint64_t>(i) * 5000;
          const std::string text(5000, static_cast<char>('0' + i));
          int right = 0;
          for (int round = 0; round < 10; ++round) {
            if (disk->write(at, pool_.copy_of(text), yield) != Status::ok) break;
            const auto data = disk->read(at, 5000, yield);
            right += data && data->text() == text;
          }
          return right;
        },
        asio::use_future));
  for (auto& fiber : fibers) EXPECT_EQ(fiber.get(), 10);
  disk.reset();
}

TEST_F(DiskClientTest, GoesOnWhenItsGatewayRestarts) {
  DiskClient disk(io_.get_executor(), pool_, {.export_name = "disk", .gateways = {tcp()}});
  ASSERT_TRUE(disk.open(asio::use_future).get());
  BufferPool own;
  EXPECT_EQ(disk.write(0, own.copy_of("before"), asio::use_future).get(), Status::ok);
  sheep_.reset();
  auto written = disk.write(100, own.copy_of("meanwhile"), asio::use_future);
  auto read = disk.read(0, 109, asio::use_future);
  EXPECT_EQ(read.wait_for(std::chrono::milliseconds(100)), std::future_status::timeout);
  sheep_.emplace(path_, port_);
  EXPECT_EQ(written.get(), Status::ok);
  const auto data = read.get();
  ASSERT_TRUE(data);
  EXPECT_EQ(data->text(), "before" + std::string(94, '\0') + "meanwhile");
}

TEST_F(DiskClientTest, SaysWhatIsWrong) {
  DiskClient missing(io_.get_executor(), pool_, {.export_name = "none", .gateways = {tcp()}});
  const auto opened = missing.open(asio::use_future).get();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().status, Status::not_found);
  EXPECT_NE(opened.error().text.find("cannot open VDI none through 127.0.0.1"), std::string::npos)
      << opened.error().text;

  DiskClient nobody(io_.get_executor(), pool_,
                    {.export_name = "disk", .gateways = {dead()}, .patience = std::chrono::milliseconds(200)});
  const auto unreached = nobody.open(asio::use_future).get();
  ASSERT_FALSE(unreached);
  EXPECT_EQ(unreached.error().status, Status::unavailable);
  EXPECT_NE(unreached.error().text.find("No such file"), std::string::npos) << unreached.error().text;

  DiskClient reader(io_.get_executor(), pool_, {.export_name = "disk", .gateways = {tcp()}, .read_only = true});
  ASSERT_TRUE(reader.open(asio::use_future).get()->read_only);
  EXPECT_EQ(reader.trim(0, 4096, asio::use_future).get(), Status::read_only);
}

TEST(Gateway, IsAnAddressOrAPath) {
  EXPECT_EQ(to_string(*parse_gateway("10.0.0.1")), "10.0.0.1:10809");
  EXPECT_EQ(to_string(*parse_gateway("[fe80::1]:99")), "[fe80::1]:99");
  EXPECT_EQ(to_string(*parse_gateway("./nbd")), "./nbd");
  EXPECT_FALSE(parse_gateway("10.0.0.1:x"));
}

}  // namespace disk_client_test
}  // namespace sd::runtime
