// How nodes and `dog` begin a connection to the node that serves the object store. It is the port of all clients.
//
//   [keyed_greeting, then TLS with a key of the cluster]  "RELAY <secret> <client's address>[ <via>]\r\n"  HTTP
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sd::http {

inline constexpr char keyed_greeting = 0x01;  // neither HTTP nor TLS begins so
inline constexpr char tls_handshake = 0x16;   // RFC 8446, 5.1

// How a request has come to the cluster.
enum class Via : std::uint8_t { http, https, admin /* from `dog`, with a key */ };

struct RelayLine {
  static constexpr std::string_view mark = "RELAY ";
  static constexpr std::size_t max_size = 512;

  std::string secret;  // of the node that serves
  std::string peer;
  Via via = Via::http;

  std::string text() const;                                      // with its end of line
  static std::optional<RelayLine> parse(std::string_view line);  // without it
};

}  // namespace sd::http
