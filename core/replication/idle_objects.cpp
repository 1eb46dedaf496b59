#include "core/replication/idle_objects.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace sd::replication {

// Null if the table is full. A page is replaced only after as many misses as it has entries: random I/O over a larger
// range would otherwise drop a whole page for each object that it adds.
IdleObjects::Page* IdleObjects::page_for(const Object& object) {
  const std::size_t number = object.oid.index() / page_objects_;
  const auto next = pages_.lower_bound(number);
  if (next != pages_.end() && next->first == number) return &next->second;
  if (pages_.size() >= max_pages_) {
    if (++misses_ < page_objects_) return nullptr;
    misses_ = 0;
    pages_.erase(next == pages_.end() ? pages_.begin() : next);
  }
  Page& page = pages_[number];
  page.entries.resize(page_objects_);
  page.replicas.resize(page_objects_ * object.redundancy.size());
  return &page;
}

std::uint16_t IdleObjects::index_of(NodeId node) {
  const auto index = static_cast<std::uint16_t>(std::ranges::find(nodes_, node) - nodes_.begin());
  if (index == nodes_.size()) nodes_.push_back(node);
  return index;
}

void IdleObjects::put(const Object& object) {
  Page* page = object.ready && object.oid.is_data() && !object.note ? page_for(object) : nullptr;
  if (!page) return;
  SD_ASSERT(object.acting.size() <= object.redundancy.size(), "an object has no more replicas than its redundancy");
  const std::size_t slot = object.oid.index() % page_objects_;
  page->entries[slot] = {
      .version = object.version,
      .round = object.round,
      .replicas = static_cast<std::uint8_t>(object.acting.size()),
      .blank = object.blank == object.version,
      .round_used = object.round_used,
      .fences = object.fences,
      .has_surplus = object.has_surplus,
      .held_dropped = object.held_dropped || !object.held.known.empty() || !object.held.forgotten.empty(),
      .records_dropped = object.records_dropped,
  };
  std::size_t at = slot * object.redundancy.size();
  for (const NodeId node : object.acting) page->replicas[at++] = {index_of(node), object.strip_of(node)};
}

std::unique_ptr<Object> IdleObjects::take(Oid oid, Redundancy redundancy) {
  const auto page = oid.is_data() ? pages_.find(oid.index() / page_objects_) : pages_.end();
  if (page == pages_.end()) return nullptr;
  const std::size_t slot = oid.index() % page_objects_;
  const Entry entry = std::exchange(page->second.entries[slot], {});
  if (entry.replicas == 0) return nullptr;
  auto object = std::make_unique<Object>();
  object->oid = oid;
  object->ready = true;
  object->redundancy = redundancy;
  object->version = entry.version;
  if (entry.blank) object->blank = entry.version;
  if (redundancy.coded()) object->settled = entry.version;
  object->round = entry.round;
  object->round_used = entry.round_used;
  object->fences = entry.fences;
  object->has_surplus = entry.has_surplus;
  object->held_dropped = entry.held_dropped;
  object->records_dropped = entry.records_dropped;
  for (std::size_t i = 0; i < entry.replicas; ++i) {
    const Replica& replica = page->second.replicas[slot * redundancy.size() + i];
    object->acting.push_back(nodes_[replica.node]);
    if (redundancy.coded()) object->strips.push_back(replica.strip);
  }
  return object;
}

void IdleObjects::forget_nodes(const std::function<bool(NodeId)>& which) {
  std::ranges::replace_if(nodes_, [&](NodeId node) { return node != 0 && which(node); }, NodeId{0});
  if (nodes_.size() > 4 * limits::max_members) clear();
}

void IdleObjects::clear() { *this = IdleObjects(max_pages_, page_objects_); }

}  // namespace sd::replication
