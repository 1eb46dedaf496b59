// The control plane of one node: the cluster's log and the state that it makes, this node's lease, its way in and out,
// what its clients ask the log for, and, while it leads, what a leader does (Leader).
//
// Promises:
// - `may_serve` is true only while this node holds a lease as a member in this incarnation. Nothing may be answered on
//   the strength of a lease that ended before `now`.
// - A lease counts from when it was asked for, so that it ends here no later than the leader believes.
// - Whatever others send is judged before it is stored or believed.
//
// Use: `open` once the identity is known, hand it the log's disk completions until `ready`, then `run`. Call `settle`
// at the end of each step, as long as it has something to carry, and perform `fx`.
#pragma once
#include "core/base/random.hpp"
#include "core/cluster/state_encoder.hpp"
#include "core/control/context.hpp"
#include "core/control/joining.hpp"
#include "core/control/labeller.hpp"
#include "core/control/leader.hpp"
#include "core/control/lease.hpp"
#include "core/control/log_copy.hpp"
#include "core/control/proposals.hpp"
#include "core/control/ticker.hpp"

namespace sd::control {

class ControlPlane {
 public:
  ControlPlane(Options options, const Identity& identity, const Purge& purge, Links& links, peer::Outbox& outbox)
      : context_{std::move(options), identity, purge, links, outbox} {}

  // --- Life

  void open(Time now, BufferPool& pool, std::uint64_t random_seed);
  bool opened() const { return context_.raft != nullptr; }
  bool ready() const { return opened() && context_.raft->ready(); }
  void run(Time now, Random& random);
  bool running() const { return context_.stage == Stage::running; }
  void leave();
  bool others_can_go_on() const { return context_.others_can_go_on(); }  // without this node
  void stop() { context_.stage = Stage::stopping; }
  void on_disk(Time now, DiskDone&& done) { context_.raft->on_disk(now, std::move(done), context_.fx.raft); }

  // --- Steps

  // The log's clock.
  void tick_log(Time now) { context_.raft->tick(now, context_.fx.raft); }
  // Asks for what is to be asked for, and leads: every 100 ms or so.
  void tick(Time now);
  // Nobody leads, two leases after the start: says so, once.
  bool misses_leader(Time now);
  bool awaits_leader(Time now) const { return missed_at_ != never && now < missed_at_; }  // ... or it is too early
  void log_no_leader();
  void tell_refusals(Time now);
  // Carries out what the log has decided. True if the state has changed.
  bool settle(Time now);
  // After the caller has acted on a changed state.
  void on_state_seen() { proposals_.look(context_.state, context_.self(), context_.identity.incarnation()); }
  Time next_deadline() const { return std::min(context_.raft->next_deadline(), encode_at_); }
  Effects& effects() { return context_.fx; }

  // --- What others say

  void on_raft(Time now, NodeId from, const peer::RaftFrame& frame);
  void on_join_request(Time now, peer::JoinRequest request);
  void on_log_lost(Time now, NodeId from, const peer::LogLost& request);
  void on_log_written_off(Time now, const peer::LogWrittenOff& reply);
  void on_not_a_member(const peer::NotAMember& reply);
  void on_log_replaced(Time now, const peer::Hello& from, const peer::LogReplaced& replaced);
  void on_lease_request(Time now, NodeId from, peer::LeaseRequest&& request);
  void on_lease_grant(Time now, NodeId from, const peer::LeaseGrant& grant);
  void on_propose(Time now, NodeId from, peer::Propose&& proposal);
  // Nobody listens at this peer port, or the process that did is over. Believed if both are so.
  void on_gone(Time now, const Endpoint& peer);
  // A node of another, formatted cluster has connected. Those greet their seeds once a minute.
  void on_other_cluster(Time now, const Endpoint& from) { context_.claimant = {from, now + seconds(120)}; }
  // Some member can be reached only through `via`.
  void on_cut_link(Time now, NodeId via) { leader_.on_cut_link(now, via); }

  // --- What this node asks for

