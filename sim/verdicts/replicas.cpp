#include "sim/verdicts/replicas.hpp"

#include <ranges>

#include "core/replication/member_set.hpp"

namespace sd::sim::verdicts {

Replicas::Replicas(Redundancy of_object, NodeId count) : redundancy(of_object) {
  for (NodeId id = 1; id <= count; ++id) {
    nodes[id] = {};
    ring.push_back(id);
  }
  begin_period();
}

void Replicas::begin_period() {
  replication::Period& period = periods_.emplace_back();
  period.log_index = ++log_index;
  for (const NodeId id : ring | std::views::take(redundancy.size()))
    if (nodes.at(id).up) period.acting.push_back(id);
}

void Replicas::mark_clean() {
  periods_.erase(periods_.begin(), periods_.end() - 1);
  for (auto& [id, node] : nodes) {
    node.misses_drive = false;
    node.drive_lost_at = node.journal_lost_at = 0;
  }
}

replication::Answer Replicas::answer_of(NodeId id) const {
  const Node& node = nodes.at(id);
  const Copy& copy = node.copy;
  const bool may_be_lost = node.drive_lost_at != 0 && copy == Copy{};
  return {.from = id,
          .version = copy.newest(),
          .incomplete = copy.incomplete || may_be_lost,
          .strip = copy.strip,
          .earlier = {copy.versions.begin(), copy.versions.end() - 1},
          .blind_through = std::max(may_be_lost ? node.drive_lost_at : 0, node.journal_lost_at),
          .interrupted = copy.interrupted && node.journal_lost_at == 0,
          .ruined = may_be_lost ? !node.misses_drive : copy.incomplete && node.journal_lost_at != 0,
          .declared_lost = may_be_lost && !node.misses_drive && node.journal_lost_at < declared_at};
}

replication::Question Replicas::question() const {
  replication::Question question;
  question.periods = periods_;
  std::vector<NodeId> asked;
  for (replication::Period& period : question.periods) {
    period.forced = period.log_index < forced_at;
    for (const NodeId id : period.acting) {
      const Node& node = nodes.at(id);
      if (node.started_at > period.log_index) period.restarted.push_back(id);
      if (node.declared_lost) period.given_up.push_back(id);
      if (node.up) member_set::add_sorted(asked, id);
    }
  }
  for (const NodeId id : asked) question.answers.push_back(answer_of(id));
  question.acting = acting();
  for (const NodeId id : ring | std::views::take(redundancy.size())) question.places.push_back(id);
  question.redundancy = redundancy;
  question.created_index = 1;
  question.declared_at = declared_at;
  return question;
}

bool Replicas::all_replicas_since(std::uint64_t index, const std::function<bool(const Node&)>& holds) const {
  for (const replication::Period& period : periods_ | std::views::reverse) {
    if (!std::ranges::all_of(period.acting, [&](NodeId id) { return holds(nodes.at(id)); })) return false;
    if (period.log_index <= index) break;
  }
  return true;
}

std::string text_of(Version version) {
  return std::to_string(version.log_index()) + "." + std::to_string(version.round()) + "/" +
         std::to_string(version.sequence);
}

std::string text_of(const replication::Question& question) {
  std::string text = question.patience_over ? "no longer waits;" : "";
  for (const replication::Period& period : question.periods) {
    text += " period " + std::to_string(period.log_index) + ":";
    for (const NodeId id : period.acting)
      text += " " + std::to_string(id) + (member_set::contains(period.restarted, id) ? "r" : "") +
              (member_set::contains(period.given_up, id) ? "x" : "");
  }
  for (const replication::Answer& answer : question.answers) {
    text += "; node" + std::to_string(answer.from) + " strip " + std::to_string(answer.strip);
    for (const Version version : answer.earlier) text += " " + text_of(version);
    text += " " + text_of(answer.version) + (answer.incomplete ? " incomplete" : "") +
            (answer.interrupted ? " interrupted" : "") + (answer.declared_lost ? " lost" : "") +
            (answer.blind_through != 0 ? " blind through " + std::to_string(answer.blind_through) : "");
  }
  return text;
}

}  // namespace sd::sim::verdicts
