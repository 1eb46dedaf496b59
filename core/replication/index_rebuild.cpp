#include "core/replication/index_rebuild.hpp"

#include <algorithm>
#include <bit>

#include "core/base/codec.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/undeclared.hpp"
#include "core/peer/listing.hpp"
#include "core/replication/doubt.hpp"

namespace sd::replication {

namespace {
constexpr std::uint64_t entries_per_step = 4096;

// The entry was made while a replica was away, so its parent's data is no older than that replica's copies.
bool began_degraded(const Question& q) {
  const Period& first = q.periods.front();
  if (q.declared_at == 0 || q.created_index < first.log_index) return false;
  return first.acting.size() < q.redundancy.size() ||
         (q.periods.size() > 1 && q.created_index > q.periods[1].log_index);
}

// The node has returned from an absence. It may hold an object that was removed meanwhile, and without the index
// nothing shows that.
bool may_have_missed_trim(const Question& q, NodeTag node) {
  bool was_away = false;
  for (std::size_t i = 0; i < q.periods.size(); ++i) {
    const bool is_before_entry = i + 1 < q.periods.size() && q.periods[i + 1].log_index <= q.created_index;
    const bool is_replica = std::ranges::count(q.periods[i].acting, node, tag_of) > 0;
    if (is_replica && was_away) return !SD_BUG(absent_node_undoes_trim);
    was_away = was_away || (!is_replica && !is_before_entry);
  }
  return false;
}
}  // namespace

IndexRebuild::IndexRebuild(const Context& context, Oid index_object, std::optional<NodeId> older)
    : context_(context),
      next_(std::uint64_t{index_object.index()} * limits::index_entries_per_object),
      end_(std::min(next_ + limits::index_entries_per_object, context.state.find(context.vid)->objects())),
      listed_end_(next_),
      possible_(cluster::possible_objects(*context.state.find(context.vid))),
      older_(older) {}

ActingSet IndexRebuild::next_step() {
  querying_ = false;
  if (std::exchange(probing_, false)) end_probe();
  if (std::exchange(mapping_, false)) add({IndexEntry::Kind::own, shared_pieces() & ~std::exchange(present_, 0)});
  if (next_ < listed_end_ && older_.value_or(0) != 0 && older_begin_ == UINT64_MAX) {
    reading_ = true;
    older_begin_ = next_;
    return {*older_};
  }
  reading_ = false;
  while (next_ < listed_end_ && !blocked_) {
    if (ActingSet nodes = begin_query(); !nodes.empty()) return nodes;
    ActingSet holders;
    std::uint32_t strips = 0;
    if (const auto at = listed_.find(oid()); at != listed_.end() && !was_trimmed())
      for (const peer::StripAt& copy : at->second) {
        if (!member_set::contains(holders, copy.member)) holders.push_back(copy.member);
        strips |= 1u << copy.strip;
      }
    if (const auto older = older_entry(); forgets_loss(older)) {
      const bool is_trimmed = older && older->kind == IndexEntry::Kind::tombstone;
      add({.kind = is_trimmed ? IndexEntry::Kind::tombstone : IndexEntry::Kind::none, .awaited = unknown_node});
    } else if (older && older->kind == IndexEntry::Kind::own) {
      add(*older);
    } else if (strips == 0 && !possible_.covers(oid().index()) && older.value_or(IndexEntry{}) == IndexEntry{}) {
      ++next_;  // zeros at the end are not written: a survey would take their pages for used
    } else if (std::popcount(strips) < context_.data_redundancy.data) {
      add_unlisted(older, strips != 0);
    } else if (needs_strip_maps()) {
      mapping_ = true;
      return holders;
    } else {
      add_own(older);
    }
  }
  return blocked_ || next_ >= end_ ? ActingSet{} : begin_listing();
}

// A list has no version for a copy with pending writes. Beside a tombstone, the version decides whether it is garbage.
ActingSet IndexRebuild::begin_query() {
  auto nodes = unversioned_.extract(oid());
  querying_ = !nodes.empty() && older_entry() == IndexEntry{IndexEntry::Kind::tombstone};
  return querying_ ? std::move(nodes.mapped()) : ActingSet{};
}

ActingSet IndexRebuild::begin_listing() {
  listed_.clear();
  unversioned_.clear();
  newest_.clear();
  in_place_.clear();
  older_begin_ = UINT64_MAX;
  probing_ = possible_.next(next_).transform([&](std::uint32_t object) { return object >= end_; }).value_or(true);
  listed_end_ = probing_ ? end_ : std::min(end_, next_ + entries_per_step);
  ActingSet nodes;
  for (const auto& period : context_.placement.periods())
    for (const cluster::RingMember& member : period.record.members)
      if (context_.is_up(member.id) && !member_set::contains(nodes, member.id)) nodes.push_back(member.id);
  blocked_ = nodes.empty();
  return nodes;
}

// The footprint may be outdated, and an object that is left must be named.
void IndexRebuild::end_probe() {
  const auto beyond = listed_.lower_bound({oid().value + (end_ - next_)});
  const auto first = static_cast<std::uint32_t>(next_);
  if (listed_end_ < end_)
    possible_.add(first, static_cast<std::uint32_t>(listed_end_));
  else if (beyond != listed_.begin())
    possible_.add(first, std::prev(beyond)->first.index());
  else
    end_ = next_;
  listed_end_ = next_;
}

peer::ObjectRequest IndexRebuild::request_for(NodeId node, std::uint64_t id) const {
  if (reading_) {
    const auto index = static_cast<std::uint32_t>(next_ / limits::index_entries_per_object);
    auto read = context_.make(peer::ObjectRequest::Op::read, id, Oid::index_object(context_.vid, index));
    read.offset = static_cast<std::uint32_t>(next_ % limits::index_entries_per_object * limits::index_entry_size);
    read.length = static_cast<std::uint32_t>((listed_end_ - next_) * limits::index_entry_size);
    return read;
  }
  if (querying_) return context_.make(peer::ObjectRequest::Op::query, id, oid());
  auto request = context_.make(mapping_ ? peer::ObjectRequest::Op::read : peer::ObjectRequest::Op::list, id, oid());
  request.blocks = mapping_;
  if (mapping_)
    request.strip = std::ranges::find(listed_.at(oid()), node, &peer::StripAt::member)->strip;
  else
    request.length = peer::max_listed;
  return request;
}

bool IndexRebuild::on_reply(NodeId from, const peer::ObjectReply& reply) {
  const Slice bytes = joined(reply.payload, context_.pool);
  if (reading_) {
    older_entries_ = reply.status == Status::ok ? bytes.text() : "";
    older_version_ = reply.version;
    return reply.status != Status::stale && reply.status != Status::busy && reply.status != Status::unavailable;
  }
  if (querying_) {
    if (reply.status != Status::ok) return false;
    const bool is_unknown = reply.incomplete && reply.newest() == Version{};  // so it may be the newest
    newest_[oid()] = std::max(newest_[oid()], is_unknown ? Version{UINT64_MAX, 0} : reply.newest());
    return true;
  }
  if (mapping_) {
    if (reply.status == Status::ok) note_pieces(bytes.text());
    return reply.status == Status::ok || reply.status == Status::behind || reply.status == Status::not_found;
  }
  const auto listing = reply.status == Status::ok ? peer::decode_listing(bytes.text(), oid()) : std::nullopt;
  if (!listing) return false;
  listed_end_ = next_ + std::min(listed_end_ - next_, listing->end.value - oid().value);
  const bool misses_drive = context_.state.level >= disasters_level ? reply.incomplete : listing->blind_through != 0;
  Answer& absent = unlisted_[from] = {from, {}, misses_drive, 0, {}, listing->blind_through};
  absent.ruined = absent.declared_lost =
      absent.incomplete && reply.cause == peer::ObjectReply::Cause::drives_declared_lost;
  const std::uint64_t created = context_.state.find(context_.vid)->created_index;
  for (const peer::Listed& object : listing->objects) {
    if (object.strip > peer::max_strips || (object.version != Version{} && object.version.log_index() < created))
      continue;
    listed_[object.oid].push_back({from, object.strip});
    newest_[object.oid] = std::max(newest_[object.oid], object.version);
    if (object.version == Version{}) {
      ActingSet& nodes = unversioned_[object.oid];
      if (!member_set::contains(nodes, from)) nodes.push_back(from);
    }
    if (!is_leftover(from, object.oid, object.version)) in_place_.insert(object.oid);
  }
  return true;
}

// The copy is from before the last clean period, and its node was no replica then.
bool IndexRebuild::is_leftover(NodeId node, Oid object, Version version) const {
  const Period clean = periods_of(context_.state, context_.placement, object, context_.data_redundancy.size()).front();
  return version != Version{} && version.log_index() < clean.log_index && !member_set::contains(clean.acting, node);
}

// The older index has a tombstone, and all listed copies are from before it: their nodes have missed the trim.
bool IndexRebuild::was_trimmed() const {
  return older_entry() == IndexEntry{IndexEntry::Kind::tombstone} &&
         newest_.at(oid()).log_index() < older_version_.log_index() && !SD_BUG(merge_names_trimmed_object);
}

// Only the lost entry knew of an earlier loss, and peering would take the object for one that was never written.
bool IndexRebuild::forgets_loss(const std::optional<IndexEntry>& older) const {
  const cluster::LossRecord* record = context_.recorder.record();
  if (!record || !record->ranges.all().covers(oid().index()) || in_place_.contains(oid())) return false;
  if (older && (older->doubted || older->kind == IndexEntry::Kind::lost)) return false;
  const Verdict verdict = judge(question_of_lists());
  return verdict.outcome == Verdict::Outcome::decided && !verdict.doubted;
}

bool IndexRebuild::needs_strip_maps() const {
  return context_.code && !context_.takes_blocks() && shared_pieces() != 0;
}

// A block of any strip shows that its stripe was written. One stripe that spans two pieces proves neither.
void IndexRebuild::note_pieces(std::string_view strip_blocks) {
  const ec::Geometry geometry(context_.data_redundancy);
  for (std::uint32_t block = 0; block * limits::block_size < geometry.strip_size(); ++block) {
    if (block / 8 >= strip_blocks.size() || (strip_blocks[block / 8] >> block % 8 & 1) == 0) continue;
    const std::uint32_t begin = block * limits::block_size / geometry.unit() * geometry.stripe();
    const std::uint32_t last = std::min(begin + geometry.stripe(), limits::object_size) - 1;
    if (begin / limits::piece_size == last / limits::piece_size) present_ |= 1u << begin / limits::piece_size;
  }
}

std::uint32_t IndexRebuild::shared_pieces() const {
  const cluster::Vdi& vdi = *context_.state.find(context_.vid);
  const std::uint64_t begin = next_ * limits::object_size;
  if (vdi.parent == 0 || vdi.inherited <= begin) return 0;
  const std::uint64_t bytes = std::min<std::uint64_t>(vdi.inherited - begin, limits::object_size);
  return static_cast<std::uint32_t>((std::uint64_t{2} << (bytes - 1) / limits::piece_size) - 1);
}

std::optional<IndexEntry> IndexRebuild::older_entry() const {
  if (older_ == NodeId{0}) return IndexEntry{};
  const std::size_t at = (next_ - older_begin_) * limits::index_entry_size;
  if (!older_ || at + limits::index_entry_size > older_entries_.size()) return {};
  Reader reader(std::string_view(older_entries_).substr(at));
  const IndexEntry entry = IndexEntry::decode(reader, context_.vid);
  return entry.kind == IndexEntry::Kind::foreign ? std::nullopt : std::optional(entry);
}

// The blocks that a copy holds hide the ancestors' by themselves.
void IndexRebuild::add_own(const std::optional<IndexEntry>& older) {
  add({IndexEntry::Kind::own, older && older->kind == IndexEntry::Kind::tombstone ? 0 : shared_pieces()});
}

// With the replies that the lists stand for, if no node has the object.
Question IndexRebuild::question_of_lists() const {
  Question question;
  question.redundancy = context_.data_redundancy;
  question.periods = periods_of(context_.state, context_.placement, oid(), question.redundancy.size());
  question.acting = question.places = question.periods.back().acting;
  question.created_index = context_.state.find(context_.vid)->created_index;
  question.patience_over = context_.gives_up_unflushed();
  question.declared_at = context_.state.declared_at;
  for (const auto& [node, answer] : unlisted_)
    if (std::ranges::any_of(question.periods, [&](const Period& p) { return member_set::contains(p.acting, node); }))
      // A list speaks for the whole VDI, but this object's range may have been clean since the node's loss.
      question.answers.push_back(answer.is_blind(question.periods.front()) ? answer : Answer{node, {}});
  return question;
}

// As peering would judge it.
void IndexRebuild::add_unlisted(const std::optional<IndexEntry>& older, bool has_strips) {
  const Question question = question_of_lists();
  const Verdict verdict = judge(question);
  const bool decided = verdict.outcome == Verdict::Outcome::decided || SD_BUG(lost_is_unwritten);
  const bool given_up = !decided && verdict.outcome == Verdict::Outcome::given_up;
  if ((!decided && !given_up) || (has_strips && question.declared_at != 0)) {  // left to its own peering
    // An object that is named on a guess would count as lost if the awaited node were declared so.
    // A list can show a missing drive before the log does.
    const auto misses_drive = [](const Answer& answer) { return answer.incomplete && !answer.declared_lost; };
    const bool must_know = question.declared_at != 0 && !has_strips && !SD_BUG(guessed_object_is_lost) &&
                           (awaits_declaration(context_.state) || std::ranges::any_of(question.answers, misses_drive));
    blocked_ = !decided && !given_up && (needs_strip_maps() || must_know);
    if (!blocked_) add_own(older);
    return;
  }
  const bool has_older_version = began_unwritten(question) || (shared_pieces() != 0 && began_degraded(question));
  IndexEntry entry =
      older.value_or(IndexEntry{given_up && !has_older_version ? IndexEntry::Kind::lost : IndexEntry::Kind::none});
  if (question.declared_at != 0 && (given_up || verdict.doubted) && !SD_BUG(lost_is_unwritten)) {
    std::vector<NodeTag> awaited =
        without_missing_drives(context_.state, question, awaited_for_winner(question, {})).always;
    std::erase_if(awaited, [&](NodeTag node) { return may_have_missed_trim(question, node); });
    entry.awaited = awaited.empty() || entry.awaited != no_node ? unknown_node : awaited.front();
  }
  add(entry);
}

void IndexRebuild::add(IndexEntry entry) {
  const bool shows_ancestors = entry.kind == IndexEntry::Kind::none ? shared_pieces() != 0 : entry.missing != 0;
  entry.doubted = context_.state.declared_at != 0 && (shows_ancestors || entry.awaited != no_node);
  if (entry.doubted) (entry.kind == IndexEntry::Kind::lost ? losses_.lost : losses_.older).add(oid().index());
  entries_.resize(next_ % limits::index_entries_per_object * limits::index_entry_size);
  Writer writer(entries_);
  entry.encode(writer, context_.vid);
  ++next_;
}

}  // namespace sd::replication
