// NBD: each disk of the cluster is an export, and so is each snapshot, NAME@TAG, read-only. A client that connects
// while the cluster cannot say which disks there are waits for that, 15 s at most. So does a request while nobody can
// serve it: without end, or for `patience`; then it and whatever else the connection has in flight fails. Whether such
// a write was carried out is not known, as after a connection that broke. Only Sheepdog's own clients, which ask for
// keepalives and have timeouts of their own, do not wait for absent replicas.
//
// An export is a VDI by its name, with or without a lock (export_name.hpp, locks.hpp). A client that finds the VDI
// locked waits 10 s, since the lock of a connection whose node died lasts until that node is removed. A client that
// has lost its lock gets EPERM for every request.
//
// No request starts once its connection is closed or has hung up without NBD_CMD_DISC: the client may have been
// replaced by then.
//
// The context sheepdog:changed-since:TAG tells which objects may hold something else than the snapshot TAG of the disk.
// qemu:allocation-depth tells which ancestor is the nearest that has written to each object.
//
// Whom a disk's list does not name does not see it (core/access/rules.hpp). Who may only read has a read-only export. A
// change of the lists holds for connections that are there, too.
//
// All connections share the memory for requests and replies fairly (client::MemoryBudget): a request that there is no
// room for waits its turn, unread but for its head. A client that neither takes its replies nor sends the rest of a
// write, while others wait for memory, loses its connection after a while (client::Patience).
#pragma once
#include <deque>
#include <map>
#include <set>
#include <string>

#include "core/access/rules.hpp"
#include "core/admin/memory_budget.hpp"
#include "core/admin/patience.hpp"
#include "core/front/front.hpp"
#include "core/front/locks.hpp"
#include "core/front/space_retries.hpp"
#include "core/nbd/session.hpp"

namespace sd::front {

class NbdFront final : public Front {
 public:
  NbdFront(Host& host, Locks& locks, BufferPool& pool, const nbd::SessionOptions& options,
           std::size_t memory = 512u << 20, Time patience = 0)
      : host_(host), locks_(locks), pool_(pool), options_(options), patience_(patience), budget_(memory) {}
  void set_memory(std::size_t bytes) { budget_.resize(bytes); }  // before any request

  void open(StreamId stream, StreamEffects& fx) override;
  void on_secured(Time now, StreamId stream, const access::Principal& who, StreamEffects& fx) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  bool on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) override;
  OutQueue* output(StreamId stream) override;
  void on_drained(Time now, StreamId stream, StreamEffects& fx) override;
  void on_closed(Time now, StreamId stream, StreamEffects& fx) override;
  Introduction introduction(StreamId stream) const override;
  void on_io(Time now, Ticket ticket, IoDone&& done, StreamEffects& fx) override;
  void tick(Time now, StreamEffects& fx) override;
  void stop(Time now, StreamEffects& fx) override;

