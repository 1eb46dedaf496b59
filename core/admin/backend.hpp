// What the client port asks of its node: the cluster's state, proposals to its log, and input and output on disks.
#pragma once
#include <string>
#include <vector>

#include "core/access/principal.hpp"
#include "core/api/node_status.hpp"
#include "core/api/protocol.hpp"
#include "core/base/log_line.hpp"
#include "core/base/payload.hpp"
#include "core/base/random.hpp"
#include "core/base/time.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

struct IoRequest {
  enum class Kind : std::uint8_t {
    read,
    write,
    zero,
    flush,
    check,
    map,
    owners,
    adopt,
    blocks,
    layers,
    pages,
    refill,
    losses
  } kind = Kind::read;
  Vid vid = 0;
  std::uint64_t offset = 0;  // the range lies inside the VDI; may cross objects
  // Not 0, except for flush; at most max_io for reads and writes. From check to pages, and for losses: objects.
  std::uint32_t length = 0;
  bool fua = false;
  Payload data;                    // of a write: `length` bytes; of a refill: a Substitute
  bool of_heir = false;            // the entry may be a deleted snapshot
  std::uint64_t writes_since = 0;  // see sd::IoRequest
};

// What the service asks of its node. No call calls back into the service; results come later, by ticket. Ticket 0 is a
// refusal: too busy. It outlives the sessions of the service: a request that waits for memory is put to it later.
class Backend {
 public:
  virtual ~Backend() = default;
  virtual const cluster::State& state() const = 0;
  // See cluster::write_position.
  virtual std::uint64_t write_position(const cluster::Vdi&) const { return 0; }
  // The state holds all that was decided before `since`, or nobody can be asked. If not, that is found out: ask again.
  virtual bool is_current(Time) { return true; }
  // Requests without a key are taken, and anybody may ask for everything.
  virtual bool takes_plain() const { return true; }
  // Where it comes from, for people.
  virtual std::string origin_of(StreamId) const { return "this machine"; }
  virtual NodeStatus status() const = 0;
  virtual std::uint8_t default_copies() const = 0;                                       // NodeOptions::default_copies
  virtual std::uint64_t propose(cluster::CommandBody body, cluster::Origin origin) = 0;  // then Service::on_proposed
  virtual void record_event(cluster::RecordEvent, cluster::Origin) {}                    // it may get lost
  // The text of a key file. Empty if this node has no cluster key.
  virtual std::string key_file_for(access::Role, const std::string& /*name*/) const { return {}; }
  virtual void probe_port(const Endpoint&) {}  // connects, sends nothing and reports nothing
  // Whoever asked is gone, and may ask elsewhere: what was proposed is not repeated.
  virtual void forget_proposal(std::uint64_t) {}
  virtual std::uint64_t io(IoRequest request) = 0;  // then Service::on_io
  // Its client is gone. If it still waits for an I/O limit, it fails instead of starting.
  virtual void drop_throttled(std::uint64_t /*ticket*/) {}
  virtual std::vector<DiskUser> disk_users() const { return {}; }  // NBD and vhost-user clients of this node
  virtual access::Principal principal_of(const DiskUser&) const { return {}; }
  // Of a vhost-user socket: why it cannot be created, or nothing; and its status.
  virtual std::string check_socket(const std::string&) { return {}; }
  virtual SocketStatus socket_status(const std::string&) { return {}; }
  virtual bool holds(Oid) const { return false; }  // this node stores the object
  virtual UsageReport stored_objects() const { return {}; }
  virtual UsagePage usage(const SpaceUsage&) { return {}; }
  virtual TrafficReport traffic() const { return {}; }
  virtual CacheHitList cache_hits() const { return {}; }
  virtual void empty_cache() {}
  // What this node should weigh with the disks that it has now; 0: it does not go by their size.
  virtual std::uint16_t vnodes_by_size() const { return 0; }
  virtual void stop_node() {}
  // Begins with it. Empty, or why not.
  virtual std::string change_disk(const std::string& path, DiskChange change, const DriveSetup&, bool /*force*/) {
    return static_cast<void>(path), static_cast<void>(change), "not possible here";
  }
  virtual std::string dismiss_drive(const std::string&) { return "not possible here"; }  // likewise
  virtual LogLine::Level log_level() const { return LogLine::Level::info; }              // of this node
  virtual void set_log_level(LogLine::Level) {}
  virtual bool runs_jobs() const { return true; }                        // see Node::runs_jobs
  virtual std::uint64_t wall_s() const { return state().clock.wall_s; }  // by the clock of this node
  virtual Random& random() = 0;
  // For an operator who has lost the majority of the voters for good: this node goes on alone. Empty, or why not.
  virtual std::string force_new_configuration(std::vector<NodeId> /*survivors*/, bool /*were_cut_off*/) {
    return "not possible here";
  }
  virtual std::vector<Endpoint> known_nodes() const { return {}; }                // see ControlPlane
  virtual std::vector<NodeId> voters() const { return {}; }                       // of the cluster log
  virtual std::vector<NodeId> unreachable_voters() const { return {}; }           // while there is no leader
  virtual std::vector<NodeId> gone_members() const { return {}; }                 // up, and nobody listens there
  virtual std::string name_of(NodeId id) const { return "node " + id_text(id); }  // its address, if that is known
  std::string name_of_member(NodeId id) const {
    return state().member(id) ? node_text(*state().member(id)) : name_of(id);
  }
};

}  // namespace sd::client
