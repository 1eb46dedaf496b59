// A request as the parts of the agent make it, before it has an address and an id.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/compat/frames.hpp"

namespace sd::mirror {

enum class Step : std::uint8_t {
  // To the agent's own node:
  poll,
  report,
  sources,
  read,
  read_base,
  // To the other cluster:
  hello,
  begin,
  write,
  flush,
  digest,
  advance,
};
constexpr bool is_remote(Step step) { return step >= Step::hello; }

// `step` and `object` come back with the reply.
struct Query {
  Step step = Step::poll;
  client::SdRequest request;
  std::uint64_t object = 0;
  std::string data = {};
  std::size_t frame_size() const { return 4 + client::encode_request({}, request).size() + data.size(); }
};
using Queries = std::vector<Query>;

}  // namespace sd::mirror
