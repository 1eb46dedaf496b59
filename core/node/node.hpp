// One sheep: every machine composed, and the whole of what a driver sees. The simulator and the production runtime
// drive this class, its other shards (shards/worker.hpp), and nothing else.
//
// The driver owns time, byte streams and disks:
// - Streams: the driver accepts connections on three services and dials where `Effects::dial` says; each connection is
//   a StreamId of the node's choosing. Bytes in: ask `receive_buffer` where the next bytes go, fill some of it, say
//   `on_received`; an empty buffer means do not read until `Effects::resume` names the stream. Bytes out: when
//   `Effects::output` names a stream, send from `output(stream)` and `consume` what was sent; go on whenever the
//   connection takes more until the queue is empty, then say `on_drained`. Ask for the queue anew each time: that is
//   when a node decides what goes next to another node, and only what it has not handed over can be overtaken.
// - Keys: a driver that has some (`Security::has_keys`) says `on_secured` when the other end of a stream has proved who
//   it is, before anything else of that stream, and for a stream that it dialled before `on_dialed`. It takes TLS on
//   the services for nodes and clients, and on NBD's when `Effects::secure` names the stream. Of a session of the data
//   plane that is sealed with a connection's key, the connection's `other_end` is the one who has proved it.
// - Ends: nodes tell by how a connection ends whether the process that dialled it is over. So a driver resets those
//   that it has dialled when the node closes them; only a process that is over ends them in order.
// - Disks: perform `Effects::disk` under the contract of core/file_io/disk.hpp, hand each result to `on_disk`.
// - Shards: the Node is shard 0. Carry what each shard has in its `outbox` to the others: see shards/messages.hpp. Each
//   has its own streams, disk operations and deadline.
// - Time: call `tick` at `next_deadline()` or soon after; earlier or spurious calls are harmless.
// Every call appends to the Effects it is given; perform them, in the order disk, keys, dial, output, close, resume,
// before or after the next call as you like. Calls never block and never throw; nothing is re-entrant.
#pragma once
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/access/principal.hpp"
#include "core/api/drive_setup.hpp"
#include "core/api/node_status.hpp"
#include "core/api/usage_protocol.hpp"
#include "core/base/dial_result.hpp"
#include "core/base/ids.hpp"
#include "core/base/level.hpp"
#include "core/base/node_labels.hpp"
#include "core/base/stream_handler.hpp"
#include "core/base/tenure.hpp"
#include "core/base/time.hpp"
#include "core/cluster/state.hpp"
#include "core/file_io/disk.hpp"
#include "core/peer/message.hpp"
#include "core/store/store.hpp"
#include "core/vhost/system.hpp"

namespace sd {

struct NodeMetrics;
struct ShardMessage;
struct ShardOutbox;

enum class Service : std::uint8_t { peer, nbd, client };

struct Effects : StreamEffects {
  std::vector<DiskOp> disk;
  // Open this directory as that disk, and say on_attached.
  struct Attach {
    std::uint8_t number = 0;
    std::string path;
    client::DriveSetup setup = {};
  };
  std::vector<Attach> attach;
  std::vector<std::uint8_t> detach;  // disks that are not used any more; what is under way there leads to nothing
  void clear();
  void swap(Effects& other);
  bool empty() const;
};

// Bounds of tables and queues. The simulator draws them small: then what happens at a bound happens all the time.
struct NodeLimits {
  std::size_t known_objects = 1024;            // of each VDI, kept in full by its owner; its square in compact form
  std::size_t writes_per_object = max_recent;  // under way; more could not be remembered
  std::uint32_t batch_records = 256;           // of the journal, at least 4
  std::uint32_t batches_in_flight = 2;
  std::uint32_t disk_ops = 32;               // in flight, of one write-back
  std::uint32_t dirty_objects = 4096;        // changed since the last checkpoint, at least 2
  std::size_t snapshot_threshold = 1000;     // entries of the cluster's log
  std::uint32_t pending_updates = 8192;      // at one store, before writes to strips are refused; at least 4
  std::uint64_t forwarded_kb = 256u << 10;   // of reads and writes that other gateways have sent to this owner
  std::uint32_t scan_copies = 8192;          // see recovery::Limits
  std::size_t history_periods = 16;          // likewise
  std::uint32_t idle_ms = 5000;              // after its last request, the machines of a VDI end ...
  std::uint32_t attached_idle_ms = 600'000;  // ... or so much later if it has clients or a read cache
  std::size_t snapshot_entries = 2048;       // of the VDI table are encoded in one step
  std::uint64_t kept_kb = 128u << 10;        // see keeper::Limits
  std::uint32_t kept_ms = 5000, shared_ms = 30'000;

