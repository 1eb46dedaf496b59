// After the loss of a majority, one node founds a new Raft group and the other survivors join it. See
// docs/design/disasters.md.
#include <algorithm>

#include "core/base/rejoin_advice.hpp"
#include "core/base/sim_bug.hpp"
#include "core/compat/commands.hpp"
#include "core/control/control_plane.hpp"

namespace sd::control {

namespace forced_recovery {

constexpr std::uint64_t index_jump = cluster::LogEnd::index_jump;

// `data` is empty unless the entry is a command.
bool is_dispensable(const cluster::State& state, std::string_view data) {
  const auto command = data.empty() ? std::nullopt : compat::decode_command(data);
  return data.empty() || (command && control::is_dispensable(state, *command));
}

// The last entry on which a stored object may depend.
std::uint64_t last_significant(const cluster::State& state, const raft::Raft& raft) {
  raft::Index index = raft.last_index();
  while (index > raft.snapshot_index() &&
         (raft.entry(index).kind != raft::Entry::Kind::command || is_dispensable(state, raft.entry(index).data)))
    --index;
  return index;
}

std::uint64_t last_significant(const cluster::State& state, const LogCopy& copy) {
  std::size_t count = copy.entries.size();
  while (count > 0 && is_dispensable(state, copy.entries[count - 1])) --count;
  return copy.snapshot_index + count;
}

// Whether a log may describe objects or writes that the kept one does not know.
bool is_ahead_of(cluster::LogEnd own, std::uint64_t significant, cluster::LogEnd kept) {
  if (SD_BUG(newer_log_rejoins)) return false;
  return own.index >= kept.index + index_jump / 2 ||
         (own > kept && (own.term != kept.term || significant > kept.index));
}

std::string newer_log_advice() {
  return "`dog cluster recover force` has replaced the cluster configuration, and this node's log is newer than the "
         "one "
         "that was kept. It may hold writes that the cluster lacks: salvage its data directory and drives at "
         "another node with `dog node md salvage` (docs/disasters.md)" +
         rejoin_advice();
}

}  // namespace forced_recovery

// A Tick can take the snapshots of a schedule or a mirror.
bool is_dispensable(const cluster::State& state, const cluster::Command& command) {
  using namespace cluster;
  if (command.body.is<Tick>()) return state.schedules.empty() && state.mirrors.empty();
  return command.body.is<MarkJournals, MarkScrub, KeepWrites, RecallKeeper, ReleaseKeeper>();
}

void ControlPlane::inherit(const LogCopy& copy) {
  std::optional<cluster::State> state = copy.replay(context_.options.levels);
  if (!state)
    return context_.log(LogLine::Level::error, "the copy of the cluster state on the drives needs a newer release");
  for (const auto& [id, member] : state->members)
    if (id != context_.self()) context_.former_members.push_back(member.address);
  const std::uint64_t significant = forced_recovery::last_significant(*state, copy);
  inherited_ = std::make_unique<Inherited>(copy.header, std::move(*state), significant);
}

// The copy stands for the lost log, so a node that is rebuilt after a forced recovery rejoins by the same rule.
void ControlPlane::give_up_inherited() {
  const cluster::State& state = context_.state;
  if (context_.awaits_write_off() || state.applied < context_.written_off_at) return;
  const CopyHeader& copy = inherited_->header;
  if (copy.group == state.replaced_group &&
      forced_recovery::is_ahead_of({copy.term, copy.index}, inherited_->significant_at, state.replaced_log))
    context_.fx.fatal = forced_recovery::newer_log_advice();
  else
    inherited_.reset();
}

std::string ControlPlane::force_new_configuration(Time now, Random& random, std::vector<NodeId> survivors,
                                                  bool were_cut_off) {
  raft::Raft& raft = *context_.raft;
  if (context_.stage == Stage::running && context_.awaits_write_off() && !inherited_)
    return "this node's drives hold no copy of the cluster state";
  if (context_.stage != Stage::running || (!inherited() && (raft.empty() || context_.identity.has_lost_log())))
    return "this node is not part of a cluster";
  if (raft.leader() != 0) return "the cluster has a leader, so its majority is not lost";
  if (!inherited() && (now < leader_.followed_since() + context_.options.lease || lease_.holds(now)))
    return "the leader was reachable a moment ago; wait a few seconds and retry";
  if (!raft.empty()) raft.commit_all(now, context_.fx.raft);
  while (found_group_ == 0 || found_group_ == raft.group()) found_group_ = random.next();
  survivors_ = std::move(survivors);
  were_cut_off_ = were_cut_off;
  return {};
}

void ControlPlane::found_anew(Time now) {
  raft::Raft& raft = *context_.raft;
  const std::uint64_t group = std::exchange(found_group_, 0);
  if (raft.leader() != 0) return;  // just in time
  context_.log(
      LogLine::Level::warning,
      "an operator has declared the majority of the voters lost: this node continues alone with a new cluster log");
  cluster::Founding founding{context_.self(),
                             std::exchange(survivors_, {}),
                             raft.group(),
                             {raft.term_at(raft.last_index()), raft.last_index()}};
  std::vector<NodeId> voters(raft.config().voters.begin(), raft.config().voters.end());
  const bool inherits = inherited() != nullptr;
  if (inherits) {
    founding.old_group = inherited_->header.group;
    founding.old_end = {inherited_->header.term, inherited_->header.index};
    voters = inherited_->header.voters;
    context_.state = std::move(std::exchange(inherited_, nullptr)->state);
    raft.resume(now, raft.group() != 0 ? raft.group() : founding.old_group, founding.old_end.term, context_.fx.raft);
    raft.abstain(false);
  }
  // A node that is still a member in its own log has followed the leader until that went silent.
  const std::size_t majority = voters.size() / 2 + 1;
  std::erase_if(voters, [&](NodeId voter) {
    return voter == founding.founder || std::ranges::count(founding.survivors, voter) > 0;
  });
  founding.others_may_have_served = voters.size() >= majority && (were_cut_off_ || !context_.is_member());
  if (voters.size() == majority) founding.needed = std::move(voters);
  significant_at_ = std::max(context_.state.applied, raft.last_index()) + forced_recovery::index_jump;
  if (inherits) context_.written_off_at = significant_at_;
  context_.state.found_anew(significant_at_, founding);
  context_.fx.replaced = true;
  std::string bytes;
  context_.state.encode(bytes);
  raft.found_anew(now, group, significant_at_, std::move(bytes), context_.fx.raft);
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
  if (forced_recovery::is_ahead_of({raft.term_at(raft.last_index()), raft.last_index()},
                                   forced_recovery::last_significant(context_.state, raft),
                                   {replaced.term, replaced.index})) {
    context_.fx.fatal = forced_recovery::newer_log_advice();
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
  std::vector<Endpoint> addresses = context_.former_members;
  if (context_.awaits_write_off())
    addresses.insert(addresses.end(), context_.options.seeds.begin(), context_.options.seeds.end());
  for (const auto& [id, member] : context_.state.members) addresses.push_back(member.address);
  for (const auto& [id, address] : context_.book.heard()) addresses.push_back(address);
  std::ranges::sort(addresses);
  addresses.erase(std::ranges::unique(addresses).begin(), addresses.end());
  return addresses;
}

}  // namespace sd::control
