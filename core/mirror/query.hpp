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
  changes,
  stored,
  read,
  read_base,
  find_lost,
  refill,
  confirm,
  // To the other cluster:
  hello,
  begin,
  repairs,
  seed,
  stored_there,
  block_digests,
  erase,
  write,
  flush,
  digest,
  probe,
  fetch,
  advance,
};
constexpr bool is_remote(Step step) { return step >= Step::hello; }

// What comes back with the reply to a query.
struct Subject {
  Step step = Step::poll;
  std::uint64_t object = 0;
  std::uint32_t offset = 0;
};

struct Query {
  Step step = Step::poll;
  client::SdRequest request;
  std::uint64_t object = 0;
  std::string data = {};
  std::uint32_t offset = 0;
  std::size_t frame_size() const { return 4 + client::encode_request({}, request).size() + data.size(); }
};
using Queries = std::vector<Query>;

}  // namespace sd::mirror
