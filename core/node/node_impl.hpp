// The inside of Node, shared by its source files:
//   node.cpp        life, time, and the driver's calls
//   node_route.cpp  carries effects from machine to machine, and messages to whom they concern
//   node_status.cpp what operators and checkers ask
//   node_fronts.cpp what the client port asks
//   node_shards.cpp the other shards
//   node_owners.cpp moves VDIs to other nodes
//   node_recovery.cpp the leader's direction of recovery
//   node_disasters.cpp copies of the log, and the salvage of a drive
//   node_slow.cpp   slow replicas
#pragma once
#include <memory>
#include <set>

#include "core/base/random.hpp"
#include "core/cluster/placement.hpp"
#include "core/control/control_plane.hpp"
#include "core/front/client_front.hpp"
#include "core/member/replica.hpp"
#include "core/node/chores.hpp"
#include "core/node/drive_trial.hpp"
#include "core/node/label_survey.hpp"
#include "core/node/log_copies.hpp"
#include "core/node/node.hpp"
#include "core/node/peers.hpp"
#include "core/node/places.hpp"
#include "core/node/probation.hpp"
#include "core/node/shards/vdi_shard.hpp"
#include "core/node/shards/workers.hpp"
#include "core/node/storage.hpp"
#include "core/ownership/owner_policy.hpp"
#include "core/recovery/coordinator.hpp"

namespace sd {

struct Node::Impl final : Peers::Sink, VdiShard::Uplink {
  Impl(NodeOptions options_, BufferPool& pool_, std::uint64_t seed);

  enum class Phase : std::uint8_t {
    identity,  // its file is read and written
    opening,   // the log and the store read their files
    running,
    leaving,   // asks to be taken out of the cluster
    flushing,  // makes durable what it holds
    stopped,
  };

  // What is being carried from one machine to another; kept for its memory.
  struct Carried {
    std::vector<std::pair<NodeId, peer::ObjectReply>> replies;
    std::vector<control::Proposals::Outcome> outcomes;
  };

  // The client port, and all that it may know of the node or ask of it.
  class Fronts final : public client::Backend {
    Impl& node_;

   public:
    explicit Fronts(Impl& node);
    // The node was removed from the cluster: no request that its clients made before may start.
    void on_removed(Time now, Effects& fx);

    // client::Backend
    std::string origin_of(StreamId stream) const override { return node_.origin_of(stream); }
    const cluster::State& state() const override { return node_.control.state(); }
    NodeStatus status() const override { return node_.status_at(node_.now_); }
    std::uint8_t default_copies() const override { return node_.options.default_copies; }
    std::uint64_t propose(cluster::CommandBody body, cluster::Origin origin) override {
      return node_.control.propose(node_.now_, std::move(body), std::move(origin));
    }
    void record_event(cluster::RecordEvent event, cluster::Origin origin) override {
      if (node_.control.running()) node_.control.propose_untracked(node_.now_, std::move(event), std::move(origin));
    }
    std::string key_file_for(access::Role role, const std::string& name) const override {
      const auto& source = node_.options.security.key_file_for;
      return source ? source(role, name) : "";
    }
    void probe_port(const Endpoint& port) override {
      if (const auto& probe = node_.options.security.probe_port) probe(port);
    }
    void forget_proposal(std::uint64_t number) override { node_.control.forget_proposal(number); }
    std::uint64_t io(client::IoRequest request) override;
    void drop_throttled(std::uint64_t ticket) override;
    std::vector<client::DiskUser> disk_users() const override;
    access::Principal principal_of(const client::DiskUser& user) const override;
    std::string check_socket(const std::string& name) override;
    client::SocketStatus socket_status(const std::string& name) override;
    bool holds(Oid oid) const override { return node_.store && node_.store->holds(oid); }
    client::UsageReport stored_objects() const override;
    client::UsagePage usage(const client::SpaceUsage& request) override;
    client::CacheHitList cache_hits() const override;
    client::TrafficReport traffic() const override;
    void empty_cache() override;
    std::uint16_t vnodes_by_size() const override;
    void stop_node() override { node_.told_to_stop = true; }
    std::string change_disk(const std::string& path, client::DiskChange change, const client::DriveSetup& setup,
                            bool force) override;
    std::string dismiss_drive(const std::string& name) override;
    LogLine::Level log_level() const override { return node_.options.log_level; }
    void set_log_level(LogLine::Level level) override { node_.options.log_level = level; }
    Random& random() override { return node_.rng; }
    bool runs_jobs() const override { return node_.serving() && node_.control.adopts(); }
    std::uint64_t wall_s() const override { return node_.control.ticker().wall_s(node_.now_); }
    std::vector<NodeId> voters() const override;
    std::vector<NodeId> unreachable_voters() const override { return node_.control.unreachable_voters(); }
    std::vector<NodeId> gone_members() const override { return node_.control.gone_members(); }
    std::string name_of(NodeId node) const override { return node_.control.name_of(node); }
    bool takes_plain() const override { return node_.options.security.takes_plain && !node_.control.state().secure; }
    std::string force_new_configuration(std::vector<NodeId> survivors, bool were_cut_off) override {
      return node_.control.force_new_configuration(node_.now_, node_.rng, std::move(survivors), were_cut_off);
    }
    std::vector<Endpoint> known_nodes() const override { return node_.control.known_nodes(); }
    bool is_current(Time since) override;
    std::uint64_t write_position(const cluster::Vdi& vdi) const override {
      return node_.vdis.write_position(vdi.known_as);
    }

