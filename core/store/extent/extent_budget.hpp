// Decides which updates an extent store has space for. See "A full store" in docs/design/extent-store.md.
#pragma once
#include "core/store/changes.hpp"
#include "core/store/extent/extent_log.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

class ExtentBudget {
 public:
  ExtentBudget(ExtentArea& area, const ObjectCache& cache, const PendingUpdates& pending, const Changes& changes,
               const ExtentLog& log)
      : area_(area), cache_(cache), pending_(pending), changes_(changes), log_(log) {}

  Admission admit(const Object& o, const Op& op, std::size_t blocks);
  // For optional work: one more object may change and take so many blocks.
  bool can_spare(std::uint64_t blocks) const { return has_now(blocks + max_base_blocks + area_.margin()); }
  bool wants_checkpoint() const;
  // The space for their bases stays set aside until the checkpoint ends, because replay would have to write them again.
  void set_checkpointed(std::size_t objects) { checkpointed_ = objects; }

  std::uint64_t free_bytes() const;
  std::uint64_t free_objects() const;

 private:
  std::uint64_t pending_blocks() const;
  // One for each object without a base, so that overwrites of a full store can still write one.
  std::uint64_t first_base_blocks() const { return cache_.entries().size() - area_.objects_with_base; }
  bool has_now(std::uint64_t blocks) const;
  bool should_wait_for_space(std::uint64_t blocks) const;

  ExtentArea& area_;
  const ObjectCache& cache_;
  const PendingUpdates& pending_;
  const Changes& changes_;
  const ExtentLog& log_;
  std::size_t checkpointed_ = 0;
};

}  // namespace sd::store_detail
