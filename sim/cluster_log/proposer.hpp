// Proposes random commands to one log, as nodes, owners and operators would in its current state.
#pragma once
#include <iterator>

#include "sim/cluster_log/log.hpp"

namespace sd::sim::cluster_log {

class Proposer {
 public:
  Proposer(Context& context, Log& log) : context_(context), log_(log), state_(log.state()) {}

  // Starts nodes, and formats the cluster.
  void found(std::uint64_t uuid);
  void create_vdi();
  void step();

 private:
  using Member = cluster::Member;
  using Vdi = cluster::Vdi;

  // node_commands.cpp
  cluster::Join new_node();
  cluster::Join restart(const Member& member);
  LabelOptions some_labels();
  void change_members(const Member& member);
  void upgrade(const Member& member);
  void sideline(const Member& member);
  void change_pools(const Member& member);
  void meet_disaster(const Member& member);
  void recover();

  // vdi_commands.cpp
  void use(const Vdi& vdi);
  void release(const Vdi& hidden);
  void do_owners_work();
  void change_layers(const Vdi& vdi);
  void convert(const Vdi& vdi);
  void change_lock(const Vdi& vdi, const Member& member);
  void change_notes(const Vdi& vdi, const Member& member);
  void note_loss(const Vdi& vdi);

  // protection_commands.cpp
  void tick();
  void change_group(const Vdi& vdi);
  void change_schedule(const Vdi& vdi);
  void change_trash(const Vdi& vdi);

  std::uint32_t below(std::uint64_t bound) { return context_.below(bound); }
  bool one_in(std::uint64_t bound) { return context_.one_in(bound); }
  auto& any_of(const auto& range) { return *std::next(range.begin(), below(range.size())); }
  std::string one_of(std::initializer_list<const char*> words) { return any_of(words); }
  void propose(cluster::CommandBody body) { log_.propose(std::move(body)); }
  std::string some_name() { return one_of({"a", "b", "c", "d", "e"}); }
  std::string some_tag() { return one_of({"s", "t", "u"}); }
  std::uint64_t some_size() { return std::uint64_t{1 + below(Contents::max_objects)} * limits::object_size; }
  std::optional<std::string> some_pool();
  // Null if there is none.
  const Vdi* snapshot_of(const Vdi& vdi);

  Context& context_;
  Log& log_;
  const cluster::State& state_;
  NodeId last_node_ = 0;
  std::uint32_t zones_ = 0;
  std::uint64_t wall_s_ = 1'800'000'000;
};

}  // namespace sd::sim::cluster_log
