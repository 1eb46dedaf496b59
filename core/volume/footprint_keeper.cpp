#include "core/volume/footprint_keeper.hpp"

#include "core/base/sim_bug.hpp"
#include "core/volume/io.hpp"
#include "core/volume/object_map.hpp"
#include "core/volume/own_blocks.hpp"

namespace sd::volume_detail {

void FootprintKeeper::write(std::uint32_t index, std::uint64_t op) {
  if (cluster::keeps_footprint(context_.state, entry()) && !entry().footprint.covers(index) && !SD_BUG(footprint_stays))
    held_.emplace_back(index, op);
  else
    enqueue(index, op);
}

void FootprintKeeper::enqueue(std::uint32_t index, std::uint64_t op) {
  objects_.enqueue(objects_.get(Oid::index_object(context_.vid, index / limits::index_entries_per_object)), op);
}

// An index object that waits for recovery would keep the volume busy.
void FootprintKeeper::tick() {
  const bool is_due = cluster::keeps_footprint(context_.state, entry()) &&
                      entry().footprint_is != cluster::FootprintIs::complete && context_.is_clean();
  if (is_due && !survey_) survey_ = Survey{};
  if (!is_due && survey_ && !survey_->in_flight) survey_.reset();
}

std::optional<cluster::GrowFootprint> FootprintKeeper::advance() {
  if (std::exchange(checked_at_, context_.state.applied) != context_.state.applied)
    for (const auto& [index, op] : std::exchange(held_, {})) write(index, op);
  const bool completes = survey_ && advance_survey() && entry().footprint_is != cluster::FootprintIs::complete;
  const bool is_in_flight = context_.now < retry_at_ && !entry().footprint.covers(proposed_.objects);
  const bool is_repeat = context_.now < retry_at_ && held_.empty() && proposed_.completes;
  if ((held_.empty() && !completes) || is_in_flight || is_repeat) return {};
  cluster::GrowFootprint wanted{.disk = entry().disk(), .completes = completes};
  for (const auto& [index, op] : held_)  // whole pages, as a survey finds them
    wanted.objects.add(index - index % ObjectMap::page_entries, index | (ObjectMap::page_entries - 1));
  if (completes) wanted.objects.add(survey_->found);
  retry_at_ = context_.now + seconds(1);
  return proposed_ = std::move(wanted);
}

// True: it has seen every index object.
bool FootprintKeeper::advance_survey() {
  while (survey_ && !survey_->in_flight) {
    if (std::uint64_t{survey_->next} * limits::index_entries_per_object >= entry().objects()) return true;
    replication::Object& object = objects_.get(Oid::index_object(context_.vid, survey_->next));
    if (object.has_work()) break;  // it may be a write from before the entry had a footprint
    replication::Op op;
    op.kind = replication::Op::Kind::read;
    op.cause.purpose = replication::Op::Cause::Purpose::survey;
    op.blocks = true;
    op.length = block_map_bytes;
    survey_->in_flight = true;
    objects_.enqueue(object, context_.ops.insert(std::move(op)));
  }
  return false;
}

// After a failure, the next tick begins again.
void FootprintKeeper::on_surveyed(Status status, const Payload& pages) {
  if (status != Status::ok) return survey_.reset();
  const Blocks written = OwnBlocks::decode(pages);
  for (std::uint32_t page = 0; page < limits::blocks_per_object; ++page) {
    const std::uint32_t first = survey_->next * limits::index_entries_per_object + page * ObjectMap::page_entries;
    if (written[page]) survey_->found.add(first, first + (ObjectMap::page_entries - 1));
  }
  ++survey_->next;
  survey_->in_flight = false;
}

void FootprintKeeper::clear() {
  held_.clear();
  survey_.reset();
}

}  // namespace sd::volume_detail
