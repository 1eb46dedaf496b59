// Runs the mirror agent of each node of one cluster, and carries its requests. An agent pauses and dies with its node.
//
// Between the clusters, requests and replies are lost, reordered, corrupted, or delayed until after their agent is
// gone. A *snag* holds a repair of the source back, while guests, the operator and damage change its VDIs.
//
// The link also checks each agent's rate limit, that the target refuses a corrupted write, that lost blocks never make
// an erase fail, and that no agent reports progress over an object that it has written and not flushed since.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "core/mirror/agent.hpp"
#include "sim/protection/mirror_checker.hpp"

namespace sd::sim::protection {

class MirrorLink {
 public:
  MirrorLink(Context& context, Clusters sites, std::size_t source, MirrorChecker& checker);
  void begin();

 private:
  struct Process {
    std::unique_ptr<mirror::Agent> agent;
    std::uint32_t incarnation = 0;
    std::map<mirror::Destination, std::uint64_t> connections;
    std::map<std::uint64_t, std::set<std::uint64_t>> unflushed;  // objects, by ticket
    Time wake_at = never;
    Time paid_until = 0;  // when the bytes so far would have been sent at the rate limit
  };
  struct Route {
    MachineId node = 0;
    mirror::Destination to;
    std::uint64_t connection = 0;
  };
  enum class Fault : std::uint8_t { none, drops_requests, drops_replies, resets, slow, stragglers, count };
  using Input = std::function<void(mirror::Agent&, Time, mirror::Effects&)>;

  void start_agents();
  void feed(MachineId node, const Input& input);
  void send(const Route& route, std::string body);
  void send_locally(MachineId node, const std::string& body, const OnReply& done);
  bool resets(std::uint32_t number);
  void check_reply(std::uint32_t number, bool corrupted, const Reply& reply);
  bool inspect(Process& process, std::string& body);  // true: it has corrupted the request
  void check_flushes(Process& process, std::uint32_t number, const std::string& body);
  void deliver(const Route& route, std::uint32_t id, const Reply& reply);
  Fault fault() const { return context_.healed || context_.now > fault_until_ ? Fault::none : fault_; }
  Time latency();

  Context& context_;
  Cluster &source_, &target_;
  std::size_t target_number_;
  MirrorChecker& checker_;
  mirror::Options options_;
  std::vector<Process> processes_;
  std::uint64_t last_connection_ = 0;
  std::map<std::uint32_t, std::uint64_t> sent_;  // requests of each kind
  Fault fault_ = Fault::none;
  Time fault_until_ = 0;
};

}  // namespace sd::sim::protection
