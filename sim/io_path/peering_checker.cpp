#include "sim/io_path/peering_checker.hpp"

#include <algorithm>
#include <ranges>

#include "core/cluster/write_loss.hpp"
#include "core/peer/retired.hpp"

namespace sd::sim::io_path {

static bool is_record(const peer::ObjectRequest& request) {
  return request.op == ObjectOp::write && request.length == 0 && request.origin == Origin{};
}

static std::uint64_t history_start(const Host& owner, Oid oid) {
  return cluster::clean_period(owner.state, cluster::default_pool, ObjectRange::of(oid));
}

// What the replies of one peering prove.
class PeeringChecker::Evidence {
 public:
  Evidence(const Host& owner, Oid oid, const std::map<NodeId, peer::ObjectReply>& replies)
      : state_(owner.state),
        vdi_(*state_.find(oid.vid())),
        oid_(oid),
        history_(owner.placement.of(vdi_.pool).history(state_, oid)),
        replies_(replies) {}

  [[nodiscard]] ActingSet acting() const { return acting_in(history_.back()); }
  [[nodiscard]] bool is_coded() const { return vdi_.redundancy(oid_).coded(); }

  [[nodiscard]] Version newest() const {
    Version found;
    for (const auto& [id, reply] : replies_)
      if (!reply.incomplete) found = std::max(found, reply.newest());
    return found;
  }

  enum class Coverage : std::uint8_t { all, after_timeout, none };
  [[nodiscard]] Coverage coverage(Version winner) const {
    Coverage worst = Coverage::all;
    for (std::size_t i = 0; i + 1 < history_.size(); ++i) {
      const ActingSet acting = acting_in(history_[i]);
      const bool is_settled = history_[i + 1].record.log_index <= std::max(vdi_.created_index, winner.log_index());
      if (is_settled || acting.size() < vdi_.redundancy(oid_).data || has_heard(acting)) continue;
      const auto is_witness = [&](NodeId id) { return may_have_all_flushed(history_[i], id); };
      const auto is_steady = [&](NodeId id) {
        return (is_witness(id) || is_complete(id)) && !has_restarted(history_[i], id);
      };
      if (std::ranges::none_of(acting, is_witness)) return Coverage::none;
      if (std::ranges::none_of(acting, is_steady)) worst = Coverage::after_timeout;
    }
    return worst;
  }

  // Another replica may yet report a newer version, or make this one look unacknowledged.
  [[nodiscard]] bool can_change(Version winner) const {
    for (std::size_t i = 0; i < history_.size(); ++i)
      if ((i + 1 == history_.size() || history_[i + 1].record.log_index > vdi_.created_index) &&
          !has_heard(acting_in(history_[i])))
        return true;
    return newest() > winner || std::ranges::any_of(replies_, [&](const auto& each) {
             const auto& [id, reply] = each;
             return !reply.incomplete && reply.newest() < winner && std::ranges::count(acting(), id) == 0;
           });
  }

  // Of an earlier epoch of the history, whose replicas without a restart all lack it.
  [[nodiscard]] bool is_unacknowledged(Version version) const {
    const Period* period = period_of(version);
    if (!period || period == &history_.back()) return false;
    const std::vector<Version> held = intact_versions(*period);
    return !held.empty() && std::ranges::max(held) < version && can_return_to(std::ranges::min(held));
  }

  // Fewer strips have it than an older version, and an intact replica shows that it was not acknowledged.
  [[nodiscard]] bool wastes_strips(Version version) const {
    const Period* period = is_coded() ? period_of(version) : nullptr;
    return period && std::ranges::any_of(intact_versions(*period), [&](Version held) {
             return held < version && can_return_to(held) && strips_at(held) > strips_at(version) &&
                    strips_at(held) == strips_at(Version{});
           });
  }

  // It is older than the history, and a replica of the clean epoch lacks it.
  [[nodiscard]] bool is_superseded(Version version) const {
    if (state_.level < listing_level || period_of(version)) return false;
    const auto is_older = [&](NodeId id) {
      return is_complete(id) && !is_blind(history_.front(), id) && replies_.at(id).newest() < version;
    };
    const auto may_vouch = [&](const Period& period) {
      return std::ranges::any_of(acting_in(period), [&](NodeId id) {
        return is_complete(id) && replies_.at(id).newest() >= version &&
               (&period == &history_.front() || !has_restarted(period, id));
      });
    };
    return std::ranges::any_of(acting_in(history_.front()), is_older) && std::ranges::none_of(history_, may_vouch);
  }

