// Checks that at rest all copies of an object are equal, and that parity strips fit their data.
#pragma once
#include "sim/io_path/data_guests.hpp"
#include "sim/io_path/data_wiring.hpp"

namespace sd::sim {

struct CopyChecker {
  const cluster::State& state;  // with one VDI
  const DataGuests& guests;
  BufferPool& pool;
  bool damaged = false;  // blocks may be damaged, so no data is compared
  std::function<const peer::ObjectReply*(NodeId, peer::ObjectRequest&&)> ask;  // a member; null: no reply
  std::string error = {};  // the first mismatch that compare_copies() has found
  const peer::ObjectReply* last_reply = nullptr;

  void compare_copies();
  void compare_strips(Oid oid, const ActingSet& members);
  Redundancy redundancy(Oid oid) const { return state.vdis.begin()->second.redundancy(oid); }
  std::vector<Oid> used_objects();
  std::string inspect(NodeId at, peer::ObjectRequest::Op op, Oid oid, std::uint32_t offset, std::uint32_t length);
  void fail(std::string what) {
    if (error.empty()) error = std::move(what);
  }
};

}  // namespace sd::sim
