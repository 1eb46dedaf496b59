// A blocking connection to a sheep's client port, for programs that ask one thing after the other.
//
// Frames are a 4-byte big-endian length and that many bytes (doc of the protocol: core/api).
#pragma once
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/api/protocol.hpp"

namespace sd::secure {
class Keys;
}

namespace sd::runtime {

// Why a request was not carried out.
struct CallFailure {
  std::string message;                   // a sentence for the user, fit for a terminal
  std::optional<client::SdError> error;  // of the node; none: it gave no answer that makes sense
};

// Whether anything listens on that TCP port. Sends nothing.
bool accepts_connections(const Endpoint& endpoint, int timeout_ms);

class ClientConnection {
 public:
  // Resolves `host` (a name or an address), connects, and with keys proves who this process is to a node that proves to
  // be one. `timeout_ms` bounds the connecting and, later, every wait of a
  // call for the other side to take or send a byte. The error is a sentence for the user that names host and port.
  // `greeting` is sent before a handshake, to ports that serve others too.
  static std::expected<ClientConnection, std::string> open(const std::string& host, std::uint16_t port, int timeout_ms,
                                                           std::shared_ptr<const secure::Keys> keys = nullptr,
                                                           std::string_view greeting = {});
  static std::expected<ClientConnection, std::string> open(const Endpoint& node, int timeout_ms);

  ClientConnection(ClientConnection&& other) noexcept;
  ClientConnection& operator=(ClientConnection&& other) noexcept;
  ~ClientConnection();

  // `data` is that of a write. After a failure without an error of the node's the connection is of no further use: open
  // a new one. Then the request may have been carried out, or still be.
  std::expected<client::ResponseResult, CallFailure> call(const client::SdRequest& request, std::string_view data = {});
  // Sends `body` as one frame and returns the body of the answering frame, at most limits::max_client_frame bytes.
  // After an error the connection is of no further use.
  std::expected<std::string, std::string> exchange(std::string_view body);

  // For other protocols: sends the bytes as they are, and returns what comes until the connection ends, at most
  // limits::max_client_frame bytes. The error says why nothing came.
  std::expected<std::string, std::string> exchange_unframed(std::string_view bytes);

  // Management requests are tagged until this is switched off, or the node turns out to be older.
  void set_tagged(bool tagged) { tagged_ = tagged; }
  // For requests that take longer than connecting may.
  void set_timeout(int timeout_ms) { timeout_ms_ = timeout_ms; }

 private:
  struct Secured;
  ClientConnection(int fd, std::string peer, int timeout_ms);
  std::expected<void, std::string> secure_with(std::shared_ptr<const secure::Keys> keys);
  std::expected<void, std::string> send_all(std::string_view bytes, bool more);
  std::expected<void, std::string> send_plainly(std::string_view bytes, bool more);
  std::expected<void, std::string> send_ciphertext();
  std::expected<std::size_t, std::string> receive_plainly(char* to, std::size_t size);
  std::expected<std::size_t, std::string> receive_secure(char* to, std::size_t size);
  std::expected<void, std::string> receive_all(char* to, std::size_t size);
  std::expected<void, std::string> wait_for(short events);

  int fd_ = -1;
  std::string peer_;                  // "host:port"
  std::unique_ptr<Secured> secured_;  // null: plain
  int timeout_ms_ = 0;
  std::uint32_t last_id_ = 0;  // of a request
  bool tagged_ = true;
};

}  // namespace sd::runtime
