// A machine that runs a node: its disk, its clock, its process, which comes and goes. Performs the node's effects one
// at a time, and may die after any of them.
//
// A node with keys has a channel (fake_channel.hpp) on each stream to or from another node; who comes as a client is
// taken for an admin. That part is in node_machine_keys.cpp; that of the data plane in node_machine_data.cpp.
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "core/node/node.hpp"
#include "core/node/node_invariants.hpp"
#include "core/vhost/fake_system.hpp"
#include "sim/faults/liar.hpp"
#include "sim/machines/disk.hpp"
#include "sim/machines/fake_channel.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class World;

class NodeMachine final : public Host {
 public:
  NodeMachine(World& world, MachineId id, NodeOptions options);
  ~NodeMachine() override;

  static constexpr std::uint16_t data_port = 7002;
  static Endpoint address_of(MachineId id) {
    return Endpoint::v4(10, 0, static_cast<std::uint8_t>((id + 1) >> 8), static_cast<std::uint8_t>(id + 1), 7000);
  }

  void start(bool without_last_drive = false);  // power and a new process; nothing if it runs
  void die(bool power);                         // the process, and the machine's power with it
  // Dies when it has performed this many effects more, or at the latest after a moment.
  void arm_crash(std::uint32_t effects, bool power);
  void crash_if_armed();  // now
  void pause(Time until);
  void stop();  // cleanly; `running` ends by itself
  bool stopping() const { return stopping_; }
  void set_drift(std::int64_t ppm);  // counted from now; clocks never go back
  void jump_clock(Time ahead);
  void set_wall_clock(Time since_1970);  // without this call the node has none
  Time wall_clock() const { return wall_offset_ + now(); }
  void wipe();            // a new disk; the process must not run
  void lose_directory();  // only drive 0 is new, and the operator has the node rebuilt from the others
  void lose_disk(std::uint8_t disk);
  void disconnect_drive(std::uint8_t number);  // likewise, but it keeps its contents
  void take_drive_back(std::uint8_t number);   // at the next start
  // FileId::disk of those that its process uses, or did last.
  std::vector<std::uint8_t> disks_in_use() const;
  std::uint8_t drives() const { return static_cast<std::uint8_t>(1 + options_.disks.size()); }
  // Plugged drives that the node has not been seen to use.
  const std::set<std::uint8_t>& unconfirmed_plugs() const { return unconfirmed_plugs_; }
  static std::string drive_path(std::uint32_t number) { return "/disk" + std::to_string(number); }
  // For a salvage: a drive of any machine.
  static std::string drive_path(MachineId of, std::uint32_t number) {
    return "/" + std::to_string(of) + drive_path(number);
  }
  void set_disks_only(bool only) { options_.disks_only = only; }
  void forget_seeds() { options_.seeds.clear(); }
  // Another address and other seeds. The process must not run, and have no UDP transport.
  void renumber(const Endpoint& address, std::vector<Endpoint> seeds) {
    options_.address = address;
    options_.seeds = std::move(seeds);
  }
  // From its next start on.
  void set_zone(std::uint32_t zone) { options_.zone = zone; }
  void set_vnodes(std::uint16_t vnodes) { options_.vnodes = vnodes; }
  void set_labels(const LabelOptions& labels) { options_.labels = labels; }
  void set_nbd_timeout(Time timeout) { options_.nbd_patience = timeout; }
  void unconfigure_last_drive() { options_.disks.pop_back(); }
  // A program that can do so much; from its next start on.
  void install(const Levels& can) { options_.levels = can; }
  // From now on, for new connections.
  void set_keys(FakeKeys keys) { keys_ = std::move(keys); }
  // Likewise, with a certificate: from its next start on the node is the one that it names.
  void certify(FakeKeys keys) {
    options_.security.node = keys.node;
    set_keys(std::move(keys));
  }
  std::string found_anew(
      std::vector<NodeId> survivors = {});  // an operator: go on alone, the majority is lost; empty, or why not
  bool order(cluster::CommandBody body);    // as an operator, through this node; false: it cannot

  void on_tick(const Event& event);
  void on_disk_done(const Event& event);
  void on_datagram(const Event& event);
  void on_loop(const Event& event);
  void tell_space();
  void enlarge_drive(std::uint8_t number, std::uint32_t percent);  // if it has an extent store

  bool running() const { return node_ != nullptr; }
  const Node* node() const { return node_.get(); }
  MachineId id() const { return id_; }
  const std::string& name() const { return name_; }
  std::uint32_t incarnations() const { return incarnation_; }
  Time local_time() const { return local(now()); }
  Node::Standing standing() const { return node_->standing(local_time()); }                     // it must run
  client::UsagePage usage(const client::SpaceUsage& request) { return node_->usage(request); }  // it must run
  const NodeOptions& options() const { return options_; }

  // The shards that hold a lease now.
  struct Serving {
    const Shard& shard;
    const cluster::State& state;
  };
  std::vector<Serving> serving_shards() const;
  bool may_differ_from(const cluster::State& state) const;  // in some shard
  // Nothing that one shard says to another arrives before then.
  void hold_messages(ShardIndex from, ShardIndex to, Time until);
  void set_shards(ShardIndex count) { options_.shards = count; }  // from its next start on

