// Commands that move a VDI from one running node to another, from owners_level on. See docs/design/ownership.md.
#pragma once
#include <cstdint>

#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// Proposed by the owner of entry `vid` after it has stopped serving it. Refused with `stale` unless it `may_commit`.
struct HandOver {
  Vid vid = 0;
  std::uint64_t known_as = 0;    // Vdi::known_as; a snapshot changes it
  std::uint64_t generation = 0;  // in which the owner stopped serving
  NodeId to = 0;
  static void fields(auto& c, auto& f) { f(c.vid, c.known_as, c.generation, c.to); }
};

struct Pin {
  NodeId node = 0;
  std::uint64_t index = 0;  // of the SetVdi in the log
  static void fields(auto& p, auto& f) { f(p.node, p.index); }
};

// Whether the command would take effect on this state. Once that has turned false it stays false, so the owner may
// serve again without knowing what became of its proposals.
bool may_commit(const State& state, const HandOver& command);

// Whether VDIs may move to the node: it is up, is no witness, is not draining or in maintenance, and takes part in
// writes unless it is a gateway.
bool accepts_vdis(const State& state, NodeId node);

// Null if the entry has no pin, or its node is no longer a member.
const Pin* pin_of(const State& state, const Vdi& vdi);
// The node that takes the entry when its owner is down and nobody uses it. 0: no node can.
NodeId adopter_of(const State& state, Vid vid);

}  // namespace sd::cluster
