// The parts of a very large entry that were ever written: docs/design/loss-record.md. From disasters_level on.
#pragma once

#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// From the owner, before it writes an entry of the index outside the footprint.
struct GrowFootprint {
  DiskId disk;
  ObjectRanges objects = {};
  bool completes = false;  // they include all that the index names
  static void fields(auto& c, auto& f) { f(c.disk, c.objects, c.completes); }
};

// Whether the owner has to keep the footprint up to date.
bool keeps_footprint(const State& state, const Vdi& entry);
// Of an entry that has no objects yet.
void begin_footprint(const State& state, Vdi& entry);
// The objects that the index may name.
ObjectRanges possible_objects(const Vdi& entry);

}  // namespace sd::cluster
