// Keeps the writes of an object back while fewer replicas take part than the floor on redundancy asks for
// (core/cluster/min_copies.hpp). They are parked, in order, so that reads behind them in the queue are still served.
#pragma once
#include "core/replication/object.hpp"

namespace sd::replication::write_floor {

// Of a ready object.
bool is_unmet(const Context& context, const Object& object);

// Parks the first waiting operation if it must not start now, and says so.
bool park_next(Context& context, Object& object);

// Returns the parked operations to the front of the queue, if the floor is met.
void release(const Context& context, Object& object);

}  // namespace sd::replication::write_floor
