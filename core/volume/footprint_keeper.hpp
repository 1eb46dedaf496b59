// Keeps an entry's footprint in the log (core/cluster/footprint.hpp) ahead of its index.
//
// A write of the index waits until the footprint covers it. If the footprint is not complete, a *survey* finds the
// pages of the index that were written before, one index object at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "core/replication/object_log.hpp"

namespace sd::volume_detail {

class FootprintKeeper {
 public:
  FootprintKeeper(replication::Context& context, replication::ObjectLog& objects)
      : context_(context), objects_(objects) {}

  // Enqueues the operation, which writes this entry of the index, now or later.
  void write(std::uint32_t index, std::uint64_t op);
  void tick();
  // Call it after each input, unless it is idle.
  std::optional<cluster::GrowFootprint> advance();
  void on_surveyed(Status status, const Payload& pages);
  [[nodiscard]] bool idle() const { return held_.empty() && !survey_; }
  void clear();

 private:
  struct Survey {
    std::uint32_t next = 0;  // index object
    bool in_flight = false;
    cluster::ObjectRanges found = {};
  };

  [[nodiscard]] const cluster::Vdi& entry() const { return *context_.state.find(context_.vid); }
  void enqueue(std::uint32_t index, std::uint64_t op);
  bool advance_survey();

  replication::Context& context_;
  replication::ObjectLog& objects_;
  std::vector<std::pair<std::uint32_t, std::uint64_t>> held_;  // entries, and their operations
  std::uint64_t checked_at_ = 0;  // log index at which they were last compared with the footprint
  std::optional<Survey> survey_;
  cluster::GrowFootprint proposed_;
  Time retry_at_ = 0;
};

}  // namespace sd::volume_detail
