// Who may do what: every decision about access, as pure functions of who asks and what the cluster agreed on.
//
// Where connections without a key are taken at all (`plain`), anybody may do everything, and a list of a disk is the
// only thing that keeps somebody out. That is a cluster without keys.
#pragma once
#include <string>
#include <vector>

#include "core/access/names.hpp"
#include "core/access/principal.hpp"
#include "core/base/limits.hpp"

namespace sd::access {

enum class Operation : std::uint8_t {
  observe,     // how the cluster and its nodes are, and which disks there are
  administer,  // whatever changes the cluster, its members, or which disks there are; all disks, by number
  mirror,      // transfers from another cluster
  redeem,      // exchanges a token for a key
};
bool may(Role role, Operation operation, bool plain);

// How somebody may use one disk; each includes those before it.
enum class Use : std::uint8_t { none, read, write };

// The clients that may use a disk, ordered by name.
struct Grant {
  std::string client;
  Use use = Use::none;
  friend bool operator==(const Grant&, const Grant&) = default;
  static void fields(auto& g, auto& f) {
    f.text(g.client, max_name);
    f.choice(g.use, Use::write);
  }
};
struct DiskList {
  std::vector<Grant> grants;  // at most limits::max_grants
  friend bool operator==(const DiskList&, const DiskList&) = default;
  // `none` takes the client off the list.
  void set(const std::string& client, Use use);
  Use of(const std::string& client) const;
  static void fields(auto& l, auto& f) { f.list(l.grants, limits::max_grants); }
};
// `list`: null if nobody ever made one.
Use use_of(const Principal& who, const DiskList* list, bool plain);

// Why whoever is at the other end of a channel may not speak as this node; empty if it may. `named`: the channel that
// the introduction says it was made for.
std::string why_not_node(const Principal& who, NodeId node, const Binding& named, bool plain);

}  // namespace sd::access
