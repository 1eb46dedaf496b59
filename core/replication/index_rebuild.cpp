#include "core/replication/index_rebuild.hpp"

#include <algorithm>
#include <bit>

#include "core/base/codec.hpp"
#include "core/base/sim_bug.hpp"
#include "core/peer/listing.hpp"

namespace sd::replication {

namespace {
constexpr std::uint64_t entries_per_step = 4096;
}  // namespace

IndexRebuild::IndexRebuild(const Context& context, Oid index_object)
    : context_(context),
      next_(std::uint64_t{index_object.index()} * limits::index_entries_per_object),
      end_(std::min(next_ + limits::index_entries_per_object, context.state.find(context.vid)->objects())),
      listed_end_(next_) {}

ActingSet IndexRebuild::next_step() {
  if (std::exchange(mapping_, false)) add(context_.vid, shared_pieces() & ~std::exchange(present_, 0));
  while (next_ < listed_end_ && !blocked_) {
    ActingSet holders;
    std::uint32_t strips = 0;
    if (const auto at = listed_.find(oid()); at != listed_.end())
      for (const peer::StripAt& copy : at->second) {
        if (!member_set::contains(holders, copy.member)) holders.push_back(copy.member);
        strips |= 1u << copy.strip;
      }
    if (std::popcount(strips) < context_.data_redundancy.data) {
      add_unlisted();
    } else if (needs_strip_maps()) {
      mapping_ = true;
      return holders;
    } else {
      add(context_.vid, shared_pieces());  // the blocks that a copy holds hide the ancestors' by themselves
    }
  }
  return blocked_ || next_ >= end_ ? ActingSet{} : begin_listing();
}

ActingSet IndexRebuild::begin_listing() {
  listed_.clear();
  listed_end_ = std::min(end_, next_ + entries_per_step);
  ActingSet nodes;
  for (const auto& period : context_.placement.periods())
    for (const cluster::RingMember& member : period.record.members)
      if (context_.is_up(member.id) && !member_set::contains(nodes, member.id)) nodes.push_back(member.id);
  blocked_ = nodes.empty();
  return nodes;
}

peer::ObjectRequest IndexRebuild::request_for(NodeId node, std::uint64_t id) const {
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
  if (mapping_) {
    if (reply.status == Status::ok) note_pieces(bytes.text());
    return reply.status == Status::ok || reply.status == Status::behind || reply.status == Status::not_found;
  }
  const auto listing = reply.status == Status::ok ? peer::decode_listing(bytes.text(), oid()) : std::nullopt;
  if (!listing) return false;
  listed_end_ = next_ + std::min(listed_end_ - next_, listing->end.value - oid().value);
  Answer& absent = unlisted_[from] = {from, {}, listing->blind_through != 0, 0, {}, listing->blind_through};
  absent.ruined = absent.declared_lost =
      absent.incomplete && reply.cause == peer::ObjectReply::Cause::drives_declared_lost;
  const std::uint64_t created = context_.state.find(context_.vid)->created_index;
  for (const peer::Listed& object : listing->objects)
    if (object.strip <= peer::max_strips && (object.version == Version{} || object.version.log_index() >= created))
      listed_[object.oid].push_back({from, object.strip});
  return true;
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

// As peering would judge the replies that the lists stand for.
void IndexRebuild::add_unlisted() {
  Question question;
  question.redundancy = context_.data_redundancy;
  question.periods = periods_of(context_.state, context_.placement, oid(), question.redundancy.size());
  question.acting = question.places = question.periods.back().acting;
  question.created_index = context_.state.find(context_.vid)->created_index;
  question.patience_over = context_.gives_up_unflushed();
  for (const auto& [node, answer] : unlisted_)
    if (std::ranges::any_of(question.periods, [&](const Period& p) { return member_set::contains(p.acting, node); }))
      question.answers.push_back(answer);
  const Verdict::Outcome outcome = judge(question).outcome;
  if (outcome == Verdict::Outcome::decided || SD_BUG(lost_is_unwritten))
    add(0, 0);
  else if (outcome == Verdict::Outcome::given_up)
    add(0, limits::lost_entry);
  else if (needs_strip_maps())
    blocked_ = true;
  else
    add(context_.vid, shared_pieces());  // left to its own peering
}

void IndexRebuild::add(Vid owner, std::uint32_t missing) {
  Writer writer(entries_);
  writer.u32(owner);
  writer.u32(missing);
  ++next_;
}

}  // namespace sd::replication
