// Checks that this machine and the cluster reach each other. A failure is a CommandError that names the port.
#pragma once

#include <functional>
#include <optional>

#include "core/base/ids.hpp"

namespace sd::dog {

// The address from which this machine reaches `other`.
std::optional<Endpoint> own_address_towards(const Endpoint& other);

// These take a client port, and check the peer port too.
void expect_node_ports_open(const Endpoint& node);
// Listens at `own`. With `ask_to_connect`, it also calls that, and waits for a connection to each port.
void expect_own_ports_open(const Endpoint& own, const std::function<void()>& ask_to_connect);

}  // namespace sd::dog
