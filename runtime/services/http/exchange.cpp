#include "runtime/services/http/exchange.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"

namespace sd::http {

bool Request::expects_continue() const {
  return (chunked || length.value_or(0) > 0) && !http_1_0 && equal_ignoring_case(headers.get("expect"), "100-continue");
}

std::size_t Exchange::read_all(std::span<std::byte> to) {
  std::size_t filled = 0;
  while (filled < to.size()) {
    const std::size_t n = read(to.subspan(filled));
    if (n == 0) break;
    filled += n;
  }
  return filled;
}

std::optional<std::string> Exchange::read_text(std::size_t most) {
  if (request.length.value_or(0) > most) return std::nullopt;
  std::string text;
  for (;;) {
    const std::size_t before = text.size(), room = std::min<std::size_t>(most + 1 - before, 64u << 10);
    if (room == 0) return std::nullopt;
    text.resize(before + room);
    const std::size_t n = read(std::as_writable_bytes(std::span(text.data() + before, room)));
    text.resize(before + n);
    if (n == 0) return text;
  }
}

void Exchange::respond(int status, const Headers& headers, std::string_view body) {
  begin(status, headers, body.size(), body);
}

std::string_view reason_of(int status) {
  switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 204: return "No Content";
    case 206: return "Partial Content";
    case 300: return "Multiple Choices";
    case 301: return "Moved Permanently";
    case 303: return "See Other";
    case 304: return "Not Modified";
    case 307: return "Temporary Redirect";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 411: return "Length Required";
    case 412: return "Precondition Failed";
    case 413: return "Request Entity Too Large";
    case 416: return "Requested Range Not Satisfiable";
    case 422: return "Unprocessable Entity";
    case 499: return "Client Disconnected";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 503: return "Service Unavailable";
    case 507: return "Insufficient Storage";
    default: return "Unknown";
  }
}

}  // namespace sd::http
