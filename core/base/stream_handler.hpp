// Whoever speaks on byte streams: fronts to clients, the peer port to other nodes. A machine; the driver does the I/O.
#pragma once
#include <boost/container/flat_map.hpp>
#include <cstdint>
#include <span>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/log_line.hpp"
#include "core/base/out_queue.hpp"
#include "core/base/time.hpp"

namespace sd {

namespace access {
struct Principal;
}

struct StreamEffects {
  struct Dial {
    StreamId stream = 0;
    Endpoint to;
    bool secure = false;     // both ends prove who they are
    bool datagrams = false;  // `to` is an address of the data plane: a session there, not a connection
    StreamId key = 0;        // what seals that session is the key of this connection; 0: it is plain
  };
  std::vector<Dial> dial;
  std::vector<StreamId> output;  // has something to send
  std::vector<StreamId> close;   // after its queued output was sent, or at once if that takes long
  std::vector<StreamId> resume;  // receive_buffer is no longer empty
  std::vector<StreamId> secure;  // once its queued output was sent, TLS begins, as its server
  // Of the data plane: others may open sessions to this node that are sealed with the key of this connection ...
  std::vector<StreamId> keys;
  std::vector<StreamId> ended_keys;  // ... which has ended; so do the sessions
  std::vector<LogLine> log;
};

// Whether the other side has said what it came for. Whoever keeps a place without that loses it after a while.
enum class Introduction : std::uint8_t { awaited, under_way /* it waits for an answer */, done };

class StreamHandler {
 public:
  virtual void open(StreamId stream, StreamEffects& fx) = 0;
  // The other end has proved who it is, and whatever comes from now on is from there.
  virtual void on_secured(Time, StreamId, const access::Principal&, StreamEffects&) {}
  // Where the next bytes of the stream go. Empty: do not read until `resume` names it.
  virtual std::span<std::byte> receive_buffer(StreamId stream) = 0;
  // False: they are only a part of a message, and nothing follows from them yet.
  virtual bool on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) = 0;
  virtual OutQueue* output(StreamId stream) = 0;  // null: nothing is ever sent on it
  virtual void on_drained(Time now, StreamId stream, StreamEffects& fx) = 0;
  virtual Introduction introduction(StreamId stream) const = 0;              // of an open one that others made
  virtual void on_closed(Time now, StreamId stream, StreamEffects& fx) = 0;  // forgets it

 protected:
  ~StreamHandler() = default;
};

// The open streams of a node, and who speaks on each.
class StreamTable {
 public:
  StreamId add(StreamHandler& handler) {
    handlers_.emplace(next_, &handler);
    return next_++;
  }
  void adopt(StreamId stream, StreamHandler& handler) { handlers_.emplace(stream, &handler); }  // numbered elsewhere
  void erase(StreamId stream) { handlers_.erase(stream); }
  StreamHandler* find(StreamId stream) const {
    const auto at = handlers_.find(stream);
    return at == handlers_.end() ? nullptr : at->second;
  }
  std::size_t size() const { return handlers_.size(); }
  void each(auto&& f) const {
    for (const auto& [stream, handler] : handlers_) f(stream);
  }

 private:
  boost::container::flat_map<StreamId, StreamHandler*> handlers_;
  StreamId next_ = 1;
};

}  // namespace sd