  SimDisk disk;

  // --- node_machine_guests.cpp
  bool responds() const { return running() && paused_until_ <= now(); }
  StreamId accept_guest(const std::string& socket, const std::shared_ptr<vhost::FakeLink>& link);
  bool has_guest(StreamId stream, const vhost::FakeLink& link) const;
  void close_guest(StreamId stream);
  void kick(StreamId stream, std::uint32_t queue);
  vhost::FakeSocketDirectory sockets;

  // Host
  StreamId accept(Service service) override;
  void dialed(StreamId stream, DialResult result) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId stream) override;
  void drained(StreamId stream) override;
  void closed(StreamId stream) override { closed(stream, false); }
  void hung_up(StreamId stream, std::vector<std::byte> rest) override;
  void closed_in_order(StreamId stream) override { closed(stream, true); }

 private:
  void closed(StreamId stream, bool in_order);
  void restore_capacity();
  void give_seeds();
  Time now() const;
  Time local(Time true_time) const;
  Time true_time(Time local_deadline) const;
  // --- node_machine_keys.cpp
  void secure(StreamId stream, FakeChannel::Side side);
  void go_on_secure(StreamId stream);
  bool shake_hands(StreamId stream, FakeChannel& channel);

  // What the node says on a stream; of the run's liar, what is said in its place.
  OutQueue* said(StreamId stream);
  void forget(StreamId stream);

  // --- node_machine_drives.cpp
  ExtentDrive draw_store(std::uint8_t number);
  void open_drive(std::uint8_t number);
  void attach(const Effects::Attach& drive);
  void report_space(std::uint8_t number, bool crowded);
  void check_extents();
  void on_log(std::string_view line);

  // --- node_machine_data.cpp
  struct DataPlane;  // node_data_plane.hpp
  void start_data_plane();
  void settle_data_plane();

  // --- node_machine_shards.cpp
  struct Shards;
  void start_shards();
  void each_store_of_workers(const std::function<void(std::uint8_t drive, const Store&)>& visit) const;
  Shard& shard(ShardIndex index) const;
  ShardIndex shard_of(StreamId stream) const;  // 0 while it moves, where nobody knows it
  void place(StreamId stream, ShardIndex index);
  bool is_at(StreamId stream, ShardIndex index) const;
  void note_disk_op(std::uint32_t slot, ShardIndex index);
  bool give_to_worker(std::uint32_t slot, DiskDone& done);  // false: it is for shard 0
  void send_messages(ShardIndex from);
  void deliver_messages(ShardIndex from, ShardIndex to);
  void wake(ShardIndex index, Time at);
  void take_turn(ShardIndex index);
  void after_worker_step(ShardIndex index);

  bool start_all(std::vector<DiskOp>& ops, ShardIndex index);  // false: the process died meanwhile
  void perform(ShardIndex index);
  void serve_guests(ShardIndex index);
  void note_lost_drives();
  void check_durability();
  bool doomed();  // one more effect: does it die before this one?
  void schedule_tick();
  void note_step(unsigned kind);  // in the trace
  void after_step(unsigned kind,
                  ShardIndex index = 0);  // likewise; then its effects are performed, and the node is checked
  void after_call(unsigned kind, bool reached_machines, ShardIndex index = 0);

  World& world_;
  MachineId id_;
  NodeOptions options_;
  std::string name_;
  std::vector<std::uint8_t> disks_used_last_;
  std::set<std::uint8_t> unconfirmed_plugs_;
  std::map<StreamId, std::shared_ptr<vhost::FakeLink>> guest_links_;
  std::unique_ptr<Node> node_;
  NodeInvariants invariants_;  // of node_
  Effects effects_;
  std::shared_ptr<Shards> shards_;         // of the process; null if it has only one
  std::unique_ptr<DataPlane> data_plane_;  // of the process, if it has one
  FakeKeys keys_{"key", {"key"}, 0};
  std::unique_ptr<Liar> liar_;  // of the process, if it is the run's bad one
  struct Secured {
    FakeChannel channel;
    bool dialled = false;  // and the node does not know the outcome yet
  };
  std::map<StreamId, Secured> secured_;
  std::set<StreamId> to_secure_;  // dialled, as soon as the connection stands
  std::uint64_t nonce_ = 0;
  std::vector<DiskDone> held_;  // completed while the process was paused
  std::uint32_t incarnation_ = 0;
  Time clock_offset_ = 0, wall_offset_ = 0;
  std::int64_t drift_ppm_ = 0;
  Time tick_at_ = never;
  Time paused_until_ = 0;
  bool stopping_ = false;
  bool store_is_lost_ = false;  // this process found an extent store damaged beyond repair
  bool crash_armed_ = false;
  bool crash_power_ = false;
  std::uint32_t crash_in_ = 0;
  std::uint32_t steps_ = 0;
  Time last_step_at_ = 0;
  std::uint32_t steps_at_once_ = 0;
};

}  // namespace sd::sim
