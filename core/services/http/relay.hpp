// How nodes and `dog` begin a connection to the holder of a catalog. It is the port of all clients.
//
//   [keyed_greeting, then TLS with a key of the cluster]
//   "RELAY <secret> <client's address>[ <via>][ anonymous]\r\n"  requests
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
  bool anonymous = false;  // Request::anonymous; only from format level 4 on

  std::string text() const;                                      // with its end of line
  static std::optional<RelayLine> parse(std::string_view line);  // without it
};

inline constexpr std::string_view admin_path = "/_admin";
// A whole request on the admin channel. `header` is one more header line, without its end.
std::string admin_request(const std::string& host, const std::string& secret, const std::string& header,
                          const std::string& body);

}  // namespace sd::http