  static void fields(auto& l, auto&& f) {
    f("known_objects", l.known_objects);
    f("writes_per_object", l.writes_per_object);
    f("scan_copies", l.scan_copies);
    f("history_periods", l.history_periods);
    f("idle_ms", l.idle_ms);
    f("attached_idle_ms", l.attached_idle_ms);
    f("snapshot_entries", l.snapshot_entries);
    f("batch_records", l.batch_records);
    f("batches_in_flight", l.batches_in_flight);
    f("disk_ops", l.disk_ops);
    f("dirty_objects", l.dirty_objects);
    f("snapshot_threshold", l.snapshot_threshold);
    f("pending_updates", l.pending_updates);
    f("forwarded_kb", l.forwarded_kb);
    f("kept_kb", l.kept_kb);
    f("kept_ms", l.kept_ms);
    f("shared_ms", l.shared_ms);
  }
};

// What a node takes from whom. The rules are in core/access.
struct Security {
  bool has_keys = false;    // the driver has some, and believes others
  bool takes_plain = true;  // connections without a key, for nodes and clients, unless the cluster is secure
  bool nbd_tls = false;     // offered to NBD clients; without it theirs are plain
  bool nbd_plain = true;    // NBD clients need no TLS, unless the cluster is secure
  bool exposed = false;     // others than this machine reach its ports
  NodeId node = 0;          // who this node must be, as its certificate says; 0: anybody
  std::function<std::string(access::Role, const std::string& name)> key_file_for = {};  // see client::Backend
  std::function<void(const Endpoint&)> probe_port = {};                                 // likewise
};

// A disk besides that of the data directory, as the driver has found it at the start.
struct OfferedDisk {
  std::string path;
  std::string trouble;  // why it cannot be used; empty: it was opened
};

struct NodeOptions {
  std::string directory;           // the data directory, as people call it
  std::vector<OfferedDisk> disks;  // FileId::disk counts them from 1
  bool disks_only = false;         // the data directory is kept drained
  bool forget_disks = false;       // one that is missing may have held the only copy of something: so be it
  bool take_back_disks = false;    // those that the node has gone on without, if the cluster still misses them
  bool rebuild_directory = false;  // if it holds no node, take the identity from the labels of `disks`
  ShardIndex shards = 1;           // that serve VDIs and drives, at most max_shards
  ShardIndex first_shard = 0;      // gets the first VDI
  // At most so many more shards run only stores, if `shards` is 1.
  std::uint8_t store_loops = 0;
  Endpoint address;  // advertised client endpoint; the peer port is one above
  // Where this node takes datagrams; port 0: nowhere. With nodes that do so too it speaks about objects on sessions
  // there (core/datagram; each is a stream of Service::peer) while they stand, and over TCP otherwise.
  Endpoint data_address;
  // client endpoints of other nodes; empty: a node with an empty directory starts a cluster of its own
  std::vector<Endpoint> seeds;
  bool local_only = false;  // --cluster-driver local: a cluster of this node alone
  std::uint32_t zone = 0;
  LabelOptions labels = {};
  std::uint16_t vnodes = 128;             // 0: gateway only
  bool vnodes_by_size = false;            // they were reckoned by vnodes_for, and are again when a client says Reweight
  bool witness = false;                   // votes and does nothing else; vnodes is 0
  std::uint8_t default_copies = 0;        // for a format that names none; 0: as many as nodes, at most 3
  Time lease = seconds(3);                // how long a member may serve after its last word with the leader
  Time lease_margin = milliseconds(500);  // allowed clock drift over one lease; a removal waits this much longer
  // a voter that is down for longer gives its vote to another member, if there is one
  Time voter_patience = seconds(10);
  Time raft_heartbeat = milliseconds(100);
  Time election_timeout_min = milliseconds(500), election_timeout_max = milliseconds(1000);
  Time disk_patience = seconds(20);  // a disk that does not answer for so long counts as failed
  std::uint64_t journal_bytes = 256u << 20;
  std::uint64_t apply_bytes = 32u << 20;         // unapplied journal data that starts a write-back
  std::uint64_t max_dirty_bytes = 96u << 20;     // bound of memory held by unapplied writes
  std::uint64_t replay_window_bytes = 1u << 20;  // of the journal are read at once; 18 such are probed behind its end
  std::uint64_t cache_bytes = 0;                 // of objects of other nodes, in memory; 0: none
  bool cache_in_file = false;                    // in `cache_file` instead
  std::uint32_t min_placed_bytes = 128u << 10;   // see StoreOptions
  std::uint64_t reserve_bytes = 64u << 20;       // free space below which writes that allocate are refused
  bool detours = true;                           // around cut links
  std::size_t remembered_writes = max_recent;    // to each object, by whose they were
  std::uint64_t store_memory = 192u << 20;       // of each extent store
  std::size_t meta_cache = 2048;                 // objects whose checksums stay in memory
  std::size_t max_streams = 4096;                // that others make: see Places for who has how many of them
  // Bounds of what requests of clients hold: from when they are read until their answers are sent.
  std::size_t nbd_memory = 512u << 20, client_memory = 256u << 20;
  NodeLimits limits;
  // bytes of bulk committed to a peer's connection; what is more urgent waits behind them
  std::size_t send_ahead = 128u << 10;
  std::uint16_t nbd_port = 0;  // where the driver takes NBD clients, for those who ask; 0: by no port
  std::string nbd_host;        // the address of that port; empty: the node address
  vhost::SocketDirectory* vhost_sockets = nullptr;  // outlives the node; null: no vhost-user
  std::uint32_t nbd_preferred_block = 4096;
  Time nbd_patience = 0;                // requests that take longer fail; 0: never
  Time vhost_timeout = 0;               // likewise
  std::uint64_t scrub_rate = 8u << 20;  // at least so many bytes per second; 0: no scrub
  Time scrub_every = 0;                 // from the beginning of one pass to that of the next; 0: as the log says
  // From this many objects on, recovery does not read the metadata of each: a store keeps a version table, and below
  // listing_level a VDI has a baseline. Fewer are read within seconds, which finds lost metadata sooner than the scrub.
  Time census_delay = seconds(60);  // from the start to the census, unless a client needs it earlier
  std::uint64_t baseline_objects = 4096;
  Time baseline_every = seconds(600);  // from a change to the sweep that makes it part of the baseline
  // A client that has left keeps a VDI at its node for up to this long: see OwnerPolicy. The same on all nodes.
  Time follow_delay = seconds(10);
  bool fair_shares = true;       // this node's clients with deep queues yield to quiet ones
  Time trim_delay = seconds(2);  // an emptied object is removed between one and two such periods after its last trim
  // Changes whenever this process may lack writes that the one before it acknowledged (runtime/node/boot_mark.hpp).
  std::uint64_t boot = 0;
  Security security;
  LogLine::Level log_level = LogLine::Level::info;  // until a client says otherwise: see Node::log_level
  // What this program can do. A test gives it next_level as well: then it is the next release.
  Levels levels;
};

class VdiShard;

// What one thread of a node runs.
class Shard {
 public:
  virtual ~Shard() = default;

