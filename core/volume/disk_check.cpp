#include "core/volume/disk_check.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/ec/geometry.hpp"
#include "core/replication/repair_request.hpp"

namespace sd::volume_detail {

using member_set::contains;
using member_set::take;
using peer::ObjectReply;
using replication::Op;

namespace {

constexpr std::size_t objects_at_once = 4;
constexpr std::uint64_t objects_per_request = 64;
constexpr Time begins_for = seconds(2);  // after that a request ends with what it has begun
// with an object that does not get on; what waits for members that are away is not waited for here
constexpr Time patience = seconds(10);
constexpr Time load_pause = milliseconds(250);
constexpr Time pause_after_timeout = seconds(2), blocks_after_timeout = seconds(30);
constexpr unsigned max_rounds = 3;

// How many objects from this one on are known not to exist; its page is loaded. A large disk is mostly that.
std::uint64_t missing_from(std::uint32_t first, replication::ObjectLog& objects, const Index& index, Vid vid) {
  const replication::Object* entries = objects.find(Oid::index_object(vid, first / limits::index_entries_per_object));
  if (entries && entries->holds_nothing())
    return limits::index_entries_per_object - first % limits::index_entries_per_object;
  const bool empty = index.map().empty(ObjectMap::page_of(first));
  return empty ? ObjectMap::page_entries - first % ObjectMap::page_entries : 0;
}

}  // namespace

void DiskCheck::submit(std::uint64_t io, std::uint64_t first, std::uint64_t count) {
  const std::uint64_t objects = context_.state.find(context_.vid)->objects();
  Check check;
  check.io = io;
  check.first = check.next = std::min(first, objects);
  check.end = check.next + std::min<std::uint64_t>({count, max_checked_objects, objects - check.next});
  checks_.push_back(std::move(check));
}

std::optional<DiskCheck::Done> DiskCheck::run() {
  if (checks_.empty()) return {};
  Check& check = checks_.front();
  advance(check);
  if (!check.open.empty() || begins_more(check)) return {};
  const Done done{check.io, {check.next, check.counts}};
  checks_.pop_front();
  return done;
}

void DiskCheck::advance(Check& check) {
  if (check.since == never) check.since = context_.now;
  for (bool again = true; again;) {
    begin_some(check);
    again = false;
    for (auto at = check.open.begin(); at != check.open.end();) {
      if (!go_on(*at)) {
        ++at;
        continue;
      }
      check.counts += at->counts;
      if (at->counts.lost > 0) context_.note_unreadable(at->oid);
      if (at->counts.lost > 0 && at->oid.is_data()) context_.recorder.suspect(at->oid.index(), at->oid.index());
      if (const replication::Object* object = objects_.find(at->oid); object && object->note && at->oid.is_data())
        at->counts.lost += object->note->unreadable.count();
      at = check.open.erase(at);
      again = true;
    }
  }
}

// A request gets on by one object at least.
bool DiskCheck::begins_more(const Check& check) const {
  return check.next < check.end &&
         (check.next == check.first || (check.begun < objects_per_request && context_.now - check.since < begins_for));
}

void DiskCheck::begin(Check& check, Oid oid) const {
  Checked& checked = check.open.emplace_back();
  checked.oid = oid;
  checked.since = context_.now;
  ++check.begun;
}

bool DiskCheck::page_loaded(Check& check, std::uint32_t page) {
  if (context_.now >= check.load_at && !index_.want(page)) {
    check.load_at = context_.now + load_pause;
    index_.load(page);
  }
  if (!index_.want(page)) return false;
  check.load_at = 0;  // of the next one
  return true;
}

void DiskCheck::begin_some(Check& check) {
  while (check.open.size() < objects_at_once && begins_more(check)) {
    const auto index = static_cast<std::uint32_t>(check.next);
    const Oid index_object = Oid::index_object(context_.vid, index / limits::index_entries_per_object);
    if (index % limits::index_entries_per_object == 0 && check.index_begun != index) {
      check.index_begun = index;
      begin(check, index_object);
      continue;
    }
    const std::uint32_t page = ObjectMap::page_of(index);
    if (!page_loaded(check, page)) {
      if (context_.now - check.since < patience) return;
      ++check.counts.unchecked;
      context_.notice("check: " + to_string(index_object) + " cannot be read; the objects that it indexes are unknown");
      check.next = std::min<std::uint64_t>(check.end, std::uint64_t{page + 1} * ObjectMap::page_entries);
      continue;
    }
    if (const std::uint64_t nothing = missing_from(index, objects_, index_, context_.vid); nothing > 0) {
      check.next = std::min(check.next + nothing, context_.state.find(context_.vid)->objects());  // may be past the end
      continue;
    }
    if (index_.has_own(index)) begin(check, Oid::data(context_.vid, index));
    if (index_.is_lost(index)) {
      check.counts.lost += limits::blocks_per_object;
      context_.note_unreadable(Oid::data(context_.vid, index));
      if (!index_.entry(index).doubted) context_.recorder.suspect(index, index);
    }
    ++check.next;
  }
}

void DiskCheck::give_up(Checked& checked) {
  SD_SOMETIMES(true, check_gives_up);
  if (checked.op != 0) context_.ops.erase(checked.op);
  ++checked.counts.objects;
  ++checked.counts.unchecked;
  context_.notice("check: object " + to_string(checked.oid) + " cannot be checked or fully repaired right now");
}

// True when the object is done with.
bool DiskCheck::go_on(Checked& checked) {
  if (context_.now - checked.since >= patience || checked.rounds > max_rounds) {
    give_up(checked);
    return true;
  }
  if (checked.op != 0) return false;
  if (checked.oid.is_data() && (index_.drops(checked.oid.index()) || index_.is_trimmed(checked.oid.index()) ||
                                index_.is_lost(checked.oid.index())))
    return true;
  replication::Object& object = objects_.get(checked.oid);
  if (!object.ready) {
    objects_.touch(object);
    return false;
  }
  if (read_copies(object, checked) || compare(checked) || verify(object, checked)) return false;
  if (object.version != Version{}) {
    std::size_t size = context_.redundancy(checked.oid).size();
    // The index of a single-copy VDI gets its second copy only if the cluster has a second zone.
    if (size > context_.data_redundancy.size())
      size = context_.placement.current().ring.locate(checked.oid, size).size();
    ++checked.counts.objects;
    checked.counts.absent += size - std::min(size, object.acting.size());
  }
  return true;
}

// True while members are to be asked.
bool DiskCheck::read_copies(const replication::Object& object, Checked& checked) {
  Op op;
  op.kind = Op::Kind::check;
  op.sent = context_.now;
  // A member reads of a strip what is settled.
  op.version = object.redundancy.coded() ? object.settled : objects_.writes().acknowledged_version(object);
  for (const NodeId member : object.acting)
    if (!contains(checked.read, member) && !(SD_BUG(check_skips_copies) && member != object.acting.front()))
      op.waiting_for.push_back(member);
  if (op.waiting_for.empty()) return false;
  if (object.settling != 0) return true;  // they are being told
  const ActingSet asked = op.waiting_for;
  checked.op = context_.ops.insert(std::move(op));
  for (const NodeId member : asked) context_.send(member, request(checked, member));
  return true;
}

// True while copies are being taken away since they differ from what most members have, or from the owner's own if
// there is no such majority: it is what clients read.
bool DiskCheck::compare(Checked& checked) {
  const auto copies = std::exchange(checked.copies, {});
  const auto alike = [&](const Checked::Copy& copy) {
    return std::ranges::count(copies, copy.digest, &Checked::Copy::digest);
  };
  if (copies.empty() || alike(copies.front()) == std::ssize(copies) || SD_BUG(check_compares_nothing)) return false;
  // While earlier epochs count, a member without its copy is a witness that the others' was acknowledged to nobody.
  if (context_.placement.history(context_.state, checked.oid).size() > 1) {
    ++checked.counts.misfits;
    context_.notice("check: the copies of object " + to_string(checked.oid) +
                    " differ, although all checksums are valid; check again when recovery has finished");
    return false;
  }
  const auto most = std::ranges::max(copies, {}, alike);
  const bool known = 2 * alike(most) > std::ssize(copies);
  const auto own = std::ranges::find(copies, context_.self, &Checked::Copy::member);
  const std::uint64_t good = known || own == copies.end() ? most.digest : own->digest;
  Op op;
  op.kind = Op::Kind::check;
  op.sent = context_.now;
  op.version = checked.version;
  for (const Checked::Copy& copy : copies)
    if (copy.digest != good) op.waiting_for.push_back(copy.member);
  checked.counts.misfits += op.waiting_for.size();
  if (known) checked.counts.refitted += op.waiting_for.size();
  context_.notice(
      "check: the copies of object " + to_string(checked.oid) + " differ, although all checksums are valid; " +
      (known ? "the majority's version is kept" : "there is no majority, so the copy that was read is kept"));
  const ActingSet odd = op.waiting_for;
  checked.removing = true;
  checked.op = context_.ops.insert(std::move(op));
  for (const NodeId member : odd) context_.send(member, request(checked, member));
  return true;
}

void DiskCheck::on_removed(std::uint64_t id, Op& op, NodeId from, Checked& checked, Status status) {
  if (status != Status::ok && status != Status::behind) return;  // asked again; behind: written to meanwhile
  checked.since = context_.now;
  take(op.waiting_for, from);
  take(checked.read, from);
  if (!op.waiting_for.empty()) return;
  context_.ops.erase(id);
  checked.op = 0;
  checked.removing = false;
  ask_all_anew(checked);
}

// Who lacks a whole copy gets one.
void DiskCheck::ask_all_anew(Checked& checked) {
  ++checked.rounds;
  if (replication::Object* object = objects_.find(checked.oid); object && object->ready) objects_.demote(*object);
}

bool DiskCheck::timed_out_within(Time span) const {
  return timed_out_at_ != never && context_.now - timed_out_at_ < span && !SD_BUG(verify_slow_chunks);
}

// Guests wait for the rows that are being compared. On a narrow link they also wait behind the replies, even those of
// comparisons that have timed out.
bool DiskCheck::compares_by_blocks(const replication::Object& object) const {
  const auto is_slow = [&](NodeId id) { return context_.placement.is_slow(id) && !SD_BUG(verify_slow_chunks); };
  return timed_out_within(blocks_after_timeout) || std::ranges::any_of(object.acting, is_slow);
}

// True while strips are to be compared.
bool DiskCheck::verify(replication::Object& object, Checked& checked) {
  if (!object.redundancy.coded() || SD_BUG(scrub_ignores_parity)) return false;
  while (checked.chunks != 0 && !checked.verifying) {
    if (timed_out_within(pause_after_timeout)) return true;
    const bool by_blocks = compares_by_blocks(object);
    const std::uint64_t bytes =
        std::uint64_t{object.redundancy.size()} * (by_blocks ? limits::block_size : limits::chunk_size);
    if (!throttle_.take(context_.now, bytes, context_.state.recovery_rates)) {
      next_at_ = std::min(next_at_, throttle_.free_at());
      checked.since = context_.now;
      return true;
    }
    const auto chunk = static_cast<std::uint32_t>(std::countr_zero(checked.chunks));
    if (!by_blocks || checked.row / limits::chunk_size != chunk) checked.row = chunk * limits::chunk_size;
    const ec::Geometry geometry(object.redundancy);
    const std::uint32_t begin = checked.row / geometry.unit() * geometry.stripe() + checked.row % geometry.unit();
    Op op;
    op.kind = Op::Kind::verify;
    op.cause.purpose = Op::Cause::Purpose::verify;
    op.cause.entry = chunk;
    op.offset = begin;
    op.length = by_blocks ? limits::block_size
                          : std::min(limits::chunk_size * object.redundancy.data, limits::object_size - begin);
    checked.verifying = true;
    objects_.enqueue(object, context_.ops.insert(std::move(op)));
  }
  return checked.verifying;
}

void DiskCheck::on_verified(const Op& op, Status status) {
  if (status == Status::busy) timed_out_at_ = context_.now;
  if (checks_.empty()) return;
  for (Checked& checked : checks_.front().open) {
    if (checked.oid != op.object->oid || !checked.verifying) continue;
    checked.verifying = false;
    // Where too few strips can be read nothing is to be compared: what is damaged or away is counted elsewhere.
    if ((status != Status::ok && status != Status::unavailable) || (checked.chunks >> op.cause.entry & 1) == 0)
      continue;
    const ec::Geometry geometry(op.object->redundancy);
    const ec::StripRange rows = geometry.ranges(op.offset, op.length).front();
    if (rows.offset != checked.row) continue;  // of an earlier check that timed out
    checked.row = rows.end();
    if (checked.row % limits::chunk_size == 0 || checked.row == geometry.strip_size())
      checked.chunks &= ~(1ull << op.cause.entry);
    checked.since = context_.now;
    checked.counts.misfits += op.misfits.found;
    checked.counts.refitted += op.misfits.known;
  }
}

peer::ObjectRequest DiskCheck::request(const Checked& checked, NodeId member) const {
  peer::ObjectRequest request = whole_repair(context_.state, context_.placement, member, checked.oid);
  request.id = checked.op;
  request.background = true;
  if (checked.removing) {
    request.op = peer::ObjectRequest::Op::collect;
    request.version = checked.version;
  }
  return request;
}

DiskCheck::Checked* DiskCheck::checked_by(std::uint64_t op) {
  if (checks_.empty()) return nullptr;
  auto& open = checks_.front().open;
  const auto at = std::ranges::find(open, op, &Checked::op);
  return at == open.end() ? nullptr : &*at;
}

void DiskCheck::on_reply(std::uint64_t id, Op& op, NodeId from, const ObjectReply& reply) {
  Checked* checked = checked_by(id);
  if (!checked || reply.generation != context_.generation) return;
  if (checked->removing) return on_removed(id, op, from, *checked, reply.status);
  const bool read = reply.status == Status::ok || reply.status == Status::damaged;
  const bool whole = read && !reply.incomplete && reply.exists && reply.version >= op.version;
  const bool lacks = op.version != Version{} && !whole && (read || reply.status == Status::behind);
  if (!read && !lacks && reply.status != Status::behind) {
    // What was repaired before it was cut short is not found damaged again.
    checked->counts.damaged += reply.read.repaired;
    checked->counts.repaired += reply.read.repaired;
    if (reply.status == Status::busy) checked->since = context_.now;
    return;  // asked again
  }
  checked->since = context_.now;
  take(op.waiting_for, from);
  count(*checked, from, reply, lacks, whole);
  if (!op.waiting_for.empty()) return;
  context_.ops.erase(id);
  checked->op = 0;
  if (std::exchange(checked->old_copy, false)) ask_all_anew(*checked);
}

void DiskCheck::count(Checked& checked, NodeId from, const ObjectReply& reply, bool lacks, bool whole) const {
  CheckCounts& counts = checked.counts;
  counts.repaired += reply.read.repaired;
  if (lacks) {
    SD_SOMETIMES(true, check_finds_old_copy);
    counts.damaged += reply.read.repaired;
    checked.old_copy = true;
    return;
  }
  checked.chunks |= reply.chunks;
  counts.copies += whole;
  counts.bytes += std::uint64_t{reply.read.blocks} * limits::block_size;
  counts.damaged += reply.read.damaged;
  counts.lost = std::max<std::uint64_t>(counts.lost, reply.read.lost);  // equal copies have lost the same
  checked.read.push_back(from);
  if (whole && reply.digest != 0) note_copy(checked, from, reply);
}

void DiskCheck::note_copy(Checked& checked, NodeId from, const ObjectReply& reply) {
  if (std::exchange(checked.version, reply.version) != reply.version) checked.copies.clear();
  checked.copies.push_back({from, reply.digest});
}

void DiskCheck::repeat(std::uint64_t id, Op& op) {
  const Checked* checked = checked_by(id);
  if (!checked) return;
  op.sent = context_.now;
  for (const NodeId member : op.waiting_for) context_.send(member, request(*checked, member));
}

void DiskCheck::on_restored(Oid oid) {
  if (checks_.empty()) return;
  for (Checked& checked : checks_.front().open) {
    if (checked.oid != oid) continue;
    ++checked.counts.restored;
    checked.since = context_.now;
  }
}

// What was read is good whichever generation it belongs to.
void DiskCheck::on_generation() {
  if (checks_.empty()) return;
  for (Checked& checked : checks_.front().open) {
    if (checked.op != 0) context_.ops.erase(std::exchange(checked.op, 0));
    checked.old_copy = checked.removing = false;
    checked.since = context_.now;
  }
}

}  // namespace sd::volume_detail
