// Any bytes as a tagged request, command, report or recursive record. What is accepted must have a stable encoding.
#include <cstdlib>

#include "core/api/envelope.hpp"
#include "core/cluster/commands.hpp"
#include "core/wire/record.hpp"

namespace {

using namespace sd;

struct Tree {
  std::vector<Tree> children;
  std::vector<std::uint16_t> numbers;
  static void fields(auto& r, auto& f) { f(r.children, r.numbers); }
};

template <typename Record>
std::optional<std::string> as_record(std::string_view bytes) {
  Record record;
  if (wire::read(bytes, record, {.ignores_unknown = true}) != wire::Problem::none) return std::nullopt;
  return wire::to_bytes(record);
}

std::optional<std::string> as_request(std::string_view bytes) {
  const client::SdRequest request = client::request_from_envelope(bytes);
  return request.is<client::Unsupported>() ? std::nullopt : std::optional(request_envelope(request));
}

std::optional<std::string> as_reply(std::string_view bytes) {
  const auto reply = client::reply_from_envelope(bytes);
  return reply ? client::reply_envelope(*reply) : std::nullopt;
}

std::optional<std::string> as_command(std::string_view bytes) {
  const auto command = cluster::decode_command(bytes);
  if (!command) return std::nullopt;
  std::string out;
  encode(*command, out);
  return out;
}

void check(std::optional<std::string> (*recode)(std::string_view), std::string_view bytes) {
  if (const auto once = recode(bytes); once && recode(*once) != once) std::abort();
}

}  // namespace

// The first byte chooses the kind, so that the fuzzer need not find the envelopes.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  for (const auto recode :
       {as_request, as_reply, as_record<Tree>, as_record<client::VdiPage>, as_record<client::CheckReport>})
    check(recode, bytes);

  client::SdRequest kind;
  kind.emplace(data[0]);
  std::string request, command{cluster::tagged_command};
  wire::append_integer(request, 1, kind.visit([]<typename T>(const T&) { return T::number; }));
  wire::append_bytes(request, 2, bytes);
  check(as_request, request);
  wire::append_integer(command, 4, data[0]);
  wire::append_bytes(command, 5, bytes);
  check(as_command, command);
  return 0;
}
