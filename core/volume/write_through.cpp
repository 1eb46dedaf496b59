#include "core/volume/write_through.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail::write_through {

bool note_entry(replication::Context& context, std::uint32_t index) {
  const ActingSet holders = context.acting(Oid::index_object(context.vid, index / limits::index_entries_per_object));
  const auto others = std::ranges::count_if(context.acting(Oid::data(context.vid, index)),
                                            [&](NodeId replica) { return !member_set::contains(holders, replica); });
  return others >= context.data_redundancy.data && context.unflushed.add_entry(index);
}

bool is_needed(const replication::Context& context, const Io& io) {
  if (io.flushed_since || (io.kind != IoRequest::Kind::write && io.kind != IoRequest::Kind::zero)) return false;
  if (SD_BUG(never_write_through)) return false;
  if (io.began_in == context.generation ? !context.shortfall.empty() : context.shortfall.most_lacking() > 0)
    return true;
  // A replica that has restarted may be without an entry of an earlier generation.
  if (context.unflushed.next_carried(Oid::index_object(context.vid, 0)) && !context.is_clean()) return true;
  return context.unflushed.has_entry(io.offset / limits::object_size,
                                     (io.offset + io.length - 1) / limits::object_size);
}

}  // namespace sd::volume_detail::write_through
