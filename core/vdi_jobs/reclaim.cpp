#include "core/vdi_jobs/reclaim.hpp"

#include <algorithm>
#include <set>

#include "core/base/limits.hpp"
#include "core/base/random.hpp"
#include "core/base/sim_bug.hpp"
#include "core/volume/object_map.hpp"

namespace sd {

namespace {
constexpr std::uint64_t objects_at_once = 1024;
constexpr std::size_t fills_at_once = 1;
constexpr Time first_pause = seconds(1), longest_pause = seconds(300), longest_deferral = seconds(20);
constexpr Time pause_per_hidden_entry = seconds(1);  // bounds the fruitless passes of the whole cluster
constexpr Time rest_per_work = 10;         // a pause is at least this many times as long as the pass before it
constexpr Time longest_work = seconds(1);  // a reply that takes longer has waited, typically for absent nodes
constexpr Time repeat_reclaim_after = seconds(1);

// A copy from the parent can end after its entry was sealed. A child that has read the index before then still names
// the ancestor's object, and will name this entry's when it reads the index again.
std::set<Vid> with_ancestors(const cluster::State& state, Vid vid) {
  std::set<Vid> chain;
  for (const cluster::Vdi* each = state.find(vid); each; each = state.find(each->parent)) chain.insert(each->vid);
  return chain;
}

}  // namespace

Reclaim::Reclaim(Time now, const cluster::Vdi& hidden, const cluster::State& state, BufferPool* pool,
                 const cluster::Placement* placement)
    : state_(state),
      vid_(hidden.vid),
      created_index_(hidden.created_index),
      next_(now + first_pause),
      pause_(first_pause) {
  memory_.pool = pool;
  memory_.placement = placement;
  memory_.last_number = static_cast<std::uint64_t>(now);  // replies to an earlier Reclaim of the entry may still arrive
}

const cluster::Vdi* Reclaim::entry() const {
  const cluster::Vdi* vdi = state_.find(vid_);
  return vdi && vdi->created_index == created_index_ && vdi->hidden && !vdi->deleting ? vdi : nullptr;
}

void Reclaim::ask(const cluster::Vdi& whom, IoRequest::Kind kind, std::uint64_t first, std::uint64_t count,
                  Effects& out) {
  IoRequest request;
  request.kind = kind;
  request.vid = whom.vid;
  request.created_index = whom.known_as;
  request.offset = first * limits::object_size;
  request.length = count;
  const bool sees = !whom.hidden || state_.unsealed().contains(whom.vid);
  waiting_.push_back({++memory_.last_number, whom.vid, sees, whom.known_as});
  out.requests.emplace_back(memory_.last_number, std::move(request));
}

// What is filled is dropped in the next pass. Filling several heirs, or with an ancestor's data, would need more space
// than the drop frees.
void Reclaim::fill_some(Effects& out) {
  while (!to_fill_.empty() && waiting_.size() < fills_at_once) {
    const auto [heir, index] = to_fill_.back();
    to_fill_.pop_back();
    const cluster::Vdi* vdi = state_.find(heir);
    if (!vdi || viewers_[index] > 1) continue;
    const std::uint64_t offset = std::uint64_t{index} * limits::object_size;
    ask(*vdi, IoRequest::Kind::fill, index, std::min<std::uint64_t>(limits::object_size, vdi->size - offset), out);
  }
}

void Reclaim::list(Time now, Effects& out) {
  const cluster::Vdi& vdi = *entry();
  own_.clear();
  to_fill_.clear();
  viewers_.clear();
  failed_ = false;
  if (at_ < vdi.objects()) {
    stage_ = Stage::listing;
    count_ = std::min(objects_at_once, vdi.objects() - at_);
    ask(vdi, IoRequest::Kind::owners, at_, count_, out);
    return;
  }
  end_pass(now);
}

void Reclaim::end_block_pass(Time now) {
  if (!pass_ || !pass_->done()) return;
  shared_ = !pass_->left_nothing();
  dropped_ = pass_->freed();
  deferred_ = pass_->deferred();
  pass_.reset();
  end_pass(now);
}

void Reclaim::end_pass(Time now) {
  ++passes_;
  if (!shared_) {
    stage_ = Stage::releasing;
    next_ = now;
    return;
  }
  rest(now);
}

// Where something could be given back, more may follow soon.
void Reclaim::rest(Time now) {
  stage_ = Stage::resting;
  const Time longest =
      std::max(deferred_ ? longest_deferral : longest_pause, state_.hidden().size() * pause_per_hidden_entry);
  pause_ = dropped_ ? first_pause : std::min(pause_ * 2, longest);
  next_ = now + std::max(pause_, (now - began_) * rest_per_work);
}

// Since the last call. An heir that is gone or deleted may have been the last to see something. A deleted
// ancestor may move rows past this entry, which leaves its blocks in those rows unused.
bool Reclaim::family_changed() {
  if (std::exchange(family_at_, state_.applied) == state_.applied) return false;
  std::uint64_t hash = entry()->parent;
  for (const auto* above = state_.find(entry()->parent); above && above->hidden; above = state_.find(above->parent))
    hash = Random(hash ^ above->created_index).next();
  for (const Vid heir : state_.heirs(vid_)) {
    const cluster::Vdi& vdi = *state_.find(heir);
    hash = Random(hash ^ vdi.created_index).next() + vdi.inherited + (vdi.hidden ? 1 : 0) + (vdi.sealed ? 2 : 0);
  }
  return std::exchange(family_, hash) != hash;
}

void Reclaim::tick(Time now, Effects& out) {
  if (!entry() || SD_BUG(keep_hidden)) return;
  if (pass_) {
    const std::size_t sent = out.requests.size();
    pass_->tick(out.requests);
    if (out.requests.size() > sent) began_ += now - std::exchange(replied_at_, now);
    return end_block_pass(now);
  }
  if (stage_ == Stage::resting && family_changed()) {
    next_ = std::min(next_, now + first_pause);
    pause_ = first_pause;
    passes_ = 0;
  }
  if (now < next_) return;
  if (stage_ == Stage::resting) {
    began_ = replied_at_ = now;
    as_of_ = state_.applied;
    at_ = 0;
    shared_ = dropped_ = false;
    if (state_.level >= layers_level) {
      stage_ = Stage::by_blocks;
      pass_.emplace(state_, *entry(), memory_).begin(out.requests);
      end_block_pass(now);
    } else {
      list(now, out);
    }
  }
  // Lost data may have come back to an entry that the pass found empty.
  if (stage_ == Stage::releasing && entry()->revised_at > as_of_ && !SD_BUG(release_refilled)) return rest(now);
  if (stage_ == Stage::releasing) {
    out.release = true;
    next_ = now + repeat_reclaim_after;
  }
}

void Reclaim::on_answer(Time now, std::uint64_t number, Status status, const Payload& payload, Effects& out) {
  if (pass_) {
    if (!entry()) return;
    const Time waited = now - std::exchange(replied_at_, now);
    began_ += waited - std::min(waited, longest_work);
    pass_->on_reply(number, status, payload, out.requests);
    end_block_pass(now);
    return;
  }
  const auto asked = std::ranges::find(waiting_, number, &Question::number);
  if (asked == waiting_.end()) return;
  const auto [_, whom, sees, known_as] = *asked;
  waiting_.erase(asked);
  if (!entry()) return;
  if (state_.level >= layers_level) {  // raised during this pass
    waiting_.clear();
    dropped_ = true;
    rest(now);
    return;
  }
  const cluster::Vdi* heir = state_.find(whom);
  const bool changed = !heir || heir->deleting || heir->known_as != known_as;
  dropped_ = dropped_ || changed;  // the next pass comes soon
  failed_ = failed_ || changed || (status != Status::ok && stage_ != Stage::filling);
  dropped_ = dropped_ || (stage_ == Stage::filling && status == Status::ok);
  if (stage_ == Stage::filling && !failed_) fill_some(out);
  if (status == Status::ok && (stage_ == Stage::listing || stage_ == Stage::asking)) {
    const std::vector<ObjectMap::Object> objects = ObjectMap::decode_answer(payload, count_);
    if (stage_ == Stage::listing) {
      for (std::uint64_t i = 0; i < count_; ++i) {
        if (objects[i].owner != vid_) continue;
        own_.push_back(static_cast<std::uint32_t>(at_ + i));
        viewers_[own_.back()] = objects[i].base != 0 ? 1 : 0;
      }
    } else if (!SD_BUG(release_shared)) {
      // Whom nobody knows sees nothing himself, if the writes that he was frozen with are over. But others may see an
      // object of his that lacks something.
      const std::set<Vid> chain = with_ancestors(state_, vid_);
      for (auto& [index, viewers] : viewers_) {
        const ObjectMap::Object& object = objects[index - at_];
        if (object.base == vid_ && object.owner == whom) to_fill_.emplace_back(whom, index);
        if ((!chain.contains(object.owner) || !sees) && !chain.contains(object.base)) continue;
        ++viewers;
        shared_ = true;
        if (const auto own = std::ranges::lower_bound(own_, index); own != own_.end() && *own == index) own_.erase(own);
      }
    }
  }
  if (!waiting_.empty()) return;
  // A flush passes over members that have gone, and what only they held of an heir's index may be lost.
  const auto is_clean = [&](Vid vid) { return cluster::is_clean(state_, *state_.find(vid)); };
  if (stage_ == Stage::flushing && (!entry() || !is_clean(vid_) || !std::ranges::all_of(state_.heirs(vid_), is_clean) ||
                                    state_.generation(vid_) != generation_))
    failed_ = dropped_ = true;
  if (failed_) {
    shared_ = true;  // perhaps
    at_ += count_;
    list(now, out);
    return;
  }
  enter(now, static_cast<Stage>(static_cast<int>(stage_) + 1), out);
}

// The next step for these objects; if nothing is to be done for it, the one after it.
void Reclaim::enter(Time now, Stage stage, Effects& out) {
  stage_ = stage;
  if (stage_ == Stage::asking) generation_ = state_.generation(vid_);
  if (stage_ == Stage::filling) {
    fill_some(out);
    if (!waiting_.empty()) return;
    stage_ = Stage::flushing;
  }
  if (own_.empty() || stage_ == Stage::releasing) {
    at_ += count_;
    list(now, out);
    return;
  }
  if (stage_ == Stage::dropping) {
    dropped_ = true;
    for (const std::uint32_t index : own_) ask(*entry(), IoRequest::Kind::drop, index, 1, out);
    return;
  }
  for (const Vid heir : state_.heirs(vid_)) {
    const cluster::Vdi& vdi = *state_.find(heir);
    if (stage_ == Stage::flushing)
      ask(vdi, IoRequest::Kind::flush, 0, 0, out);
    else if (vdi.objects() > at_)
      ask(vdi, IoRequest::Kind::owners, at_, std::min(count_, vdi.objects() - at_), out);
  }
  if (waiting_.empty()) enter(now, static_cast<Stage>(static_cast<int>(stage_) + 1), out);
}

}  // namespace sd
