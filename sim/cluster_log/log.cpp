#include "sim/cluster_log/log.hpp"

#include <source_location>

namespace sd::sim::cluster_log {

// The state remembers so many outcomes of a proposer.
constexpr std::size_t remembered_outcomes = 64, near_edge = 4;

template <class Command>
static std::string type_name(const Command& /*command*/) {
  const std::string_view function = std::source_location::current().function_name();
  const std::string_view from = function.substr(function.rfind("cluster::") + std::string_view("cluster::").size());
  return std::string(from.substr(0, from.find_first_of(";]")));
}

static std::string bytes_of(const cluster::State& state) {
  std::string bytes;
  state.encode(bytes);
  return bytes;
}

Log::Proposal Log::proposal_of(cluster::CommandBody body) {
  constexpr NodeId proposer = 1000;
  return {{proposer, 1, ++numbers_, std::move(body)}, state_.applied};
}

void Log::apply_now(cluster::CommandBody body) { apply(proposal_of(std::move(body))); }

void Log::propose(cluster::CommandBody body, bool is_slow) {
  const Proposal proposal = proposal_of(std::move(body));
  std::uint64_t delay = context_.one_in(4) ? context_.below(1U << context_.below(6)) : 0;
  if (is_slow) delay += context_.below(24);
  in_flight_.emplace(steps_ + delay, proposal);
  // Below operations_level a copy that is 64 commands late can take effect again.
  if (state_.level >= operations_level && context_.one_in(8))
    in_flight_.emplace(steps_ + delay + context_.below(120), proposal);
}

void Log::step() {
  while (!in_flight_.empty() && in_flight_.begin()->first <= steps_)
    apply(in_flight_.extract(in_flight_.begin()).mapped());
  // The state is about to forget the outcomes of these, or has just done so.
  if (state_.level >= operations_level && !recent_.empty() && context_.one_in(12))
    apply(recent_[context_.below(std::min(recent_.size(), 2 * near_edge))]);
  ++steps_;
}

void Log::apply(const Proposal& proposal) {
  if (context_.has_failed()) return;
  const cluster::Command& command = proposal.command;
  before_ = state_;
  const cluster::Result result = state_.apply(state_.applied + 1, command);
  placement_.follow(state_);
  const auto describe = [&] { return command.body.visit([](const auto& body) { return type_name(body); }); };
  if (context_.sink)
    context_.sink->line(milliseconds(steps_), name_,
                        std::to_string(state_.applied) + ", proposed after " + std::to_string(proposal.proposed_at) +
                            ": " + describe() + " " + std::string(to_string(result.status)));
  context_.hash.fold(command.body.index() << 8 | static_cast<std::uint64_t>(result.status));
  ++context_.report.operations;
  if (result.status != Status::ok) ++context_.report.errors;

  std::string wrong = check_follower(command);
  const auto check = [&](const auto& rule) { wrong = wrong.empty() ? rule() : wrong; };
  if (!applied_.insert(command.number).second) {
    check([&] { return check_unchanged("a repeated command"); });
  } else {
    if (before_.level >= operations_level) recent_.push_back(proposal);
    if (recent_.size() > remembered_outcomes + near_edge) recent_.pop_front();
    const Step step{before_, state_, placement_, command.body, result, proposal.proposed_at};
    if (result.status != Status::ok && context_.one_in(4)) check([&] { return check_unchanged("a refused command"); });
    for (const auto rule : {check_nodes, check_vdis, check_protection}) check([&] { return rule(step); });
    check([&] { return locks_.check(step); });
    check([&] { return contents.follow(step); });
  }
  if (!wrong.empty()) context_.fail("after " + describe() + ", " + wrong);
}

std::string Log::check_unchanged(const std::string& what) {
  before_.applied = state_.applied;
  before_.outcomes = state_.outcomes;
  before_.events = state_.events;
  return bytes_of(before_) == bytes_of(state_) ? "" : what + " has changed the state";
}

std::string Log::check_follower(const cluster::Command& command) {
  std::string bytes;
  encode(command, bytes);
  const auto decoded = cluster::decode_command(bytes);
  if (!decoded) return "a command cannot be decoded";
  follower_.apply(state_.applied, *decoded);
  if (!context_.one_in(24) || state_.level < tagged_level) return "";
  return bytes_of(follower_) == bytes_of(state_) ? restore_follower() : "a node that was restored has another state";
}

std::string Log::restore_follower() {
  auto restored = cluster::State::decode(bytes_of(state_));
  if (!restored) return "the snapshot of the state cannot be decoded";
  if (restored->lookup != state_.lookup) return "the lookup tables differ from the VDI table";
  follower_ = std::move(*restored);
  return "";
}

void Log::found_anew(const cluster::Founding& founding) {
  if (context_.sink) context_.sink->line(milliseconds(steps_), name_, "forced recovery");
  ++context_.report.faults;
  in_flight_.clear();
  before_ = state_;
  state_.found_anew(state_.applied + cluster::LogEnd::index_jump, founding);
  placement_.follow(state_);
  context_.fail(check_founding(before_, state_, founding));
  context_.fail(restore_follower());
}

}  // namespace sd::sim::cluster_log
