// What the parts of a node's control plane share: the log, the state that it makes, and where effects go.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "core/background/purge.hpp"
#include "core/base/log_line.hpp"
#include "core/cluster/state.hpp"
#include "core/control/address_book.hpp"
#include "core/control/identity.hpp"
#include "core/peer/links.hpp"
#include "core/peer/outbox.hpp"
#include "core/raft/raft.hpp"

namespace sd::control {

// As NodeOptions has them.
struct Options {
  Endpoint address;  // client port
  std::vector<Endpoint> seeds;
  bool local_only = false;
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;
  bool witness = false;
  bool has_keys = false;
  Time lease = 0, lease_margin = 0, voter_patience = 0;
  Time heartbeat = 0, election_timeout_min = 0, election_timeout_max = 0;
  std::size_t snapshot_threshold = 0, snapshot_entries = SIZE_MAX;
  Levels levels;
  LabelOptions labels;
  bool publishes = false;  // Effects::applied is wanted
};

enum class Stage : std::uint8_t {
  opening,   // the log is being read
  running,   // takes part
  leaving,   // asks to be taken out of the cluster
  stopping,  // is out, or has waited long enough
};

struct Effects {
  raft::Effects raft;  // of it only `disk` is left for the caller
  std::vector<LogLine> log;
  std::string fatal;     // the log cannot be followed any further; empty if it can
  bool hurry = false;    // tick as soon as possible
  bool removed = false;  // this node was a member and was removed; it may have joined again since
  // How the state has changed, for its copies: by these entries of the log, or else as a whole.
  std::vector<std::pair<std::uint64_t, std::optional<cluster::Command>>> applied;
  bool replaced = false;
};

struct Context {
  const Options options;
  const Identity& identity;
  const Purge& purge;
  Links& links;
  peer::Outbox& outbox;
  std::unique_ptr<raft::Raft> raft = {};  // once the identity is known
  cluster::State state = {};
  AddressBook book = {};
  Stage stage = Stage::opening;
  raft::Index written_off_at = 0;             // peer::LogWrittenOff::committed
  std::vector<Endpoint> former_members = {};  // client ports, by the log copy of a node that has lost its log
  std::uint64_t wall_s = 0;                   // by this node's clock, for events; 0: unknown
  // A node of a formatted cluster has connected, as it does to the address of one of its members.
  struct {
    Endpoint address = {};
    Time until = 0;
  } claimant = {};
  Effects fx = {};

  NodeId self() const { return identity.id(); }
  // Up in the cluster state, in this incarnation.
  bool is_member() const { return state.is_up(identity.id(), identity.incarnation()); }
  // The node has lost its log, and with it its votes. It ignores Raft until it gets peer::LogWrittenOff.
  bool awaits_write_off() const { return identity.has_lost_log() && written_off_at == 0; }
  // This node has probably begun a cluster by mistake, after losing its data directory.
  bool is_claimed(Time now) const { return !state.formatted && now < claimant.until; }
  void send(NodeId to, peer::Message&& message) { outbox.messages.emplace_back(to, std::move(message)); }
  [[gnu::cold]] void log(LogLine::Level level, std::string text) { fx.log.push_back({level, std::move(text)}); }

  // Of the node itself: may be lost, is repeated by whoever needs it, and does no harm twice.
  void propose(Time now, cluster::CommandBody body, cluster::Origin origin = {});
  // Encoded, by the node or by others.
  void propose(Time now, std::string command);
  // Without this node the others that are up still are a majority of the voters. If not, its leaving helps nobody: they
  // could not serve, and the log would only say that they were the last who were up, and whoever starts without
  // them would have to wait for what they cannot have written. Such a node stops as if its power
  // failed, with its data on the disk.
  bool others_can_go_on() const;
  // People know nodes by their client ports.
  std::string name_of(NodeId node) const;
};

}  // namespace sd::control
