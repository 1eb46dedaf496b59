// Two cases of Raft that are played as scripts.
#pragma once
#include <string>

namespace sd::raft {

// Figure 8 of the Raft paper, as a script: a leader of a later term finds that a majority holds an entry of an earlier
// term, and must not count it as committed before one of its own is.
//
// Runs of whole clusters do not reach it: a new leader's first entry travels with the older ones, so a follower that
// lacked them acknowledges both at once. The rule matters when an answer for the older ones alone arrives first, and
// that is what is played here.
//
// What went wrong, in words; empty if the older entry waited for the newer.
std::string figure8();

// A change of the voters that begins too early, as a script (Ongaro, "bug in single-server membership changes",
// raft-dev, 2015).
//
// One change at a time is safe because the majorities of two neighbouring configurations meet. A leader that starts
// from its predecessor's unfinished change, or starts one before anything of its own term is committed, breaks that:
// two leaders each make a different step, and the majorities of the two results need not meet. Runs of whole clusters
// do not reach it: it needs two elections inside one change.
//
// What went wrong, in words; empty if the second leader had to wait, or waited.
std::string early_reconfiguration();

}  // namespace sd::raft
