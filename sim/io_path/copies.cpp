#include "sim/io_path/copies.hpp"

#include <algorithm>
#include <ranges>

#include "core/ec/geometry.hpp"

namespace sd::sim::io_path {

void CopyChecker::fail(Oid oid, const std::string& what) {
  context_.fail("the clean object " + to_string(oid) + " " + what, Violation::Class::durability);
}

peer::ObjectReply CopyChecker::ask(NodeId member, ObjectOp op, Oid oid, std::uint32_t offset, std::uint32_t length,
                                   std::size_t strip) {
  peer::ObjectRequest request;
  request.asker = peer::Asker::scrub;  // an owner that is down would be refused
  request.op = op;
  request.vid = oid.vid();
  request.generation = cluster_.host(member).state.generation(oid.vid());
  request.oid = oid;
  request.strip = static_cast<std::uint8_t>(strip);
  request.offset = offset;
  request.length = length;
  peer::ObjectReply none;
  none.status = Status::unavailable;
  Host& at = cluster_.host(member);
  if (!at.alive() || !at.in_cluster() || at.drive_lost_at != 0) return none;
  return cluster_.inspect(at, std::move(request)).value_or(none);
}

std::vector<Oid> CopyChecker::named_objects() {
  std::vector<Oid> named;
  for (const auto& [vid, vdi] : cluster_.state().vdis) {
    const Oid index = Oid::index_object(vid, 0);
    if (vdi.deleting || vdi.owner == 0 || cluster_.acting(index).empty()) continue;
    named.push_back(index);
    for (const std::uint32_t object : context_.plan.objects) {
      constexpr std::uint32_t size = limits::index_entry_size;
      const auto names_it = [&](NodeId id) {
        return ObjectMap::entries_of(ask(id, ObjectOp::read, index, object * size, size).payload, vid).front().owner !=
               0;
      };
      if (!refused_.contains(Oid::data(vid, object)) && std::ranges::all_of(cluster_.acting(index), names_it))
        named.push_back(Oid::data(vid, object));
    }
  }
  return named;
}

void CopyChecker::on_committed(const cluster::CommandBody& command) {
  if (command.is<cluster::MarkClean, cluster::MarkRangesClean>()) marked_ = true;
  if (cluster_.state().epochs.size() > 1) period_ = cluster::current_period(cluster_.state(), cluster::default_pool);
}

// A refused entry may still take effect. Below ranges_level, recovery visits only the objects that the owner has named.
void CopyChecker::on_replied(const Host&, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  if (request.op != ObjectOp::write) return;
  const bool is_entry = !request.oid.is_data() && request.length == limits::index_entry_size;
  const Oid oid = is_entry ? Oid::data(request.vid, request.offset / limits::index_entry_size) : request.oid;
  if (is_entry && reply.status == Status::ok) entered_in_[oid] = std::max(entered_in_[oid], request.generation);
  if (cluster_.state().level >= ranges_level) return;
  if (is_entry && reply.status == Status::no_space) refused_.insert(oid);
  if (!is_entry && reply.status == Status::ok) refused_.erase(oid);
}

// The scan may have passed it before it got its entry. The write will replace the empty leftovers of earlier attempts.
bool CopyChecker::awaits_first_write(Oid oid) {
  const auto is_empty = [&](NodeId id) {
    const peer::ObjectReply reply = ask(id, ObjectOp::query, oid, 0, 0);
    return reply.version == Version{} || reply.digest == peer::ObjectReply::digest_of_zeros;
  };
  const auto entered = entered_in_.find(oid);
  return entered != entered_in_.end() && entered->second >= period_ &&
         std::ranges::all_of(cluster_.acting(oid), is_empty);
}

void CopyChecker::step() {
  if (!std::exchange(marked_, false) || cluster_.state().epochs.size() > 1) return;
  for (const Oid oid : named_objects())
    if (!awaits_first_write(oid)) compare_versions(oid, false);
  for (const auto& [vid, vdi] : cluster_.state().vdis)
    for (const std::uint32_t object : context_.plan.objects)
      if (context_.plan.whole_trims && !vdi.deleting && vdi.owner != 0) check_trimmed(Oid::data(vid, object));
}

// The index has not changed in this period, so the scan has seen the tombstone.
void CopyChecker::check_trimmed(Oid oid) {
  constexpr std::uint32_t size = limits::index_entry_size;
  const Oid index = Oid::index_object(oid.vid(), 0);
  const ActingSet acting = cluster_.acting(oid), with_index = cluster_.acting(index);
  const auto holds = [&](NodeId id) {
    return cluster_.host(id).alive() && cluster_.host(id).member.store().holds(oid);
  };
  const auto has_old_data = [&](NodeId id) {
    const peer::ObjectReply reply = ask(id, ObjectOp::query, oid, 0, 0);
    return reply.version != Version{} && !reply.incomplete && reply.digest != peer::ObjectReply::digest_of_zeros &&
           reply.newest().log_index() < period_;
  };
  const auto has_old_tombstone = [&](NodeId id) {
    const peer::ObjectReply reply = ask(id, ObjectOp::read, index, oid.index() * size, size);
    return reply.status == Status::ok && reply.version.log_index() < period_ &&
           ObjectMap::entries_of(reply.payload, oid.vid()).front() == ObjectMap::tombstone_of(oid.vid());
  };
  const auto is_alive = [&](NodeId id) { return cluster_.host(id).alive(); };
  if (with_index.empty() || std::ranges::none_of(acting, holds) || std::ranges::all_of(acting, holds) ||
      !std::ranges::all_of(acting, is_alive))
    return;
  if (std::ranges::all_of(with_index, has_old_tombstone) && std::ranges::any_of(acting, has_old_data))
    fail(oid, "was trimmed, and a replica still has its data");
}

void CopyChecker::on_sent(const Host&, const Packet& packet) {
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (has_lost_power_ && request && request->op == ObjectOp::write && request->origin != Origin{} &&
      std::exchange(written_in_[request->oid], request->generation) != request->generation)
    unchecked_.push_back(request->oid);
}

void CopyChecker::check_entries() {
  constexpr std::uint32_t size = limits::index_entry_size;
  const cluster::State& state = cluster_.state();
  for (const Oid oid : std::exchange(unchecked_, {})) {
    const auto lacks_entry = [&](const Host& at) {
      if (!at.alive() || !state.is_up(at.id, at.incarnation) || at.member.store().missing_since()) return false;
      const auto reply = ask(at.id, ObjectOp::read, Oid::index_object(oid.vid(), 0), oid.index() * size, size);
      return reply.status == Status::not_found ||
             (reply.status == Status::ok && ObjectMap::entries_of(reply.payload, oid.vid()).front().owner == 0);
    };
    if (state.find(oid.vid()) && written_in_[oid] == state.generation(oid.vid()) &&
        std::ranges::all_of(cluster_.hosts, lacks_entry))
      context_.fail("a guest writes to " + to_string(oid) + ", whose entry all members have lost",
                    Violation::Class::durability);
  }
}

void CopyChecker::compare_all(bool with_data) {
  for (const Oid oid : named_objects()) {
    const Redundancy redundancy = cluster_.state().find(oid.vid())->redundancy(oid);
    const std::vector<NodeId> members = compare_versions(oid, true);
    if (!members.empty()) check_misplaced(oid, members.front());
    if (!with_data || members.size() < redundancy.size()) continue;
    const auto in_strip = [&](std::uint32_t bytes) {
      return (bytes / limits::block_size + redundancy.data - 1) / redundancy.data * limits::block_size;
    };
    compare_data(oid, redundancy, members, 0, oid.is_data() ? in_strip(Guests::used_bytes) : 2 * limits::block_size);
    if (context_.plan.ends)
      compare_data(oid, redundancy, members, in_strip(limits::object_size) - limits::chunk_size, limits::chunk_size);
  }
}

// A collector would keep it for ever.
void CopyChecker::check_misplaced(Oid oid, NodeId holder) {
  const ActingSet acting = cluster_.acting(oid);
  for (const Host& at : cluster_.hosts) {
    if (std::ranges::count(acting, at.id) > 0 || !at.member.store().holds(oid)) continue;
    const peer::ObjectReply reply = ask(at.id, ObjectOp::query, oid, 0, 0);
    if (!reply.incomplete && reply.newest() > ask(holder, ObjectOp::query, oid, 0, 0).newest())
      fail(oid, "is outranked by a misplaced copy at " + at.name());
  }
}

// Returns the members that hold the object, by strip.
std::vector<NodeId> CopyChecker::compare_versions(Oid oid, bool at_rest) {
  std::map<std::uint64_t, NodeId> holders;
  std::set<std::string> versions;
  std::string all;
  bool has_double = false;
  for (const NodeId id : cluster_.acting(oid)) {
    const peer::ObjectReply reply = ask(id, ObjectOp::query, oid, 0, 0);
    const bool is_new = reply.newest().log_index() >= period_;
    const bool is_unsure = reply.blind_through != 0 && reply.version == Version{};  // until it has applied the mark
    // It may still show the object of a deleted VDI with this number.
    const bool lacks_entry = cluster_.host(id).state.applied < cluster_.state().find(oid.vid())->created_index;
    if (!at_rest && (reply.status != Status::ok || is_new || is_unsure || lacks_entry)) return {};
    // An earlier generation may leave a durable write pending, until the replica needs its space.
    const bool is_overdue =
        at_rest && !reply.pending.empty() && reply.newest().log_index() >= cluster_.state().generation(oid.vid());
    const std::string version = describe(reply.newest()) + (reply.exists ? "" : " absent") +
                                (reply.incomplete ? " incomplete" : "") + (is_overdue ? " pending" : "");
    versions.insert(version);
    all += " " + version + " at node" + std::to_string(id);
    if (reply.exists && !holders.emplace(reply.strip != 0 ? reply.strip : id, id).second) has_double = true;
  }
  if (versions.size() > 1) fail(oid, "differs:" + all);
  if (has_double) fail(oid, "has one strip twice");
  const auto members = std::views::values(holders);
  return {members.begin(), members.end()};
}

void CopyChecker::compare_data(Oid oid, Redundancy redundancy, const std::vector<NodeId>& members, std::uint32_t offset,
                               std::uint32_t length) {
  std::vector<Slice> stored;
  for (const NodeId id : members) {
    const std::size_t strip = redundancy.coded() ? stored.size() + 1 : 0;
    stored.push_back(joined(ask(id, ObjectOp::read, oid, offset, length, strip).payload, context_.pool));
    if (stored.back().size() != length) return fail(oid, "cannot be read at node" + std::to_string(id));
  }
  std::vector<Slice> expected(redundancy.parity, stored.front());
  if (redundancy.coded()) {
    std::vector<const std::byte*> data;
    std::vector<std::byte*> parity;
    for (std::size_t i = 0; i < redundancy.data; ++i) data.push_back(stored[i].data());
    for (Slice& each : expected) parity.push_back((each = context_.pool.zeros(length)).mutable_data());
    ec::Codec(ec::policy_of(redundancy)).encode(data, parity, length);
  }
  for (std::size_t i = 0; i < expected.size(); ++i)
    if (stored[redundancy.data + i].text() != expected[i].text())
      fail(oid, redundancy.coded() ? "has a parity that does not fit its data" : "has copies that differ");
}

// The row of a copy is a block.
Blocks CopyChecker::rows_with_data(Oid oid) {
  const Redundancy redundancy = cluster_.state().find(oid.vid())->redundancy(oid);
  const std::vector<NodeId> members = compare_versions(oid, true);
  Blocks rows;
  for (std::size_t i = 0; members.size() == redundancy.size() && i < redundancy.data; ++i) {
    const std::uint32_t length = Guests::used_bytes / limits::block_size / redundancy.data * limits::block_size;
    const Slice data =
        joined(ask(members[i], ObjectOp::read, oid, 0, length, redundancy.coded() ? i + 1 : 0).payload, context_.pool);
    if (data.size() == length) rows |= blocks_touched(0, length) & ~blocks_of_zeros(0, data);
  }
  return rows;
}

std::string CopyChecker::find_unreclaimed() {
  const cluster::State& state = cluster_.state();
  if (state.level < newest_level || state.hidden().empty()) return {};
  const std::vector<Oid> named = named_objects();
  for (const Oid oid : named) {
    const cluster::Vdi& vdi = *state.find(oid.vid());
    const std::vector<Vid> children = state.children(vdi.vid);
    if (!oid.is_data() || !vdi.hidden || children.size() != 1) continue;
    const cluster::Vdi& child = *state.find(children.front());
    const Oid own = Oid::data(child.vid, oid.index());
    if (!child.hidden && child.redundancy(own) == vdi.redundancy(oid) && std::ranges::count(named, own) > 0 &&
        (rows_with_data(oid) & rows_with_data(own)).any())
      return "the deleted " + to_string(oid) + " keeps a row that its only child has too";
  }
  return {};
}

bool CopyChecker::has_orphans() {
  const std::vector<Oid> named = named_objects();
  const auto is_orphan = [&](Oid oid) { return oid.is_data() && std::ranges::count(named, oid) == 0; };
  return std::ranges::any_of(cluster_.hosts, [&](const Host& at) {
    return at.alive() && std::ranges::any_of(at.member.store().objects(), is_orphan);
  });
}

std::string CopyChecker::find_garbage(bool emptied) const {
  const cluster::State& state = cluster_.state();
  for (const auto& [vid, vdi] : state.vdis)
    if (vdi.deleting || (emptied && vdi.hidden))
      return "the log keeps the deleted entry of " + to_string(Oid::data(vid, 0));
  for (const Host& at : cluster_.hosts) {
    for (const Oid oid : at.member.store().objects()) {
      const char* why = !state.find(oid.vid())                                 ? "deleted"
                        : std::ranges::count(cluster_.acting(oid), at.id) == 0 ? "misplaced"
                        : emptied && oid.is_data()                             ? "trimmed"
                                                                               : nullptr;
      if (why) return at.name() + " keeps the " + why + " object " + to_string(oid);
    }
    if (at.member.replica().under_way() > 0) return at.name() + " keeps a job of its replica";
    if (emptied && at.gateway->volumes() > 0) return at.name() + " keeps the machines of an idle VDI";
  }
  return {};
}

}  // namespace sd::sim::io_path
