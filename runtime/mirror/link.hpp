// A connection to a client port that sends requests without waiting for earlier replies. It has no timeouts.
#pragma once
#include <boost/asio/steady_timer.hpp>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "core/api/protocol.hpp"
#include "runtime/services/relay/asio_fiber.hpp"
#include "runtime/services/relay/stream.hpp"

namespace sd::mirror {

class Link : public std::enable_shared_from_this<Link> {
 public:
  using LoadedKeys = std::expected<std::shared_ptr<const secure::Keys>, std::string>;  // null: no TLS

  // The callbacks run from the loop, never inside a call to the link, and never after close().
  struct Settings {
    std::string address;  // HOST[:PORT]
    LoadedKeys keys;      // an error is passed to `on_failure`
    std::size_t max_reply_bytes = 0;
    std::function<void(client::SdResponse)> on_reply;
    std::function<void(const std::string&)> on_failure;  // the link has closed
  };

  Link(boost::asio::io_context& io, BufferPool& pool, Settings settings);

  void start();
  void send(std::string frame);
  void close();
  // No request is in flight, and a key file has been replaced.
  bool should_renew() const;

 private:
  using Yield = services::Yield;

  std::expected<Endpoint, std::string> resolve(const Yield& yield);
  std::expected<void, std::string> connect(const Yield& yield);
  void write_requests(const Yield& yield);
  std::string read_replies(const Yield& yield);  // returns why it ended
  bool read_exactly(std::string& to, std::size_t size, const Yield& yield);
  std::string end_reason() const;

  boost::asio::io_context& io_;
  BufferPool& pool_;
  const Settings settings_;
  boost::asio::ip::tcp::socket connecting_;
  std::unique_ptr<http::Stream> stream_;  // takes over the socket
  boost::asio::steady_timer wake_;        // cancelled by send() and close()
  std::deque<std::string> unsent_;
  std::uint64_t requests_ = 0, replies_ = 0;
  bool closed_ = false;
};

}  // namespace sd::mirror