  // The client sends no more, and `rest` is what has not been received yet. The driver reads no further.
  void on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, StreamEffects& fx);
  // The node was removed from the cluster. Its clients may have been replaced, so their connections are closed and
  // their requests dropped; a client that still lives reconnects and resends.
  void on_removed(Time now, StreamEffects& fx);

  access::Principal principal_of(StreamId stream) const {
    return connections_.contains(stream) ? connections_.at(stream).who : access::Principal{};
  }
  std::size_t connections() const { return connections_.size(); }
  struct Attachment {
    StreamId stream = 0;
    std::string disk;
    bool exclusive = false;
    Time since = 0;
  };
  std::vector<Attachment> attachments() const;  // of disks that still exist
  void check_invariants() const;
  bool waits() const { return !resolving_.empty(); }  // somebody does, for what the node knows

  // A connection on its way to the shard of the VDI that it asks for. It has no lock or request yet.
  class Moving;
  // Removes the next such connection; null if there is none. Call it after `tick`, before the state changes.
  std::shared_ptr<Moving> release();
  void adopt(Time now, Moving& moving, StreamEffects& fx);

 private:
  // A WRITE_ZEROES that keeps space allocated is as much work as a write, and may be as large as the disk: it is
  // carried out piece by piece, a few at a time, and ends with the first failure. So is any other zeroing or trim of
  // 4 GB or more.
  struct Zeroing {
    IoRequest rest;
    std::uint64_t rest_length = 0;
    std::uint32_t in_flight = 0;  // bytes
    Status status = Status::ok;
  };

  struct Connection final : nbd::Allowance {
    Connection(NbdFront& front_, StreamId stream_)
        : front(front_), stream(stream_), session(front_.session_options(), front_.pool_, this) {}
    Connection(NbdFront& front_, Connection& from);  // see Moving
    bool take(std::size_t bytes) override { return front.take(*this, bytes); }

    NbdFront& front;
    const StreamId stream;
    nbd::Session session;
    access::Principal who;
    std::size_t granted = 0;                    // memory that it waited for, and has not taken yet
    std::string listed;                         // the last export that was named to it
    std::map<std::uint64_t, Zeroing> zeroings;  // by request
    // Questions for what is allocated, by request: of the first objects of its range, which hold data, and then in
    // which blocks.
    struct Allocation {
      std::vector<std::pair<bool, Payload>> objects;
      std::size_t open = 0;  // objects that are still asked
    };
    std::map<std::uint64_t, Allocation> allocations;
    // Questions for what has changed, or for depths, by request.
    struct Comparison {
      bool with_snapshot = false;  // it is asked after the disk
      std::vector<Vid> sources;    // where the disk's data come from, once that is known
    };
    std::map<std::uint64_t, Comparison> comparisons;
    std::deque<std::pair<Time, std::uint64_t>> waiting;  // requests, and since when, if there is a limit
    Time throttled_at = 0;                               // waiting for the VDI's I/O limit is no timeout
    std::size_t submitted = 0;                           // requests that the host works on
    client::Patience patience;                           // with what it holds
    bool closing = false;
    bool stalled = false;      // the driver was given an empty buffer
    std::string wanted;        // the export that is being looked up ...
    Time wanted_deadline = 0;  // ... until then; 0: none
    bool attaches = false;     // ... to be used, and not only described
    std::string since;         // ... the tag of the snapshot that it is to be compared with; or nothing
    cluster::DiskId compared;  // that snapshot, as clients know it
    Time locked_until = 0;     // ... and whoever else holds it is waited for until then
    std::uint64_t lock = 0;    // IoRequest::lock
    bool unnamed_lock = false;
    Vid moves_for = 0;  // the VDI that it asks for, if another shard serves that
    bool hung_up = false;
    std::vector<std::byte> rest;  // the last bytes of a client that hung up in order ...
    std::size_t rest_taken = 0;   // ... and how many of them the session has
    Time attached_at = 0;
    bool attached = false;  // it has begun to use its disk
    SpaceRetries retries;
    bool unflushed = false;          // a change has completed since the last flush began
    bool has_written = false;        // on this connection, or on the one that it resumes
    Time final_flush_until = never;  // the client has disconnected, and the stream stays open for a flush
  };
  static constexpr std::uint64_t final_flush_id = 0;  // no request of a session has it

  bool take(Connection& connection, std::size_t bytes);
  bool has_backlog(const Connection& connection, std::size_t bytes) const;
  bool would_starve_others(const Connection& connection, std::size_t bytes);
  std::uint64_t position_of(const Connection& connection, const cluster::Vdi& vdi) const;
  void start_query(Connection& connection, const Ticket& ticket, IoRequest&& io);
  void account(const Connection& connection);  // after anything that may change what the session holds
  void serve(Time now, StreamEffects& fx);     // after anything that may have freed memory
  void note_throttled(Time now, StreamEffects& fx);
  void give_up_requests(Time now, StreamEffects& fx);
  void close_idlers(Time now, StreamEffects& fx);
  void close(Connection& connection, StreamEffects& fx);
  void start(Connection& connection, Ticket ticket, IoRequest&& io);
  void end_session(Time now, Connection& connection, StreamEffects& fx);
  void check_waits(Time now, StreamEffects& fx);
  void receive_rest(Connection& connection, nbd::Effects& nfx);
  [[gnu::cold]] void tell(const Connection& connection, const std::string& what, StreamEffects& fx) const;
  void carry_out(Time now, StreamId stream, Connection& connection, nbd::Effects& nfx, StreamEffects& fx);
  void submit(Connection& connection, nbd::Request&& request, nbd::Effects& nfx);
  // The names after this one, so many as a session takes at once; `more`: there are others.
  std::vector<std::string> exports(const access::Principal& who, const std::string& after, bool& more) const;
  nbd::SessionOptions session_options() const;
  // Clients without a key are served.
  bool takes_plain() const { return !options_.demands_tls && !host_.state().secure; }
  access::Use use_of(const access::Principal& who, const cluster::Vdi& disk) const {
    return access::use_of(who, host_.state().list_of(disk), takes_plain());
  }
  void judge_anew(StreamEffects& fx);
  void on_map(Connection& connection, const Ticket& ticket, const Payload& bits, nbd::Effects& nfx);
  void on_blocks(Connection& connection, const Ticket& ticket, IoDone&& done, nbd::Effects& nfx);
  void tell_allocation(Connection& connection, const Ticket& ticket, nbd::Effects& nfx);
  void ask_sources(Connection& connection, std::uint64_t id, std::uint64_t offset, std::uint32_t length,
                   const cluster::Vdi& disk);
  void on_sources(Connection& connection, const Ticket& ticket, const IoDone& done, nbd::Effects& nfx);
  void zero_on(Connection& connection, std::uint64_t id);
  void on_zeroed(Connection& connection, std::uint64_t id, Status status, nbd::Effects& nfx);
  const cluster::Vdi* disk_of(std::string_view name) const;
  const cluster::Vdi* disk_of_export(std::uint64_t export_id) const;
  std::expected<nbd::ExportInfo, Status> find(const access::Principal& who, const ExportName& name) const;
  void on_orphan(Time now, StreamId stream, IoDone&& done, StreamEffects& fx);
  void resolve(Time now, StreamId stream, Connection& connection, StreamEffects& fx);
  // Whether the client may use the disk, or nothing while that is to be waited for. `why` may explain a refusal.
  std::optional<Status> attach(Time now, Connection& connection, const ExportName& name, std::string& why);
  void open_export(Connection& connection, const ExportName& name, nbd::Effects& nfx);

  Host& host_;
  Locks& locks_;
  BufferPool& pool_;
  const nbd::SessionOptions options_;
  const Time patience_;  // with the cluster; 0: without end
  client::MemoryBudget budget_;
  std::map<StreamId, Connection> connections_;
  struct Orphans {  // requests of a connection that is gone, and what they hold until the last of them ends
    std::size_t requests = 0, bytes = 0;
  };
  std::map<StreamId, Orphans> orphans_;
  std::vector<StreamId> served_;  // those whose turn it is
  bool serving_ = false;
  bool watching_ = false;            // somebody waits for memory
  Time last_look_ = 0;               // at those that keep it, while watching
  std::uint64_t judged_index_ = 0;   // State::access_index by which the connections are as they are
  std::vector<StreamId> resolving_;  // those whose export is being looked up
  std::set<StreamId> with_waits_;    // for free space or a final flush; some may have closed since
  std::set<StreamId> held_back_;     // by would_starve_others; likewise
  Time check_waits_at_ = 0, warn_of_space_at_ = 0;

  bool stopping_ = false;
  nbd::Effects scratch_;
};

class NbdFront::Moving {
 public:
  StreamId stream() const { return connection_.key(); }
  Vid vid() const { return connection_.mapped().moves_for; }

 private:
  friend class NbdFront;
  std::map<StreamId, Connection>::node_type connection_;
};

}  // namespace sd::front
