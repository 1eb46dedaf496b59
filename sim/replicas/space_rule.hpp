// The pulls that keep a node's reserve do not count on the same free space: all chunks that those in flight have asked
// for would fit beyond the reserve.
//
// Not checked: copies that have blocks already, and nodes with shards, which learn of their space late.
#pragma once
#include <bit>
#include <map>
#include <set>

#include "core/drives/disks.hpp"
#include "sim/replicas/context.hpp"

namespace sd::sim::replicas {

class SpaceRule {
 public:
  SpaceRule() = default;
  explicit SpaceRule(std::uint64_t beyond_reserve) : most_chunks_(beyond_reserve / limits::chunk_size) {}

  void on_pull(const Plan& plan, const Request& pull, const Disks& disks, bool is_copying) {
    if (!is_copying) {
      has_earlier_pulls_ = false;
      begun_.clear();
      asked_.clear();
    }
    if (!begun_.insert(pull.vid).second || has_earlier_pulls_ || !pull.keep_reserve || plan.shards) return;
    if (plan.coded && pull.previous.sequence != 0) return;  // a pending trim may hide its blocks
    const auto is_empty = [](const AllocatedObject& each) {
      return each.allocation.known && each.allocation.blocks == 0;
    };
    if (std::ranges::all_of(disks.allocations(pull.oid, Oid{pull.oid.value + 1}, SIZE_MAX).objects, is_empty))
      asked_.try_emplace(pull.vid);
  }
  void on_pull_ended(Vid vid) { asked_.erase(vid); }

  // The node sends this request. Returns what is wrong, or nothing.
  std::string_view check_fetch(const Request& request) {
    if (request.op != Op::fetch || !asked_.contains(request.vid)) return {};
    asked_[request.vid] |= 1ULL << request.offset / limits::chunk_size;
    std::uint64_t chunks = 0;
    for (const auto& [vid, bits] : asked_) chunks += std::popcount(bits);
    return chunks > most_chunks_ ? "pulls count on more space than there is beyond the reserve" : "";
  }

 private:
  std::uint64_t most_chunks_ = UINT64_MAX;
  bool has_earlier_pulls_ = true;       // they have counted on other space
  std::set<Vid> begun_;                 // since no pull was in flight: another request may only be a retry
  std::map<Vid, std::uint64_t> asked_;  // a bit for each chunk
};

}  // namespace sd::sim::replicas
