// A cluster, its guests and its operator in the words of a test:
//
//   Scenario s({.nodes = 3, .copies = 3});
//   s.partition({0}, {1, 2});
//   EXPECT_EQ(s.write(1, 0, 8), Answer::ok);   // the guest on node 1 writes sectors 0 to 7
//   s.heal_network();
//   EXPECT_EQ(s.settle(), "");                 // every acknowledged write is there, every copy is whole
//
// The nodes, the world around them and the checkers are those of every run (world.hpp); only what happens, and when, is
// the test's. On each node sits one guest for each disk, which speaks with that node and no other and does nothing
// unless told. Whatever a guest reads is judged by the model of its disk, so a test need not say what the data should
// be.
//
// Nodes are numbered from 0. Every call that waits is bounded in simulated time; what breaks a checker on the way is
// told by `trouble`.
#pragma once
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/base/sim_bug_list.hpp"
#include "core/base/sim_probe.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

struct Shape {
  std::uint32_t nodes = 3;
  std::uint32_t copies = 3;
  std::uint32_t data_strips = 1;   // above 1: disks are erasure-coded, with copies - 1 parities
  std::uint32_t zones = 0;         // 0: each node is one
  std::uint32_t gateways = 0;      // of the nodes, the last ones: store nothing
  std::uint32_t witnesses = 0;     // of those, the last ones: vote, and serve nobody
  std::uint32_t disks = 1;         // of each node
  std::uint64_t extent_bytes = 0;  // not 0: each drive has an extent store of this size
  std::uint32_t vdis = 1;
  std::uint64_t objects = 8;  // of each disk
  Time lease = seconds(1), lease_margin = milliseconds(250);
  bool late_resume = false;       // what a cut stalled goes on a while after its end, and new connections are quicker
  Time op_timeout = seconds(40);  // longer than any wait of a node that ends with an answer
  bool keys = false;              // nodes prove to each other who they are
  bool large_stores = false;      // they keep version tables, however few objects they have
  std::uint32_t loops = 1, shards = 1;
  Time follow_delay = Config{}.follow_delay;
  bool old_level = false;  // the cluster stays at the first format level
  NodeLimits limits = {};
  std::string_view labels = {};  // CLASS/RACK or - for each node, as in "ssd/r1 hdd/r1 -"; enables the pool checker
  std::uint32_t spares = 0;      // of the nodes, the last ones: they join when the test starts them, in their order
  std::uint16_t vnodes = 0;      // not 0: of each node
  Level release = newest_level;  // the newest level of the program that the nodes begin with
  bool detours = false;          // off, because most tests cut a link in order to lose messages
  std::uint64_t seed = 1;
  TraceSink* sink = nullptr;        // told what happens, if somebody wants to read it
  void (*tune)(Config&) = nullptr;  // for settings that few tests need
};

class Scenario {
 public:
  using Nodes = std::vector<std::uint32_t>;
  using Answer = Guest::Answer;
  static constexpr std::uint64_t object = 8192;  // sectors

  // The cluster is up, formatted and has its disks, or `trouble` says why not.
  explicit Scenario(const Shape& shape);
  ~Scenario();

  // --- Time
  void run(Time length);
  bool until(const std::function<bool()>& condition, Time limit = seconds(60));
  Time now() const { return world_->now; }
  // after so much silence a member may be removed
  Time lease_end() const { return shape_.lease + shape_.lease_margin; }

