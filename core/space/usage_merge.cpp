#include "core/space/usage_merge.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/limits.hpp"
#include "core/base/redundancy.hpp"

namespace sd::client {

namespace usage_merge_detail {

struct Strip {
  std::uint64_t blocks = 0, in_full_runs = 0;
  bool listed = false, current = false;
};

// Blocks in the missing data strips together.
std::uint64_t estimate_missing(Redundancy code, std::span<const Strip> present, const Strip& parity) {
  const std::uint64_t missing = code.data - present.size(), rows = parity.blocks;
  std::uint64_t sum = 0, least = rows;
  for (const Strip& strip : present) {
    sum += strip.blocks;
    least = std::min(least, strip.blocks);
  }
  // Rows that the present strips cannot explain; or as many blocks as each of them has, since writes spread evenly.
  if (present.size() >= 2) return std::max(rows - std::min(rows, sum), missing * least);
  // One strip cannot show whether writes spread. Its runs are taken for whole stripes, the rest for scattered blocks,
  // of which some share a row by chance.
  const std::uint64_t stripes = std::min(rows, present.empty() ? parity.in_full_runs : present.front().in_full_runs);
  const std::uint64_t explained = std::min(rows, std::max(sum, stripes));
  const std::uint64_t all_rows = std::max<std::uint64_t>(limits::blocks_per_object / code.data, rows);
  const std::uint64_t scattered =
      explained == all_rows ? 0 : (rows - explained) * (all_rows - stripes) / (all_rows - explained);
  return missing * stripes + scattered;
}

// Blocks in a parity: runs are taken for whole stripes, and other blocks for rows of their own.
std::uint64_t estimate_rows(Redundancy code, std::span<const Strip> data) {
  std::uint64_t stripes = 0, scattered = 0;
  for (const Strip& strip : data) {
    stripes = std::max(stripes, strip.in_full_runs);
    scattered += strip.blocks - std::min(strip.blocks, strip.in_full_runs);
  }
  return std::min<std::uint64_t>(stripes + scattered, (limits::blocks_per_object + code.data - 1) / code.data);
}

MergedObject merge_strips(Redundancy code, std::span<const ObjectUsage> replicas) {
  std::array<Strip, 32> strips{};  // by number
  for (const ObjectUsage& replica : replicas) {
    if (replica.strip == 0 || replica.strip > code.size()) continue;
    Strip& strip = strips[replica.strip];
    if (!strip.listed ||
        std::pair(replica.current, std::uint64_t{replica.blocks}) > std::pair(strip.current, strip.blocks))
      strip = {replica.blocks, std::uint64_t{replica.full_runs} * 8, true, replica.current};
  }
  Strip parity;
  std::uint64_t listed_blocks = 0;
  for (std::size_t i = 1; i <= code.size(); ++i) {
    listed_blocks += strips[i].blocks;
    if (i > code.data && strips[i].listed && strips[i].blocks >= parity.blocks) parity = strips[i];
  }
  // A strip that may have missed writes is only a lower bound if enough others are current.
  const bool only_current = std::ranges::count_if(strips, &Strip::current) >= code.data;
  std::array<Strip, 16> present{};
  std::size_t count = 0;
  std::uint64_t present_blocks = 0, stale_blocks = 0;
  for (std::size_t i = 1; i <= code.data; ++i) {
    if (strips[i].listed && (strips[i].current || !only_current)) {
      present[count++] = strips[i];
      present_blocks += strips[i].blocks;
    } else {
      stale_blocks += strips[i].blocks;
    }
  }
  MergedObject merged{present_blocks, 0, count < code.data};
  if (merged.estimated)
    merged.used_blocks += std::max(stale_blocks, estimate_missing(code, std::span(present).first(count), parity));
  const std::uint64_t rows = parity.listed ? parity.blocks : estimate_rows(code, std::span(present).first(count));
  const std::uint64_t complete = merged.used_blocks + code.parity * rows;
  merged.away_blocks = std::min(complete - std::min(complete, listed_blocks), replicas.front().away * rows);
  return merged;
}

}  // namespace usage_merge_detail

MergedObject merge_replicas(std::span<const ObjectUsage> replicas) {
  const ObjectUsage& largest = *std::ranges::max_element(replicas, {}, &ObjectUsage::blocks);
  if (is_coded_policy(largest.policy))
    return usage_merge_detail::merge_strips(Redundancy::of_policy(largest.policy), replicas);
  return {largest.blocks, std::uint64_t{largest.blocks} * largest.away, false};
}

}  // namespace sd::client
