#include "core/volume/replica_lists.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/verdict.hpp"

namespace sd::volume_detail {

// --- Fetching

bool ReplicaLists::cover(Oid oid) {
  if (op_ != 0) return false;
  if (oid >= begin_ && oid < end_) return true;
  begin_ = oid;
  end_ = peer::Listing::no_end;
  copies_.clear();
  replication::Op op;
  op.kind = replication::Op::Kind::inventory;
  op.waiting_for = replication::nodes_to_compare(context_.state, context_.placement, !only_pending_);
  if (op.waiting_for.empty()) {
    on_range_complete();
    return true;
  }
  op_ = context_.ops.insert(std::move(op));
  ask();
  return false;
}

void ReplicaLists::ask() {
  replication::Op& op = *context_.ops.find(op_);
  op.sent = context_.now;
  // Twice a node's share of what is left of the range.
  const std::uint64_t left = range_.end - std::min(range_.end, position_of(begin_.original()));
  const std::size_t nodes = std::max<std::size_t>(context_.placement.current().record.members.size(), 1);
  const std::uint64_t share = 2 * left * context_.redundancy(begin_).size() / nodes + 16;
  for (const NodeId node : op.waiting_for) {
    auto request = context_.make(peer::ObjectRequest::Op::list, op_, begin_);
    request.length = static_cast<std::uint32_t>(
        std::clamp<std::size_t>(std::min(share, context_.limits.objects), 1, peer::max_listed));
    request.incomplete = only_pending_;
    context_.send(node, std::move(request));
  }
}

void ReplicaLists::on_reply(NodeId from, const peer::ObjectReply& reply) {
  if (reply.generation != context_.generation || reply.status != Status::ok) return;  // asked again
  const auto listing = peer::decode_listing(joined(reply.payload, context_.pool).text(), begin_);
  if (!listing) return;
  end_ = std::min(end_, listing->end);
  blind_through_[from] = listing->blind_through;
  const auto before = std::ssize(copies_);
  for (const peer::Listed& object : listing->objects) copies_.push_back({object, from});
  std::ranges::inplace_merge(copies_, copies_.begin() + before, {}, &Copy::oid);
  copies_.erase(std::ranges::lower_bound(copies_, end_, {}, &Copy::oid), copies_.end());
  ActingSet& waiting_for = context_.ops.find(op_)->waiting_for;
  member_set::take(waiting_for, from);
  if (!waiting_for.empty()) return;
  context_.ops.erase(std::exchange(op_, 0));
  on_range_complete();
}

void ReplicaLists::on_range_complete() {
  const auto periods = context_.placement.history(context_.state, range_);
  const std::uint64_t created = context_.state.find(context_.vid)->created_index;
  replicas_.clear();
  rings_.clear();
  exhaustive_[false] = exhaustive_[true] = true;
  const std::size_t replicas = std::min(context_.data_redundancy.size(), context_.other_redundancy.size());
  for (std::size_t i = 0; i < periods.size(); ++i) {
    if (i == 0 || !same_shares(periods[i - 1].record, periods[i].record)) rings_.push_back(periods[i].ring);
    if (i + 1 == periods.size() || periods[i + 1].record.log_index <= created || SD_BUG(scan_without_coverage))
      continue;
    for (const bool late : {false, true})
      exhaustive_[late] = exhaustive_[late] && replication::covers_every_placement(context_.state, periods[i],
                                                                                   blind_through_, replicas, late);
  }
}

// --- Comparing

Oid ReplicaLists::next(Oid oid) const {
  const auto at = std::ranges::lower_bound(copies_, oid, {}, &Copy::oid);
  return at == copies_.end() ? end_ : at->oid;
}

bool ReplicaLists::may_be_pending(Oid oid) const {
  return std::ranges::any_of(std::ranges::equal_range(copies_, oid, {}, &Copy::oid),
                             [](const Copy& copy) { return copy.version == Version{}; });
}

ActingSet ReplicaLists::holders(Oid oid, std::uint64_t before) const {
  ActingSet nodes;
  for (const Copy& copy : std::ranges::equal_range(copies_, oid, {}, &Copy::oid))
    if (copy.version.log_index() < before) nodes.push_back(copy.node);
  return nodes;
}

bool ReplicaLists::is_empty(Oid oid) {
  const ActingSet& acting = replicas_of(oid).acting;
  return std::ranges::all_of(std::ranges::equal_range(copies_, oid, {}, &Copy::oid), [&](const Copy& copy) {
    return copy.empty || copy.strip > context_.data_redundancy.data || !member_set::contains(acting, copy.node);
  });
}

const ReplicaLists::Replicas& ReplicaLists::replicas_of(Oid oid) {
  const Redundancy redundancy = context_.redundancy(oid);
  ActingSet key{NodeId{oid.is_data()} * 2 + patience_over(), context_.placement.history(context_.state, oid).size()};
  for (const Ring& ring : rings_) {
    const ActingSet places = ring.locate(oid, redundancy.size());
    key.insert(key.end(), places.begin(), places.end());
  }
  const auto [at, is_new] = replicas_.try_emplace(std::move(key));
  Replicas& replicas = at->second;
  if (!is_new) return replicas;
  replicas.acting = context_.acting(oid);
  replicas.asked = context_.members_to_ask(oid);
  if (replicas.acting.size() < redundancy.data) return replicas;
  replication::Question question;
  question.periods = replication::periods_of(context_.state, context_.placement, oid, redundancy.size());
  question.acting = question.places = replicas.acting;
  question.redundancy = redundancy;
  question.created_index = context_.state.find(context_.vid)->created_index;
  question.patience_over = patience_over();
  for (const NodeId node : replicas.asked) {  // any version will do, if the acting replicas have different strips
    const auto place = std::ranges::find(replicas.acting, node) - replicas.acting.begin();
    const auto strip = static_cast<std::uint8_t>(redundancy.coded() ? place % std::ssize(question.places) + 1 : 0);
    question.answers.push_back({node, Version{1, 1}, false, strip});
  }
  question.declared_at = context_.state.declared_at;
  const replication::Verdict verdict = replication::judge(question);
  replicas.sufficient = verdict.outcome == replication::Verdict::Outcome::decided && !verdict.doubted;
  return replicas;
}

peer::Spare ReplicaLists::spare(Oid oid) {
  const Replicas& replicas = replicas_of(oid);
  const Redundancy redundancy = context_.redundancy(oid);
  Version newest;
  std::size_t copies = 0;
  for (const Copy& copy : std::ranges::equal_range(copies_, oid, {}, &Copy::oid)) {
    if (!member_set::contains(replicas.asked, copy.node) || copy.version == Version{} || copy.version < newest)
      continue;
    copies = std::exchange(newest, copy.version) == copy.version ? copies + 1 : 1;
  }
  if (copies >= redundancy.size()) return peer::not_degraded;
  return static_cast<peer::Spare>(copies - std::min<std::size_t>(copies, redundancy.data));
}

ReplicaLists::Finding ReplicaLists::compare(Oid oid) {
  const Replicas& replicas = replicas_of(oid);
  const Redundancy redundancy = context_.redundancy(oid);
  const std::uint64_t created = context_.state.find(context_.vid)->created_index;
  Version newest, oldest{UINT64_MAX, 0}, misplaced;
  std::size_t found = 0;
  std::uint64_t strips = 0;
  bool strips_fit = true;
  for (const Copy& copy : std::ranges::equal_range(copies_, oid, {}, &Copy::oid)) {
    if (!member_set::contains(replicas.asked, copy.node)) {
      misplaced = std::max(misplaced, copy.version == Version{} ? Version{UINT64_MAX, 0} : copy.version);
      continue;
    }
    ++found;
    newest = std::max(newest, copy.version);
    oldest = std::min(oldest, copy.version);
    if (!redundancy.coded() || !member_set::contains(replicas.acting, copy.node)) continue;
    strips_fit = strips_fit && copy.strip >= 1 && copy.strip <= redundancy.size() && (strips >> copy.strip & 1) == 0;
    if (strips_fit) strips |= std::uint64_t{1} << copy.strip;
  }
  // A version from before the VDI was created is of a deleted VDI with the same id.
  if (misplaced > newest && misplaced.log_index() >= created && !SD_BUG(keep_outranking)) return Finding::outranked;
  const bool equal = replicas.sufficient && found == replicas.asked.size() && strips_fit &&
                     oldest.log_index() >= created && (oldest == newest || SD_BUG(scan_ignores_versions));
  SD_SOMETIMES(equal && replicas.acting.size() < redundancy.size(), scan_skips_degraded);
  return equal && !SD_BUG(scan_rewrites) ? Finding::equal : Finding::differs;
}

}  // namespace sd::volume_detail