  // --- Nodes and their machines
  void kill(const Nodes& nodes);                                                   // the process
  void kill_after(std::uint32_t node, std::uint32_t effects, bool power = false);  // in the middle of what it does
  void cut_power(const Nodes& nodes);
  void power_off_all();  // guests see it: what was not flushed may be gone
  void start(const Nodes& nodes);
  void stop(const Nodes& nodes);                                    // cleanly, and waits for it
  void label(std::uint32_t node, std::string_view class_and_rack);  // from its next start on; see Shape::labels
  void pause(std::uint32_t node, Time length);
  void drift(std::uint32_t node, std::int64_t ppm) { machine(node).set_drift(ppm); }
  void jump_clock(std::uint32_t node, Time ahead) { machine(node).jump_clock(ahead); }
  void hang_disk(std::uint32_t node, bool hangs) {
    disk(node).config.stall_per_thousand = hangs ? 1000 : 0;
    disk(node).config.stall = seconds(3600);
  }
  // Syncs of that node take 20 s, or their usual time again.
  void delay_syncs(std::uint32_t node, bool on) {
    disk(node).config.sync_min = on ? seconds(20) : world_->config.disk.sync_min;
    disk(node).config.sync_max = on ? seconds(20) : world_->config.disk.sync_max;
  }
  SimDisk& disk(std::uint32_t node) { return machine(node).disk; }
  // as data of disks can: the rest is kept for the cluster log and for getting out of it
  void fill_disk_to_reserve(std::uint32_t node);
  void fill_disk(std::uint32_t node);   // to the last byte: what is there can be overwritten, and nothing added
  void empty_disk(std::uint32_t node);  // as large as at the start again
  // A block of what the node stores of the object is another one, and so is its checksum. The node must not run, and
  // have written back what its journal has of the object. False if there is no such block.
  bool falsify(std::uint32_t node, std::uint32_t index, std::uint32_t block, std::uint32_t vdi = 0);
  // A new disk for a machine without power, and an operator who knows that it has to find the others.
  void wipe(std::uint32_t node);
  void forget_seeds(const Nodes& nodes);  // from their next start on they are told of nobody

  // --- The network
  void partition(const Nodes& one, const Nodes& other);  // neither hears the other; guests still reach their nodes
  void one_way(const Nodes& from, const Nodes& to);      // nothing gets from -> to
  void reject(const Nodes& one, const Nodes& other);     // likewise, but who tries is refused, and what was open reset
  void unblock(const Nodes& from, const Nodes& to) { set_blocked(from, to, false); }
  void heal_network();
  void slow_links(std::uint32_t node, std::uint32_t factor);
  void narrow_links(std::uint32_t node, std::uint32_t kb_per_second);  // each of its links to other nodes, each way

  // --- Guests: sectors [first, first + count) of a disk, through a node
  struct Asked {
    Guest* guest = nullptr;
    std::size_t number = 0;
  };
  Asked ask(OpClass kind, std::uint32_t node, std::uint64_t first, std::uint32_t count, std::uint32_t vdi = 0);
  Answer answer(const Asked& asked) const { return asked.guest->answer(asked.number); }
  Answer wait(const Asked& asked, Time limit = seconds(60));
  Answer write(std::uint32_t node, std::uint64_t first, std::uint32_t count, std::uint32_t vdi = 0) {
    return wait(ask(OpClass::write, node, first, count, vdi));
  }
  Answer read(std::uint32_t node, std::uint64_t first, std::uint32_t count, std::uint32_t vdi = 0) {
    return wait(ask(OpClass::read, node, first, count, vdi));
  }
  Answer trim(std::uint32_t node, std::uint64_t first, std::uint32_t count, std::uint32_t vdi = 0) {
    return wait(ask(OpClass::trim, node, first, count, vdi));
  }
  // Block status in words, as in "4096 data, 8192 hole"; empty if it was not answered.
  std::string status_of(std::uint32_t node, std::uint64_t first, std::uint32_t count, std::uint32_t vdi = 0);
  Answer flush(std::uint32_t node, std::uint32_t vdi = 0) { return wait(ask(OpClass::flush, node, 0, 0, vdi)); }
  void reconnect(std::uint32_t node, std::uint32_t vdi = 0) { guest(node, vdi).change_gateway(); }
  // The guest there attaches the disk exclusively. True when it has: then nothing can happen any more that others were
  // not answered yet.
  bool attach_exclusively(std::uint32_t node, std::uint32_t vdi = 0, Time limit = seconds(60));
  void use_plainly(std::uint32_t node, std::uint32_t vdi = 0);  // it connects anew, as everybody does
  // Sectors 0 to 7 of each of the first `objects` objects; true if all were acknowledged.
  bool write_all(std::uint32_t node, std::uint32_t objects, std::uint32_t vdi = 0);
  // All that was ever written, through that node: true if every read was answered.
  bool read_all(std::uint32_t node, std::uint32_t vdi = 0);

