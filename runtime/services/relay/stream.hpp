// A TCP connection as fibers use it, plain or with TLS. One fiber may read while another writes.
#pragma once
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/spawn.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "core/base/time.hpp"
#include "runtime/secure/channel.hpp"

namespace sd::http {

class Stream {
 public:
  using Yield = boost::asio::yield_context;

  // The pool must outlive the stream.
  Stream(boost::asio::ip::tcp::socket socket, BufferPool& pool) : socket_(std::move(socket)), pool_(pool) {}

  bool connect(const boost::asio::ip::tcp::endpoint& to, const Yield& yield);
  // The next byte of a plain stream, which stays unread. Nothing: the stream has ended.
  std::optional<char> peek(const Yield& yield);
  // TLS from here on. False: the handshake failed; if the channel has a reason, the other side was told.
  bool secure(std::shared_ptr<const secure::Keys> keys, secure::Channel::Side side, const Yield& yield);
  const secure::Channel* channel() const { return channel_ ? &*channel_ : nullptr; }  // null: plain

  // Fills some of `to`; 0: the stream has ended.
  std::size_t read(std::span<std::byte> to, const Yield& yield);
  // False: the stream has ended.
  bool write(std::span<const boost::asio::const_buffer> pieces, const Yield& yield);
  bool write(boost::asio::const_buffer bytes, const Yield& yield) { return write(std::span(&bytes, 1), yield); }
  // Tells the other side that nothing was cut off, and closes. For the fiber that writes.
  void end(const Yield& yield);
  void close();  // whoever waits is told that the stream has ended
  bool is_open() const { return socket_.is_open(); }
  bool is_waiting() const { return waiting_ > 0; }  // a read or write is in progress
  bool is_quiet();                                  // it is open, and neither bytes nor its end have arrived
  void set_options();  // no delay, and keepalive probes that find a dead peer in about a minute
  Time age();          // of a connection on which nothing was sent yet, including its time in the listener's backlog
  // The peer has closed its side, and its last bytes have waited for a second: it has timed out, and may have retried.
  bool is_abandoned();
  // Writes fail while `permitted` returns false.
  void guard_writes(std::function<bool()> permitted) { permitted_ = std::move(permitted); }
  bool may_write() const { return !permitted_ || permitted_(); }
  void abort();  // as close(), but the kernel discards what it has not delivered

 private:
  bool receive_ciphertext(const Yield& yield);
  bool send_ciphertext(const Yield& yield);

  boost::asio::ip::tcp::socket socket_;
  BufferPool& pool_;
  unsigned waiting_ = 0;
  std::function<bool()> permitted_;
  std::optional<secure::Channel> channel_;
};

}  // namespace sd::http
