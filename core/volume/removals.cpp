#include "core/volume/removals.hpp"

#include <algorithm>
#include <utility>

#include "core/base/recent_writes.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

using replication::Op;

namespace {
constexpr std::size_t removals_at_once = 32;
constexpr std::size_t removals_begun_per_input = 256;  // some end at once
constexpr Time removals_allowed_for = milliseconds(250);
constexpr unsigned removal_retries = 8;  // of a request; then the attempt gives its place to another
// An object that is created again gets a higher peering round, and a generation has only so many. The delay grows with
// the rounds that are used, so they last for months of constant trimming and writing. Half of them are left to peering.
constexpr std::uint32_t rounds_per_delay = 256, rounds_for_removals = 1u << (Version::round_bits - 1);
}  // namespace

// --- ObjectSet

void ObjectSet::insert(std::uint32_t index) {
  const std::uint32_t page = ObjectMap::page_of(index);
  if (pages_.size() < max_pages || pages_.contains(page)) pages_[page].set(index % ObjectMap::page_entries);
}

void ObjectSet::erase(std::uint32_t index) {
  const auto page = pages_.find(ObjectMap::page_of(index));
  if (page != pages_.end() && page->second.reset(index % ObjectMap::page_entries).none()) pages_.erase(page);
}

bool ObjectSet::contains(std::uint32_t index) const {
  const auto page = pages_.find(ObjectMap::page_of(index));
  return page != pages_.end() && page->second.test(index % ObjectMap::page_entries);
}

std::uint32_t ObjectSet::take_first() {
  const auto& [page, bits] = *pages_.begin();
  std::uint32_t index = page * ObjectMap::page_entries;
  while (!bits.test(index % ObjectMap::page_entries)) ++index;
  erase(index);
  return index;
}

void ObjectSet::take_all_of(ObjectSet& other) {
  for (const auto& [page, bits] : std::exchange(other.pages_, {}))
    if (pages_.size() < max_pages || pages_.contains(page)) pages_[page] |= bits;
}

// --- Candidates

void Removals::note(std::uint32_t index) {
  if (SD_BUG(keep_trimmed)) return;
  recent_.insert(index);
  older_.erase(index);
  due_.erase(index);
}

void Removals::on_found_empty(std::uint32_t index) {
  if (!older_.contains(index) && !due_.contains(index) && !attempts_.contains(index)) note(index);
}

bool Removals::pending() const {
  return !(recent_.empty() && older_.empty() && due_.empty() && attempts_.empty()) && may_remove();
}

// A conversion deletes the old entry with all its objects.
bool Removals::may_remove() const {
  const cluster::Vdi* vdi = context_.state.find(context_.vid);
  return context_.state.level >= trim_level && vdi && vdi->successor == 0 && vdi->predecessor == 0 &&
         objects_.first_round() < rounds_for_removals;
}

void Removals::take_back_entries() {
  for (const std::uint32_t index : std::exchange(refused_, {})) {
    const replication::Object* object = idle_object(index);
    if (object && object->version == Version{} && !attempts_.contains(index) && context_.serving && may_remove() &&
        context_.state.level >= disasters_level && index_.map().loaded(ObjectMap::page_of(index)) &&
        index_.has_own(index) && !index_.entry(index).doubted)
      index_.take_back(index);
  }
}

void Removals::allow() {
  allowed_until_ = context_.now + removals_allowed_for;
  if (context_.now < period_ends_) return;
  period_ends_ = context_.now + context_.limits.trim_delay * (1 + objects_.first_round() / rounds_per_delay);
  due_.take_all_of(older_);
  older_.take_all_of(recent_);
}

void Removals::run() {
  for (std::size_t begun = 0;; ++begun) {
    while (!answered_.empty()) {
      const std::uint32_t index = answered_.back();
      answered_.pop_back();
      Attempt& attempt = attempts_.at(index);
      const Outcome outcome = attempt.outcome == Outcome::proceed ? next_stage(index, attempt) : attempt.outcome;
      if (outcome == Outcome::later) note(index);
      if (outcome == Outcome::proceed) continue;
      context_.ops.erase(attempt.op);
      attempts_.erase(index);
    }
    if (due_.empty() || attempts_.size() >= removals_at_once || begun == removals_begun_per_input ||
        context_.now >= allowed_until_)
      return;
    begin(due_.take_first());
  }
}

// --- One attempt