    front::ClientFront clients;
  };

  // What the cluster state said when it was last acted on.
  struct Seen {
    Epoch epoch = 0;
    bool secure = false;
    Level level = first_level;
  };

  // When the node itself has something to do.
  struct Due {
    Time housekeeping = 0;
    Time places = 0;          // connections that hold a place in vain are looked for
    Time leave = never;       // a node that stops asks to leave, even if the log has not confirmed its locks
    Time census = never;      // the stores read the allocations that they do not know
    Time loss_report = 0;     // the log's record of this node's lost drives and writes is compared again
    Time drives_report = 0;   // likewise, whether it has a drive for objects
    Time next_phase = never;  // a node that stops goes on, whatever is left of this phase
  };

  // --- node.cpp
  void start_identity(Effects& fx);
  void on_identity_disk(Time now, DiskDone&& done, Effects& fx);
  void open_machines(Time now, Effects& fx);
  void on_noted(Time now, Effects& fx);
  void maybe_run(Time now);
  void on_disk(Time now, DiskDone&& done, Effects& fx);
  void tick(Time now, Effects& fx);
  void on_closed(Time now, StreamId stream, StreamHandler* handler, Effects& fx);
  void close_strangers(Time now, Effects& fx);
  void tell_missing_leader(Time now, Effects& fx);
  void work_in_background(Time now);
  Time next_deadline() const;
  void stop(Time now, Effects& fx);
  void begin_flush(Time now);
  bool awaits_scrub_mark() const;
  void advance_stop(Time now);
  [[gnu::cold]] void fail(std::string reason, Effects& fx);
  [[gnu::cold]] void log(StreamEffects& fx, LogLine::Level level, std::string text) {
    fx.log.push_back({level, std::move(text)});
  }

  // --- node_route.cpp
  void begin(Time now, Effects& fx);
  void settle(Time now, Effects& fx);
  void settle_control(Time now, Effects& fx);
  void take_control_effects(Time now, Effects& fx);
  void state_changed(Time now, Effects& fx);
  bool serving() const { return vdis.serving(); }
  bool may_serve(Time now) const;
  void refresh(Time now, Effects& fx);
  void close_plain(Effects& fx);
  bool carry_requests(Time now);
  bool carry_replies();
  bool carry_outcomes(Effects& fx);
  void deliver(NodeId from, peer::Message&& message);
  void on_replica_request(NodeId from, peer::ObjectRequest&& request);
  void on_own_reply(NodeId to, peer::ObjectReply&& reply);
  void on_reply(Time now, NodeId from, peer::ObjectReply&& reply);
  void hand_out(Time now, Effects& fx);
  // Peers::Sink
  std::string origin_of(StreamId stream) const override { return places.name_of_origin(stream); }
  void on_message(Time now, const peer::Hello& from, peer::Message&& message, StreamEffects& fx) override;
  void free_place(StreamId stream) override { places.remove(stream); }
  // VdiShard::Uplink
  void send(NodeId to, peer::Message&& message) override;
  void send_to_own_replica(peer::ObjectRequest&& request) override;
  void suggest(cluster::CommandBody body) override { propose_for(0, std::move(body)); }
  bool knows_disks(Time since) override;
  void on_use(Vid vid, std::uint64_t known_as) override;
  bool is_used(const cluster::Vdi& vdi) const override { return owner_policy->is_used(vdi); }
  void on_checked(const front::Ticket&, IoDone&& done) override { chores->on_compared(done); }
  void on_moved_away(StreamId stream) override { streams.erase(stream); }

