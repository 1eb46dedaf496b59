// Loads an object's metadata from its base and deltas, and saves its changes as a delta or a new base.
#pragma once
#include "core/store/extent/extent_log.hpp"

namespace sd::store_detail {

class ExtentMetadata {
 public:
  ExtentMetadata(Context& context, ExtentArea& area, ObjectCache& cache, ExtentLog& log)
      : context_(context), area_(area), cache_(cache), log_(log) {}

  void load(Object& o);
  void on_load(Object& o, const DiskDone& done);
  // At the beginning of a checkpoint. Appends the writes for a new base.
  void save(Object& o, std::vector<DiskOp>& writes);

  // The deltas of all objects approach their limit.
  bool crowded() const { return area_.delta_bytes > max_delta_bytes() / 4 * 3; }
  std::uint64_t mean_delta_bytes() const {
    return area_.delta_bytes / std::max<std::uint64_t>(area_.objects_with_deltas, 1);
  }

 private:
  std::uint64_t max_delta_bytes() const { return std::min(context_.options.memory_bytes / 6, log_.max_delta_bytes()); }
  void read_base(const Object& o);
  bool decode(Object& o, std::string_view base) const;
  void end_load(Object& o, bool intact);
  bool needs_base(const Object& o, std::size_t delta_bytes) const;
  bool write_base(Object& o, std::vector<DiskOp>& writes);
  void clear(StoredMeta& stored, bool discard);

  Context& context_;
  ExtentArea& area_;
  ObjectCache& cache_;
  ExtentLog& log_;
  std::string delta_, base_;  // reused
};

}  // namespace sd::store_detail
