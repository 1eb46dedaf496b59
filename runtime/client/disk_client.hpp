// A disk of the cluster, for programs and fronts outside the node's loop: NBD to one of several gateways, which goes on
// with another when a connection ends and asks again for what was not answered. What that promises, and what it cannot,
// is at the head of core/nbd/reconnecting_client.hpp.
//
//   DiskClient disk(io.get_executor(), pool, {.export_name = "mydisk", .gateways = {*parse_gateway("10.0.0.1")}});
//   asio::spawn(io, [&](asio::yield_context yield) {
//     const auto opened = disk.open(yield);             // std::expected<DiskInfo, DiskFailure>
//     const auto data = disk.read(0, 4096, yield);      // std::expected<Slice, Status>
//     const Status done = disk.write(0, *data, yield);  // or asio::use_future, a lambda, any completion token
//   }, asio::detached);
#pragma once
#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/slice.hpp"
#include "core/base/status.hpp"
#include "core/nbd/protocol.hpp"

namespace sd::runtime {

inline constexpr std::uint16_t default_nbd_port = 10809;

// Where a node serves NBD: an address, or the path of a Unix socket if that is not empty.
struct Gateway {
  Endpoint address{};
  std::string socket{};
};
// "10.0.0.1", "host.example:10809", "[fe80::1]:10809", or a path with a slash. May take seconds if the host is a name.
// The error is a sentence for the user.
std::expected<Gateway, std::string> parse_gateway(std::string_view text);
std::string to_string(const Gateway& gateway);

struct DiskClientOptions {
  std::string export_name{};         // the disk's name, as an NBD client would give it
  std::vector<Gateway> gateways{};   // at least one; the first is asked first
  bool read_only = false;            // what would change the disk fails with Status::read_only
  bool reconnect = true;             // false: the end of the connection is the end of this client
  std::uint32_t max_in_flight = 64;  // requests at the gateway; what is asked beyond that waits its turn
  std::chrono::milliseconds patience = std::chrono::seconds(60);  // with no answer at all, before requests fail
  std::uint64_t identity = 0;  // that the VDI must have (client::VdiEntry::taken); 0: whichever has the name at open
};

struct DiskInfo {
  std::uint64_t size = 0;  // bytes; larger after a later connection, if the disk has grown meanwhile
  bool read_only = false;  // a snapshot, or opened as such
};

struct DiskFailure {
  Status status = Status::unavailable;  // or not_found
  std::string text;                     // a sentence for the user
};

// Every function may be called from any thread. A handler runs on its own executor, or on the client's if it has none;
// never inside the call that was given it. Offsets and lengths are bytes, of any alignment; a read or write moves 32 MB
// at most.
//
// `executor` runs one handler at a time: an io_context with one thread, or a strand. The client must be gone before its
// execution context is; `pool`, from which the data of reads comes, must outlive both.
class DiskClient {
 public:
  DiskClient(boost::asio::any_io_executor executor, BufferPool& pool, DiskClientOptions options);
  // Closes the connection. What is not answered yet fails with Status::unavailable.
  ~DiskClient();
  DiskClient(const DiskClient&) = delete;
  DiskClient& operator=(const DiskClient&) = delete;

  using Opened = std::expected<DiskInfo, DiskFailure>;
  using Data = std::expected<Slice, Status>;
  using Extents = std::expected<std::vector<nbd::Extent>, Status>;

  // Once, before anything else.
  template <typename Token>
  auto open(Token&& token) {
    return boost::asio::async_initiate<Token, void(Opened)>(
        [this](boost::asio::any_completion_handler<void(Opened)> done) { start_open(std::move(done)); }, token);
  }
  // As the last gateway described it, once it is open.
  DiskInfo info() const;
  // True once no request can succeed any more, for example because a reconnect found another VDI under the name.
  bool ended() const;

  template <typename Token>
  auto read(std::uint64_t offset, std::uint32_t length, Token&& token) {
    return boost::asio::async_initiate<Token, void(Data)>(
        [this](boost::asio::any_completion_handler<void(Data)> done, std::uint64_t at, std::uint32_t size) {
          start_read(at, size, std::move(done));
        },
        token, offset, length);
  }
  // `durable`: it survives the loss of power of all nodes, as after a flush (FUA).
  template <typename Token>
  auto write(std::uint64_t offset, Slice data, Token&& token, bool durable = false) {
    const auto length = static_cast<std::uint32_t>(data.size());
    return change(nbd::Command::write, offset, length, std::move(data), durable ? nbd::command_flag::fua : 0, token);
  }
  // What was answered before is durable afterwards.
  template <typename Token>
  auto flush(Token&& token) {
    return change(nbd::Command::flush, 0, 0, {}, 0, token);
  }
  // Reads zeros afterwards, and takes no space where whole objects are trimmed.
  template <typename Token>
  auto trim(std::uint64_t offset, std::uint32_t length, Token&& token) {
    return change(nbd::Command::trim, offset, length, {}, 0, token);
  }
  // `allocate`: keeps, or takes, the space.
  template <typename Token>
  auto write_zeroes(std::uint64_t offset, std::uint32_t length, Token&& token, bool allocate = false) {
    return change(nbd::Command::write_zeroes, offset, length, {}, allocate ? nbd::command_flag::no_hole : 0, token);
  }
  // What is data and what is a hole, from `offset` on; may cover less than was asked for, but not nothing.
  template <typename Token>
  auto block_status(std::uint64_t offset, std::uint32_t length, Token&& token) {
    return boost::asio::async_initiate<Token, void(Extents)>(
        [this](boost::asio::any_completion_handler<void(Extents)> done, std::uint64_t at, std::uint32_t size) {
          start_block_status(at, size, std::move(done));
        },
        token, offset, length);
  }

 private:
  template <typename Token>
  auto change(nbd::Command command, std::uint64_t offset, std::uint32_t length, Slice data, std::uint16_t flags,
              Token& token) {
    return boost::asio::async_initiate<Token, void(Status)>(
        [this](boost::asio::any_completion_handler<void(Status)> done, nbd::Command what, std::uint64_t at,
               std::uint32_t size, Slice bytes,
               std::uint16_t how) { start_change(what, at, size, std::move(bytes), how, std::move(done)); },
        token, command, offset, length, std::move(data), flags);
  }
  void start_open(boost::asio::any_completion_handler<void(Opened)> done);
  void start_read(std::uint64_t offset, std::uint32_t length, boost::asio::any_completion_handler<void(Data)> done);
  void start_change(nbd::Command command, std::uint64_t offset, std::uint32_t length, Slice data, std::uint16_t flags,
                    boost::asio::any_completion_handler<void(Status)> done);
  void start_block_status(std::uint64_t offset, std::uint32_t length,
                          boost::asio::any_completion_handler<void(Extents)> done);

  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace sd::runtime
