#include "core/background/collector.hpp"

#include <algorithm>
#include <utility>

#include "core/base/codec.hpp"
#include "core/base/index_entry.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"

namespace sd {

namespace {
constexpr std::size_t max_candidates = 16;
constexpr std::size_t looks_per_tick = 4096;
constexpr unsigned max_repairs = 3;
constexpr unsigned max_fruitless = 3;  // passes: what cannot be read here either is no reason to keep a copy for ever
constexpr Time repeat_after = seconds(1);
constexpr Time pass_every = seconds(3600);
constexpr Time pass_time_per_object = milliseconds(75);  // on large nodes the periodic passes are rarer
constexpr Time pass_again = seconds(5);
constexpr Time pass_during_recovery = seconds(1);
constexpr std::size_t pages_per_pass = 32;
}  // namespace

bool Collector::still_valid() const {
  return !state_.epochs.empty() && state_.epochs.back().log_index == epoch_index_ && placement_.is_current(state_);
}

std::uint64_t Collector::stamp() const {
  if (state_.epochs.empty()) return 0;
  return state_.epochs.size() == 1 ? 2 * state_.epochs.back().log_index : 2 * state_.applied + 1;
}

std::pair<std::uint64_t, std::uint64_t> Collector::layout_stamp() const {
  const cluster::Member* self = state_.member(self_);
  return {SD_BUG(collect_ignores_ring) ? 0 : placement_.ring_changes(), self ? self->changed_at : 0};
}

void Collector::watch_power() {
  if (std::exchange(watched_stamp_, state_.history_index) == state_.history_index) return;
  for (const cluster::Vdi* kind : state_.kinds())
    if (const auto& history = placement_.of(kind->pool).periods();
        history.size() > 1 && cluster::fewest_intact(state_, history, kind->redundancy(Oid::inode(0))) == 0)
      wants_all_pages_ = true;
}

bool Collector::is_due(Time now) const {
  const Time since = now - pass_done_at_;
  if (state_.epochs.size() > 1 && !SD_BUG(collect_early))
    return state_.level >= ranges_level && (done_stamp_ != stamp() || again_) && since >= pass_during_recovery;
  return done_stamp_ != stamp() || wants_all_pages_ || (again_ && since >= pass_again) ||
         now - all_pages_at_.value_or(now) >= std::max(pass_every, objects_seen_ * pass_time_per_object);
}

void Collector::begin(Time now) {
  running_ = true;
  if (!all_pages_at_) all_pages_at_ = now;
  const bool periodic = now - *all_pages_at_ >= std::max(pass_every, objects_seen_ * pass_time_per_object);
  wants_all_pages_ = wants_all_pages_ || periodic;
  // Passes follow each other closely during recovery.
  reads_all_pages_ = state_.level < ranges_level || periodic || (wants_all_pages_ && state_.epochs.size() == 1);
  if (reads_all_pages_) all_pages_at_ = now;
  if (state_.epochs.size() == 1) wants_all_pages_ = false;
  pages_left_ = pages_per_pass;
  pass_stamp_ = stamp();
  next_ = {};
  page_ = {};
  pass_layout_ = state_.epochs.size() == 1 ? std::optional(layout_stamp()) : std::nullopt;
  stats_.kept = 0;
  is_short_ = !reads_all_pages_ && !again_ && done_layout_ == layout_stamp();
  if (!is_short_) objects_seen_ = 0;
  again_ = false;
}

void Collector::tick(Time now, bool may, Requests& out) {
  if (state_.epochs.empty() || !placement_.is_current(state_)) return;
  watch_power();
  const bool new_epoch = epoch_index_ != state_.epochs.back().log_index;
  epoch_index_ = state_.epochs.back().log_index;
  if (new_epoch) fruitless_.clear();
  if (running_ && (!may || new_epoch)) {
    candidates_.clear();
    page_ = {};
    pass_stamp_ = 0;
    pass_layout_.reset();
    wants_all_pages_ = wants_all_pages_ || (reads_all_pages_ && state_.level >= ranges_level);
    running_ = state_.level >= ranges_level;  // a large node would never get to its last objects
  }
  if (!may || (!running_ && !is_due(now))) return;
  if (!running_) begin(now);
  if (std::erase_if(candidates_, [&](const auto& each) { return is_number_reused(each.second); }) > 0) again_ = true;
  for (auto& [id, candidate] : candidates_)
    if (now - candidate.asked_at >= repeat_after) ask(now, id, candidate, out);
  if (page_.id != 0 && !page_.loaded && now - page_.asked_at >= repeat_after) ask_page(now, out);
  advance(now, out);
}

void Collector::advance(Time now, Requests& out) {
  constexpr std::size_t at_once = 64;
  for (std::size_t looks = 0;; looks += at_once) {
    if (looks >= looks_per_tick || candidates_.size() >= max_candidates) return;
    if (is_short_ && pages_left_ == 0 && looks > 0) break;
    const std::vector<Oid> objects = store_.objects_from(next_, at_once);
    if (objects.empty()) break;
    for (const Oid oid : objects) {
      if (candidates_.size() >= max_candidates || !look_at(now, oid, out)) return;
      next_ = {oid.value + 1};
      objects_seen_ += !is_short_;
    }
  }
  if (!candidates_.empty()) return;
  running_ = false;
  if (!is_short_) done_layout_ = again_ || stats_.kept > 0 ? std::nullopt : pass_layout_;
  done_stamp_ = pass_stamp_;
  pass_done_at_ = now;
}

bool Collector::is_clean(const cluster::Vdi& vdi, Oid oid) const {
  return cluster::is_clean(state_, vdi.pool, ObjectRange::of(oid)) || SD_BUG(collect_early);
}

// This node may have returned with the only copy of lost blocks. The owner's audit sets such copies aside.
bool Collector::awaits_audit(const cluster::Vdi& vdi, Oid oid) const {
  const cluster::LossRecord* loss = cluster::loss_of(state_, vdi.vid);
  if (!loss || !(oid.is_data() ? loss->ranges.has_declared(oid.index()) : loss->ranges.has_declared())) return false;
  const cluster::Member* self = state_.member(self_);
  return cluster::is_audit_due(state_, vdi, *loss) || !self || !self->takes_writes();
}

bool Collector::may_read_index() {
  if (reads_all_pages_) return true;
  return pages_left_ > 0 && pages_left_-- > 0;
}

void Collector::read_page(Time now, Requests& out) {
  page_.id = ++last_number_;
  page_.loaded = false;
  page_.set.assign(page_entries, 0);
  page_.left =
      index_members(Oid::index_object(page_.vid, page_.number * page_entries / limits::index_entries_per_object));
  if (page_.left.empty())
    page_ = {};
  else
    ask_page(now, out);
}

Collector::Named Collector::is_named(Time now, const cluster::Vdi& vdi, Oid oid, Requests& out) {
  if (!is_clean(vdi, Oid::index_object(vdi.vid, oid.index() / limits::index_entries_per_object))) return Named::perhaps;
  const std::uint32_t number = oid.index() / page_entries;
  if (page_.id == 0 || page_.vid != vdi.vid || page_.number != number) {
    if (!may_read_index()) return Named::perhaps;
    page_ = {};
    page_.vid = vdi.vid;
    page_.number = number;
    page_.generation = state_.generation(vdi.vid);
    if (state_.level < ranges_level || vdi.owner == 0 || SD_BUG(collect_without_owner))
      page_.owner = Page::Owner::confirmed;
    read_page(now, out);
    if (page_.id == 0) return Named::perhaps;
  }
  if (!page_.loaded) return Named::not_known_yet;
  if (page_.set[oid.index() % page_entries] != 0) return Named::perhaps;
  if (page_.owner == Page::Owner::confirmed) return Named::no;
  page_.owner = Page::Owner::asked;
  page_.id = ++last_number_;
  page_.loaded = false;
  ask_page(now, out);
  return Named::not_known_yet;
}

void Collector::on_owner(Time now, NodeId from, const peer::ObjectReply& reply, Requests& out) {
  const cluster::Vdi* vdi = state_.find(page_.vid);
  if (!vdi || vdi->owner != from) return;
  page_.owner = Page::Owner::confirmed;
  page_.generation = std::min(page_.generation, reply.generation);
  if (reply.status == Status::ok) {
    read_page(now, out);
  } else {
    page_.loaded = again_ = true;
    std::ranges::fill(page_.set, std::uint8_t{1});
  }
  advance(now, out);
}

// False if that needs a page of the index that is on its way.
bool Collector::look_at(Time now, Oid oid, Requests& out) {
  if (SD_BUG(collect_nothing)) return true;
  const cluster::Vdi* vdi = state_.find(oid.vid());
  Candidate candidate;
  candidate.oid = oid;
  candidate.created_index = vdi ? vdi->created_index : 0;
  if (!vdi) {
    candidate.why = Why::leftover;
  } else {
    if (vdi->deleting) return true;  // being purged
    const bool index = oid == Oid::index_object(oid.vid(), oid.index());
    if ((!oid.is_data() && !index) || !is_clean(*vdi, oid)) return true;
    if (awaits_audit(*vdi, oid)) {
      again_ = true;
      return true;
    }
    const ActingSet acting = placement_.acting(*vdi, oid);
    if (oid.is_data()) {
      const Named named = is_named(now, *vdi, oid, out);
      if (named == Named::not_known_yet) return false;
      if (named == Named::no) candidate.why = Why::orphan;
      candidate.generation = page_.generation;
    }
    const bool belongs = std::ranges::find(acting, self_) != acting.end();
    if (index && belongs) {
      if (!may_read_index()) return true;
      candidate.why = Why::own_index;
    } else if (belongs && candidate.why != Why::orphan) {
      if (!vdi->redundancy(oid).coded() || store_.strips(oid).size() < 2 || SD_BUG(keep_replaced_strip)) return true;
      candidate.why = Why::replaced_strip;
    } else if (candidate.why != Why::orphan) {
      candidate.why = Why::elsewhere;
      candidate.left = acting;
      if (acting.size() < vdi->redundancy(oid).size() && !SD_BUG(collect_early)) {  // not redundant without this one
        ++stats_.kept;
        return true;
      }
    }
  }
  const std::uint64_t id = ++last_number_;
  ask(now, id, candidates_.emplace(id, std::move(candidate)).first->second, out);
  return true;
}

ActingSet Collector::index_members(Oid oid) const { return placement_.acting(*state_.find(oid.vid()), oid); }

peer::ObjectRequest Collector::page_request(peer::ObjectRequest::Op op) const {
  constexpr std::uint32_t pages_per_object = limits::index_entries_per_object / page_entries;
  peer::ObjectRequest request;
  request.asker = peer::Asker::collector;
  request.op = op;
  request.vid = page_.vid;
  request.generation = state_.generation(page_.vid);
  request.oid = Oid::index_object(page_.vid, page_.number / pages_per_object);
  request.offset = page_.number % pages_per_object * limits::block_size;
  request.length = limits::block_size;
  return request;
}

void Collector::ask_page(Time now, Requests& out) {
  page_.asked_at = now;
  peer::ObjectRequest request = page_request(peer::ObjectRequest::Op::read);
  request.id = page_.id;
  const cluster::Vdi* vdi = state_.find(page_.vid);
  if (!vdi || vdi->deleting) {
    page_ = {};
  } else if (page_.owner != Page::Owner::asked) {
    out.emplace_back(page_.left.back(), std::move(request));
  } else {  // told of a lost copy, this node takes the place of an owner that is down
    const bool up = state_.is_up(vdi->owner);
    request.op = up ? peer::ObjectRequest::Op::unnamed : peer::ObjectRequest::Op::lost;
    out.emplace_back(up ? vdi->owner : self_, std::move(request));
  }
}

void Collector::repair_page(Requests& out) {
  peer::ObjectRequest request = page_request(peer::ObjectRequest::Op::repair);
  for (const NodeId member : index_members(request.oid))
    if (member != page_.left.back()) request.helpers.push_back(member);
  out.emplace_back(page_.left.back(), std::move(request));
}

void Collector::ask(Time now, std::uint64_t id, Candidate& candidate, Requests& out) {
  candidate.asked_at = now;
  peer::ObjectRequest request;
  request.id = id;
  request.asker = peer::Asker::collector;
  request.vid = candidate.oid.vid();
  request.generation = state_.generation(request.vid);
  request.oid = candidate.oid;
  request.op = peer::ObjectRequest::Op::query;
  if (candidate.step == Candidate::Step::collect) {
    request.op = peer::ObjectRequest::Op::collect;
    request.version = candidate.info.version;
    request.strip = candidate.current_strip;
  } else if (candidate.step == Candidate::Step::flush) {
    request.op = peer::ObjectRequest::Op::flush;
    request.oid = Oid::inode(request.vid);
  } else if (candidate.step == Candidate::Step::repair) {
    request.op = peer::ObjectRequest::Op::repair;
    request.length = limits::object_size;
    request.helpers = {self_};
  }
  out.emplace_back(asked(candidate), std::move(request));
}

NodeId Collector::asked(const Candidate& candidate) const {
  return candidate.step == Candidate::Step::look || candidate.step == Candidate::Step::collect ? self_
                                                                                               : candidate.left.back();
}

void Collector::on_page(Time now, NodeId from, const peer::ObjectReply& reply, Requests& out) {
  if (page_.loaded || page_.left.empty() || page_.left.back() != from ||
      reply.generation != state_.generation(page_.vid))
    return;
  const cluster::Vdi* vdi = state_.find(page_.vid);
  // The index of a deleted disk that had the same number, from a member that was away then, names nothing.
  const bool former = reply.status == Status::ok && vdi && reply.newest().log_index() < vdi->created_index;
  if (reply.status == Status::ok && !former && total_size(reply.payload) == limits::block_size) {
    std::string bytes;
    for (const Slice& slice : reply.payload) bytes.append(slice.text());
    Reader entries(bytes);
    for (auto& entry : page_.set)
      entry = static_cast<std::uint8_t>(entry | IndexEntry::decode(entries, page_.vid).may_name_object());
  } else if (reply.status == Status::damaged && page_.damaged++ < max_repairs) {
    repair_page(out);
    return;  // asked again
  } else if (reply.status == Status::damaged) {
    std::ranges::fill(page_.set, std::uint8_t{1});  // what it named nobody knows
  } else if (!former && reply.status != Status::not_found) {
    return;
  }
  page_.left.pop_back();
  if (page_.left.empty())
    page_.loaded = true;
  else
    ask_page(now, out);
  advance(now, out);
}

void Collector::on_reply(Time now, NodeId from, peer::ObjectReply&& reply, Requests& out) {
  if (!running_ || !still_valid()) return;
  if (reply.id == page_.id && page_.owner == Page::Owner::asked) return on_owner(now, from, reply, out);
  if (reply.id == page_.id) return on_page(now, from, reply, out);
  const auto at = candidates_.find(reply.id);
  if (at == candidates_.end() || is_number_reused(at->second)) return;  // the next tick drops it
  Candidate candidate = std::move(at->second);
  const Oid oid = candidate.oid;
  const bool current = reply.generation == state_.generation(oid.vid());
  const bool answered = reply.status == Status::ok || candidate.step == Candidate::Step::collect ||
                        (candidate.step == Candidate::Step::look && reply.status == Status::busy) ||
                        (candidate.step == Candidate::Step::repair && reply.status == Status::damaged);
  if (!current || from != asked(candidate) || !answered) {
    at->second = std::move(candidate);
    return;
  }
  candidates_.erase(at);
  take_step(now, std::move(candidate), reply, out);
  advance(now, out);
}

// The reason to remove the object does not hold for one of the new VDI.
bool Collector::is_number_reused(const Candidate& candidate) const {
  const cluster::Vdi* vdi = state_.find(candidate.oid.vid());
  return vdi && vdi->created_index != candidate.created_index;
}

void Collector::take_step(Time now, Candidate candidate, const peer::ObjectReply& reply, Requests& out) {
  const Oid oid = candidate.oid;
  const auto proceed = [&](Candidate::Step step) {
    candidate.step = step;
    const std::uint64_t id = ++last_number_;
    ask(now, id, candidates_.emplace(id, std::move(candidate)).first->second, out);
  };
  switch (candidate.step) {
    case Candidate::Step::look:
      if (reply.status == Status::busy) again_ = true;
      if (reply.status == Status::busy || !reply.exists || candidate.why == Why::own_index) break;
      if (candidate.why == Why::replaced_strip && (reply.incomplete || reply.strip == 0)) break;
      if (candidate.why == Why::replaced_strip) candidate.current_strip = reply.strip;
      candidate.info.version = reply.incomplete && reply.newest().is_marker() ? Version{} : reply.newest();
      if (candidate.why == Why::leftover && cluster::is_of_lost_changes(state_, candidate.info.version)) {
        found_lost_changes_ = state_.lost_changes == cluster::LostChanges::none;
        again_ = true;
        break;
      }
      if (candidate.why == Why::orphan && candidate.info.version.log_index() >= candidate.generation &&
          !SD_BUG(collect_copies)) {
        again_ = true;
        break;
      }
      candidate.info.incomplete = reply.incomplete;
      if (candidate.why == Why::orphan && state_.level >= trim_level && state_.find(oid.vid())) {
        candidate.left = index_members(Oid::index_object(oid.vid(), oid.index() / limits::index_entries_per_object));
        proceed(Candidate::Step::flush);
        break;
      }
      proceed(candidate.why == Why::elsewhere && !SD_BUG(collect_early) ? Candidate::Step::verify
                                                                        : Candidate::Step::collect);
      break;
    case Candidate::Step::verify:
      if (!reply.exists || reply.incomplete ||
          (!candidate.info.incomplete && reply.newest() < candidate.info.version)) {
        ++stats_.kept;
        again_ = true;
        break;
      }
      if (const auto tried = fruitless_.find(oid);
          reply.lossy && (tried == fruitless_.end() || tried->second < max_fruitless) && !SD_BUG(collect_unread)) {
        proceed(Candidate::Step::repair);
        break;
      }
      candidate.left.pop_back();
      proceed(candidate.left.empty() ? Candidate::Step::collect : Candidate::Step::verify);
      break;
    case Candidate::Step::repair:
      SD_SOMETIMES(reply.status == Status::ok, repaired_by_leftover);
      if (reply.status != Status::ok) {
        ++fruitless_[oid];
        ++stats_.kept;
        again_ = true;
        break;
      }
      candidate.left.pop_back();
      proceed(candidate.left.empty() ? Candidate::Step::collect : Candidate::Step::verify);
      break;
    case Candidate::Step::flush:
      candidate.left.pop_back();
      proceed(candidate.left.empty() ? Candidate::Step::collect : Candidate::Step::flush);
      break;
    case Candidate::Step::collect:
      if (reply.status != Status::ok) {  // changed meanwhile
        again_ = true;
        break;
      }
      ++(candidate.why == Why::elsewhere  ? stats_.removed
         : candidate.why == Why::leftover ? stats_.leftovers
                                          : stats_.orphans);
      break;
  }
}

std::string_view Collector::check_state() const {
  if (candidates_.size() > max_candidates) return "only so many candidates are looked at";
  if (!running_ && !candidates_.empty()) return "outside of a pass nothing is a candidate";
  for (const auto& [id, candidate] : candidates_) {
    if (id == 0 || id > last_number_) return "a candidate's request is known by its number";
    if (candidate.step != Candidate::Step::look && candidate.why == Why::elsewhere &&
        candidate.info.version == Version{} && !candidate.info.incomplete)  // a first copy has no version until it ends
      return "what is verified was found here";
  }
  return {};
}

}  // namespace sd