  virtual void tick(Time now, Effects& effects) = 0;
  virtual Time next_deadline() const = 0;
  virtual void on_disk(Time now, std::span<DiskDone> results, Effects& effects) = 0;
  virtual ShardOutbox& outbox() = 0;
  virtual void on_messages(Time now, ShardIndex from, std::vector<ShardMessage>& batch, Effects& effects) = 0;

  virtual void on_secured(Time now, StreamId stream, const access::Principal& who, Effects& effects) = 0;
  virtual std::span<std::byte> receive_buffer(StreamId stream) = 0;
  // False, here and from `on_drained`: no machine was reached, so there are no effects and no new deadline.
  virtual bool on_received(Time now, StreamId stream, std::size_t bytes, Effects& effects) = 0;
  virtual OutQueue* output(StreamId stream) = 0;  // nullptr once the node has closed it
  virtual bool on_drained(Time now, StreamId stream, Effects& effects) = 0;
  // By the other side or by an error; forgets the stream. `in_order`: the other side has ended it, and not reset it.
  virtual void on_closed(Time now, StreamId stream, Effects& effects, bool in_order = false) = 0;

  // An NBD client has stopped sending. `rest` is all that was not yet received; do not read the stream any more. Say it
  // before any of those bytes are delivered: the node drops them unless they end in order. It then closes the stream.
  virtual void on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, Effects& effects) = 0;

  // A vhost-user front end connected to that socket. 0: refused. Otherwise it is a stream without output, and `link`
  // must live until `on_closed`.
  virtual StreamId on_guest(Time now, const std::string& socket, vhost::Link& link, Effects& effects) = 0;
  virtual void poll_guests(Time now, Effects& effects) = 0;
  // Guests submit requests through shared memory, and do not kick while `polls_guests`. Call `poll_guests` when they
  // have work, and sleep only after `let_guests_sleep` has returned true.
  void on_kick(StreamId stream, std::uint32_t queue);
  bool polls_guests() const;
  bool guests_have_work() const;
  bool let_guests_sleep();
  // A guest with a short queue is active beside others. The driver should then look for new requests more often.
  bool has_quiet_guests() const;

 protected:
  friend class NodeInvariants;
  VdiShard* vdi_shard_ = nullptr;
};

