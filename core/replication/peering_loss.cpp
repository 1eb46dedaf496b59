// The stages of peering that deal with a loss (docs/design/loss-record.md). They run from disasters_level on.
//
//   verdict -> [rebuilding] -> [recording] -> [setting aside] -> the other stages
//
// A new note travels with every pull, before it is established. A replica that gets its copy this way would otherwise
// look like a witness to the next attempt.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/replication/doubt.hpp"
#include "core/replication/notes.hpp"
#include "core/replication/peering.hpp"

namespace sd::replication {

// Of the holders' notes, the one that a pull has brought, if any.
void Peering::adopt_note(const Verdict& verdict) {
  bool found = false;
  for (const Answer& answer : answers_) {
    const bool holds = object_.redundancy.coded() ? member_set::contains(verdict.holders, answer.from)
                                                  : !answer.reply.incomplete && answer.reply.version == winner_;
    if (!holds || (found && answer.reply.note.empty())) continue;
    const LossNote note = LossNote::decode(answer.reply.note);
    if (!std::exchange(found, true) || note.since > note_.since) note_ = note;
  }
  is_note_new_ = note_.fillable.any() && note_.since > winner_.log_index();
  if (winner_ == Version{} && !is_note_new_) note_ = {};  // that of a pending first write, which is dropped
}

Blocks Peering::own_blocks() const {
  return object_.oid.is_data() ? notes::blocks_in_vdi(context_, object_.oid.index()) : ~Blocks{};
}

// An earlier loss can still be filled, and a copy must be a witness of both to end them.
void Peering::doubt_winner(const Question& asked) {
  const std::uint64_t since = context_.state.declared_at;
  if (std::exchange(is_note_new_, true) && note_.since == since) return;
  const Blocks all = own_blocks();
  AwaitedReplicas awaited = without_missing_drives(context_.state, asked, awaited_for_winner(asked, winner_));
  if (object_.oid.is_data() && note_.fillable.any()) {
    std::erase_if(awaited.always, [&](NodeTag tag) { return std::ranges::count(note_.awaited.always, tag) == 0; });
    if (note_.of_entry) awaited.always.clear();  // nothing will show that an early copy was trimmed
    if (const Blocks written = all & ~note_.fillable; written.any() && !SD_BUG(first_loss_fills_second))
      note_.rewritten = {winner_, note_.rewritten.blocks | written};
  } else {
    // A copy of an index from before its first loss may still know of a trim.
    if (note_.fillable.none()) note_.base = winner_;
    note_.rewritten = note_.fillable.any() ? LossNote::Newer{winner_, all} : LossNote::Newer{};
    note_.filled = {};
  }
  note_.awaited = std::move(awaited);
  note_.since = since;
  if (object_.oid.is_data()) note_.older = all & ~note_.unreadable;
  note_.fillable = all;
  note_.of_entry = false;
  note_.filled_from = 0;
}

Peering::Next Peering::note_lost(const Question& asked) {
  note_ = {};
  note_.fillable = own_blocks();
  if (object_.oid.is_data()) note_.unreadable = note_.fillable;
  note_.since = context_.state.declared_at;
  note_.awaited = without_missing_drives(context_.state, asked, awaited_for_lost(asked));
  is_note_new_ = is_lost_ = true;
  if (object_.redundancy.coded()) strips_ = assign_strips(asked, {});
  return begin_loss();
}

Peering::Next Peering::begin_loss() {
  if (!is_note_new_) return set_aside();
  final_ = may_be_empty_ = false;
  blank_ = !object_.oid.is_data() && (blank_ || is_lost_);  // unless the rebuild finds entries
  if (!object_.oid.is_data()) return rebuild_index();
  if (note_.unreadable.any()) to_record_.lost.add(object_.oid.index());
  if (note_.older.any()) to_record_.older.add(object_.oid.index());
  return record();
}

Peering::Next Peering::record() {
  stage_ = Stage::recording;
  begin(Op::Kind::establish, {});
  recording_since_ = context_.state.applied;
  return on_recorded();
}

Peering::Next Peering::on_recorded() {
  if (stage_ != Stage::recording) return {};
  if (!to_record_.empty() && !context_.recorder.is_recorded(object_.oid, to_record_, recording_since_, true)) return {};
  return set_aside();
}

// A doubted winner stays in place. An older copy may still fill an earlier loss.
Peering::Next Peering::set_aside() {
  ActingSet holders;
  for (const auto& [from, reply] : answers_) {
    const bool may_fill = reply.incomplete ? object_.oid.is_data() && reply.digest != peer::ObjectReply::digest_of_zeros
                                           : is_lost_ || !is_note_new_ || reply.newest() < winner_;
    const bool is_wanted = may_fill && note_.wants(tag_of(from), reply.newest(), LossNote::decode(reply.note));
    // A reply describes only the node's newest strip, and a rebuild removes the others.
    const bool may_hide_strip =
        object_.redundancy.coded() && (reply.incomplete || (reply.exists && reply.newest() < winner_));
    if (note_.fillable.any() && (is_wanted || may_hide_strip)) holders.push_back(from);
  }
  if (holders.empty()) return make_equal();
  stage_ = Stage::setting_aside;
  repeat(*context_.ops.find(begin(Op::Kind::establish, holders)));
  return {};
}

// Surviving strips go back to one version, so that they decode together. Each awaited replica has all that was flushed.
// They stay in place until the note is established: the next attempt must find the same loss.
peer::ObjectRequest Peering::set_aside_request() const {
  peer::ObjectRequest request = context_.make(peer::ObjectRequest::Op::set_aside, op_, object_.oid);
  request.note = note_.encode();
  request.removes = !is_lost_;
  for (const auto& [from, reply] : answers_)
    if (is_lost_ && !reply.incomplete && reply.exists && note_.awaited.vouch_for(tag_of(from), reply.newest()))
      request.version = request.version == Version{} ? reply.newest() : std::min(request.version, reply.newest());
  return request;
}

Peering::Next Peering::on_set_aside_reply(Op& op, NodeId from, const peer::ObjectReply& reply) {
  if (reply.status == Status::stale) return {};
  if (reply.status == Status::no_space) return {Next::Kind::fail, Status::no_space};
  if (reply.status != Status::ok) return {Next::Kind::again};
  member_set::take(op.waiting_for, from);
  return op.waiting_for.empty() ? make_equal() : Next{};
}

}  // namespace sd::replication
