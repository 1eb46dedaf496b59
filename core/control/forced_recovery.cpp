// After the loss of a majority, one node founds a new Raft group and the other survivors join it. See
// docs/design/disasters.md.
#include <algorithm>

#include "core/base/rejoin_advice.hpp"
#include "core/base/sim_bug.hpp"
#include "core/compat/commands.hpp"
#include "core/control/control_plane.hpp"

namespace sd::control {

namespace forced_recovery {

// The index jumps ahead, so that no version of the old log, however late it turns up, is above one of the new.
constexpr std::uint64_t index_jump = 1U << 20;

// No stored object depends on such an entry.
bool is_dispensable(const raft::Entry& entry) {
  using namespace cluster;
  if (entry.kind != raft::Entry::Kind::command) return true;
  const auto command = compat::decode_command(entry.data);
  return command && command->body.is<Tick, MarkJournals, MarkScrub, KeepWrites, RecallKeeper, ReleaseKeeper>();
}

// Whether this log may describe objects or writes that a log with that end does not know.
bool is_ahead_of(const raft::Raft& raft, cluster::LogEnd end) {
  const cluster::LogEnd own{raft.term_at(raft.last_index()), raft.last_index()};
  if (own.index >= end.index + index_jump / 2) return true;
  if (own <= end) return false;
  if (own.term != end.term || raft.snapshot_index() > end.index) return true;
  for (raft::Index index = end.index + 1; index <= own.index; ++index)
    if (!is_dispensable(raft.entry(index))) return true;
  return false;
}

}  // namespace forced_recovery

std::string ControlPlane::force_new_configuration(Time now, Random& random, std::vector<NodeId> survivors) {
  if (context_.stage != Stage::running || context_.raft->empty() || context_.identity.has_lost_log())
    return "this node is not part of a cluster";
  if (context_.raft->leader() != 0) return "the cluster has a leader, so its majority is not lost";
  if (now < leader_.followed_since() + context_.options.lease || lease_.holds(now))
    return "the leader was reachable a moment ago; wait a few seconds and retry";
  context_.raft->commit_all(now, context_.fx.raft);
  while (found_group_ == 0 || found_group_ == context_.raft->group()) found_group_ = random.next();
  survivors_ = std::move(survivors);
  return {};
}

void ControlPlane::found_anew(Time now) {
  raft::Raft& raft = *context_.raft;
  const std::uint64_t group = std::exchange(found_group_, 0);
  if (raft.leader() != 0) return;  // just in time
  context_.log(
      LogLine::Level::warning,
      "an operator has declared the majority of the voters lost: this node continues alone with a new cluster log");
  const std::uint64_t index = context_.state.applied + forced_recovery::index_jump;
  context_.state.found_anew(index, context_.self(), std::exchange(survivors_, {}), raft.group(),
                            {raft.term_at(raft.last_index()), raft.last_index()});
  context_.fx.replaced = true;
  std::string bytes;
  context_.state.encode(bytes);
  raft.found_anew(now, group, index, std::move(bytes), context_.fx.raft);
  lease_.give_up();
}

// A power failure can undo the new group until its founder has stored it. If it was founded at an older level, the end
// is unknown, and every log counts as newer.
std::optional<peer::LogReplaced> ControlPlane::replaced_log() const {
  const cluster::LogEnd end = context_.state.replaced_log;
  const bool is_durable = context_.raft->durable_index() >= end.index + forced_recovery::index_jump;
  if (context_.state.level < disasters_level || !is_durable) return {};
  return peer::LogReplaced{end.term, end.index};
}

void ControlPlane::on_log_replaced(Time now, const peer::Hello& from, const peer::LogReplaced& replaced) {
  if (!running() || from.group == 0 || from.group == group() || from.replaced_group != group()) return;
  raft::Raft& raft = *context_.raft;
  if (raft.empty() || raft.last_index() == 0) {
    context_.fx.fatal =
        "`dog cluster recover force` has replaced the cluster configuration while this node was joining" +
        rejoin_advice();
    return;
  }
  if (forced_recovery::is_ahead_of(raft, {replaced.term, replaced.index}) && !SD_BUG(newer_log_rejoins)) {
    context_.fx.fatal =
        "`dog cluster recover force` has replaced the cluster configuration, and this node's log is newer than the one "
        "that was kept. It may hold VDIs or writes that the cluster lacks" +
        rejoin_advice();
    return;
  }
  context_.log(LogLine::Level::warning, "this node keeps its objects, and rejoins under the new cluster log");
  found_group_ = 0;
  context_.book.hear(from.node, from.address);
  raft.join_group(now, from.group, from.node, context_.fx.raft);
  lease_.give_up();
  context_.fx.hurry = true;
}

std::vector<Endpoint> ControlPlane::known_nodes() const {
  std::vector<Endpoint> addresses;
  for (const auto& [id, member] : context_.state.members) addresses.push_back(member.address);
  for (const auto& [id, address] : context_.book.heard()) addresses.push_back(address);
  std::ranges::sort(addresses);
  addresses.erase(std::ranges::unique(addresses).begin(), addresses.end());
  return addresses;
}

}  // namespace sd::control
