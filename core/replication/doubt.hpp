// Whether a verdict rests on an operator's declaration, and so may lack flushed writes.
//
// A *witness* of a period is one of its replicas that cannot have lost a flushed write, and has replied. A period is
// *in doubt* if it has no witness although something of it was declared lost, unless the winner is from a later period.
#pragma once

#include "core/base/loss_note.hpp"
#include "core/replication/verdict.hpp"

namespace sd::replication {

bool is_in_doubt(const Question& question, Version winner);
// Of an erasure-coded object: a version above the winner has too few strips, and may have been flushed.
bool may_drop_flushed(const Question& question, Version winner);
// A witness shows that the object was unwritten in its first period, so holes are its older state.
bool began_unwritten(const Question& question);

// The replicas whose return would end the doubt about this winner.
AwaitedReplicas awaited_for_winner(const Question& question, Version winner);
// Likewise for an object that cannot be made from the replies. Those that have replied with a strip count too.
AwaitedReplicas awaited_for_lost(const Question& question);

// A drive that returns is no witness if its node has served without it, and nobody has seen the node's other drives
// since: they may have had a newer copy or a marker.
AwaitedReplicas without_missing_drives(const cluster::State& state, const Question& q, AwaitedReplicas awaited);

}  // namespace sd::replication