  // --- The operator: empty, or the error in words
  std::string order(const client::SdRequest& request, std::optional<std::uint32_t> node = {});
  std::string create_disk(const std::string& name, std::optional<std::uint32_t> node = {});
  std::string delete_disk(const std::string& name, std::optional<std::uint32_t> node = {});
  // Guests that are connected still see the disk as it was; see reconnect.
  std::string grow_disk(std::uint32_t vdi, std::uint64_t objects, std::optional<std::uint32_t> node = {});
  // `dog vdi check`: what it has found over all of the disk, and whether it was answered to the end.
  struct DiskCheck : client::VdiCheckReport {
    bool done = false;
  };
  DiskCheck check_disk(std::uint32_t vdi = 0, std::optional<std::uint32_t> node = {});
  // Snapshots and clones of disk `vdi`, by `order`; the guests of disk `viewer` use that one from then on, and what
  // they read is judged by what disk `vdi` was.
  std::string snapshot_disk(std::uint32_t vdi, const std::string& tag, std::uint32_t viewer,
                            std::optional<std::uint32_t> node = {});
  std::string clone_disk(std::uint32_t vdi, const std::string& name, std::uint32_t viewer,
                         std::optional<std::uint32_t> node = {});
  // Disk `vdi` is what its snapshot is that the guests of disk `viewer` use.
  std::string roll_back(std::uint32_t vdi, const std::string& tag, std::uint32_t viewer,
                        std::optional<std::uint32_t> node = {});
  // From now on the guests of disk `vdi` use the one of that name, which must be new: it reads as zeros.
  void use_disk(std::uint32_t vdi, const std::string& name);

  // --- What an observer sees
  NodeMachine& machine(std::uint32_t node) { return *world_->nodes[node]; }
  const NodeMachine& machine(std::uint32_t node) const { return *world_->nodes[node]; }
  NodeStatus status(std::uint32_t node) const { return machine(node).node()->status(machine(node).local_time()); }
  const cluster::State& state(std::uint32_t node) const { return machine(node).node()->state(); }
  bool serves(std::uint32_t node) const { return machine(node).running() && status(node).serving; }
  std::uint32_t serving() const;                     // how many do
  std::uint32_t leader() const;                      // shape.nodes: none
  std::uint32_t owner(std::uint32_t vdi = 0) const;  // the node, as the serving ones know it; likewise
  std::uint32_t objects_on(std::uint32_t node, std::uint32_t vid) const;  // files of data objects
  // it is a member of that object, as it knows
  bool holds(std::uint32_t node, std::uint32_t index, std::uint32_t vdi = 0) const;
  // likewise, of the first object of the disk's index
  bool holds_index(std::uint32_t node, std::uint32_t vdi = 0) const;
  // at every member
  FileId object_file(std::uint32_t index, FileKind kind = FileKind::object, std::uint32_t vdi = 0) const;
  bool redundant() const { return world_->clean(); }  // everybody is up and every object has its copies
  // which strip of an erasure-coded disk's object is stored there; 0: none
  std::uint8_t strip_on(std::uint32_t node, std::uint32_t index, std::uint32_t vdi = 0) const;
  std::uint64_t steps() const { return world_->hash.steps(); }
  std::string troubles() const { return world_->troubles(); }  // what everybody is at
  // The run has taken that rare path. Always true in a build without probes; of two scenarios only the one made last
  // may be asked.
  bool came_by(Probe probe) const;
#ifdef SD_SIM_BUGS
  static constexpr bool has_probes = true;
#else
  static constexpr bool has_probes = false;
#endif
  const std::string& trouble() const { return world_->what(); }
  World& world() { return *world_; }  // for others who take part in it
  const World& world() const { return *world_; }

  // Ends all that goes wrong, starts every node, reads everything through every node, waits until every object has its
  // copies, and compares them. Empty if all is well. Nothing may be called afterwards.
  std::string settle();
  // Likewise with nodes that stay away for good: nothing is compared, but everything must be read through the others.
  std::string settle_without(const Nodes& lost);

 private:
  struct Written {
    std::uint64_t first;
    std::uint32_t count;
  };
  std::string make_from(std::uint32_t vdi, const client::SdRequest& request, const std::string& name,
                        std::uint32_t viewer, std::optional<std::uint32_t> node);
  void set_blocked(const Nodes& from, const Nodes& to, bool blocked);
  bool acts_for(std::uint32_t node, Oid oid, const cluster::Vdi& vdi) const;
  void heal();
  Guest& guest(std::uint32_t node, std::uint32_t vdi) { return *world_->guests[vdi * shape_.nodes + node]; }

  Shape shape_;
  Decisions decisions_;
  std::unique_ptr<World> world_;
  std::vector<std::vector<Written>> written_;  // by disk
  std::uint32_t volumes_ = 0;
  std::vector<std::string> names_;   // of the disks that the guests use
  std::vector<DeviceModel*> shown_;  // their models
};

}  // namespace sd::sim
