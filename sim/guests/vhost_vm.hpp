// A guest's disk on vhost-user. The VM runs on a node's machine: it outlives the node's process with its requests in
// flight, so the model sees each of them once, however often it is replayed. It migrates live on request.
#pragma once
#include <functional>

#include "core/nbd/client.hpp"
#include "core/vhost/fake_guest.hpp"
#include "sim/config.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class World;

class VhostVm {
 public:
  struct Options {
    std::string name, vdi;  // `name` is unique in the run
    std::string holder;     // empty: it only reads
    MachineId host = 0;
    std::function<void(Time)> wake;  // asks for a call of `step`
  };
  VhostVm(World& world, Options options);
  VhostVm(const VhostVm&) = delete;
  VhostVm& operator=(const VhostVm&) = delete;
  ~VhostVm();

  void step(std::vector<nbd::Completion>& completions);
  void stay(std::vector<nbd::Completion>& completions);  // a step without random reconnects and migrations
  // What it does in place of an NBD command.
  OpClass nearest(OpClass kind) const;
  bool can_submit() const { return stage_ != Stage::stopping && guest_.has_free_slot(); }
  std::uint64_t submit(OpClass kind, std::uint64_t first, std::uint32_t count, std::span<const std::byte> data);

  void migrate(MachineId to);
  void disconnect();
  // Its QEMU ends. True if the node has noticed; otherwise that may still run the requests in the queues.
  bool switch_off();
  MachineId host() const { return options_.host; }
  bool was_stopped_since(Time time) const { return stopped_at_ != never && time <= stopped_at_; }
  std::string describe() const;

 private:
  enum class Stage : std::uint8_t { running, attaching_target, starting_log, copying, stopping };

  std::uint64_t choose(std::uint64_t bound);
  vhost::FakeGuest::Options draw_guest();
  std::string socket(std::uint32_t migrations) const { return options_.name + "." + std::to_string(migrations); }
  bool attached(MachineId node, const std::string& name);
  void detach(MachineId node, const std::string& name);
  void reconnect_source();
  void talk();
  void advance_migration();
  void reap(std::vector<nbd::Completion>& completions);
  void wake_soon();

  World& world_;
  Options options_;
  const bool write_through_;
  vhost::FakeGuest guest_;
  std::vector<std::uint32_t> read_bytes_;  // by slot
  std::shared_ptr<vhost::FakeLink> link_;
  StreamId stream_ = 0;
  Stage stage_ = Stage::running;
  MachineId target_ = 0;
  std::uint32_t migrations_ = 0;
  Time order_at_ = 0, stop_at_ = 0;
  Time stopped_at_ = never;         // when it last asked the device to stop
  std::vector<Time> submitted_at_;  // by slot
  // The QEMU that the guest has left, if nobody has ended it.
  struct Source {
    vhost::FakeGuest guest;
    MachineId host;
    std::string socket;
    Time connect_at;
  };
  std::optional<Source> source_;
};

}  // namespace sd::sim
