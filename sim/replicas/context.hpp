// What all parts of a run share.
#pragma once
#include "core/base/random.hpp"
#include "core/cluster/placement.hpp"
#include "core/cluster/state.hpp"
#include "core/peer/message.hpp"
#include "sim/replicas/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::replicas {

using Request = peer::ObjectRequest;
using Reply = peer::ObjectReply;
using Op = Request::Op;

inline constexpr NodeId owner_id = 9;  // the replicas are 1, 2, ...
inline constexpr std::size_t max_nodes = 4;
inline constexpr std::uint32_t used_chunks = 2, used_blocks = used_chunks * limits::blocks_per_chunk;

// Each VDI has one object. The VDIs are 1, 2, ...
inline Oid object_of(Vid vid) { return Oid::data(vid, 0); }

struct Context {
  Context(const Plan& drawn, std::uint64_t seed, TraceSink* to) : plan(drawn), random(seed), sink(to) {}

  std::uint32_t below(std::uint64_t bound) { return static_cast<std::uint32_t>(random.below(bound)); }
  bool one_in(std::uint64_t bound) { return below(bound) == 0; }
  [[nodiscard]] NodeId nodes() const { return plan.redundancy.size(); }
  NodeId some_node() { return 1 + below(nodes()); }
  Vid some_vdi() { return 1 + below(plan.objects); }
  [[nodiscard]] std::uint8_t strip_at(NodeId node) const { return plan.coded ? static_cast<std::uint8_t>(node) : 0; }

  [[nodiscard]] bool has_failed() const { return report.outcome != Outcome::ok; }
  // The first failure counts. An empty text is none.
  void fail(std::string_view what, Outcome outcome = Outcome::safety) {
    if (what.empty() || has_failed()) return;
    report.outcome = outcome;
    report.what = what;
  }
  void trace(std::string_view lane, const auto& text) const {
    if (sink != nullptr) sink->line(now, lane, text());
  }

  BufferPool pool;
  Plan plan;
  Random random;
  TraceSink* sink;
  TraceHash hash;
  Report report;
  Time now = seconds(1);
  bool calm = false;  // the faults have ended
  // All nodes learn of a change at the same time.
  cluster::State state;
  cluster::Placement placement;
};

}  // namespace sd::sim::replicas
