// The replicas, the messages between them and the owner, and the rules that judge each reply.
#pragma once
#include <functional>

#include "sim/replicas/block_rules.hpp"
#include "sim/replicas/host.hpp"
#include "sim/replicas/reply_rules.hpp"
#include "sim/replicas/space_rule.hpp"

namespace sd::sim::replicas {

class Cluster {
 public:
  explicit Cluster(Context& context);

  Host& host(NodeId id) { return hosts[id - 1]; }
  // From the owner. A retry is not `is_new`.
  void send(NodeId to, const Request& request, bool is_new);
  // Delivers a message, or lets a node work. False if nothing can happen before a tick.
  bool advance();
  [[nodiscard]] bool is_idle() const;  // only late messages are left
  void tick(Time passed);
  void settle(Host& at);
  void repeat_old_message();

  // Changes of the cluster state. The nodes learn of them at once.
  void begin_generation(Vid vid);
  void begin_epoch(NodeId alone = 0);  // 0: all nodes are up
  void mark_clean(NodeId alone = 0);
  void create_vdi(Vid vid);  // an earlier one with this number is deleted

  void set_free_space(Host& at, std::uint64_t bytes);

  std::function<void(NodeId from, const Reply&)> to_owner;
  std::function<void(const Request&)> before_pull;
  std::function<void(NodeId source, const Request&)> after_fetch_info;
  std::deque<Host> hosts;
  Contents contents;
  Model model;
  BlockRules blocks;

 private:
  struct Packet {
    NodeId from = 0, to = 0;
    std::variant<Request, Reply> message;
    std::uint64_t due = 0;  // a step of the run
  };

  void post(Packet&& packet);
  void repeat_after(NodeId to, const Request& request);
  void deliver(Packet&& packet);
  void deliver_next(std::size_t position);
  void on_reply(Host& at, NodeId to, Reply&& reply, const Reports& reports);
  void publish_state();

  Context& context_;
  std::vector<Packet> in_flight_;  // oldest first
  std::vector<Packet> old_;        // may come again
  std::array<SpaceRule, max_nodes> space_;
  std::array<bool, max_nodes> may_be_refused_{};  // a fetch of this node, once for each pull
};

}  // namespace sd::sim::replicas
