// Starts the background work that the plan names. The cluster may refuse any of it.
#pragma once
#include "sim/io_path/guests.hpp"

namespace sd::sim::io_path {

class Operator final : public Observer {
 public:
  // Creates the first VDI.
  Operator(Context& context, Cluster& cluster, Guests& guests);

  // One action follows soon, and perhaps another at a stage of its work.
  void begin_episode();
  void step();
  bool needs_snapshots() const { return context_.plan.deletions || context_.plan.clones || context_.plan.flattens; }
  void take_snapshot(Image& image);
  void clone(Image& image);
  void take_away(Vid vid);
  void unlock_all();
  void delete_all_but_first();

 private:
  using Action = void (Operator::*)(Image&);

  void on_event(const std::string& kind, NodeId at, NodeId other) override;
  void on_snag(const Packet& packet) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_answered(const Host& at, const IoDone& done) override;
  void take_away_soon(Vid vid, Time delay);
  void remove(const Image& image);
  void soon(Action action);
  bool order(const char* what, const cluster::Vdi& vdi, cluster::CommandBody&& command);
  void delete_some(Image& image);
  void flatten(Image& image);
  void convert(Image& image);
  void hand_over(Image& image);
  void change_lock(Image& image);
  void change_holders(Image& image);
  void resize(Image& image);

  Context& context_;
  Cluster& cluster_;
  Guests& guests_;
  std::vector<Action> actions_;
  std::uint32_t left_ = 0;   // actions of this episode
  std::uint32_t steps_ = 0;  // until the next one; 0: it waits for an event
  // It acts only on snags, absences and failures.
  const bool only_reacts_ =
      (context_.plan.snags || context_.plan.retries || context_.plan.reclaims_in_absences()) && context_.one_in(2);
  std::vector<Action> due_;
  NodeId former_owner_ = 0;  // that began the last handover
  Rarity events_;
};

}  // namespace sd::sim::io_path