class Node final : public Shard {
 public:
  // The pool must outlive the node. `random_seed` decides everything random in this incarnation.
  Node(NodeOptions options, BufferPool& pool, std::uint64_t random_seed);
  ~Node() override;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  void start(Time now, Effects& effects);  // once, first
  // Call it before the start and about once a second. Without it no times are recorded, and nothing runs on a schedule.
  void set_wall_clock(Time now, Time since_1970);
  // This node runs mirror transfers and backups. Two nodes may briefly both believe so.
  bool runs_jobs() const;
  // This drive has an extent store. Say it before the start, or before on_attached. The store counts its own space, so
  // pass the drive's size to set_space as both `free_bytes` and `total_bytes`. Say it again when the drive has grown.
  void use_extents(std::uint8_t disk, ExtentDrive sizes);
  void set_store_name(std::uint8_t disk, std::string_view name);  // for DiskStatus::store
  void set_serial(std::uint8_t disk, std::string serial);         // for DiskStatus::serial
  // of the file system that holds this disk; say it every second or so
  void set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint8_t disk = 0,
                 std::uint64_t free_inodes = UINT64_MAX);
  // How long the oldest operation that is under way on this disk has been; 0: none is. Say it every second or so.
  void set_disk_delay(Time now, Time oldest, Effects& effects, std::uint8_t disk = 0);
  // What became of Effects::attach; `trouble` as in OfferedDisk.
  void on_attached(Time now, std::uint8_t disk, std::string trouble, Effects& effects);

  // 0: refused, too many; close it. `from`: where it comes from; nothing, or loopback: from this machine.
  StreamId on_accept(Time now, Service service, Effects& effects, const Endpoint& from = {});
  // Of a connection with another node; null: nobody has proved anything there, or it has ended.
  const access::Principal* other_end(StreamId stream) const;
  bool takes_plain() const;  // from other nodes
  void on_dialed(Time now, StreamId stream, DialResult result, Effects& effects);

  void tick(Time now, Effects& effects) override;
  Time next_deadline() const override;
  void on_disk(Time now, std::span<DiskDone> results, Effects& effects) override;
  void on_disk(Time now, DiskDone&& done, Effects& effects) { on_disk(now, {&done, 1}, effects); }
  ShardOutbox& outbox() override;
  void on_messages(Time now, ShardIndex from, std::vector<ShardMessage>& batch, Effects& effects) override;
  void on_secured(Time now, StreamId stream, const access::Principal& who, Effects& effects) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  bool on_received(Time now, StreamId stream, std::size_t bytes, Effects& effects) override;
  OutQueue* output(StreamId stream) override;
  bool on_drained(Time now, StreamId stream, Effects& effects) override;
  void on_closed(Time now, StreamId stream, Effects& effects, bool in_order = false) override;
  void on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, Effects& effects) override;
  StreamId on_guest(Time now, const std::string& socket, vhost::Link& link, Effects& effects) override;
  void poll_guests(Time now, Effects& effects) override;

  // What an operator should know of this node's keys, in sentences; they are shown by `cluster check`.
  void set_key_findings(std::vector<std::string> findings);
  // Likewise; see NodeStatus.
  void set_service_status(std::vector<std::string> failures, std::vector<client::Finding> findings);

  // Clean stop: finishes what is in flight, flushes, tells the others that it leaves. `stopped` says when to exit.
  void stop(Time now, Effects& effects);
  bool stopped() const;
  // A reason to end the process at once (identity file unreadable, log damaged, disk failed); empty if none.
  const std::string& fatal() const;

  // What an operator orders through the client port, for drivers that have none at hand; repeated until it is done or
  // 30 s have passed. False: too busy, or not running yet.
  bool order(Time now, cluster::CommandBody body, Effects& effects);

  // For an operator who has lost the majority of the voters for good: this node goes on alone, under a new log. Empty,
  // or why not.
  std::string found_anew(Time now, std::vector<NodeId> survivors, Effects& effects);

  NodeStatus status(Time now) const;
  // The few things of the status that checkers ask for after every step. Allocates nothing.
  struct Standing {
    NodeId id = 0;
    bool serving = false, leader = false;
    std::uint64_t term = 0, commit_index = 0, durable_index = 0;
    std::uint64_t damaged_blocks = 0;  // repaired or lost
    std::size_t requests = 0;          // under way
  };
  Standing standing(Time now) const;
  Tenure tenure() const;                                       // for fronts on other threads
  NodeMetrics metrics(Time now) const;                         // core/node/metrics.hpp
  client::UsagePage usage(const client::SpaceUsage& request);  // as the client port replies
  const cluster::State& state() const;
  LogLine::Level log_level() const;  // what is below is not to be written; clients of the node change it

 private:
  friend class NodeInvariants;
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd
