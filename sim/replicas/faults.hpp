// The faults of a run, and the changes of the cluster state that come with them.
#pragma once
#include "sim/replicas/cluster.hpp"

namespace sd::sim::replicas {

class Faults {
 public:
  Faults(Context& context, Cluster& cluster);

  // One of those that the plan has.
  void strike();
  // All drives have space and can be read again. Some blocks are left damaged.
  void end();

 private:
  using Fault = void (Faults::*)(Host&);

  FileId file_of(FileKind kind, Vid vid, const Host& at, std::uint8_t drive) const;
  Status on_read(Host& at, const DiskOp& op);
  void note_damage(Host& at, FileId file, std::uint32_t block);
  void damage(Host& at, Vid vid);
  void destroy_metadata(Host& at, FileId file);
  void on_metadata_read(Host& at, FileId file);
  void damage_source(const Request& pull);
  void restart(Host& at, bool power, const std::function<void()>& meanwhile);

  void stall(Host& at);
  void change_state(Host& at);
  void replace_vdi(Host& at);
  void empty_drive(Host& at);
  void limit_space(Host& at);
  void damage_block(Host& at);
  void fail_reads(Host& at);
  void crash(Host& at);
  void damage_metadata(Host& at);
  void decay_metadata(Host& at);
  void lose_writes(Host& at);
  void lose_drive(Host& at);

  // What a node has recorded of its losses. It may remove a record long after it has become obsolete.
  struct Records {
    Incarnation lost_writes = 0;
    std::optional<std::uint64_t> missing_since;
  };

  Context& context_;
  Cluster& cluster_;
  std::vector<Fault> faults_;  // the likely ones several times
  std::array<Records, max_nodes> records_;
  std::array<std::uint32_t, max_nodes> failing_reads_{};
  std::array<std::optional<FileId>, max_nodes> decaying_;  // the metadata that were read last; empty: none decay
};

}  // namespace sd::sim::replicas
