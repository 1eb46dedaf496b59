// Listens on a shard's vhost-user sockets, and passes its guests' messages and kicks to it. Used by one thread.
#pragma once
#include <map>

#include "core/node/node.hpp"
#include "runtime/net/hang_up_watch.hpp"
#include "runtime/vhost/guest_link.hpp"
#include "runtime/vhost/vhost_options.hpp"

namespace sd::runtime {

// Must outlive its node, which owns files of the links.
class VhostDriver final : public vhost::SocketDirectory {
 public:
  VhostDriver(boost::asio::io_context& io, Effects& effects, VhostOptions options)
      : io_(io), effects_(effects), options_(std::move(options)) {}
  VhostDriver(const VhostDriver&) = delete;
  VhostDriver& operator=(const VhostDriver&) = delete;
  ~VhostDriver();
  void serve(Shard& node) { node_ = &node; }  // call it first

  std::string path_of(const std::string& name) const override { return options_.directory + "/" + name; }
  vhost::Result<> listen(const std::string& name) override;
  void remove(const std::string& name) override;

  // These two ignore the streams of other drivers.
  void close(StreamId stream);
  void resume(StreamId stream);
  void send_interrupts() { signals_.send(); }

 private:
  struct Listener {
    explicit Listener(boost::asio::io_context& io) : socket(io), pause(io) {}
    boost::asio::posix::stream_descriptor socket;
    boost::asio::steady_timer pause;
  };
  struct Connection {
    std::unique_ptr<GuestLink> link;
    bool waiting = false;  // for input
  };

  void accept(const std::string& name);
  void adopt(const std::string& name, int fd);
  void read(StreamId stream);

  boost::asio::io_context& io_;
  Effects& effects_;
  const VhostOptions options_;
  Shard* node_ = nullptr;
  PendingSignals signals_;
  std::map<std::string, Listener> listeners_;
  std::map<StreamId, Connection> connections_;
  // A connection is not read while one of its messages waits.
  HangUpWatch hang_ups_{io_, [this](StreamId stream) { close(stream); }};
};

}  // namespace sd::runtime