  // The outcome is told by `outcomes`; 0: too busy, or not running.
  std::uint64_t propose(Time now, cluster::CommandBody body, cluster::Origin origin = {});
  void forget_proposal(std::uint64_t number) { proposals_.forget(number); }
  // Of the node itself: see Context.
  void propose_untracked(Time now, cluster::CommandBody body, cluster::Origin origin = {}) {
    context_.propose(now, std::move(body), std::move(origin));
  }
  std::vector<Proposals::Outcome>& outcomes() { return proposals_.done(); }
  // For an operator who has lost the majority of the voters for good. The `survivors` keep their share of the data
  // until they rejoin. Empty, or why not.
  std::string force_new_configuration(Time now, Random& random, std::vector<NodeId> survivors, bool were_cut_off);
  // For a node that has lost its log: such an order continues from this copy.
  void inherit(const LogCopy& copy);
  // All disks that this node owns are redundant, as of the state of now.
  void report_clean() { clean_ = context_.state.applied; }

  // --- What is so

  const cluster::State& state() const { return context_.state; }
  // While the node has lost its log and no leader has written that off: what its drives have. Otherwise null.
  struct Inherited {
    CopyHeader header;
    cluster::State state;
    std::uint64_t significant_at = 0;
  };
  const Inherited* inherited() const { return context_.awaits_write_off() ? inherited_.get() : nullptr; }
  bool awaits_write_off() const { return context_.awaits_write_off(); }
  std::uint64_t significant_at() const { return significant_at_; }  // no stored object depends on a later entry
  const raft::Raft& raft() const { return *context_.raft; }
  Ticker& ticker() { return ticker_; }
  AddressBook& book() { return context_.book; }
  const AddressBook& book() const { return context_.book; }
  std::optional<Endpoint> address_of(NodeId node) const { return context_.book.address_of(context_.state, node); }
  std::string name_of(NodeId node) const { return context_.name_of(node); }
  std::uint64_t group() const { return opened() ? context_.raft->group() : 0; }
  bool has_log() const;  // durably; after a loss, with all that this node may have acknowledged before
  bool is_member() const { return context_.is_member(); }
  const Lease& lease() const { return lease_; }
  // The state holds all that was decided before `since`.
  bool is_current(Time now, Time since) const;
  void ask_current(Time now);  // finds out
  bool may_serve(Time now) const;
  Time exit_at() const { return exit_at_; }  // a shutdown of the cluster was decided; never: none
  // This member takes the VDIs that no other node has adopted, so that recovery reaches them.
  bool adopts() const;
  std::optional<peer::LogReplaced> replaced_log() const;  // for the nodes of the replaced group
  std::vector<Endpoint> known_nodes() const;              // client ports, also from entries that are not applied
  std::vector<NodeId> unreachable_voters() const;         // while there is no leader
  std::vector<NodeId> gone_members() const;               // up in the state, and nobody listens where they listened
  std::string claimant(Time now) const { return context_.is_claimed(now) ? to_string(context_.claimant.address) : ""; }
  std::string unreachable_joiners(Time now) const { return leader_.joiners().unreachable(now); }
  bool reaches_a_seed() const;
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  void apply(raft::Entry& entry, Time now);
  void compact(Time now);
  void give_up_inherited();
  bool awaits_refusal(Time now) const;
  void note_leader(Time now);
  void ask_for_lease(Time now);
  bool leaves_for_full_log(Time now) const;
  void send_lease_request(Time now);
  void send_proposals(Time now);
  void found_anew(Time now);

  Context context_;
  Leader leader_{context_};
  Joining joining_{context_};
  Ticker ticker_{context_};
  Labeller labeller_{context_};
  Proposals proposals_;
  Lease lease_{context_.options.lease};
  std::uint64_t clean_ = 0;  // log index as of which all own disks were redundant
  // While a snapshot of the state is being encoded, committed entries wait, and the node goes on serving.
  std::optional<cluster::StateEncoder> encoder_;
  Time encode_at_ = never;
  NodeId noted_leader_ = 0;
  decltype(raft::Effects::messages) sending_;  // empty between calls
  Time missed_at_ = never;
  Time lead_alone_at_ = never;
  Time exit_at_ = never;
  std::uint64_t found_group_ = 0;  // an operator's order: to be founded as soon as the log is applied
  std::vector<NodeId> survivors_;  // of that order
  bool were_cut_off_ = false;      // likewise
  std::unique_ptr<Inherited> inherited_;
  std::uint64_t significant_at_ = 0;
  struct {
    std::uint64_t told = 0;  // of raft.refusals().count
    Time next = 0;
  } refusals_;
};

// No stored object depends on it.
bool is_dispensable(const cluster::State& state, const cluster::Command& command);

}  // namespace sd::control
