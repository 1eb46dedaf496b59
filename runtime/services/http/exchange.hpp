// One request and its answer, as those who serve it see them: straight-line code in a fiber, which waits wherever a
// call says so. Nothing here knows sockets; server.cpp does.
//
// A fiber may not wait while an exception is on its way: what is caught is noted, and dealt with behind the handler.
#pragma once
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/time.hpp"
#include "core/services/host/holder.hpp"
#include "core/services/http/headers.hpp"
#include "core/services/http/relay.hpp"
#include "runtime/services/env/task.hpp"

namespace sd::http {

// The client went away, sent nothing for too long, or sent less than it said. Nobody is there to be told.
struct Disconnected : std::exception {
  const char* what() const noexcept override { return "the client disconnected"; }
};

struct Request {
  std::string method;
  std::string path, query;  // as they came, not decoded
  Headers headers;
  std::optional<std::uint64_t> length;  // of the body; nothing: it is chunked, or there is none
  bool chunked = false;
  bool http_1_0 = false;
  bool keep_alive = false;  // the client wants the connection to stay open
  std::string peer;         // the client's address, without its port
  std::string id;           // of this request, in the log and in errors
  Via via = Via::http;
  std::string relay_secret;   // of the holder to which another node has relayed it; empty if none has
  bool anonymous = false;     // the node that the client connected to serves unsigned requests
  Time connected_at = never;  // see Tenure

  bool expects_continue() const;  // it has a body, which the client may hold back until "100 Continue"

  // Where the client has found this server: "https://host:port".
  std::string base_url() const {
    return (via == Via::http ? "http://" : "https://") + std::string(headers.get("host"));
  }
};

class Exchange : public services::Fiber {
 public:
  explicit Exchange(Request r) : request(std::move(r)) {}
  const Request request;

  // Has another node reply, before anything is read or sent here. False: that node did not take the request, which may
  // be routed again.
  virtual bool forward(const services::Holder& holder) = 0;
  virtual bool is_abandoned() { return false; }  // see Stream

  // --- The body of the request. Fills some of `to`; 0 is the end. Throws Disconnected.
  virtual std::size_t read(std::span<std::byte> to) = 0;
  std::size_t read_all(std::span<std::byte> to);  // fills all of it, or up to the end
  // Nothing if it is longer than `most`.
  std::optional<std::string> read_text(std::size_t most);

  // --- The answer: once, in one go ...
  void respond(int status, const Headers& headers, std::string_view body = {});
  // ... or piece by piece; of an unknown length it is chunked. Throws Disconnected.
  virtual void begin(int status, const Headers& headers, std::optional<std::uint64_t> length,
                     std::string_view first = {}) = 0;
  virtual void send(std::span<const std::byte> bytes) = 0;
  void send(std::string_view text) { send(std::as_bytes(std::span(text.data(), text.size()))); }

  int status() const { return status_; }  // 0: not answered yet
  std::uint64_t sent() const { return sent_; }
  std::uint64_t received() const { return received_; }

 protected:
  int status_ = 0;
  std::uint64_t sent_ = 0;      // bytes of the answer's body
  std::uint64_t received_ = 0;  // bytes of the request's body
};

std::string_view reason_of(int status);

}  // namespace sd::http
