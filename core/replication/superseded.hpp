// Versions that lost against a clean epoch.
//
// From listing_level on, an epoch becomes clean without a write to the objects whose replicas are equal. A node that
// was down meanwhile may return with a newer version of such an object, which was never acknowledged. Clients may have
// read the older one since, so the newer one must not win, although no recorded decision outranks it.
//
// The clean epoch is the record. Each of its acting replicas durably held the chosen version of every object, or
// nothing of an object that did not exist. So did the replicas of a later epoch before the object was written in it.
// These replicas are the *witnesses*. A version from before the history is superseded if a witness is at an older one
// and no witness has it. A first write is the exception in both: it shows that the object was found empty, and replicas
// that it has not reached still hold what has lost.
#pragma once
#include "core/replication/verdict.hpp"

namespace sd::replication {

// Removes superseded versions from the answers; a replica with no other version counts as having nothing. True if there
// were any: the decision must then be recorded.
bool drop_superseded(Question& question);

}  // namespace sd::replication
