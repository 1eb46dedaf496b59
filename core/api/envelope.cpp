#include "core/api/envelope.hpp"

#include "core/wire/record.hpp"

namespace sd::client {

namespace {

template <typename T>
constexpr bool is_management =
    !carries_data<T> && !among<T, Unsupported, ReadObj, RemoveObj, DiscardObj, FlushVdi, VdiRead, VdiFlush, VdiDiscard>;

struct RequestEnvelope {
  std::uint32_t number = 0;
  wire::Bytes body = {};
  static void fields(auto& e, auto& f) { f(e.number, e.body); }
};

// None of them: success.
struct ReplyEnvelope {
  std::optional<Failure> failure = {};
  std::optional<wire::Bytes> report = {};
  std::optional<VdiId> vdi = {};
  static void fields(auto& e, auto& f) { f(e.failure, e.report, e.vdi); }
};

}  // namespace

bool has_envelope(const SdRequest& request) {
  return request.visit([]<typename T>(const T&) { return is_management<T>; });
}

std::string request_envelope(const SdRequest& request) {
  return wire::to_bytes(
      request.visit([]<typename T>(const T& body) { return RequestEnvelope{T::number, {wire::to_bytes(body)}}; }));
}

SdRequest request_from_envelope(std::string_view bytes) {
  RequestEnvelope envelope;
  wire::Problem problem = wire::read(bytes, envelope);
  SdRequest request = Unsupported{envelope.number};
  SdRequest::each_type([&]<typename T> {
    if constexpr (is_management<T>) {
      if (T::number != envelope.number || problem != wire::Problem::none) return;
      request = T{};
      problem = wire::read(envelope.body.value, *request.get_if<T>());
    }
  });
  if (problem != wire::Problem::none) return Unsupported{envelope.number, problem};
  return request;
}

std::optional<std::string> reply_envelope(const ResponseResult& result) {
  ReplyEnvelope envelope;
  if (const auto* failure = std::get_if<Failure>(&result))
    envelope.failure = *failure;
  else if (const auto* data = std::get_if<Data>(&result); data && data->tagged)
    envelope.report = {data->bytes};
  else if (const auto* vdi = std::get_if<VdiId>(&result))
    envelope.vdi = *vdi;
  else if (!std::holds_alternative<Success>(result))
    return std::nullopt;
  return wire::to_bytes(envelope);
}

std::optional<ResponseResult> reply_from_envelope(std::string_view bytes) {
  ReplyEnvelope envelope;
  if (wire::read(bytes, envelope, {.ignores_unknown = true}) != wire::Problem::none) return std::nullopt;
  if (envelope.failure) return std::move(*envelope.failure);
  if (envelope.report) return Data{std::move(envelope.report->value), true};
  if (envelope.vdi) return *envelope.vdi;
  return Success{};
}

}  // namespace sd::client
