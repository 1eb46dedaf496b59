// Peering does not ask sidelined members, because it would wait for them. They still hold what they took before, so
// they are asked after all when the other replies are not enough.
#pragma once
#include "core/replication/context.hpp"
#include "core/replication/verdict.hpp"

namespace sd::replication {

// The sidelined members that must reply before `question` is judged; usually none.
ActingSet sidelined_to_ask(const Context& context, const Question& question);

}  // namespace sd::replication