// The operation loads the index page and peers the object. Strips have no block map: there it is a recall of nobody's
// write.
void Removals::begin(std::uint32_t index) {
  const auto [attempt, is_new] = attempts_.try_emplace(index);
  if (!is_new) return note(index);
  attempt->second.inherits_doubt = inherited_doubt(index) != cluster::Doubt::none;
  Op op;
  op.blocks = !context_.data_redundancy.coded();
  op.kind = op.blocks ? Op::Kind::read : Op::Kind::recall;
  op.length = op.blocks ? block_map_bytes : limits::object_size;
  op.cause.purpose = Op::Cause::Purpose::removal;
  op.cause.entry = index;
  volume_.admit(context_.ops.insert(std::move(op)));
}

void Removals::on_mapped(std::uint32_t index, Status status, const Payload& blocks) {
  if (status != Status::ok && status != Status::not_found) return end_stage(index, Outcome::later);
  const bool data = OwnBlocks::decode(blocks).any() && !SD_BUG(remove_with_data);
  end_stage(index, data ? Outcome::keep : Outcome::proceed);
}

void Removals::end_stage(std::uint32_t index, Outcome outcome) {
  Attempt& attempt = attempts_.at(index);
  context_.ops.erase(std::exchange(attempt.op, 0));
  attempt.outcome = outcome;
  answered_.push_back(index);
}

Removals::Outcome Removals::next_stage(std::uint32_t index, Attempt& attempt) {
  if (attempt.stage == Stage::dropping) return Outcome::keep;  // nothing is left to do
  if (!context_.is_clean() || !context_.serving) return Outcome::later;
  if (!index_.load(ObjectMap::page_of(index))) return Outcome::later;  // also if an ancestor has gone since
  // An attempt whose entry seemed to fail may have left the replicas behind.
  if (index_.is_trimmed(index)) return drop(index, attempt);
  if (!index_.has_own(index) || index_.entry(index).doubted) return Outcome::keep;
  if (const replication::Object* known = objects_.find(Oid::data(context_.vid, index)); known && known->note)
    return Outcome::keep;
  // A tombstone would cover more than the deleted snapshot's BlockPass has seen. The ancestors would drop their
  // tombstones for it, and that pass could then drop this one.
  if (index_.entry(index).missing != 0 && context_.state.hidden().contains(context_.vid) &&
      !SD_BUG(deleted_object_widens))
    return Outcome::keep;
  // A tombstone would hide the ancestors' loss, and the data that a returning copy brings back.
  if (index_.entry(index).missing != 0 && !SD_BUG(remove_over_doubt)) {
    const cluster::Doubt doubt = inherited_doubt(index);
    if (doubt == cluster::Doubt::older) return Outcome::keep;
    if (doubt != cluster::Doubt::none || attempt.inherits_doubt) return Outcome::later;
  }
  if (attempt.stage == Stage::mapping) return query(index, attempt);
  if (attempt.stage == Stage::querying) return confirm(index, attempt);
  const replication::Object* object = idle_object(index);
  const bool unchanged = object && (object->version == attempt.version || SD_BUG(remove_under_write));
  return unchanged ? drop(index, attempt) : Outcome::later;
}

cluster::Doubt Removals::inherited_doubt(std::uint32_t index) const {
  const cluster::Vdi* vdi = context_.state.find(context_.vid);
  return vdi ? cluster::inherited_doubt(context_.state, *vdi, index) : cluster::Doubt::none;
}

// Null unless it is peered, has nothing in flight and, with erasure coding, nothing pending.
const replication::Object* Removals::idle_object(std::uint32_t index) const {
  const replication::Object* object = objects_.find(Oid::data(context_.vid, index));
  return object && object->ready && object->forgettable() && !index_.copies().has(index) ? object : nullptr;
}

Removals::Outcome Removals::query(std::uint32_t index, Attempt& attempt) {
  // Without a block map, any piece that is shared may hold data. A trim leaves pieces missing if no ancestor has them.
  const bool has_source = index_.source(index) != 0;
  if (context_.data_redundancy.coded() && has_source && index_.shared(index, 0, limits::object_size) != 0)
    return Outcome::keep;
  const replication::Object* object = idle_object(index);
  if (!object) return Outcome::later;
  attempt.stage = Stage::querying;
  attempt.version = object->version;
  ask(index, attempt, object->version == Version{} ? ActingSet{} : object->acting);
  return Outcome::proceed;
}

