#include "core/replication/peering.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/peer/retired.hpp"
#include "core/replication/notes.hpp"
#include "core/replication/object.hpp"
#include "core/replication/standby.hpp"
#include "core/replication/superseded.hpp"

namespace sd::replication {

using member_set::add_sorted;
using member_set::contains;
using member_set::take;
using Request = peer::ObjectRequest;
using Reply = peer::ObjectReply;
using Next = Peering::Next;

namespace {
// Below it a member takes the write that makes a strip lost for an empty one, and shows zeros.
constexpr Level lost_strips_level = 2;
constexpr Time pull_patience = seconds(6);

sd::replication::Answer answer_of(NodeId from, const Reply& reply) {
  const std::uint64_t blind_through = reply.blind_through | reply.chunks;  // the latter below lost_disk_level
  Answer answer{from, reply.newest(), reply.incomplete, reply.strip, {}, blind_through};
  answer.interrupted = reply.cause == Reply::Cause::interrupted;
  answer.only_remains = reply.only_remains;
  answer.declared_lost = reply.cause == Reply::Cause::drives_declared_lost;
  answer.ruined =
      answer.declared_lost || reply.cause == Reply::Cause::damage || (blind_through & Reply::blind_by_damage) != 0;
  answer.blind_through &= ~Reply::blind_by_damage;
  if (reply.pending.empty()) return answer;
  answer.earlier.push_back(reply.version);
  answer.earlier.insert(answer.earlier.end(), reply.pending.begin(), reply.pending.end() - 1);
  return answer;
}
}  // namespace

Peering::Peering(Context& context, Object& object) : context_(context), object_(object) {
  ActingSet asked;
  if (SD_BUG(skip_peering) && contains(object.acting, context.self))
    asked.push_back(context.self);
  else
    asked = context.members_to_ask(object.oid);
  begin(Op::Kind::query, asked);
  for (const NodeId member : asked) context_.send(member, query());
}

Peering::~Peering() { context_.ops.erase(op_); }

// The next question. Answers to the one before have nothing more to say.
std::uint64_t Peering::begin(Op::Kind kind, ActingSet waiting_for) {
  context_.ops.erase(op_);
  Op op;
  op.kind = kind;
  op.object = &object_;
  op.sent = context_.now;
  op.waiting_for = std::move(waiting_for);
  return op_ = context_.ops.insert(std::move(op));
}

Next Peering::on_reply(Op& op, NodeId from, Reply&& reply) {
  if (reply.generation != context_.generation) return {};
  switch (stage_) {
    case Stage::querying: return on_query_reply(op, from, std::move(reply));
    case Stage::rebuilding:
      if (rebuild_->on_reply(from, reply)) take(op.waiting_for, from);
      return op.waiting_for.empty() ? continue_rebuild() : Next{};
    case Stage::recording: return {};
    case Stage::setting_aside: return on_set_aside_reply(op, from, reply);
    case Stage::dropping:
    case Stage::settling: return on_settle_reply(op, from, reply);
    case Stage::pulling: return on_pull_reply(op, from, std::move(reply));
    case Stage::excluding: return on_exclusion_reply(op, from, reply);
    case Stage::establishing: return on_establish_reply(op, from, reply);
    case Stage::securing:
    case Stage::flushing: return on_flush_reply(op, from, reply);
  }
  return {};
}

void Peering::repeat(Op& op) {
  if (stage_ == Stage::pulling) return;
  op.sent = context_.now;
  for (const NodeId member : op.waiting_for) context_.send(member, request_for(member));
}

Request Peering::request_for(NodeId member) const {
  switch (stage_) {
    case Stage::querying: return query();
    case Stage::rebuilding: return rebuild_->request_for(member, op_);
    case Stage::setting_aside: return set_aside_request();
    case Stage::dropping:
    case Stage::settling: return settling_request(member);
    case Stage::pulling: return pull_request(member);
    case Stage::excluding: return exclusion_request(member);
    case Stage::establishing: return establishing_write(member);
    case Stage::recording:
    case Stage::securing:
    case Stage::flushing: break;
  }
  return flush_request();
}

// Which strip an acting member is to hold; 0: a copy.
std::uint8_t Peering::strip_for(NodeId member) const {
  if (!object_.redundancy.coded()) return 0;
  return strips_[static_cast<std::size_t>(std::ranges::find(object_.acting, member) - object_.acting.begin())];
}

bool Peering::stalled() const {
  const Op* op = stage_ == Stage::pulling ? context_.ops.find(op_) : nullptr;
  return op && context_.now - op->sent >= pull_patience;
}

HeldWrites Peering::held_writes() const {
  std::vector<Origin> known, forgotten;
  for (const Answer& answer : answers_) {
    // others may hold writes that were discarded
    if (answer.reply.incomplete || answer.reply.newest() != winner_) continue;
    known.insert(known.end(), answer.reply.recent.last.begin(), answer.reply.recent.last.end());
    for (const Origin& origin : answer.reply.recent.forgotten) sd::forget(forgotten, origin);
  }
  std::ranges::sort(known);
  const auto end = std::ranges::unique(known).begin();
  return {{known.begin(), end}, std::move(forgotten)};
}

std::span<const Origin> Peering::records() const {
  std::span<const Origin> longest;
  for (const auto& [from, reply] : answers_)
    if (!reply.incomplete && reply.newest() == winner_ && reply.recent.last.size() > longest.size())
      longest = {reply.recent.last.begin(), reply.recent.last.end()};
  return longest;
}

// --- Which copy counts

// The version of a query carries the round that it opens: the member then refuses writes of earlier ones.
Request Peering::query() const {
  Request request = context_.make(Request::Op::query, op_, object_.oid);
  request.version.generation = Version::generation_of(context_.generation, object_.fences ? object_.round : 0);
  return request;
}

Next Peering::on_query_reply(Op& op, NodeId from, Reply&& reply) {
  if (reply.status != Status::ok) return {};  // asked again
  if (!peer::is_retired(reply))
    answers_.push_back({from, std::move(reply)});
  else if (context_.placement.history(context_.state, object_.oid).size() > 1)
    return {};  // asked again, until this node has the clean mark too
  take(op.waiting_for, from);
  return op.waiting_for.empty() ? decide() : Next{};
}

Question Peering::question() const {
  Question question;
  question.periods = periods_of(context_.state, context_.placement, object_.oid, object_.redundancy.size());
  question.answers.reserve(answers_.size());
  for (const Answer& answer : answers_) question.answers.push_back(answer_of(answer.from, answer.reply));
  question.redundancy = object_.redundancy;
  question.acting = object_.acting;
  if (object_.redundancy.coded())
    question.places = context_.placement.current().ring.locate(object_.oid, object_.redundancy.size());
  question.damaged = object_.damaged;
  question.bad_sources = object_.doubts.bad_sources;
  question.self = context_.self;
  question.created_index = context_.state.find(context_.vid)->created_index;
  question.patience_over = context_.gives_up_unflushed();
  question.met_full_journal =
      std::ranges::any_of(object_.writes, [&](std::uint64_t id) { return context_.ops.find(id)->met_full_journal; });
  question.declared_at = context_.state.declared_at;
  return question;
}

Next Peering::decide() {
  Question asked = question();
  const bool superseded = context_.state.level >= listing_level && drop_superseded(asked);
  if (const ActingSet more = sidelined_to_ask(context_, asked); !more.empty()) {
    begin(Op::Kind::query, more);
    for (const NodeId member : more) context_.send(member, query());
    return {};
  }
  const Verdict verdict = judge(asked);
  switch (verdict.outcome) {
    case Verdict::Outcome::no_whole_copy: return wait_for_members(": waiting for a node with a complete copy");
    case Verdict::Outcome::waits_for_members:
      SD_SOMETIMES(true, peering_waits_for_members);
      return wait_for_members(": waiting for nodes that may hold newer data");
    case Verdict::Outcome::given_up:
      if (asked.declared_at != 0) return note_lost(asked);
      return object_.oid.is_data() ? lose() : rebuild_index();
    case Verdict::Outcome::decided: break;
  }
  final_ = verdict.final && !superseded && !object_.doubts.outranked;
  winner_ = adopted_ = decided_ = verdict.winner;
  for (const auto& [version, stands_for] : object_.doubts.established)
    if (version == verdict.winner && !SD_BUG(newer_means_done)) adopted_ = stands_for;
  if (verdict.only_damaged) {
    SD_SOMETIMES(true, peering_only_damaged);
    object_.doubts.bad_sources.clear();
  }
  source_ = verdict.source;
  const auto source = std::ranges::find(answers_, source_, &Answer::from);  // strips have none
  blank_ = winner_ == Version{} || (source != answers_.end() && source->reply.digest == Reply::digest_of_zeros);
  // A strip that moves is rebuilt, perhaps without the blocks of zeros that its former holder has.
  const auto holds_data = [&](const Answer& answer) {
    return contains(verdict.holders, answer.from) && contains(object_.acting, answer.from) &&
           answer.reply.strip <= object_.redundancy.data && answer.reply.pending.empty() &&
           answer.reply.digest != Reply::digest_of_zeros;
  };
  may_be_empty_ = blank_ || (object_.redundancy.coded() && std::ranges::none_of(answers_, holds_data));
  laggards_ = verdict.laggards;
  holders_ = verdict.holders;
  strips_ = verdict.strips;
  if (context_.state.level < disasters_level) return make_equal();
  adopt_note(verdict);
  if (verdict.doubted && !SD_BUG(older_data_is_silent)) doubt_winner(asked);
  return begin_loss();
}

Next Peering::make_equal() {
  if (!object_.redundancy.coded() || winner_ == Version{} || (final_ && laggards_.empty() && agreed()))
    return pull_or_establish();
  return settle(Stage::dropping);
}

// The index names the object, so it was written, and an operator has given up all who had it. Its members make it anew
// with all its blocks lost: reads of them fail until they are written. So the loss is kept where all can see it, and
// does not hang on the memory of who was given up.
Next Peering::lose() {
  if (object_.redundancy.coded()) {
    if (context_.state.level < lost_strips_level) return fail_lost();
    strips_ = assign_strips(question(), {});
  }
  context_.notice("object " + to_string(object_.oid) +
                  ": every copy was on nodes that were declared lost; reads fail until the data is rewritten");
  is_lost_ = !SD_BUG(lost_is_unwritten);
  return establish();
}

// Below lost_entries_level:
// A new index names every object that the disk could have, and the peering of each tells what is true: it is found, it
// was never written, or it may have been on those who were given up and is lost. That leaves an empty object for much
// that was never written, so it is not done for huge disks. And what a disk shared with its parent only the index knew.
Next Peering::rebuild_index() {
  if (context_.state.level >= lost_entries_level) {
    stage_ = Stage::rebuilding;
    rebuild_ = std::make_unique<IndexRebuild>(context_, object_.oid,
                                              is_lost_ || !is_note_new_ ? std::nullopt : std::optional(source_));
    return continue_rebuild();
  }
  const cluster::Vdi& vdi = *context_.state.find(context_.vid);
  if (vdi.parent != 0 || vdi.objects() > limits::index_entries_per_object) return fail_lost();
  context_.notice(
      "object " + to_string(object_.oid) +
      ": every copy was on nodes that were declared lost; this index is rebuilt from the remaining objects");
  std::string bytes;
  Writer entries(bytes);
  for (std::uint64_t i = 0; i < vdi.objects() && !SD_BUG(lost_is_unwritten); ++i) {
    entries.u32(vdi.vid);
    entries.u32(0);  // it lacks nothing
  }
  if (!bytes.empty()) contents_.push_back(context_.pool.copy_of(bytes));
  return establish();
}

Next Peering::continue_rebuild() {
  if (const ActingSet nodes = rebuild_->next_step(); !nodes.empty()) {
    repeat(*context_.ops.find(begin(Op::Kind::query, nodes)));
    return {};
  }
  if (rebuild_->is_blocked()) return wait_for_members(": waiting for nodes that may hold newer data");
  blank_ = blank_ && rebuild_->entries().empty();
  if (!rebuild_->entries().empty()) contents_.push_back(context_.pool.copy_of(rebuild_->entries()));
  if (is_note_new_) {
    to_record_ = rebuild_->losses();
    return record();
  }
  const cluster::Vdi& vdi = *context_.state.find(context_.vid);
  context_.notice(
      "object " + to_string(object_.oid) +
      ": every copy was on nodes that were declared lost; this index is rebuilt from the remaining objects" +
      (vdi.parent == 0 ? "" : ". Ranges of VDI '" + vdi.full_name() + "' that held zeros may show a snapshot's data"));
  return establish();
}

Next Peering::fail_lost() {
  if (!std::exchange(object_.doubts.told_lost, true))
    context_.notice("object " + to_string(object_.oid) + ": every copy was on nodes that were declared lost; VDI '" +
                    context_.state.find(context_.vid)->full_name() +
                    "' returns errors in this range, and recovery cannot finish until the VDI is deleted");
  return {Next::Kind::fail, Status::io_error};
}

Next Peering::pull_or_establish() {
  if (laggards_.empty()) return establish();
  keep_one_back();
  pull(laggards_);
  return {};
}

// What a member held is no copy any more while it copies another. If all did so at one time, and the only one who has
// the winner were lost for good, nothing would be left of the object. So the one with the newest older copy waits until
// another has the winner, and has flushed it.
void Peering::keep_one_back() {
  if (object_.redundancy.coded() || laggards_.size() < 2 || SD_BUG(pull_all_at_once)) return;
  const Answer* best = nullptr;
  std::size_t winners = 0;
  for (const Answer& answer : answers_) {
    if (!answer.reply.exists || answer.reply.incomplete) continue;
    winners += answer.reply.version == winner_;
    if (answer.reply.version != winner_ && contains(laggards_, answer.from) &&
        (!best || best->reply.version < answer.reply.version))
      best = &answer;
  }
  if (winners != 1 || !best) return;
  SD_SOMETIMES(true, pull_waits_for_another);
  kept_back_ = best->from;
  take(laggards_, kept_back_);
}

Next Peering::pull_kept_back() {
  pull({std::exchange(kept_back_, 0)});
  return {};
}

Next Peering::on_pulled() {
  if (kept_back_ != 0) return SD_BUG(pull_beside_unsynced_copy) ? pull_kept_back() : flush(Stage::securing);
  if (without_room_.empty()) return establish();
  return may_exclude_ ? on_no_space() : serve_reads_only();
}

// A node of the object is down, or waits for a lost drive or for its operator. The cluster check names those.
static bool is_awaited(const Context& context, const Object& object) {
  for (const cluster::Placement::Period& period : context.placement.history(context.state, object.oid))
    for (const NodeId id : period.ring.locate(object.oid, object.redundancy.size())) {
      const auto then = std::ranges::find(period.record.members, id, &cluster::RingMember::id);
      const cluster::Presence presence = cluster::presence_of(context.state, period.record, *then);
      if (presence == cluster::Presence::down || presence == cluster::Presence::blind) return true;
    }
  return false;
}

// Requests are returned after a while. They fail for good if nothing is expected back.
Next Peering::wait_for_members(const char* why) {
  if (!std::exchange(object_.doubts.waits, true)) context_.notice("object " + to_string(object_.oid) + why);
  context_.waited_in = context_.generation;
  const bool patience_over = context_.has_waited();
  SD_SOMETIMES(patience_over && !object_.waiting.empty(), peering_fails_waiting);
  if (!patience_over) return {Next::Kind::again};
  return {Next::Kind::fail, rebuild_ || is_awaited(context_, object_) ? Status::away : Status::io_error};
}

// --- One version of all strips

// Nobody who holds the winner holds more.
bool Peering::agreed() const {
  return std::ranges::all_of(answers_, [&](const Answer& answer) {
    return !contains(holders_, answer.from) || answer.reply.newest() == winner_;
  });
}

Version Peering::settled() const {
  Version settled = decided_;
  for (const Answer& answer : answers_)
    if (contains(holders_, answer.from) && contains(object_.acting, answer.from))
      settled = std::min(settled, answer.reply.version);
  return settled;
}

Next Peering::settle(Stage stage) {
  SD_SOMETIMES(true, peering_settles);
  stage_ = stage;
  begin(Op::Kind::establish, holders_);
  for (const NodeId member : holders_) context_.send(member, settling_request(member));
  return {};
}

// What is newer than the winner goes, but for writes of this round: they are later than this request.
Request Peering::settling_request(NodeId member) const {
  Request request = context_.make(Request::Op::settle, op_, object_.oid);
  request.strip = std::ranges::find(answers_, member, &Answer::from)->reply.strip;
  request.version = winner_;
  request.drop = stage_ == Stage::dropping;
  request.previous.generation = Version::generation_of(context_.generation, object_.round);
  return request;
}

Next Peering::on_settle_reply(Op& op, NodeId from, const Reply& reply) {
  if (reply.status == Status::stale) return {};
  if (reply.status != Status::ok) return {Next::Kind::again};
  // The query told the note of a version that may have been dropped since.
  if (stage_ == Stage::settling && !is_note_new_) note_ = LossNote::decode(reply.note);
  take(op.waiting_for, from);
  if (!op.waiting_for.empty()) return {};
  if (stage_ == Stage::dropping && !SD_BUG(settle_before_flush)) return settle(Stage::settling);
  for (Answer& answer : answers_) {
    if (!contains(holders_, answer.from)) continue;
    // What it remembers of dropped writes is not to be believed; one that held the winner and nothing newer tells.
    if (answer.reply.newest() != winner_) answer.reply.recent = {};
    answer.reply.version = winner_;
    answer.reply.pending.clear();
  }
  return pull_or_establish();
}

// --- Making the others equal

void Peering::pull(const ActingSet& laggards) {
  SD_SOMETIMES(true, peering_pulls);
  stage_ = Stage::pulling;
  begin(Op::Kind::pull, laggards);
  background_ = object_.oid.is_data() && !client_waits();
  for (const NodeId member : laggards) context_.send(member, pull_request(member));
}

Request Peering::pull_request(NodeId member) const {
  Request request = context_.make(Request::Op::pull, op_, object_.oid);
  request.version = winner_;
  const auto answer = std::ranges::find(answers_, member, &Answer::from);
  if (answer != answers_.end()) request.previous = answer->reply.version;
  if (object_.redundancy.coded()) {
    request.redundancy = object_.redundancy;
    request.strip = strip_for(member);
    for (const Answer& other : answers_)
      if (contains(holders_, other.from) && other.from != member && request.strips.size() < peer::max_helpers)
        request.strips.push_back({other.from, other.reply.strip});
  } else {
    request.source = source_;
    request.helpers = helpers_for(member);
  }
  request.damaged = contains(object_.damaged, member);
  request.background = background_;
  if (is_note_new_) request.note = note_.encode();
  // An index is small, and no data can be found without it.
  request.keep_reserve = may_exclude_ && object_.oid.is_data() && !contains(urged_, member);
  return request;
}

void Peering::hurry() {
  if (stage_ != Stage::pulling || !background_ || !client_waits()) return;
  background_ = false;
  for (const NodeId member : context_.ops.find(op_)->waiting_for) context_.send(member, pull_request(member));
}

// All others that answered, whatever their version: a block's checksum tells whether theirs is the one.
std::vector<NodeId> Peering::helpers_for(NodeId member) const {
  std::vector<NodeId> helpers;
  for (const Answer& answer : answers_)
    if (answer.from != member && answer.from != source_ && answer.reply.exists && helpers.size() < peer::max_helpers)
      helpers.push_back(answer.from);
  return helpers;
}

Next Peering::on_pull_reply(Op& op, NodeId from, Reply&& reply) {
  op.sent = context_.now;
  // A copy that is only damaged stays in use, also if it cannot be repaired now.
  if (reply.status == Status::no_space && may_exclude_ && holds_winner(from)) reply.status = Status::damaged;
  lossy_ = lossy_ || reply.lossy || reply.status == Status::damaged;
  // Some of its blocks nobody has. Reads there fail; the rest of the object is served.
  if (reply.status == Status::damaged && contains(object_.damaged, from)) reply.status = Status::ok;
  if (reply.status == Status::no_space && SD_BUG(full_counts_as_copy)) reply.status = Status::ok;
  if (reply.status == Status::no_space && (reply.incomplete || may_exclude_)) {
    SD_SOMETIMES(true, pull_without_space);
    without_room_.push_back(from);
    take(op.waiting_for, from);
    return op.waiting_for.empty() ? on_pulled() : Next{};
  }
  if (reply.status != Status::ok) return pull_failed(reply.status);
  add_sorted(context_.dirty, from);
  if (!take(object_.damaged, from)) context_.owner.restored(object_.oid);
  take(op.waiting_for, from);
  return op.waiting_for.empty() ? on_pulled() : Next{};
}

Next Peering::pull_failed(Status status) {
  if (object_.redundancy.coded())
    return status == Status::no_space ? Next{Next::Kind::fail, status} : Next{Next::Kind::again};
  if (status == Status::io_error && !contains(object_.doubts.bad_sources, source_))
    object_.doubts.bad_sources.push_back(source_);
  SD_SOMETIMES(status == Status::no_space, pull_without_space);
  return status == Status::no_space ? Next{Next::Kind::fail, status} : Next{Next::Kind::again};
}

// A replica without space for a write that was in flight may look intact later, and outvote the others after their
// restart. Below reserve_level its failed pull has marked its copy as incomplete, if it had one.
bool Peering::may_read_unrecorded() const {
  if (!final_ || object_.redundancy.coded() || SD_BUG(read_droppable_version)) return final_;
  const Question asked = question();
  return std::ranges::none_of(asked.answers, [&](const replication::Answer& answer) {
    return contains(without_room_, answer.from) && (may_exclude_ || answer.version == Version{}) &&
           shows_unacknowledged(asked, answer, winner_);
  });
}

// Some members cannot take their copy. All others have theirs, and those that cannot will never pass off what they have
// as one: so nothing that is read now can be undone by them later. It could by a member that was away, if what was
// decided here cannot be written down.
Next Peering::serve_reads_only() {
  ActingSet& readable = object_.doubts.readable;
  readable.clear();
  if (object_.redundancy.coded()) {  // its strips were settled before any was rebuilt
    object_.strips = strips_;
    object_.settled = winner_;
  }
  if (may_read_unrecorded() && object_.acting.size() - without_room_.size() >= object_.redundancy.data)
    for (const NodeId member : object_.acting)
      if (!contains(without_room_, member)) readable.push_back(member);
  for (const NodeId member : without_room_) tell_without_room(member);
  SD_SOMETIMES(!readable.empty(), reads_without_full_member);
  for (const NodeId member : readable) add_sorted(context_.dirty, member);
  return readable.empty() ? Next{Next::Kind::fail, Status::no_space} : Next{Next::Kind::reads_only};
}

void Peering::tell_without_room(NodeId member) {
  if (contains(context_.told_without_room, member)) return;
  add_sorted(context_.told_without_room, member);
  const auto* m = context_.state.member(member);
  context_.notice((m ? to_string(m->address) : std::to_string(member)) + " has no free space for its copy of object " +
                  to_string(object_.oid) + " and possibly others: " +
                  (may_exclude_ ? "they stay degraded until space is freed or a node is added"
                                : "reads use the other copies, and writes to these objects are rejected"));
}

// --- Writing the decision down

Next Peering::establish() {
  const bool nothing = winner_ == Version{};
  const bool skipped = nothing && !object_.redundancy.coded() && SD_BUG(show_unwritten_zeros);
  if (object_.oid.is_data()) find_surplus();
  // A drive that is taken back may have a newer write that was never acknowledged.
  const auto misses_drive = [](const Answer& answer) {
    return answer.reply.incomplete && answer.reply.blind_through != 0;
  };
  if (context_.state.level >= disasters_level && std::ranges::any_of(answers_, misses_drive)) final_ = false;
  if (final_ || skipped || SD_BUG(skip_peering) || SD_BUG(skip_establish)) return conclude(false);
  SD_SOMETIMES(true, establishes);
  SD_SOMETIMES(nothing, establishes_nothing);
  SD_SOMETIMES(!object_.doubts.established.empty(), establishes_twice);
  stage_ = Stage::establishing;
  begin(Op::Kind::establish, object_.acting);
  object_.doubts.established.emplace_back(established_version(), adopted_);
  object_.round_used = true;
  for (const NodeId member : object_.acting) context_.send(member, establishing_write(member));
  return {};
}

Version Peering::established_version() const {
  return {Version::generation_of(context_.generation, object_.round), winner_.sequence + 1};
}

// A power loss can undo a decision that is not durable, and so bring back the write of an absent replica. No read may
// precede that if the object is a snapshot's, or if the write may have been acknowledged.
bool Peering::needs_durable_decision() const {
  if (context_.state.find(context_.vid)->frozen != 0 && !SD_BUG(snapshot_decision_unsynced)) return true;
  if (!context_.gives_up_unflushed() || SD_BUG(decision_unsynced)) return false;
  Question patient = question();
  patient.patience_over = false;
  return judge(patient).outcome == Verdict::Outcome::waits_for_members;
}

// Changes the version and nothing else. Where nothing was found it makes an empty object, or a new index.
Request Peering::establishing_write(NodeId member) const {
  Request request = context_.make(Request::Op::write, op_, object_.oid);
  request.version = established_version();
  request.previous = winner_;
  request.damaged = is_lost_ && !is_note_new_;
  if (is_note_new_) request.note = note_.encode();
  request.payload = contents_;
  request.length = static_cast<std::uint32_t>(total_size(contents_));
  request.strip = strip_for(member);
  return request;
}

Next Peering::on_establish_reply(Op& op, NodeId from, const Reply& reply) {
  if (reply.status == Status::stale) return {};
  // It needs no block: only a disk on which nothing can be written back any more refuses it.
  if (reply.status == Status::no_space) return {Next::Kind::fail, Status::no_space};
  if (reply.status != Status::ok) return {Next::Kind::again};
  add_sorted(context_.dirty, from);
  take(op.waiting_for, from);
  if (!op.waiting_for.empty()) return {};
  // Asked only now: the VDI may have been frozen, and the snapshot's flush sent, while the write was in flight.
  const bool needs_flush = needs_durable_decision();
  // The answers named the winner by its old version; from here on it has this one.
  const Version written = established_version();
  for (Answer& answer : answers_) {
    if (answer.reply.incomplete || answer.reply.newest() != winner_) continue;
    if (object_.redundancy.coded())
      answer.reply.pending.push_back(written);
    else
      answer.reply.version = written;
  }
  winner_ = written;
  return conclude(needs_flush);
}

}  // namespace sd::replication
