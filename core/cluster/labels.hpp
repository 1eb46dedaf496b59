// How the names, classes and locations of nodes get into the log. From pools_level on.
#pragma once
#include <string>

#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// A member proposes this while its options differ from its recorded labels.
struct SetLabels {
  NodeId id = 0;
  Incarnation incarnation = 0;
  LabelOptions labels;
  static void fields(auto& c, auto& f) { f(c.id, c.incarnation, c.labels); }
};

// The member with these options applied. It need not be in the state yet.
Member with_labels(const State& state, Member member, const LabelOptions& options);
// The name is taken, or a pool would be left with too few failure domains.
Objection labels_objection(const State& state, const Member& member, const LabelOptions& options);

// For messages: "NAME (ADDRESS)", or the address if it has no name.
std::string node_text(const Member& member);
// For lists: the name, or else the address.
std::string short_node_text(const Member& member);

}  // namespace sd::cluster
