#include "core/member/digests.hpp"

#include <algorithm>

#include "core/base/random.hpp"
#include "core/base/sim_bug.hpp"
#include "core/member/lister.hpp"

namespace sd::member_detail {

namespace digest_rules {

constexpr Time between_pages = microseconds(500);
constexpr Time log_poll = milliseconds(10);
constexpr Version of_this_generation{UINT64_MAX, 0}, strip_term{UINT64_MAX, 1};

std::uint64_t term(Oid oid, Version version, std::uint64_t place) {
  std::uint64_t hash = oid.value;
  for (const std::uint64_t word : {version.generation, version.sequence, place}) hash = Random(hash).next() ^ word;
  return Random(hash).next();
}

bool has(const ActingSet& nodes, NodeId node) { return std::ranges::find(nodes, node) != nodes.end(); }

bool includes(const ActingSet& all, const ActingSet& some) {
  return std::ranges::all_of(some, [&](NodeId node) { return has(all, node); });
}

Position next_of_pool(const cluster::State& state, cluster::PoolId pool, Vid from) {
  const auto at = std::find_if(state.vdis.lower_bound(from), state.vdis.end(),
                               [&](const auto& each) { return each.second.pool == pool; });
  return at == state.vdis.end() ? end_position : first_position(at->first);
}

}  // namespace digest_rules

void add_to_digest(const Context& context, const cluster::Vdi& vdi, const peer::Listed& copy,
                   peer::RangeDigest& digest) {
  using namespace digest_rules;
  const Redundancy redundancy = vdi.redundancy(copy.oid);
  const auto history = context.placement.of(vdi.pool).history(context.state, copy.oid);
  const ActingSet first = history.front().acting(copy.oid, redundancy.size());
  ActingSet asked, acting;
  bool only_shrank = true;
  for (const cluster::Placement::Period& period : history) {
    acting = &period == &history.front() ? first : period.acting(copy.oid, redundancy.size());
    only_shrank = only_shrank && includes(first, acting);
    for (const NodeId node : acting)
      if (const cluster::Member* member = context.state.member(node);
          member && member->takes_writes() && !has(asked, node))
        asked.push_back(node);
  }
  ++digest.copies;
  const auto place = static_cast<std::size_t>(std::ranges::find(asked, context.self) - asked.begin());
  // Only the owner removes an object that trims have emptied, and the last one may have failed before it could.
  const bool emptied = copy.empty && copy.oid.is_data() && (copy.strip == 0 || copy.strip > redundancy.data);
  // A copy that peering does not ask for may be newer than the others. One of a deleted VDI is older than this VDI.
  if (place == asked.size() || copy.version.log_index() < vdi.created_index || acting.size() < redundancy.data ||
      emptied || context.blind_through(vdi.pool, ObjectRange::of(copy.oid), true) != 0) {
    digest.doubtful = true;
    return;
  }
  // The owner has peered an object before it writes it, and sees to the writes that are in flight.
  const bool current = copy.version.log_index() >= context.state.generation_of(vdi);
  const Version version = current || SD_BUG(digest_ignores_versions) ? of_this_generation : copy.version;
  digest.sum += term(copy.oid, version, place) - term(copy.oid, version, (place + 1) % asked.size());
  // Acting replicas need different strips. Those of a clean period have them.
  const auto slot = static_cast<std::size_t>(std::ranges::find(acting, context.self) - acting.begin());
  if (!redundancy.coded() || slot == acting.size()) return;
  if (acting.size() == redundancy.size())
    digest.sum += term(copy.oid, strip_term, copy.strip) - term(copy.oid, strip_term, slot + 1);
  else
    digest.doubtful = digest.doubtful || !only_shrank;
}

void Digests::on_request(NodeId from, peer::DigestRequest&& request) {
  if (request.pool >= cluster::max_pools || request.epoch < context_.state.epoch()) return;
  const auto known = walks_.find(request.pool);
  if (known != walks_.end() && known->second.from == from && known->second.request.id == request.id) {
    if (known->second.stage == Stage::replied) context_.out->digests.emplace_back(from, known->second.reply);
    return;
  }
  peer::DigestReply reply{request.id, request.pool, 0, std::vector<peer::RangeDigest>(request.ranges.size())};
  const cluster::PoolId pool = request.pool;
  walks_.insert_or_assign(pool, Walk{from, std::move(request), std::move(reply), ++last_number_});
}

void Digests::advance(bool member) {
  const cluster::State& state = context_.state;
  std::erase_if(walks_, [&](const auto& each) { return each.second.request.epoch < state.epoch(); });
  for (auto& [pool, walk] : walks_) {
    if (context_.now < walk.due) continue;
    const bool ready = member && walk.request.epoch == state.epoch() && walk.request.applied <= state.applied &&
                       state.level >= ranges_level && state.pools.contains(pool);
    walk.due = ready ? never : context_.now + digest_rules::log_poll;
    if (ready) step(walk);
  }
}

void Digests::step(Walk& walk) {
  const std::vector<ObjectRange>& ranges = walk.request.ranges;
  while (walk.stage < Stage::flush) {
    while (walk.range < ranges.size() && walk.next >= bound(walk.stage, ranges[walk.range].end)) ++walk.range;
    if (walk.range < ranges.size()) {
      walk.next = std::max(walk.next, bound(walk.stage, ranges[walk.range].begin));
      const Oid of_pool =
          bound(walk.stage, digest_rules::next_of_pool(context_.state, walk.request.pool, walk.next.vid()));
      if (walk.next < of_pool) {
        walk.next = of_pool;
        continue;
      }
      return start_page(context_, walk.number, walk.next, bound(walk.stage, ranges.back().end), server_.first_writes());
    }
    walk.stage = walk.stage == Stage::data ? Stage::index : Stage::flush;
    walk.range = 0;
    walk.next = {};
  }
  if (SD_BUG(digest_skips_flush)) return on_flushed({walk.number}, Status::ok);
  context_.store.flush(context_.now, context_.jobs.insert(DigestFlush{walk.number}), context_.out->store);
}

Digests::Walk* Digests::walk_of(std::uint64_t number) {
  for (auto& [pool, walk] : walks_)
    if (walk.number == number && walk.request.epoch == context_.state.epoch()) return &walk;
  return nullptr;
}

void Digests::on_listed(const ListJob& list) {
  Walk* walk = walk_of(list.walk);
  if (!walk) return;
  walk->due = context_.now + (list.status == Status::ok ? digest_rules::between_pages : seconds(1) / 4);
  if (list.status != Status::ok) return;
  const std::vector<ObjectRange>& ranges = walk->request.ranges;
  const std::uint64_t period = cluster::current_period(context_.state, walk->request.pool);
  const cluster::Vdi* vdi = nullptr;
  for (const peer::Listed& copy : list.listing.objects) {
    while (walk->range < ranges.size() && position_of(copy.oid) >= ranges[walk->range].end) ++walk->range;
    if (walk->range == ranges.size() || !ranges[walk->range].contains(copy.oid)) continue;
    if (!vdi || vdi->vid != copy.oid.vid()) vdi = context_.state.find(copy.oid.vid());
    if (vdi && vdi->pool == walk->request.pool && cluster::predates(*vdi, period))
      add_to_digest(context_, *vdi, copy, walk->reply.ranges[walk->range]);
  }
  walk->next = list.listing.end;
}

void Digests::on_flushed(const DigestFlush& flush, Status status) {
  Walk* walk = walk_of(flush.walk);
  if (!walk) return;
  if (status != Status::ok) {
    // The store may have opened again, without some of what it had listed.
    walk->reply.ranges.assign(walk->request.ranges.size(), {});
    walk->stage = Stage::data;
    walk->due = context_.now + seconds(1);
    return;
  }
  walk->stage = Stage::replied;
  walk->reply.blind_through = context_.blind_through(walk->request.pool, ObjectRange::all(), false);
  context_.out->digests.emplace_back(walk->from, walk->reply);
}

Time Digests::next_deadline() const {
  Time next = never;
  for (const auto& [pool, walk] : walks_) next = std::min(next, walk.due);
  return next;
}

}  // namespace sd::member_detail