 private:
  using Period = cluster::Placement::Period;

  [[nodiscard]] ActingSet acting_in(const Period& period) const {
    return period.acting(oid_, vdi_.redundancy(oid_).size());
  }
  [[nodiscard]] bool has_heard(const ActingSet& nodes) const {
    return std::ranges::all_of(nodes, [&](NodeId id) { return replies_.contains(id); });
  }
  [[nodiscard]] bool has_restarted(const Period& period, NodeId id) const {
    return !state_.member(id) || state_.member(id)->incarnation != period.incarnation(id);
  }
  [[nodiscard]] bool is_complete(NodeId id) const { return replies_.contains(id) && !replies_.at(id).incomplete; }
  // Below lost_disk_level the field `chunks` says so.
  [[nodiscard]] std::uint64_t blind_through(NodeId id) const {
    return (replies_.at(id).blind_through | replies_.at(id).chunks) & ~peer::ObjectReply::blind_by_damage;
  }
  [[nodiscard]] bool is_blind(const Period& period, NodeId id) const {
    return period.record.log_index <= blind_through(id);
  }
  // It has lost no drive since, and was not excluded.
  [[nodiscard]] bool may_have_all_flushed(const Period& period, NodeId id) const {
    return replies_.contains(id) && !is_blind(period, id) &&
           (is_complete(id) || blind_through(id) != 0 ||
            replies_.at(id).cause == peer::ObjectReply::Cause::interrupted);
  }

  // Null if it is older than the history.
  [[nodiscard]] const Period* period_of(Version version) const {
    for (const Period& period : history_ | std::views::reverse)
      if (period.record.log_index <= version.log_index()) return &period;
    return nullptr;
  }
  [[nodiscard]] std::vector<Version> intact_versions(const Period& period) const {
    std::vector<Version> versions;
    for (const NodeId id : acting_in(period))
      if (is_complete(id) && blind_through(id) == 0 && !has_restarted(period, id))
        versions.push_back(replies_.at(id).newest());
    return versions;
  }
  // Strips cannot undo what they have committed.
  [[nodiscard]] bool can_return_to(Version version) const {
    return !is_coded() ||
           (strips_at(version) >= vdi_.redundancy(oid_).data && std::ranges::none_of(replies_, [&](const auto& each) {
              return !each.second.incomplete && each.second.version > version;
            }));
  }
  // {0, 0}: at any version.
  [[nodiscard]] std::size_t strips_at(Version version) const {
    std::set<std::uint8_t> strips;
    for (const auto& [id, reply] : replies_)
      if (!reply.incomplete && reply.strip != 0 &&
          (version == Version{} || reply.version == version || std::ranges::count(reply.pending, version) > 0))
        strips.insert(reply.strip);
    return strips.size();
  }

  const cluster::State& state_;
  const cluster::Vdi& vdi_;
  const Oid oid_;
  const std::span<const Period> history_;
  const std::map<NodeId, peer::ObjectReply>& replies_;
};

void PeeringChecker::on_committed(const cluster::CommandBody&) {
  if (const auto& epochs = cluster_.state().epochs; !epochs.empty())
    epochs_began_.try_emplace(epochs.back().log_index, context_.now);
}

void PeeringChecker::on_sent(const Host& from, const Packet& packet) {
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request || request->asker != peer::Asker::owner) return;
  std::map<Oid, Peering>& peerings = peerings_[from.id];
  if (request->op == ObjectOp::query && request->version.generation != 0) {
    Peering& peering = peerings[request->oid];
    if (peering.winner || peering.generation != request->generation) peering = {request->generation};
    peering.query = request->id;
    return;
  }
  const auto at = peerings.find(request->oid);
  if (at == peerings.end()) return;
  // A new object is cleared instead of peered.
  const bool begins = is_change(*request) && request->previous == Version{} && !is_record(*request);
  if (begins || request->op == ObjectOp::collect || at->second.generation != request->generation ||
      !from.state.find(request->vid)) {
    peerings.erase(at);
    return;
  }
  const ObjectOp op = request->op;
  if (!is_change(*request) && op != ObjectOp::read && op != ObjectOp::pull && op != ObjectOp::exclude && !request->drop)
    return;
  // An empty read returns no data. While a full replica keeps a peering from ending, reads go on by the last decision.
  if (op == ObjectOp::read && (request->length == 0 || has_refused_writes_)) return;
  std::string wrong = at->second.winner ? "" : decide(from, at->second, *request);
  if (wrong.empty()) wrong = check_step(from, at->second, packet.to, *request);
  if (!wrong.empty()) context_.fail("peering " + wrong + ": " + describe(packet), Violation::Class::durability);
}

