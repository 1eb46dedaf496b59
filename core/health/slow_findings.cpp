#include "core/health/slow_findings.hpp"

namespace sd::client {

namespace slow_text {

constexpr std::size_t max_findings = 64;

std::string duration(Time time) {
  if (time >= seconds(10)) return std::to_string(time / seconds(1)) + " s";
  if (time >= milliseconds(10)) return std::to_string(time / milliseconds(1)) + " ms";
  const Time tenths = (time + microseconds(99)) / microseconds(100);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " ms";
}

std::string address_of(const cluster::State& state, NodeId id) {
  const cluster::Member* member = state.member(id);
  return member ? to_string(member->address) : id_text(id);
}

std::string name_of(const cluster::State& state, NodeId id) {
  const cluster::Member* member = state.member(id);
  return member ? node_text(*member) : id_text(id);
}

std::string effect_on_writes(const cluster::State& state, const cluster::Member& member) {
  if (state.level < sideline_level)
    return "Writes wait for it; after `dog upgrade finalize`, slow nodes are taken out of the write path";
  if (state.sidelining_off) return "Writes wait for it, because `dog cluster sideline off` is in effect";
  if (!cluster::can_spare(state, member))
    return "Writes wait for it, because some data would not be redundant without it";
  return "It is being taken out of the write path";
}

std::string flapping(const cluster::Member& member) {
  return "node " + node_text(member) + " is flapping: it has repeatedly dropped out and rejoined";
}

}  // namespace slow_text

std::string describe_slow(const cluster::State& state, NodeId observer, const ReplicaLatency& replica) {
  using namespace slow_text;
  const cluster::Member* member = state.member(replica.id);
  const std::string node = "node " + name_of(state, replica.id), other = "node " + name_of(state, observer);
  return (replica.drive ? "a drive of " + node : node) + " is slow: requests from " + other + " take " +
         duration(replica.late) + ", and " + duration(replica.reference) + " on other replicas. " +
         (replica.delays_writes && member ? effect_on_writes(state, *member) : "Reads avoid it") +
         ". Check its drives" + (replica.drive ? "" : ", its load and the link between the two nodes");
}

std::string describe_slow_link(const cluster::State& state, NodeId node, Time latency) {
  return "writes from node " + slow_text::name_of(state, node) + " take " + slow_text::duration(latency) +
         " on all other nodes, far longer than on its own drives; check whether its link is slow or saturated";
}

std::string describe_sidelined(const cluster::State& state, const cluster::Member& member) {
  using namespace slow_text;
  using Cause = cluster::Probation::Cause;
  const cluster::Probation& probation = member.probation;
  std::string cause = "node " + node_text(member) + " is slow", check = "its drives, its load and its network";
  if (probation.cause == Cause::flapping) {
    cause = flapping(member);
    check = "its log, its power supply and its network";
  } else if (probation.cause == Cause::slow_drive) {
    cause += ": " + (probation.drive.empty() ? "a drive" : "drive " + probation.drive) + " is slow or fails writes";
    check = "that drive and its free space";
  } else if (probation.cause == Cause::slow_link) {
    cause += ": its link is slow or loses data";
    check = "its network and its load";
    if (probation.reporter != member.id) check += ", and its link to node " + name_of(state, probation.reporter);
  }
  return cause + ". It is out of the write path" +
         (member.has_share() ? ", so its objects have one copy less" : ", and its data is assigned to other nodes") +
         ". Check " + check + "; it returns by itself after a delay and a successful trial";
}

void add_slow_findings(const cluster::State& state, const NodeStatus& status, std::vector<Finding>& findings) {
  using namespace slow_text;
  const std::size_t limit = findings.size() + max_findings;
  const auto add = [&](Severity severity, const char* code, std::string text, NodeId node) {
    if (findings.size() < limit) findings.push_back({severity, code, std::move(text), address_of(state, node)});
  };
  for (const auto& [id, member] : state.members) {
    const bool for_flapping = member.probation.cause == cluster::Probation::Cause::flapping;
    if (member.sidelined)
      add(Severity::warning, for_flapping ? "NODE_FLAPPING" : "NODE_SLOW", describe_sidelined(state, member), id);
    else if (member.up && cluster::is_flapping(member))
      add(Severity::note, "NODE_FLAPPING", flapping(member) + ". It is in the write path now; check its log", id);
  }
  for (const ReplicaLatency& replica : status.replicas)
    if (const cluster::Member* member = state.member(replica.id); replica.slow && member && member->takes_writes())
      add(Severity::warning, "NODE_SLOW", describe_slow(state, status.id, replica), replica.id);
  for (const NodeId other : status.cut_links)
    add(Severity::warning, "LINK_CUT",
        "node " + name_of(state, status.id) + " reaches node " + name_of(state, other) +
            " only through a third node. Check the network and the firewalls between the two",
        status.id);
  if (status.all_remote_slow != 0)
    add(Severity::warning, "LINK_SLOW", describe_slow_link(state, status.id, status.all_remote_slow), status.id);
}

}  // namespace sd::client
