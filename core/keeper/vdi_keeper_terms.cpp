// A VdiKeeper's dealings with the cluster log: it claims a term, flushes, replays and resigns, and it recalls the
// keeper at another node. Commands can get lost, so each step is derived from the log's record, and proposed again.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/vdi_properties.hpp"
#include "core/keeper/vdi_keeper.hpp"

namespace sd::keeper {

namespace {
constexpr Time propose_again_after = milliseconds(500), retry_own_after = seconds(1);
constexpr Time evict_after = seconds(1);  // a keeper that is down has held requests up for so long
constexpr Time max_idle_limit = seconds(600);
constexpr std::size_t max_unflushed_bytes = 32U << 20, max_unflushed_changes = 1U << 14;
}  // namespace

void VdiKeeper::follow_log() {
  const cluster::State& state = context_.state;
  if (std::exchange(seen_, state.applied) == state.applied) return;
  const std::uint64_t own_term = is_keeper() ? record_.since : 0;
  const bool resigned = is_asking(release_) && !record_.recalled;
  const cluster::Vdi* vdi = state.known(known_as_);
  const cluster::Member* self = state.member(context_.self);
  vid_ = vdi && vdi->is_disk() ? vdi->vid : 0;
  durable_ = vid_ != 0 && cluster::has_durable_writes(state, *vdi);
  record_ = vid_ != 0 ? cluster::keeper_of(state, known_as_) : cluster::Keeper{};
  is_this_process_ = self && self->incarnation == context_.incarnation;
  if (vid_ == 0) claim_.reset();
  if (own_term == 0 || (is_keeper() && record_.since == own_term)) return;
  drop_kept(kept_.mark());
  if (resigned)
    idle_limit_ = std::min(2 * idle_limit_, max_idle_limit);
  else if (self && self->up)
    shared_until_ = context_.now + context_.limits.shared;
}

void VdiKeeper::serve_term() {
  if (vid_ == 0) return;
  const cluster::KeepWrites keep{known_as_, record_.changed_at, context_.self, context_.incarnation};
  if (record_.since == 0) {
    if (is_asking(claim_)) propose(keep);
  } else if (!is_keeper() || (record_.recalled && !record_.replay_due)) {
    end_term();
  } else if (record_.replay_due) {
    if (replayed_ == record_.alarm_at) propose(keep);
    if (given_up_ == record_.alarm_at) propose(cluster::EvictKeeper{known_as_, record_.changed_at});
  } else if (!kept_.empty()) {
    if (wants_flush()) start_flush(Request::Purpose::early_flush);
  } else if (is_asking(release_) ||
             (started_changes_ == 0 &&
              (context_.stopping || (changes_.empty() && context_.now - changed_at_ >= idle_limit_)))) {
    release_ = record_.changed_at;
    propose(cluster::ReleaseKeeper{known_as_, record_.changed_at});
  }
}

bool VdiKeeper::wants_flush() const {
  const std::size_t limit = context_.limits.bytes;
  // When memory gets short, those flush that have more than the average.
  const bool takes_much = context_.bytes >= limit / 2 && accounted_ * context_.keeping >= context_.bytes;
  return kept_.bytes() >= std::min(max_unflushed_bytes, limit / 4) || kept_.size() >= max_unflushed_changes ||
         takes_much || context_.stopping || context_.now - kept_.oldest() >= context_.limits.keep;
}

// Of another node, or a recalled one of this node.
void VdiKeeper::end_term() {
  const std::uint64_t seen = record_.changed_at;
  const bool is_down = !record_.evicted && !context_.state.is_up(record_.node);
  if (is_down && !is_keeper() && has_held_long()) return propose(cluster::EvictKeeper{known_as_, seen});
  if (record_.replay_due) return;
  if (is_asking(release_))
    propose(cluster::ReleaseKeeper{known_as_, seen});
  else if (record_.recalled)
    start_flush(Request::Purpose::recall);
  else if (is_down || (!changes_.empty() && !SD_BUG(replay_over_newer_write)))
    propose(cluster::RecallKeeper{known_as_, seen});
}

bool VdiKeeper::has_held_long() const {
  return !held_.empty() && context_.now - context_.requests.find(held_.front())->since >= evict_after;
}

// A change in flight may succeed with its data lost, or after the replay has covered it with older data. So the replay
// begins when they have all ended. Its first pass reads the ranges of changes that have failed.
void VdiKeeper::replay() {
  if (replay_ && (!is_keeper() || replay_->alarm() != record_.alarm_at)) replay_->cancel();
  if (!replay_) {
    const bool due = is_keeper() && awaits_replay() && given_up_ != record_.alarm_at;
    if (!due || started_changes_ > 0 || context_.now < retry_at_) return;
    const std::uint64_t end = SD_BUG(skip_replay) ? 0 : record_.shrunk_to != 0 ? record_.shrunk_to : UINT64_MAX - 1;
    replay_.emplace(record_.alarm_at, read_for_ == record_.alarm_at ? kept_.to_replay(end) : kept_.to_read(end));
  }
  replay_->start_some([this](IoRequest&& change) {
    change.replays = change.is_change();
    change.keeper = change.replays ? record_.since : 0;
    start_own(Request::Purpose::replay, std::move(change));
  });
  const Replay::Outcome outcome = replay_->outcome();
  if (outcome == Replay::Outcome::running) return;
  if (outcome == Replay::Outcome::done && std::exchange(read_for_, replay_->alarm()) != replay_->alarm()) {
    replay_.reset();
    return replay();
  }
  if (outcome == Replay::Outcome::done) replayed_ = replay_->alarm();
  if (outcome == Replay::Outcome::impossible) given_up_ = replay_->alarm();
  if (outcome == Replay::Outcome::again && replay_->alarm() == record_.alarm_at)
    retry_at_ = context_.now + retry_own_after;
  if (outcome == Replay::Outcome::done && !kept_.empty())
    context_.out.log.push_back({LogLine::Level::info, "VDI " + context_.state.find(vid_)->name +
                                                          ": replayed unflushed writes after a power failure: " +
                                                          std::to_string(kept_.size())});
  replay_.reset();
}

void VdiKeeper::start_flush(Request::Purpose purpose) {
  if (flushing_ || context_.now < retry_at_) return;
  flushing_ = true;
  IoRequest flush;
  flush.kind = IoRequest::Kind::flush;
  if (purpose == Request::Purpose::recall) flush.keeper = record_.changed_at;
  start_own(purpose, std::move(flush));
}

void VdiKeeper::start_own(Request::Purpose purpose, IoRequest&& io) {
  io.vid = vid_;
  io.created_index = known_as_;
  io.waits = true;
  const std::uint64_t id = context_.requests.insert(Request{.purpose = purpose, .vdi = this, .io = std::move(io)});
  ++requests_;
  start(id, *context_.requests.find(id));
}

void VdiKeeper::on_own_done(const Request& request, const IoDone& done) {
  const Status status = done.status;
  if (request.io.kind == IoRequest::Kind::read) {
    if (status == Status::ok) kept_.on_read(request.io.offset, done.payload);
    return replay_->on_done(request.io, status == Status::io_error ? Status::ok : status);
  }
  if (request.purpose == Request::Purpose::replay) return replay_->on_done(request.io, status);
  flushing_ = false;
  if (status != Status::ok && record_.alarm_at <= request.started_at) retry_at_ = context_.now + retry_own_after;
  if (status == Status::ok && request.purpose == Request::Purpose::recall) release_ = request.io.keeper;
}

void VdiKeeper::propose(cluster::CommandBody command) {
  if (proposed_.kind == command.index() && is_asking(proposed_.version) && context_.now < proposed_.again_at) return;
  proposed_ = {command.index(), record_.changed_at, context_.now + propose_again_after};
  context_.host.suggest(std::move(command));
}

bool VdiKeeper::is_obsolete() const {
  if (requests_ > 0 || is_keeper() || is_asking(claim_)) return false;
  return vid_ == 0 || context_.now - used_at_ >= max_idle_limit;
}

}  // namespace sd::keeper
