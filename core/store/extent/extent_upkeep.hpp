// Visits the objects of an extent store in the background, in small batches, for two purposes:
//
//   compaction  objects that nobody writes get a new base, so that their deltas leave memory
//   audit       after a base was lost, every object claims its blocks, and the others are freed
#pragma once
#include <vector>

#include "core/store/extent/extent_budget.hpp"
#include "core/store/extent/extent_metadata.hpp"

namespace sd::store_detail {

class ExtentUpkeep {
 public:
  ExtentUpkeep(Context& context, ExtentArea& area, ObjectCache& cache, Changes& changes, const ExtentMetadata& metadata,
               const ExtentBudget& budget)
      : context_(context), area_(area), cache_(cache), changes_(changes), metadata_(metadata), budget_(budget) {}

  void start_audit();       // from the beginning
  void start_compaction();  // of as many objects as one checkpoint should take, if any need it
  void on_loaded(Object& o);
  // Returns true if an audit has ended, which a checkpoint must record.
  bool tick();
  Time next_deadline() const { return loading_.empty() && (auditing_ || to_compact_ > 0) ? resume_at_ : never; }

 private:
  bool is_worth_compacting(const Entry& entry) const;
  void visit(Object& o);

  Context& context_;
  ExtentArea& area_;
  ObjectCache& cache_;
  Changes& changes_;
  const ExtentMetadata& metadata_;
  const ExtentBudget& budget_;
  bool auditing_ = false;
  std::size_t to_compact_ = 0;
  std::size_t to_look_at_ = 0;     // for those
  std::optional<ObjectKey> last_;  // that was looked at
  Time resume_at_ = 0;
  std::vector<std::uint32_t> loading_;  // by Object::id
};

}  // namespace sd::store_detail
