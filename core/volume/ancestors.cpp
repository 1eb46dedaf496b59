#include "core/volume/ancestors.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

namespace {
constexpr std::size_t max_named_pages = 8192;  // twice what the index keeps in memory
}  // namespace

void Ancestors::on_state() {
  const cluster::Vdi* vdi = context_.state.find(context_.vid);
  if (!vdi || (vdi->parent == parent_ && vdi->inherited == inherited_)) return;
  if (vdi->parent != 0) created_index_ = vdi->created_index;
  parent_ = vdi->parent;
  inherited_ = vdi->inherited;
  // Releasing an ancestor does not change the minimum.
  least_inherited_ = vdi->inherited;
  for (const cluster::Vdi* each = vdi; each && each->parent != 0; each = context_.state.find(each->parent))
    least_inherited_ = std::min(least_inherited_, each->inherited);
}

bool Ancestors::take_revision() {
  if (std::exchange(revisions_seen_, context_.state.revised_at) == context_.state.revised_at) return false;
  std::uint64_t latest = revision_;
  for (const cluster::Vdi* each = context_.state.find(parent_); each; each = context_.state.find(each->parent))
    latest = std::max(latest, each->revised_at);
  if (std::exchange(revision_, latest) == latest) return false;
  named_.clear();
  return true;
}

// An entry that has taken over the number is younger than this VDI.
const cluster::Vdi* Ancestors::find(Vid ancestor) const {
  const cluster::Vdi* vdi = context_.state.find(ancestor);
  return vdi && !vdi->deleting && vdi->created_index < created_index_ ? vdi : nullptr;
}

bool Ancestors::is_snapshot(Vid vid) const {
  const cluster::Vdi* vdi = find(vid);
  return vdi && vdi->is_snapshot();
}

Vid Ancestors::target(Vid source) const {
  if (source == 0 || parent_ == 0) return 0;
  const cluster::Vdi* vdi = find(source);
  if (!vdi) return parent_;
  if (!vdi->hidden || SD_BUG(read_moved_blocks)) return source;
  if (std::exchange(targets_at_, context_.state.applied) != context_.state.applied) targets_.clear();
  const auto [at, unknown] = targets_.try_emplace(source, parent_);
  if (unknown)
    for (const cluster::Vdi* each = find(parent_); each && each != vdi; each = find(each->parent))
      if (!each->hidden) at->second = each->vid;
  return at->second;
}

std::uint32_t Ancestors::shared(std::uint32_t index, Vid source) const {
  const Vid owner = target(source);
  if (owner == 0) return 0;
  const std::uint64_t begin = std::uint64_t{index} * limits::object_size, end = begin + limits::object_size;
  if (end <= least_inherited_) return limits::object_size;
  std::uint64_t until = end;
  for (const cluster::Vdi* each = context_.state.find(context_.vid); each && each->vid != owner;
       each = context_.state.find(each->parent))
    until = std::min(until, each->inherited);
  return static_cast<std::uint32_t>(std::max(until, begin) - begin);
}

void Ancestors::ask(Question question, const cluster::Vdi& whom, IoRequest&& request) {
  request.vid = whom.vid;
  request.created_index = whom.known_as;
  request.of_heir = whom.hidden;
  question.revision = revision_;
  question.asked_at = context_.state.applied;
  out_->push_back({context_.vid, questions_.insert(question), std::move(request)});
}

void Ancestors::read(Question question, Vid source, std::uint32_t index, std::uint32_t offset, std::uint32_t length) {
  IoRequest request;
  request.kind = IoRequest::Kind::read;
  request.offset = std::uint64_t{index} * limits::object_size + offset;
  request.length = length;
  ask(question, *context_.state.find(target(source)), std::move(request));
}

void Ancestors::ask_blocks(Question question, Vid source, std::uint32_t index) {
  IoRequest request;
  request.kind = IoRequest::Kind::blocks;
  request.offset = std::uint64_t{index} * limits::object_size;
  request.length = 1;
  ask(question, *context_.state.find(target(source)), std::move(request));
}

void Ancestors::ask_layer(Vid snapshot, std::uint32_t index) {
  IoRequest request;
  request.kind = IoRequest::Kind::layers;
  request.offset = std::uint64_t{index} * limits::object_size;
  request.length = 1;
  ask({Question::Why::layer, index}, *context_.state.find(snapshot), std::move(request));
}

void Ancestors::recall(std::uint64_t id, const replication::Op& op, std::uint64_t first_index) {
  const cluster::Vdi& parent = *context_.state.find(parent_);
  IoRequest request;
  request.kind = IoRequest::Kind::recall;
  request.offset = std::uint64_t{op.cause.entry} * limits::object_size + op.offset;
  request.length = op.length;
  request.origin = op.origin;
  request.first_index = first_index;
  request.watermark = op.exactly_once ? 1 : 0;
  ask({Question::Why::recall, id}, parent, std::move(request));
}

bool Ancestors::has_kept_record(const Question& recall, NodeId gateway) const {
  const cluster::Member* member = context_.state.member(gateway);
  return (member && member->up && member->changed_at <= recall.asked_at) || SD_BUG(retry_outlives_gateway);
}

bool Ancestors::ask_owners(std::uint32_t page) {
  const cluster::Vdi* vdi = context_.state.find(context_.vid);
  const std::uint64_t first = std::uint64_t{page} * ObjectMap::page_entries;
  const std::uint64_t end = (vdi->inherited + limits::object_size - 1) / limits::object_size;
  if (!any() || end <= first) return false;
  IoRequest request;
  request.kind = IoRequest::Kind::owners;
  request.offset = first * limits::object_size;
  request.length = std::min<std::uint64_t>(end - first, ObjectMap::page_entries);
  ask({Question::Why::page, page}, *context_.state.find(parent_), std::move(request));
  return true;
}

bool Ancestors::all_exist(const std::vector<Vid>& ancestors) const {
  return std::ranges::all_of(ancestors, [&](Vid vid) { return find(vid) != nullptr; });
}

// Below layers_level an entry is released only if no reader's index names it.
bool Ancestors::accept_owners(std::uint32_t page, std::vector<ObjectMap::Object>& objects) {
  if (context_.state.level < layers_level) return true;
  std::vector<Vid> named;
  for (ObjectMap::Object& object : objects) {
    // The tombstone has moved on from a released entry, whose number may now be that of this VDI. Asking again would
    // not help, because release 0.2.0 keeps giving that reply.
    if (object.owner == 0 && object.base != 0 && !find(object.base)) object.base = parent_;
    const Vid holder = object.owner != 0 ? object.owner : object.base;
    if (holder != 0 && !std::ranges::binary_search(named, holder))
      named.insert(std::ranges::upper_bound(named, holder), holder);
  }
  if (!all_exist(named)) return false;
  named_[page] = {std::move(named), context_.state.applied};
  return true;
}

bool Ancestors::is_outdated(std::uint32_t page) {
  if (created_index_ == 0 || context_.state.level < layers_level) return false;
  if (named_.size() > max_named_pages) named_.clear();
  const auto [at, unknown] = named_.try_emplace(page);
  Named& named = at->second;
  if (std::exchange(named.checked, context_.state.applied) == context_.state.applied) return false;
  if (!unknown && all_exist(named.ancestors)) return false;
  named.ancestors.clear();
  return true;
}

}  // namespace sd::volume_detail
