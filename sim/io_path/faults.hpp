// The faults of nodes. Most are aimed at an event: a message, a reply to a guest, a proposal or an entry of the log.
// The rarer its kind has been in the run, the likelier it is hit. So each stage of background work gets its share, and
// a second fault tends to meet the recovery from the first. Every fault ends by itself.
#pragma once
#include "sim/io_path/exposure.hpp"
#include "sim/io_path/guests.hpp"

namespace sd::sim::io_path {

class Faults final : public Observer {
 public:
  Faults(Context& context, Cluster& cluster, Guests& guests);

  void begin_episode();
  // May strike. `idle`: time is about to pass.
  void step(bool idle);
  void lose_all_power();
  bool damage();  // false: not possible now

 private:
  struct Fault {
    std::string name;
    bool hurts;                         // the node may miss writes
    std::function<bool(Host&)> strike;  // false: not possible now
  };
  struct Aim {
    std::string event;
    NodeId node = 0;
    std::uint32_t steps = 0;  // until it strikes
    std::string fault{};      // empty: any
  };

  void on_event(const std::string& kind, NodeId at, NodeId other) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_snag(const Packet& packet) override;
  void on_entry(const Host& owner);
  void strike(const Aim& aim);
  Time duration();
  void hurt(const Host& at);
  void allow_lost_writes(bool all);
  void allow_lost_writes_through(Epoch epoch);  // again when each node has left that epoch

  bool stop(Host& at, bool power);
  bool lose_much_power();
  bool cut(Host& at);
  bool end_lease(Host& at);
  bool hang_up(Host& at);
  bool stall(Host& at);
  bool lag(Host& at);
  void lag_an_owner();
  bool drain(Host& at);
  bool sideline(Host& at);
  bool lose_drive(Host& at);
  bool take_space(Host& at, void (StoredMember::*set)(bool));

  Context& context_;
  Cluster& cluster_;
  Guests& guests_;
  std::vector<Fault> faults_;  // of the plan
  Rarity events_;
  std::uint32_t left_ = 0, rarity_ = 1;  // of this episode
  std::optional<Aim> aim_;
  Exposure exposure_;
  Time paused_until_ = 0;
  NodeId drained_ = 0;  // the last, while that lasts
  Time absence_ends_at_ = never;
  // Until a later epoch, these nodes may serve data that a power loss has made impossible to keep.
  std::map<NodeId, std::uint64_t> unaware_through_;
  std::set<NodeId> unreported_losses_;           // of power, beside a lost drive
  Time copies_differ_until_ = 0;                 // see lose_drive
  std::set<NodeId> hurt_;                        // members that may lack something, or not have it durably
  std::map<NodeId, std::set<Oid>> interrupted_;  // copies that a failed pull has left incomplete
  std::size_t spare_;                            // the least of any VDI so far
};

}  // namespace sd::sim::io_path
