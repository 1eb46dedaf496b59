// One node that means no good: it has a valid key of its own, keeps the protocol of the connections, and lies in what
// it says (liar.hpp).
//
// Each node of such a run has a certificate that names it. The lies begin when three nodes vote, since one of two is a
// majority's half, and last until the run heals. Then an operator does what docs/security.md says: the certificate is
// revoked, and the machine comes back emptied, as a new node with a new one.
//
// What is judged, as that document promises it ("What one stolen node key can do"):
// - No honest node breaks an assertion or an invariant, no queue outgrows its bound, and no node with a lease gives up.
// - Nobody is put out of the cluster by the liar's word, the cluster log stays one, and at most one node serves a disk.
//   But a liar that leads can evict nodes, and one that has announced its departure can serve on.
// - Afterwards everything serves again, answers every request and becomes redundant. If the liar has destroyed too many
//   copies of an object, the cluster reports that, and its requests wait until the VDI is deleted.
// - What is written to disks that are made from then on is kept as ever. The old ones may have been changed, and nobody
//   notices. So an operator makes each disk anew, deletes the old one, and what guests read counts again.
//
// In a quarter of the runs it lies about the cluster log as well. A node may make itself the leader, and a leader
// writes the log, so nothing is promised then but that no honest node breaks an assertion or an invariant. Such a run
// ends with the lies.
#pragma once
#include <cstdint>
#include <map>

#include <memory>
#include "core/base/ids.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/machines/fake_channel.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class World;
class NodeMachine;

class Evil {
 public:
  explicit Evil(World& world);
  MachineId node() const { return node_; }
  NodeId id() const;
  bool lies() const { return lies_; }
  bool has_lied() const { return has_lied_; }
  bool about_log() const { return about_log_; }
  // How many of its messages are true, to one that is not.
  std::uint64_t true_ones() const { return true_ones_; }
  // What guests read counts: they use the new disks.
  bool is_over() const { return over_; }

  void poll();     // while faults happen
  void put_out();  // the run heals
  // Called until it is true: then the new disks are there, guests are told to fill them, and the old ones are gone.
  bool restore_disks();
  // A node has applied something of the log.
  void check(const NodeMachine& machine);

 private:
  FakeKeys keys_of(MachineId machine, bool revoked) const;

  World& world_;
  MachineId node_;
  std::uint64_t true_ones_;
  bool about_log_;
  std::vector<std::unique_ptr<DeviceModel>> former_models_;  // the operators' guests may still use them
  bool lies_ = false, has_lied_ = false, is_out_ = false, over_ = false;
  Time next_order_ = 0;
  std::map<NodeId, Incarnation> honest_;  // members, when the lies began
};

}  // namespace sd::sim