// The record of recent writes goes with the object, so none of them may come again. A gateway that is down drops its
// requests before it is served again.
Removals::Outcome Removals::confirm(std::uint32_t index, Attempt& attempt) {
  if (attempt.version != Version{} && attempt.empty < context_.data_redundancy.data) return Outcome::keep;
  if (std::ranges::find(attempt.writers, Origin{}) != attempt.writers.end()) {  // too many to record
    attempt.writers.clear();
    for (const auto& [id, member] : context_.state.members) attempt.writers.push_back({id, UINT64_MAX});
  }
  ActingSet gateways;
  for (const Origin& writer : attempt.writers)
    if (context_.is_up(writer.gateway) && !SD_BUG(remove_before_retry)) gateways.push_back(writer.gateway);
  attempt.stage = Stage::confirming;
  ask(index, attempt, gateways);
  return Outcome::proceed;
}

Removals::Outcome Removals::drop(std::uint32_t index, Attempt& attempt) {
  attempt.stage = Stage::dropping;
  index_.remove(index);
  return Outcome::proceed;
}

void Removals::on_removed(std::uint32_t index, Status status) {
  if (status == Status::ok)
    for (ObjectSet* set : {&recent_, &older_, &due_}) set->erase(index);
  end_stage(index, status == Status::ok ? Outcome::proceed : Outcome::later);
}

// --- Requests to replicas and gateways

void Removals::ask(std::uint32_t index, Attempt& attempt, const ActingSet& nodes) {
  if (nodes.empty()) return end_stage(index, Outcome::proceed);
  Op op;
  op.kind = Op::Kind::removal;
  op.cause.entry = index;
  op.waiting_for = nodes;
  attempt.op = context_.ops.insert(std::move(op));
  send(attempt, *context_.ops.find(attempt.op));
}

void Removals::send(const Attempt& attempt, Op& op) {
  op.sent = context_.now;
  for (const NodeId node : op.waiting_for) {
    auto request = context_.make(peer::ObjectRequest::Op::query, attempt.op, Oid::data(context_.vid, op.cause.entry));
    if (attempt.stage == Stage::confirming) {
      request.op = peer::ObjectRequest::Op::in_flight;
      request.origin = *std::ranges::find(attempt.writers, node, &Origin::gateway);
    }
    context_.send(node, std::move(request));
  }
}

void Removals::repeat(Op& op) {
  Attempt& attempt = attempts_.at(op.cause.entry);
  if (++op.repeats <= removal_retries) return send(attempt, op);
  op.waiting_for.clear();  // the caller is iterating over the operations: run() erases this one
  attempt.outcome = Outcome::later;
  answered_.push_back(op.cause.entry);
}

void Removals::on_reply(Op& op, NodeId from, const peer::ObjectReply& reply) {
  if (reply.generation != context_.generation) return;
  const std::uint32_t index = op.cause.entry;
  Attempt& attempt = attempts_.at(index);
  const Outcome outcome = reply.status != Status::ok         ? Outcome::later
                          : attempt.stage == Stage::querying ? judge_replica(index, attempt, reply)
                                                             : Outcome::proceed;
  member_set::take(op.waiting_for, from);
  if (outcome != Outcome::proceed || op.waiting_for.empty()) end_stage(index, outcome);
}

// A parity strip may keep blocks of zeros in rows that the guest has not trimmed, because it never wrote there.
Removals::Outcome Removals::judge_replica(std::uint32_t index, Attempt& attempt, const peer::ObjectReply& reply) {
  if (reply.version != attempt.version || !reply.pending.empty() || reply.incomplete) {
    const replication::Object* object = idle_object(index);
    if (object && object->version == attempt.version) objects_.on_lost_copy(object->oid);
    return Outcome::later;
  }
  for (const Origin& origin : reply.recent.forgotten) forget(attempt.writers, origin);
  for (const Origin& origin : reply.recent.last) forget(attempt.writers, origin);
  const bool empty = reply.digest == peer::ObjectReply::digest_of_zeros || SD_BUG(remove_with_data);
  attempt.empty += empty ? 1 : 0;
  return empty || reply.strip > context_.data_redundancy.data ? Outcome::proceed : Outcome::keep;
}

void Removals::on_generation() {
  allowed_until_ = period_ends_ = 0;
  for (const auto& [index, attempt] : attempts_)
    if (attempt.op != 0) end_stage(index, Outcome::later);
}

void Removals::clear() {
  recent_ = older_ = due_ = {};
  attempts_.clear();
  answered_.clear();
  refused_.clear();
}

}  // namespace sd::volume_detail