// `request` is the first after the queries.
std::string PeeringChecker::decide(const Host& owner, Peering& peering, const peer::ObjectRequest& request) const {
  const Evidence evidence(owner, request.oid, peering.replies);
  const Version winner = request.op == ObjectOp::read ? evidence.newest()
                         : is_change(request)         ? request.previous
                                                      : request.version;
  peering.winner = winner;
  peering.history_start = history_start(owner, request.oid);
  peering.needs_record = evidence.can_change(winner);
  const Evidence::Coverage coverage = evidence.coverage(winner);
  peering.outwaited = coverage == Evidence::Coverage::after_timeout;
  const Time waited = context_.now - epochs_began_.at(owner.state.epochs.back().log_index);
  if (coverage == Evidence::Coverage::none ||
      (peering.outwaited && waited < limits::absence_timeout && !cluster::has_outwaited(owner.state)))
    return "decides before the replies cover the history";
  if (winner == Version{}) return "";
  if (evidence.is_unacknowledged(winner)) return "chooses a version that was never acknowledged";
  if (evidence.is_superseded(winner)) return "chooses a version that a clean epoch has superseded";
  if (!has_refused_writes_ && evidence.wastes_strips(winner)) return "commits a write that outdates intact strips";

  std::map<Version, std::set<NodeId>> others;
  std::size_t winners = 0, laggards = 0;
  for (const auto& [id, reply] : peering.replies) {
    const bool has_copy = reply.exists && !reply.incomplete;
    winners += has_copy && reply.version == winner ? 1 : 0;
    if ((has_copy && reply.version == winner) || std::ranges::count(evidence.acting(), id) == 0) continue;
    ++laggards;
    if (has_copy) others[reply.version].insert(id);
  }
  if (!evidence.is_coded() && winners == 1 && laggards > 1 && !others.empty())
    peering.older_copies = others.rbegin()->second;
  return "";
}

std::string PeeringChecker::check_step(const Host& owner, Peering& peering, NodeId to,
                                       const peer::ObjectRequest& request) {
  if (request.op == ObjectOp::pull) {
    if (peering.older_copies.erase(to) > 0 && peering.older_copies.empty() && !peering.has_spare_winner)
      return "overwrites the last older copy while one replica alone has the newest";
  } else if (is_record(request) && request.previous == peering.winner) {
    const bool is_first = std::exchange(peering.needs_record, false) || !peering.lack_flushed_record.empty();
    if (is_first && (peering.outwaited || owner.state.find(request.vid)->frozen != 0))
      peering.lack_flushed_record.insert(to);
  } else if (is_change(request) || request.op == ObjectOp::read) {
    if (peering.needs_record) return "does not record a decision that a later reply can change";
    // A clean mark supersedes the writes of absent replicas too.
    const bool is_marked = peering.outwaited && history_start(owner, request.oid) != peering.history_start;
    if (!peering.lack_flushed_record.empty() && !is_marked)
      return "does not flush a decision that a power loss must not undo";
  }
  return "";
}

void PeeringChecker::on_delivered(const Host& to, const Packet& packet) {
  const auto* reply = std::get_if<peer::ObjectReply>(&packet.message);
  if (!reply || reply->asker != peer::Asker::owner) return;
  has_refused_writes_ = has_refused_writes_ || reply->status == Status::no_space || reply->journal_full;
  const peer::ObjectRequest* request = cluster_.request_of(packet);
  if (!request) return;
  for (auto& [oid, peering] : peerings_[to.id]) {
    if (oid.vid() != reply->vid || request->generation != peering.generation) continue;
    if (request->op == ObjectOp::pull && request->oid == oid) {
      peering.has_spare_winner = peering.has_spare_winner || reply->status == Status::no_space;
      peering.copied.insert(packet.from);
    }
    if (reply->status != Status::ok || reply->generation != peering.generation) continue;
    if (request->op == ObjectOp::flush) {
      peering.has_spare_winner = peering.has_spare_winner || peering.copied.contains(packet.from);
      peering.lack_flushed_record.erase(packet.from);
    }
    const auto known = peering.replies.find(packet.from);
    const bool is_repeated = known != peering.replies.end() && known->second.id == reply->id;
    if (request->op == ObjectOp::query && reply->id == peering.query && !peering.winner && !is_repeated &&
        !peer::is_retired(*reply))
      peering.replies[packet.from] = *reply;
  }
}

}  // namespace sd::sim::io_path
