#include "core/vdi_jobs/block_pass.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/replication/room.hpp"
#include "core/vdi_jobs/coded_rows.hpp"

namespace sd {

namespace {
constexpr std::uint64_t listed_at_once = 1024;
constexpr std::uint32_t window_objects = 64;
constexpr std::size_t pass_requests_at_once = 32;
constexpr std::size_t blocks_moved_at_once = limits::blocks_per_object;  // the extra space that a merge needs
constexpr std::uint64_t merge_ratio = 2;
constexpr std::size_t max_objects_with_zeros = 16384;  // 5 MB; the zeros of others are tried again in each pass
constexpr std::uint32_t max_stalls = 20;  // steps to wait for the stores to return the space that was freed

// The blocks of the object that the entry inherits from its parent, wholly or in part.
Blocks inherited_blocks(const cluster::Vdi& vdi, std::uint64_t index) {
  const std::uint64_t bytes = vdi.inherited - std::min(vdi.inherited, index * limits::object_size);
  const std::uint64_t blocks = (bytes + limits::block_size - 1) / limits::block_size;
  return blocks_between(0, static_cast<std::uint32_t>(std::min<std::uint64_t>(blocks, limits::blocks_per_object)));
}

ec::Geometry geometry_of(const cluster::Vdi& vdi) { return ec::Geometry(vdi.redundancy(Oid::data(vdi.vid, 0))); }

// Writes that were in flight when the entry was frozen may still copy from its ancestors.
bool has_readers(const cluster::Vdi& vdi) { return !vdi.hidden || !vdi.sealed; }
}  // namespace

// --- Requests

const cluster::Vdi* BlockPass::find(const cluster::DiskId& id) const {
  const cluster::Vdi* vdi = state_.find(id.vid);
  return vdi && vdi->created_index == id.created_index && !vdi->deleting ? vdi : nullptr;
}

IoRequest& BlockPass::send(const cluster::Vdi& to, IoRequest::Kind kind, std::uint64_t first, std::uint64_t count) {
  IoRequest& request = unsent_.emplace_back(Sent{to.disk(), {}}).request;
  request.kind = kind;
  request.vid = to.vid;
  request.created_index = to.known_as;
  request.offset = first * limits::object_size;
  request.length = count;
  request.of_heir = true;
  return request;
}

void BlockPass::begin(Requests& out) {
  if (std::exchange(memory_.generation, state_.generation(vid_)) != state_.generation(vid_)) memory_.zeros.clear();
  begin_round(Round::trim);
  pump(out);
}

void BlockPass::on_reply(std::uint64_t number, Status status, const Payload& payload, Requests& out) {
  const auto sent = in_flight_.extract(number);
  if (sent.empty()) return;
  take(sent.mapped(), status, payload);
  pump(out);
}

void BlockPass::pump(Requests& out) {
  while (!done() && unsent_.empty() && in_flight_.empty()) advance();
  if (step_ != Step::adopt) tick(out);
}

void BlockPass::tick(Requests& out) {
  if (step_ == Step::adopt && defer_risky_moves() && unsent_.empty() && in_flight_.empty()) return pump(out);
  for (; !unsent_.empty() && in_flight_.size() < pass_requests_at_once; unsent_.pop_front()) {
    out.emplace_back(++memory_.last_number, unsent_.front().request);
    in_flight_.emplace(memory_.last_number, std::move(unsent_.front()));
  }
}

// A move waits for its turn, and nodes can come and go meanwhile.
bool BlockPass::defer_risky_moves() {
  const std::size_t count = std::erase_if(unsent_, [&](const Sent& move) {
    const auto index = static_cast<std::uint32_t>(move.request.offset / limits::object_size);
    return find(move.entry) && !keeps_redundancy(index);
  });
  deferred_ = deferred_ || count > 0;
  return count > 0;
}

void BlockPass::take(const Sent& sent, Status status, const Payload& payload) {
  // After a snapshot the VDI's next entry replies, and an entry that is gone may have left children.
  const cluster::Vdi* from = find(sent.entry);
  if (!from || from->known_as != sent.request.created_index) status = Status::stale;
  const bool has_layers = status == Status::ok && sent.request.kind == IoRequest::Kind::layers;
  const std::vector<Layer> layers = has_layers ? Layer::decode(payload) : std::vector<Layer>{};
  if (has_layers && layers.size() != sent.request.length) status = Status::invalid;
  const auto index = static_cast<std::uint32_t>(sent.request.offset / limits::object_size);
  if (step_ == Step::adopt) window_[index - first_].adopted = status;
  if (status != Status::ok) {
    if (status_ == Status::ok) status_ = status;
    if (step_ == Step::free) memory_.zeros.erase(index);
    return;
  }
  switch (step_) {
    case Step::list:
    case Step::list_parent: on_listed(sent.request, payload); return;
    case Step::look:
      for (std::uint32_t i = 0; i < layers.size(); ++i) on_looked(first_ + i, layers[i]);
      return;
    case Step::confirm_bases:
      for (std::size_t i = 0; i < layers.size(); ++i) window_[i].has_base = window_[i].has_base || layers[i].own;
      return;
    case Step::survey: on_visited(*from, layers); return;
    case Step::measure:
      for (const Layer& layer : layers) below_ += layer.own ? std::max<std::size_t>(layer.held.count(), 1) : 0;
      return;
    case Step::free: freed_ = true; return;
    case Step::adopt:
    case Step::done: return;
  }
}

// All requests of the step have ended.
void BlockPass::advance() {
  const Status status = std::exchange(status_, Status::ok);
  if (status != Status::ok && round_ == Round::measure) {
    step_ = Step::done;
    return;
  }
  const cluster::Vdi* parent = state_.find(entry().parent);
  switch (step_) {
    case Step::list:
      if (status == Status::ok && round_ != Round::measure && parent && !listed_.empty()) {
        step_ = Step::list_parent;
        const std::uint64_t first = listed_.begin()->first, end = std::min(next_batch_, parent->objects());
        if (first < end) send(*parent, IoRequest::Kind::owners, first, end - first);
        return;
      }
      [[fallthrough]];
    case Step::list_parent:
      if (status != Status::ok) {
        failed_ = true;
        listed_.clear();
      }
      return next_window();
    case Step::look: return status == Status::ok ? begin_survey(false) : give_up_window(status);
    case Step::confirm_bases:
      bases_confirmed_ = status == Status::ok;
      return bases_confirmed_ || status == Status::stale ? begin_survey(true) : give_up_window(status);
    case Step::survey:
      if (status == Status::stale) return begin_survey(durable_);
      return status == Status::ok ? visit_next() : give_up_window(status);
    case Step::adopt:
      // Typically for lack of space: the rest stays shared.
      if (status != Status::ok && round_ == Round::merge) path_.clear();
      return begin_survey(true);
    case Step::free:
      failed_ = failed_ || status != Status::ok;
      if (status != Status::ok && round_ == Round::merge) path_.clear();
      return end_window();
    case Step::measure: return next_window();
    case Step::done: return;
  }
}

// --- Rounds, batches and windows

void BlockPass::begin_round(Round round) {
  round_ = round;
  next_batch_ = singly_until_ = 0;
  listed_.clear();
  if (round != Round::measure) kept_ = 0;
  list();
}

void BlockPass::end_round() {
  step_ = Step::done;
  if (round_ == Round::measure || round_ == Round::merge || kept_ == 0 || !memory_.pool) return;
  path_ = only_path();
  if (path_.empty()) return;
  if (round_ == Round::trim && has_split_rows_ && !SD_BUG(keep_split_rows)) return begin_round(Round::rows);
  if (!failed_) begin_round(Round::measure);
}

std::vector<cluster::DiskId> BlockPass::only_path() const {
  std::vector<cluster::DiskId> path;
  const cluster::Vdi* last = &entry();
  while (!has_readers(*last)) {
    const std::vector<Vid> children = state_.children(last->vid);
    if (children.empty() || (children.size() > 1 && !SD_BUG(fill_every_child))) return {};
    last = state_.find(children[SD_BUG(fill_every_child) ? memory_.last_number % children.size() : 0]);
    path.push_back(last->disk());
  }
  const bool same_cost = last->copies == entry().copies && last->policy == entry().policy;
  if (last->hidden || last->owner == 0 || last->successor != 0 || !same_cost) path.clear();
  return path;
}

void BlockPass::list() {
  const cluster::Vdi* listed = round_ == Round::measure ? find(path_.back()) : &entry();
  if (!listed || next_batch_ >= listed->objects()) return end_round();
  step_ = Step::list;
  const std::uint64_t count = std::min(listed_at_once, listed->objects() - next_batch_);
  // Most index objects of a huge VDI do not exist, and `fua` lets the reply say so (Volume::answer_map). Skipping them
  // can only make a measurement too small.
  const bool may_skip = next_batch_ >= limits::index_entries_per_object && listed->successor == 0;
  send(*listed, IoRequest::Kind::owners, next_batch_, count).fua = may_skip;
  next_batch_ += count;
}

void BlockPass::on_listed(const IoRequest& request, const Payload& payload) {
  auto index = static_cast<std::uint32_t>(request.offset / limits::object_size);
  if (request.fua && total_size(payload) == 0) {
    next_batch_ = (index / limits::index_entries_per_object + 1ull) * limits::index_entries_per_object;
    return;
  }
  for (const ObjectMap::Object& object : ObjectMap::decode_answer(payload, request.length)) {
    // Of the object, or of its tombstone.
    const Vid holder = object.owner != 0 || SD_BUG(release_trimmed) ? object.owner : object.base;
    if (step_ == Step::list_parent) {
      if (const auto at = listed_.find(index); at != listed_.end()) at->second = holder != 0;
    } else if (round_ == Round::measure ? std::ranges::count(path_, object.owner, &cluster::DiskId::vid) > 0
                                        : holder == vid_) {
      listed_.emplace(index, false);
    }
    ++index;
  }
}

void BlockPass::next_window() {
  if (round_ == Round::measure && below_ * merge_ratio >= kept_) return begin_round(Round::merge);
  if (listed_.empty()) return list();
  first_ = listed_.begin()->first;
  const std::uint32_t most = first_ < singly_until_ ? 1 : window_objects;
  window_.clear();
  bases_confirmed_ = false;
  for (auto at = listed_.begin(); at != listed_.end() && at->first - first_ < most; at = listed_.erase(at)) {
    window_.resize(at->first - first_ + 1);
    window_.back().listed = true;
    window_.back().has_base = at->second;
  }
  step_ = round_ == Round::measure ? Step::measure : Step::look;
  if (step_ == Step::look) {
    send(entry(), IoRequest::Kind::layers, first_, window_.size());
    return;
  }
  for (const cluster::DiskId& id : path_)
    if (const cluster::Vdi* each = find(id); each && first_ < each->objects())
      send(*each, IoRequest::Kind::layers, first_, window_.size());
}

void BlockPass::give_up_window(Status status) {
  if ((status == Status::io_error || status == Status::away) && window_.size() > 1) {
    singly_until_ = std::uint64_t{first_} + window_.size();
    for (std::uint32_t i = 0; i < window_.size(); ++i)
      if (window_[i].listed) listed_.emplace(first_ + i, window_[i].has_base);
  } else {
    failed_ = true;
    if (round_ == Round::merge) path_.clear();
  }
  next_window();
}

void BlockPass::end_window() {
  if (round_ == Round::rows) {
    review_moves();
    path_ = only_path();
  }
  if (round_ != Round::trim && offer()) return;
  for (std::uint32_t i = 0; i < window_.size(); ++i) {
    const Object& object = window_[i];
    if (!object.layer.own) continue;
    kept_ += std::max<std::size_t>((object.layer.held & object.seen).count(), 1);
    has_split_rows_ = has_split_rows_ || (coded_ && blocks_in_split_rows(first_ + i, object).any());
  }
  next_window();
}

void BlockPass::on_looked(std::uint32_t index, const Layer& layer) {
  Layer& known = window_[index - first_].layer;
  known = layer;
  const auto at = memory_.zeros.find(index);
  if (at == memory_.zeros.end()) return;
  Memory::Zeros& zeros = at->second;
  zeros.freed &= layer.held;
  known.held &= ~zeros.freed;
  zeros.unmoved &= known.held;
  if (zeros.freed.none() && zeros.unmoved.none()) memory_.zeros.erase(at);
}

// Null if no more objects can be remembered.
BlockPass::Memory::Zeros* BlockPass::zeros_of(std::uint32_t index) {
  const bool fits = memory_.zeros.size() < max_objects_with_zeros || memory_.zeros.contains(index);
  return coded_ && fits ? &memory_.zeros[index] : nullptr;
}

// --- Which blocks are seen

// False if nothing has to be asked.
bool BlockPass::confirm_bases() {
  const auto relies_on_it = [](const Object& object) { return object.layer.own && !object.has_base; };
  if (bases_confirmed_ || std::ranges::none_of(window_, relies_on_it)) return false;
  step_ = Step::confirm_bases;
  for (const cluster::Vdi* above = state_.find(entry().parent); above; above = state_.find(above->parent))
    if (above->hidden && above->owner != 0 && first_ < above->objects())
      send(*above, IoRequest::Kind::layers, first_, window_.size()).fua = true;
  return !unsent_.empty();
}

void BlockPass::begin_survey(bool durable) {
  if (durable && confirm_bases()) return;
  step_ = Step::survey;
  durable_ = durable;
  visits_.clear();
  std::vector<Blocks> open;
  for (Object& object : window_) {
    object.seen = object.below = object.between = {};
    open.push_back(object.layer.own ? object.matters() : Blocks{});
  }
  if (!SD_BUG(release_shared)) visit_children(vid_, std::move(open));
}

// Depth first, and only while some block may still be unseen: the first clones of a template usually see all of it.
void BlockPass::visit_next() {
  while (!visits_.empty()) {
    Visit& visit = visits_.back();
    if (visit.children.empty()) {
      visits_.pop_back();
      continue;
    }
    const cluster::Vdi* heir = find(visit.children.back());
    if (!heir) return begin_survey(durable_);
    bool matters = false;
    for (std::size_t i = 0; i < window_.size() && !matters; ++i)
      matters = (visit.open[i] & ~window_[i].seen & inherited_blocks(*heir, first_ + i)).any();
    visited_sees_ = has_readers(*heir);
    if (!matters) {
      visit.children.pop_back();
    } else if (heir->owner == 0) {  // never written
      on_visited(*heir, std::vector<Layer>(window_.size()));
    } else {
      send(*heir, IoRequest::Kind::layers, first_, window_.size()).fua = durable_ && !SD_BUG(punch_unflushed);
      return;
    }
  }
  end_survey();
}

void BlockPass::visit_children(Vid parent, std::vector<Blocks>&& open) {
  Visit& visit = visits_.emplace_back();
  visit.open = std::move(open);
  for (const Vid child : state_.children(parent)) visit.children.push_back(state_.find(child)->disk());
}

void BlockPass::on_visited(const cluster::Vdi& heir, const std::vector<Layer>& layers) {
  std::vector<Blocks> open = visits_.back().open;
  visits_.back().children.pop_back();
  for (std::size_t i = 0; i < window_.size(); ++i) {
    const Blocks covered = SD_BUG(punch_seen) ? blocks_of(pieces_of(layers[i].covered())) : layers[i].covered();
    open[i] &= ~covered & inherited_blocks(heir, first_ + i);
    Object& object = window_[i];
    if (visited_sees_) object.seen |= open[i];
    object.below |= layers[i].held;
    object.between = visited_sees_ ? object.between & ~covered : object.between | layers[i].held;
  }
  if (!visited_sees_) visit_children(heir.vid, std::move(open));
}

// --- Freeing and moving

void BlockPass::end_survey() {
  step_ = Step::free;
  for (std::uint32_t i = 0; i < window_.size(); ++i) {
    Object& object = window_[i];
    if (!object.layer.own || (object.seen.any() && (object.layer.held & ~object.seen).none())) continue;
    if (!durable_) return begin_survey(true);
    if (object.seen.any()) {
      punch(first_ + i, object);
    } else {
      send(entry(), IoRequest::Kind::drop, first_ + i, 1);
      memory_.zeros.erase(first_ + i);
      object.layer = {};
    }
  }
}

void BlockPass::punch(std::uint32_t index, Object& object) {
  const Blocks garbage = object.layer.held & ~object.seen;
  object.layer.held &= object.seen;
  const std::uint32_t stripe = coded_ ? geometry_of(entry()).stripe() / limits::block_size : 1;
  for (const auto [first, end] : ranges_to_free(stripe, garbage, object.layer.held))
    send(entry(), IoRequest::Kind::punch, index, std::uint64_t{end - first} * limits::block_size).offset +=
        std::uint64_t{first} * limits::block_size;
  if (Memory::Zeros* zeros = zeros_of(index)) zeros->freed |= garbage;
}

// The blocks that the reader needs to complete these rows: the entry's, and those of hidden entries in between.
Blocks BlockPass::blocks_in_split_rows(std::uint32_t index, const Object& object) const {
  Blocks ours = object.layer.held & object.seen & object.to_move;
  if (const auto at = memory_.zeros.find(index); at != memory_.zeros.end()) ours &= ~at->second.unmoved;
  return split_rows(geometry_of(entry()), ours, object.below) & (ours | object.between);
}

// What the only reader is to copy of the object in this round.
Layer BlockPass::selection(std::uint32_t index, const Object& object) const {
  Layer wanted;
  wanted.own = true;
  if (round_ == Round::merge) {
    wanted.held = object.layer.held & object.seen;
    if (object.has_base || coded_) wanted.present = object.layer.present & pieces_of(object.seen);
    return wanted;
  }
  const cluster::Vdi& heir = *find(path_.back());
  if (state_.level >= coded_blocks_level && !heir.whole_pieces) wanted.held = blocks_in_split_rows(index, object);
  // The reserve of another pool would not get the space back.
  if (heir.pool == entry().pool && state_.level >= reserve_moves_level) wanted.next = vid_;
  return wanted;
}

// The objects of different entries are on different nodes, so an absent node may concern only the reader's.
bool BlockPass::keeps_redundancy(std::uint32_t index) const {
  const auto replicas = [&](Vid vid) {
    return std::ranges::count_if(memory_.placement->acting(*state_.find(vid), Oid::data(vid, index)), [&](NodeId id) {
      const auto* member = state_.member(id);
      return member && member->takes_writes();
    });
  };
  const auto at_reader = replicas(path_.back().vid);
  const auto has_no_more = [&](const cluster::DiskId& id) { return !find(id) || replicas(id.vid) <= at_reader; };
  return (replicas(vid_) <= at_reader && std::ranges::all_of(path_, has_no_more)) || SD_BUG(move_to_fewer_replicas);
}

// Asks the only descendant to copy the next few objects. False if none is left.
bool BlockPass::offer() {
  const cluster::Vdi* heir = path_.empty() ? nullptr : find(path_.back());
  if (!heir || only_path().empty()) return false;
  std::size_t blocks = 0;
  for (std::uint32_t i = 0; i < window_.size(); ++i) {
    Object& object = window_[i];
    if (!object.layer.own || object.offered) continue;
    const Layer wanted = selection(first_ + i, object);
    if (blocks + wanted.held.count() > blocks_moved_at_once) break;
    object.offered = true;
    if (round_ == Round::rows && wanted.held.none()) continue;
    if (!keeps_redundancy(first_ + i)) {
      deferred_ = true;
      continue;
    }
    blocks += wanted.held.count();
    if (round_ == Round::rows) object.to_move = wanted.held & object.layer.held & object.seen;
    send(*heir, IoRequest::Kind::adopt, first_ + i, 1).payload = wanted.encode(*memory_.pool);
  }
  if (unsent_.empty()) return false;
  step_ = Step::adopt;
  return true;
}

// After the survey that follows a step of Round::rows. On full drives a copy can end early, and is offered again.
void BlockPass::review_moves() {
  bool stepped = false, moved = false;
  for (std::uint32_t i = 0; i < window_.size(); ++i) {
    Object& object = window_[i];
    const std::optional<Status> status = std::exchange(object.adopted, std::nullopt);
    if (!status) continue;
    const bool progress = (object.to_move & ~object.seen).any();
    stepped = true;
    moved = moved || progress;
    object.to_move &= object.seen;
    if (progress || (status == Status::no_space && stalls_ < max_stalls))
      object.offered = false;
    else if (status != Status::ok)
      deferred_ = true;
    else if (Memory::Zeros* zeros = zeros_of(first_ + i))
      zeros->unmoved |= object.to_move;
  }
  if (stepped) stalls_ = moved ? 0 : stalls_ + 1;
}

}  // namespace sd
