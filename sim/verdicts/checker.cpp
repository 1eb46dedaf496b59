#include "sim/verdicts/checker.hpp"

#include <algorithm>

#include "core/replication/member_set.hpp"

namespace sd::sim::verdicts {

void Checker::on_served(Version version, const ActingSet& holders) {
  served_ = {version, writes_.size()};
  holders_ = holders;
}

void Checker::on_copy_lost(NodeId id) { member_set::take(holders_, id); }

void Checker::expect(bool holds, Outcome outcome, const char* otherwise) {
  if (holds || report_.outcome != Outcome::ok) return;
  report_.outcome = outcome;
  report_.what = otherwise;
}

bool Checker::keeps(Version winner, const Promise& promise) const {
  for (; winner != promise.version; winner = writes_.at(winner).previous)
    if (winner == Version{} || writes_.at(winner).number < promise.writes_before) return false;
  return true;
}

void Checker::judge_wait() {
  const auto has_replied = [&](const Node& node) {
    return node.declared_lost || (node.up && !node.misses_drive && node.journal_lost_at < all_.forced_at);
  };
  const auto is_intact = [](const Node& node) {
    return node.up && node.drive_lost_at + node.journal_lost_at == 0 && !node.copy.incomplete;
  };
  expect(!all_.all_replicas_since(0, has_replied), Outcome::liveness, "peering waits although nobody is awaited");
  if (served_ && holders_.size() >= all_.redundancy.data)
    expect(!all_.all_replicas_since(served_->version.log_index(), is_intact), Outcome::liveness,
           "peering waits for replicas from before the last write");
}

void Checker::judge_decision(const replication::Question& question, const replication::Verdict& verdict) {
  if (verdict.doubted || verdict.outcome == replication::Verdict::Outcome::given_up) {
    expect(all_.declared_at != 0, Outcome::durability, "peering gives data up although no loss was declared");
    flushed_ = served_ = std::nullopt;
  }
  // A copy with further, unacknowledged writes is better than none.
  const auto has_flushed = [&](const auto& each) {
    const Node& node = each.second;
    return !node.declared_lost && !node.copy.incomplete && keeps(node.copy.newest(), *flushed_);
  };
  if (flushed_ && !all_.redundancy.coded() && std::ranges::none_of(all_.nodes, has_flushed))
    flushed_->writes_before = 0;
  if (question.patience_over || holders_.size() < all_.redundancy.data) served_ = flushed_;
  expect(!flushed_ || keeps(verdict.winner, *flushed_), Outcome::durability, "peering undoes what was flushed");
  expect(!served_ || keeps(verdict.winner, *served_), Outcome::durability,
         "peering undoes what was acknowledged, although enough replicas hold it");
}

}  // namespace sd::sim::verdicts
