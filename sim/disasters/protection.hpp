// Mirrors the first VDI to a second cluster, and backs it up.
//
// - The secondary never goes back to older data, until the operator has acknowledged a loss.
// - No transfer begins of a cut that was taken while the VDI may have older data, until that doubt ends.
// - A backup that succeeds has what its snapshot reads as.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "core/mirror/agent.hpp"
#include "sim/disasters/guest.hpp"
#include "sim/disasters/snapshotter.hpp"
#include "sim/protection/backup_archive.hpp"

namespace sd::sim::disasters {

class Protection {
 public:
  Protection(Stage& stage, Images& images, Snapshotter& snapshotter, std::unique_ptr<protection::BackupArchive> archive)
      : stage_(stage),
        images_(images),
        snapshotter_(snapshotter),
        archive_(std::move(archive)),
        agents_(stage.plan.cluster.nodes) {}

  void begin();
  // These need a paused guest. False: it did not succeed in time.
  bool sync(Time limit);
  bool back_up();
  void check_secondary();
  void on_acknowledged() { is_acknowledged_ = true; }

 private:
  struct Process {
    std::unique_ptr<mirror::Agent> agent;
    std::uint32_t incarnation = 0;
    std::map<mirror::Destination, std::uint64_t> connections;
  };
  using Input = std::function<void(mirror::Agent&, mirror::Effects&)>;

  std::uint64_t first_held_cut();  // the serial of the next cut, if the VDI may have older data; otherwise 0
  void tick();
  void feed(MachineId node, const Input& input);
  bool save(const std::string& tag);

  Stage& stage_;
  Images& images_;
  Snapshotter& snapshotter_;
  std::unique_ptr<protection::BackupArchive> archive_;
  std::vector<Process> agents_;
  std::vector<std::size_t> received_;  // for each cell, the position in its history that the secondary has reached
  bool is_acknowledged_ = false;
  std::uint64_t runs_ = 0, last_connection_ = 0;
};

}  // namespace sd::sim::disasters
