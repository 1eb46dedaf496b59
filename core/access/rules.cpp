#include "core/access/rules.hpp"

#include <algorithm>

namespace sd::access {

bool may(Role role, Operation operation, bool plain) {
  switch (role) {
    case Role::unknown: return plain;
    case Role::client: return false;
    case Role::monitor: return operation == Operation::observe;
    case Role::mirror: return operation == Operation::mirror;
    case Role::token: return operation == Operation::redeem;
    case Role::node:  // the others take from it what its clients ask for
    case Role::admin:
    case Role::cluster: return true;
  }
  return false;
}

void DiskList::set(const std::string& client, Use use) {
  const auto at = std::ranges::lower_bound(grants, client, {}, &Grant::client);
  const bool there = at != grants.end() && at->client == client;
  if (use == Use::none) {
    if (there) grants.erase(at);
  } else if (there) {
    at->use = use;
  } else {
    grants.insert(at, {client, use});
  }
}

Use DiskList::of(const std::string& client) const {
  const auto at = std::ranges::lower_bound(grants, client, {}, &Grant::client);
  return at != grants.end() && at->client == client ? at->use : Use::none;
}

Use use_of(const Principal& who, const DiskList* list, bool plain) {
  const Use anybody = plain && !list ? Use::write : Use::none;
  switch (who.role) {
    case Role::unknown: return anybody;
    case Role::client: return list ? list->of(who.name) : anybody;
    case Role::mirror:
    case Role::token:
    case Role::monitor: return Use::none;
    case Role::admin:
    case Role::node:  // it serves disks to others, and holds their data
    case Role::cluster: return Use::write;
  }
  return Use::none;
}

std::string why_not_node(const Principal& who, NodeId node, const Binding& named, bool plain) {
  if (who.role == Role::unknown)
    return plain ? "" : "authentication required: start that node with --cluster-key or --tls-certificates";
  if (who.role != Role::node && who.role != Role::cluster)
    return "it authenticated as " + to_string(who) + ", but only nodes may use the peer port";
  if (who.role == Role::node && who.node != node)
    return "its certificate belongs to " + to_string(who) + " with id " + id_text(who.node) +
           ", but its handshake claims id " + id_text(node);
  if (named != who.channel) return "its handshake was replayed from another connection";
  return {};
}

}  // namespace sd::access
