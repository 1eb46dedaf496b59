// What a StreamDriver keeps of one stream.
#pragma once
#include "runtime/node/stream_driver.hpp"
#include "runtime/node/stream_socket.hpp"
#include "runtime/secure/channel.hpp"

namespace sd::runtime {

struct StreamDriver::Stream {
  Stream(Reactor& reactor, int fd, StreamId stream_id) : socket(reactor, fd), timer(reactor.io()), id(stream_id) {}
  int fd() const { return socket.fd(); }

  StreamSocket socket;
  asio::steady_timer timer;  // of a dial, or of a close that waits for its output
  StreamId id;
  Endpoint dialed;  // none: the other side has dialed
  bool connecting = false;
  bool reading = false;     // a wait for input is in flight, or a read is about to run
  bool write_wait = false;  // the socket is full
  bool noted = false;       // in to_write_
  bool batched = false;     // write_together has taken some of its output
  bool closing = false;     // the node has closed it; output is still being sent
  bool gone = false;
  bool watched = false;  // by hang_ups_
  bool hung_up = false;  // the node has all its input

  Endpoint from;                             // of the other side, for messages
  bool undecided = false;                    // its first byte tells whether it is under TLS
  bool secure = false;                       // dialled to be under TLS
  bool begins_tls = false;                   // as soon as its output is sent
  bool proved = false;                       // the handshake is done, and the node knows who it is
  std::unique_ptr<secure::Channel> channel;  // null: plain
};

}  // namespace sd::runtime
