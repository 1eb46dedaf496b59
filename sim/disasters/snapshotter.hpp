// Takes and deletes snapshots and clones of the first VDI, and keeps their images. The guest must be paused.
#pragma once

#include "sim/disasters/hardware.hpp"

namespace sd::sim::disasters {

class Snapshotter {
 public:
  Snapshotter(Stage& stage, Images& images, Hardware& hardware) : stage_(stage), images_(images), hardware_(hardware) {}

  void change();  // takes one, or deletes one
  // The owner of a deleted snapshot frees what it takes for unused, also while a node is away.
  void hide_entry();
  Reply freeze(const client::SdRequest& request);  // any request that takes a snapshot of it

 private:
  Stage& stage_;
  Images& images_;
  Hardware& hardware_;
  std::uint32_t snapshots_ = 0;
};

}  // namespace sd::sim::disasters
