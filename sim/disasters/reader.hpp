// Reads the VDIs and snapshots, and checks that no loss is silent: every cell is right, or the cluster lists it.
//
// The guest must be paused.
#pragma once

#include <optional>
#include <vector>

#include "sim/disasters/image.hpp"
#include "sim/disasters/stage.hpp"

namespace sd::sim::disasters {

struct Reading {
  enum class Kind : std::uint8_t { no_reply, unreadable, data } kind = Kind::no_reply;
  Stamp stamp = 0;
};
using Readings = std::vector<Reading>;  // by cell

// Fails the run on data that no write has.
Readings read_all(Stage& stage, Datacenter& site, const Image& image);
// Likewise on a silent loss.
Readings read_and_check(Stage& stage, const Image& image);
// No repair takes away a flushed write that could be read `before` it. Nothing may have failed since then.
void check_nothing_is_undone(Stage& stage, const Image& image, const Readings& before, const Readings& after);
// An index that is left, however outdated, keeps an object that was never written from becoming unreadable.
void check_unwritten_objects(Stage& stage, const Image& image);

inline bool is_wrong(const Cell& cell, const Reading& reading) {
  return reading.kind == Reading::Kind::unreadable ||
         (reading.kind == Reading::Kind::data && !cell.is_right(reading.stamp));
}
std::string describe(const Image& image, std::size_t cell, const Reading& reading);

}  // namespace sd::sim::disasters
