#include "sim/verdicts/checker.hpp"

#include <algorithm>
#include <ranges>

#include "core/replication/member_set.hpp"

namespace sd::sim::verdicts {

void Checker::on_served(Version version, const ActingSet& holders) {
  served_ = {version, writes_.size()};
  holders_ = holders;
}

void Checker::on_copy_lost(NodeId id) { member_set::take(holders_, id); }

void Checker::on_copy_replaced(NodeId id) {
  on_copy_lost(id);
  const Version held = all_.nodes.at(id).copy.newest();
  if (held.sequence > 1 && held.log_index() >= all_.clean().log_index) on_witness_lost(id);
}

void Checker::on_witness_lost(NodeId id) {
  if (flushed_ && member_set::contains(all_.clean().acting, id)) flushed_->witness_lost = true;
}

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

// A copy with further, unacknowledged writes is better than none. Without a copy from the clean epoch, such a write
// also looks like a flushed one, so the newer copy is the safe choice.
bool Checker::may_keep_dropped_write(const replication::Question& question) const {
  const auto has_flushed = [&](NodeId id) {
    const Node& node = all_.nodes.at(id);
    const bool is_available = node.up || (!node.declared_lost && member_set::contains(all_.clean().acting, id));
    return is_available && !node.copy.incomplete && keeps(node.copy.newest(), *flushed_);
  };
  const auto is_witness = [&](NodeId id) {
    const Node& node = all_.nodes.at(id);
    return node.up && !node.copy.incomplete && node.journal_lost_at == 0;
  };
  const auto knows_flushed = [&](const auto& period) { return std::ranges::any_of(period.acting, has_flushed); };
  return std::ranges::none_of(question.periods, knows_flushed) ||
         (flushed_->witness_lost && std::ranges::none_of(all_.clean().acting, is_witness));
}

// A damaged journal has brought the version back, and any other replica may have lost it in a restart.
bool Checker::is_revived(Version winner) const {
  const auto nodes = std::views::values(all_.nodes);
  const auto has_lost_journal = [&](const Node& node) { return node.journal_lost_at > winner.log_index(); };
  const auto has_it = [&](const Node& node) { return has_lost_journal(node) && node.copy.holds(winner); };
  return served_ && served_->version < winner && std::ranges::any_of(nodes, has_it) &&
         std::ranges::all_of(
             nodes,
             [&](const Node& node) {
               return has_lost_journal(node) || node.started_at > winner.log_index() ||
                      !node.copy.holds(served_->version);
             });
}

void Checker::judge_decision(const replication::Question& question, const replication::Verdict& verdict) {
  if (verdict.doubted || verdict.outcome == replication::Verdict::Outcome::given_up) {
    expect(all_.declared_at != 0, Outcome::durability, "peering gives data up although no loss was declared");
    flushed_ = served_ = std::nullopt;
  }
  if (flushed_ && !all_.redundancy.coded() && may_keep_dropped_write(question)) {
    flushed_->writes_before = 0;
    if (served_->version == flushed_->version) served_ = flushed_;
  }
  if (is_revived(verdict.winner))
    for (std::optional<Promise>* promise : {&flushed_, &served_})
      if (*promise) (*promise)->writes_before = 0;
  if (question.patience_over || holders_.size() < all_.redundancy.data) served_ = flushed_;
  expect(!flushed_ || keeps(verdict.winner, *flushed_), Outcome::durability, "peering undoes what was flushed");
  expect(!served_ || keeps(verdict.winner, *served_), Outcome::durability,
         "peering undoes what was acknowledged, although enough replicas hold it");
}

}  // namespace sd::sim::verdicts
