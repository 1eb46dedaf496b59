// One node: a Replica on file stores, on drives that keep their contract at its worst.
#pragma once
#include "core/store/testing/memory_disk.hpp"
#include "sim/replicas/shard.hpp"

namespace sd::sim::replicas {

class Host {
 public:
  static constexpr std::uint64_t plenty = 1ULL << 36;
  static constexpr std::uint64_t kept_free = 8U << 20;  // from pulls

  Host(Context& context, NodeId id);

  void start();
  void stop(bool power);

  // After any number of these, call settle().
  void receive(NodeId from, Request&& request);
  void receive(NodeId from, Reply&& reply);
  void on_state();
  void tick();
  [[nodiscard]] bool is_busy() const;
  void work();  // one of the things that it is busy with

  // Afterwards the caller takes the messages out of `fx`.
  void settle();
  // Whether a pull, repair or exclusion was in flight at any time since the last call.
  bool take_was_copying() { return std::exchange(was_copying_, replica_->pulling() > 0); }

  void set_free_space(std::uint64_t bytes);
  void empty_drive(std::uint8_t number);  // and no other
  void lose_drive(std::uint8_t number);

  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] std::string name() const { return "node" + std::to_string(id_); }
  [[nodiscard]] const std::vector<std::uint8_t>& drives() const { return drives_; }
  Disks& disks() { return *disks_; }
  [[nodiscard]] const Replica& replica() const { return *replica_; }
  testing::MemoryDisk& files() { return files_; }

  ReplicaEffects fx;
  std::uint64_t stalls_until = 0;  // a step of the run

 private:
  void complete_operation();
  void take_news();
  void submit();
  void note_copying() { was_copying_ = was_copying_ || replica_->pulling() > 0; }

  Context& context_;
  NodeId id_;
  StoreOptions options_;
  testing::MemoryDisk files_;
  std::vector<std::uint8_t> drives_;  // those that are left
  std::unique_ptr<Disks> disks_;
  std::unique_ptr<Shard> shard_;
  std::unique_ptr<Replica> replica_;
  bool was_copying_ = false;
};

}  // namespace sd::sim::replicas
