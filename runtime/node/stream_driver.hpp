// Moves a node's bytes over TCP and Unix sockets: listens, dials, reads into the node's buffers, sends its output
// queues.
//
// Used by one thread, inside the handlers of one Reactor. Input runs straight into the node, which adds to the
// loop's Effects; the loop then notes what they ask of streams and, once per turn, calls `flush`, so that all replies
// of a turn leave in one system call.
//
// With keys a stream may be under TLS (secure::Channel): the ports for nodes and clients know it by the first byte, NBD
// clients ask for it, and a dial says so. What a node then sees is the plaintext, and who is at the other end. A stream
// without TLS knows nothing of that.
#pragma once
#include <sys/types.h>

#include <boost/asio.hpp>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/node/node.hpp"
#include "runtime/net/hang_up_watch.hpp"
#include "runtime/node/reactor.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/os/log.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::runtime {

namespace asio = boost::asio;

class StreamDriver {
 public:
  // All references must outlive the driver. Only the driver of a Node listens and dials.
  StreamDriver(Reactor& reactor, Shard& node, Effects& effects, BufferPool& pool, Log log);
  ~StreamDriver();  // closes everything; tells the node nothing

  // The error is a sentence for the user. Accepting begins with `accept_all`.
  std::expected<void, std::string> listen(const Endpoint& endpoint, Service service);
  // The socket has exactly this mode from its first moment on. One that is there is replaced if nobody answers on it.
  std::expected<void, std::string> listen_unix(const std::string& path, Service service, mode_t mode,
                                               std::optional<gid_t> group);
  void accept_all();
  void stop_accepting();

  // From now on. Connections whose other end is not believed any more are closed.
  void use_keys(std::shared_ptr<const secure::Keys> keys);
  // Called after each TLS handshake with the peer's certificates, which live as long as the connection.
  std::function<void(const std::shared_ptr<const secure::Chain>&)> on_handshake;

  // While the node is not let in, the log names those of these that cannot be reached or answer like no node, each of
  // them once a minute.
  void watch_seeds(const std::vector<Endpoint>& seeds);

  void dial(StreamId id, const Endpoint& to, bool secure);
  // Moves a stream to the driver of another shard. It is null if the stream has ended.
  std::shared_ptr<void> release(StreamId id);
  void adopt(StreamId id, const std::shared_ptr<void>& released);
  void note_output(StreamId id);
  void note_close(StreamId id);
  void note_resume(StreamId id);
  void note_secure(StreamId id);
  // Sends what was noted.
  void send();
  // Sends, closes what was noted and has nothing left to send, and waits for input again. Once per turn, at its end.
  void flush();

 private:
  struct Stream;
  struct Released;
  struct Listener;
  struct Seed {
    Endpoint dialed;  // its peer port
    Time tell_at = 0;
  };
  using StreamPtr = std::shared_ptr<Stream>;

  Node& shard_zero() { return dynamic_cast<Node&>(node_); }
  StreamPtr find(StreamId id) const;
  void adopt(int fd, const Listener& listener, const Endpoint& from);
  void accept_some(Listener& listener);
  void wait_accept(Listener& listener);
  void on_connected(const StreamPtr& stream);
  void wait_read(StreamPtr waiting);
  void wait_read_after_flush(const StreamPtr& stream);
  void read_soon(const StreamPtr& stream);
  void read(const StreamPtr& stream);
  void on_hang_up(StreamId id);
  void write_together(std::span<const StreamPtr> streams);
  void write(const StreamPtr& stream);
  void wait_write(const StreamPtr& stream);
  void begin_close(const StreamPtr& stream);
  void forget(const StreamPtr& stream);
  void end(const StreamPtr& stream, bool in_order = false);  // and tells the node
  // Of streams under TLS. False: nothing more is to be done now, or the stream is gone.
  bool begins_with_tls(const StreamPtr& stream);
  void begin_tls(const StreamPtr& stream);
  void read_secure(const StreamPtr& stream);
  bool shake_hands(const StreamPtr& stream);
  bool deliver(const StreamPtr& stream);
  void write_secure(const StreamPtr& stream);
  bool send_ciphertext(const StreamPtr& stream);
  void refuse(const StreamPtr& stream);
  void linger(int fd);
  bool seed_report_due(const Endpoint& dialed);  // true starts the next interval
  void report_seed(const Endpoint& dialed, std::string_view what);
  void complain_of_seed(const Endpoint& dialed, std::string_view what);
  void explain_closed_seed(const Endpoint& dialed);

  Reactor& reactor_;
  asio::io_context& io_;
  Shard& node_;
  Effects& effects_;
  BufferPool& pool_;
  Log log_;
  std::shared_ptr<const secure::Keys> keys_;  // null: every stream is plain
  std::size_t lingering_ = 0;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::unordered_map<StreamId, StreamPtr> streams_;
  std::vector<Seed> seeds_;
  std::vector<StreamPtr> to_write_, writing_;  // the second is the one being worked on
  std::vector<StreamPtr> to_wait_;             // for input, once the replies of this turn are out
  std::vector<StreamId> to_close_;
  HangUpWatch hang_ups_{io_, [this](StreamId id) { on_hang_up(id); }};  // of NBD clients
};

}  // namespace sd::runtime