  // --- node_owners.cpp
  void move_vdis(Time now, Effects& fx);
  void on_vdis_in_use(Time now, NodeId from, const peer::VdisInUse& report, StreamEffects& fx);
  OwnerPolicy::Start starter_of_moves(StreamEffects& fx);

  // --- node_recovery.cpp
  void direct_recovery(Time now);
  void on_recovery_message(Time now, NodeId from, peer::Message& message);
  bool carry_recovery(Time now);

  // --- node_shards.cpp
  void publish(Time now);
  void advise_workers(const ShardCounts& all);
  void propose_for(ShardIndex shard, cluster::CommandBody body);
  void submit(std::uint64_t ticket, IoRequest&& io);  // ticket 0: of the scrub
  void on_worker_message(ShardIndex from, shard_message::Any& message, Effects& fx);
  ShardCounts counts() const;  // of all shards
  void each_clients(const std::function<void(const ShardClients&)>& visit) const;

  // --- node_disasters.cpp
  bool has_read_log_copies(Time now);
  void write_log_copies(Time now);
  bool carry_local_answers(Time now);
  void advance_salvage(Time now);

  // --- node_slow.cpp
  bool sidelined() const;
  bool evacuating() const;
  void evacuate_if_stalled(Time now, const std::vector<ReplicaLatency>& replicas, Effects& fx);
  void watch_replicas(Time now, Effects& fx);

  // --- node_status.cpp
  NodeStatus status_at(Time now) const;
  void report_storage_loss(Time now);
  void report_drives(Time now);
  bool serves_owners() const;
  bool is_unreached() const;  // see NodeStatus
  std::string trouble_at(Time now) const;
  RecoveryStatus recovery_at(Time now, const ShardCounts& counts) const;
  NodeMetrics metrics_at(Time now);
  Time scrape_expected_until = 0;

  // --- What it is
  NodeOptions options;
  BufferPool& pool;
  Random rng;
  Phase phase = Phase::identity;
  std::string fatal;
  Time now_ = 0;  // of the call under way, for the backend's calls

  // --- Between machines
  ReplicaEffects replica_fx;
  recovery::Effects recovery_fx;
  Carried carried;

  // --- Machines
  LabelSurvey label_survey{options.disks};
  control::Identity identity;
  Purge purge;
  peer::Outbox outbox;
  StreamTable streams;
  Places places;
  Peers peers;
  control::ControlPlane control;
  Router router{control.state(), options, 0};
  Workers workers{router};
  Storage storage;
  Disks* store = nullptr;  // the storage's, once that is open
  cluster::Placement placement;
  std::unique_ptr<Replica> replica;
  VdiShard vdis{options, control.state(), placement, pool, router, *this};
  std::unique_ptr<OwnerPolicy> owner_policy;
  std::optional<Chores> chores;
  std::optional<recovery::Coordinator> coordinator;  // while this node leads
  std::uint64_t coordinator_term = 0;
  Probations probations{control.state(), outbox, pool, options.lease};
  DriveTrial drive_trial{outbox};
  LogCopies log_copies{pool};
  Fronts fronts{*this};

  // --- What it remembers itself
  bool quits_serving = false;                  // it is about to leave
  bool link_is_slow = false;                   // as the log said last
  Time current_as_of = 0, current_wanted = 0;  // see shard_message::Lease
  std::uint64_t last_ticket = 0;               // of the client port's requests
  Time removed_at = 0;                         // see Tenure
  Time asked_for_epoch_at = 0, asked_to_be_sidelined_at = 0;
  cluster::Evacuate evacuation;  // the last one that this node proposed
  Due due;
  std::optional<cluster::MarkScrub> last_scrub_mark;  // proposed when the node was told to stop
  Seen seen;
  std::set<StreamId> proved;  // whose other end has proved who it is
  std::vector<std::string> key_findings, service_failures;
  std::vector<client::Finding> service_findings;
  bool told_to_stop = false;
  // Of the flush at the stop. It is `outrun` if the replica replies to an owner meanwhile, perhaps for a later write.
  enum class LastFlush : std::uint8_t { none, outrun, complete } last_flush = LastFlush::none;
};

}  // namespace sd
