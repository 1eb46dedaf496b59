#include "sim/replicas/block_rules.hpp"

#include "core/member/blocks.hpp"
#include "core/store/store.hpp"

namespace sd::sim::replicas {

std::pair<std::uint32_t, std::uint64_t> BlockRules::key(Vid vid, Version version, NodeId node,
                                                        std::uint32_t block) const {
  return {block, tag_of(contents_.block(vid, version, node, block).bytes())};
}

void BlockRules::on_damage(Vid vid, NodeId node, std::uint32_t block, std::uint64_t tag) {
  held(vid, node).damaged.emplace(block, tag);
  held(vid, node).changed_at = arrivals_ + 1;
}

void BlockRules::on_sent(NodeId to, const Request& request) {
  if (request.op == Op::pull) {
    std::vector<Request>& pulls = held(request.vid, to).pulls;
    std::erase_if(pulls, [&](const Request& old) { return old.generation != request.generation; });
    pulls.push_back(request);
  }
  if (request.op == Op::collect)
    for (NodeId node = 1; node <= context_.nodes(); ++node) excuse_pulls(request.vid, node);
}

void BlockRules::on_arrived(const Arrival& arrival) {
  arrivals_ = arrival.number;
  const Op op = arrival.request.op;
  if (is_change(arrival.request) || op == Op::pull || op == Op::settle)
    held(arrival.request.vid, arrival.at).changed_at = arrivals_ + 1;
}

void BlockRules::on_fetched(NodeId puller, const Reply& reply) {
  if (const std::uint32_t first = reply.offset / limits::block_size; first < used_blocks)
    held(reply.vid, puller).missed |= std::uint32_t{reply.damaged} << first;
  excuse_pulls(reply.vid, puller);
}

bool BlockRules::has_enough_sources(const Request& pull, std::uint32_t block) {
  const auto is_intact = [&](NodeId node) {
    return model_.copy(pull.vid, node).is_whole_at(pull.version) &&
           !held(pull.vid, node).damaged.contains(key(pull.vid, pull.version, node, block));
  };
  if (!context_.plan.coded) return is_intact(pull.source) || std::ranges::any_of(pull.helpers, is_intact);
  return std::ranges::count_if(pull.strips, is_intact, &peer::StripAt::member) >= context_.plan.redundancy.data;
}

void BlockRules::excuse_pulls(Vid vid, NodeId puller) {
  Held& here = held(vid, puller);
  for (std::uint32_t left = here.missed; left != 0; left &= left - 1) {
    const auto block = static_cast<std::uint32_t>(std::countr_zero(left));
    for (const Request& pull : here.pulls)
      if (!has_enough_sources(pull, block)) here.damaged.insert(key(vid, pull.version, puller, block));
  }
}

std::string_view BlockRules::check(const Arrival& arrival, const Reply& reply) {
  const Request& request = arrival.request;
  Held& here = held(request.vid, arrival.at);
  if (request.op == Op::pull) here.changed_at = arrivals_ + 1;
  const auto is_hopeless = [&](const Hopeless& found) {
    const bool is_undone = arrival.before.floor < found.version;  // by a power loss
    return found.at >= here.changed_at && found.at < arrival.number && found.at != 0 && !is_undone;
  };
  if (request.op == Op::repair && (reply.status == Status::unavailable || reply.status == Status::damaged) &&
      here.fetched_at >= arrival.number && model_.binds(arrival) && std::ranges::all_of(here.hopeless, is_hopeless))
    return "a repair searches for blocks that are recorded as lost";
  const bool has_blocks = (request.op == Op::read && reply.status == Status::ok) ||
                          (request.op == Op::fetch && (reply.status == Status::ok || reply.status == Status::damaged));
  if (!has_blocks || reply.incomplete) return {};
  if (!contents_.has(request.vid, reply.version)) return "a replica has a version that nobody has written";
  return request.op == Op::read ? check_read(arrival, reply) : check_fetch(arrival, reply);
}

std::string_view BlockRules::check_read(const Arrival& arrival, const Reply& reply) const {
  const Request& read = arrival.request;
  const Slice data = joined(reply.payload, context_.pool);
  if (data.size() != read.length) return "a read returns another length";
  for (std::uint32_t at = 0; at < read.length; at += limits::block_size) {
    const Slice& right = contents_.block(read.vid, reply.version, arrival.at, (read.offset + at) / limits::block_size);
    if (data.text().substr(at, limits::block_size) != right.text()) return "a read returns wrong data";
  }
  return {};
}

std::string_view BlockRules::check_fetch(const Arrival& arrival, const Reply& reply) {
  const Vid vid = arrival.request.vid;
  const std::uint32_t first = arrival.request.offset / limits::block_size;
  if (first >= used_blocks) return reply.chunks == 0 ? "" : "a fetch returns blocks that nobody has written";
  Held& here = held(vid, arrival.at);
  std::array<Slice, blocks_per_chunk> blocks;
  each_block(reply.chunks, reply.damaged | reply.same, {reply.payload.data(), reply.payload.size()},
             [&](std::uint32_t i, Slice&& bytes) { blocks[i] = std::move(bytes); });
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i) {
    const Slice& right = contents_.block(vid, reply.version, arrival.at, first + i);
    if ((reply.damaged >> i & 1) != 0) {
      if (!here.damaged.contains({first + i, tag_of(right.bytes())})) return "a block is damaged without a cause";
    } else if ((reply.same >> i & 1) == 0) {
      if (blocks[i].empty() ? tag_of(right.bytes()) != 0 : blocks[i].text() != right.text())
        return "a fetch returns wrong data";
    }
  }
  const auto is_unknown = [](std::uint32_t crc) { return crc == LostBlocks::unknown_crc; };
  if (arrival.number >= here.changed_at && model_.binds(arrival) && std::ranges::all_of(reply.crcs, is_unknown))
    here.hopeless[first / blocks_per_chunk] = {arrivals_, reply.version};
  return {};
}

}  // namespace sd::sim::replicas
