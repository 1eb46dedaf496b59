// One VDI at the node of its clients: decides when their requests start, and keeps their unflushed writes. What the
// cluster log says about that is in core/cluster/keepers.hpp, and the reasons are in docs/design/flushes.md.
//
// - A change is acknowledged before it is durable only in this node's term as the keeper, and is kept until a flush.
// - Overlapping changes run one after the other.
// - While a replay is due, no request starts. A read or flush that was in flight at the alarm is repeated.
// - Every request of a client that may have lost writes fails.
#pragma once
#include <optional>
#include <string_view>
#include <vector>

#include "core/keeper/context.hpp"
#include "core/keeper/kept_writes.hpp"
#include "core/keeper/replay.hpp"

namespace sd::keeper {

class VdiKeeper {
 public:
  VdiKeeper(Context& context, const cluster::Vdi& vdi)
      : context_(context), known_as_(vdi.known_as), used_at_(context.now), idle_limit_(context.limits.keep) {}

  // The request is in Context::requests.
  void submit(std::uint64_t id, Request& request);
  // True if `done` is the reply to a client. The request then stays in the table for the caller to remove.
  bool on_done(std::uint64_t id, Request& request, IoDone& done);
  void abandon_held(std::uint64_t id);
  // After a change of the log, and as time passes.
  void advance();

  bool is_quiet() const { return requests_ == 0 && record_.since == 0 && !is_asking(claim_); }
  bool is_keeper() const { return record_.may_replay() && record_.node == context_.self && is_this_process_; }
  // It has no work, and nothing of the past matters any more.
  bool is_obsolete() const;
  std::size_t held() const { return held_.size(); }
  std::string_view check_state() const;

 private:
  struct Change {
    std::uint64_t begin = 0, end = 0, id = 0;
  };
  // The version of the record for which something was decided. A command may commit for as long as that is current.
  using Version = std::optional<std::uint64_t>;
  bool is_asking(const Version& version) const { return version == record_.changed_at; }

  // vdi_keeper.cpp: the requests of clients
  bool try_start(std::uint64_t id, Request& request);
  bool may_start_change(std::uint64_t id, Request& request);
  bool may_keep(const IoRequest& change) const;
  bool awaits_replay() const { return record_.replay_due && !(is_keeper() && replayed_ == record_.alarm_at); }
  void start(std::uint64_t id, Request& request);
  void start_held();
  void fail(std::uint64_t id, Status status);
  void on_changed(std::uint64_t id, Request& request, Status status);
  void forget_change(std::uint64_t id);
  void drop_kept(std::uint64_t mark);
  void account();

  // vdi_keeper_terms.cpp: this node's term as the keeper, and those of others
  void follow_log();
  void serve_term();
  void replay();
  void end_term();
  bool wants_flush() const;
  bool has_held_long() const;
  void start_own(Request::Purpose purpose, IoRequest&& io);
  void start_flush(Request::Purpose purpose);
  void on_own_done(const Request& request, const IoDone& done);
  void propose(cluster::CommandBody command);

  Context& context_;
  const std::uint64_t known_as_;
  // As of the log index `seen_`:
  std::uint64_t seen_ = 0;
  cluster::Keeper record_;
  Vid vid_ = 0;  // 0: the VDI is gone
  bool durable_ = false, is_this_process_ = false;

  KeptWrites kept_;
  std::vector<Change> changes_;      // held or in flight, in the order of arrival
  std::vector<std::uint64_t> held_;  // likewise
  std::size_t requests_ = 0;         // of any purpose, held or in flight
  std::size_t started_changes_ = 0;  // of clients
  std::size_t started_bytes_ = 0;    // what keeping those will cost
  std::size_t accounted_ = 0;        // this VDI's part of Context::bytes

  Version claim_, release_;
  std::optional<Replay> replay_;
  std::uint64_t read_for_ = 0;  // the alarm for which the ranges of failed changes were read last
  std::uint64_t replayed_ = 0;  // that of the last finished replay
  std::uint64_t given_up_ = 0;  // that of the last impossible one
  std::uint64_t told_lost_ = 0;
  bool flushing_ = false;  // an early flush, or that of a recall
  Time retry_at_ = 0;      // of a flush or replay that has failed
  Time used_at_, changed_at_ = 0, shared_until_ = 0;
  Time idle_limit_;  // doubles with each resignation, so a VDI with occasional writes rarely needs the log
  struct {
    std::size_t kind = 0;
    Version version;
    Time again_at = 0;
  } proposed_;
};

}  // namespace sd::keeper
