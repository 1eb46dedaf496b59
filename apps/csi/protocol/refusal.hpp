// How a call fails.
#pragma once
#include <fmt/format.h>
#include <grpcpp/support/status_code_enum.h>

#include <stdexcept>
#include <string>

namespace sd::csi {

using Code = grpc::StatusCode;

struct Refusal : std::runtime_error {
  Refusal(Code status, const std::string& message) : std::runtime_error(message), code(status) {}
  // Kubernetes assumes that such a call has left nothing behind, and may never repeat or undo it.
  bool is_final() const { return code != Code::UNAVAILABLE && code != Code::ABORTED; }
  Code code;
};

template <typename... Values>
[[noreturn]] void refuse(Code code, fmt::format_string<Values...> text, Values&&... values) {
  throw Refusal(code, fmt::format(text, std::forward<Values>(values)...));
}

inline void require(bool present, const char* field) {
  if (!present) refuse(Code::INVALID_ARGUMENT, "the request has no {}", field);
}
inline void require(const std::string& value, const char* field) { require(!value.empty(), field); }

}  // namespace sd::csi
