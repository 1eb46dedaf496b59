#include "sim/replicas/reply_rules.hpp"

namespace sd::sim::replicas {

namespace {

// The reply stands for a copy that the node may have had, or that may lack writes.
bool is_caused_by_loss(const Context& context, const Losses& lost, const Request& request) {
  return request.op == Op::query && (lost.drive || (lost.writes_through != 0 && context.plan.level < lost_disk_level));
}

// A query has not shown this write, and nothing can have removed it before.
bool is_fenced(const Copy& copy, Version write) {
  return write.generation < copy.fenced_round && write > copy.fenced_at && write.generation >= copy.void_round &&
         write >= copy.replaced && write.log_index() == copy.fenced_round >> Version::round_bits;
}

std::string_view check_status(const Context& context, const Arrival& arrival, const Copy& now, const Reply& reply) {
  const Request& request = arrival.request;
  if (reply.status == Status::io_error && !context.plan.lost_drives) return "an I/O error has no cause";
  if (reply.status == Status::no_space && !context.plan.tight && request.op != Op::pull)  // an excluded one says so too
    return "a replica with space says that it has none";
  if (reply.status != Status::invalid || reply.generation == 0) return {};
  // With too few sources, a strip can only be repaired.
  const bool needs_sources = request.op == Op::pull && context.plan.coded &&
                             request.strips.size() < context.plan.redundancy.data &&
                             !(arrival.before.is_whole_at(request.version) && now.is_whole_at(request.version));
  return needs_sources ? "" : "a valid request is refused as invalid";
}

std::string_view check_shown_version(const Context& context, const Arrival& arrival, const Copy& now,
                                     const Reply& reply) {
  const Copy& before = arrival.before;
  const bool is_absent = reply.status == Status::not_found || (arrival.request.op == Op::query && !reply.exists);
  // A rebuild drops the pending writes of a strip. A level without markers cannot tell the rest from a leftover.
  if (is_absent && context.plan.coded && before.floor < now.replaced && context.plan.level < reserve_level) return {};
  if (is_absent && arrival.request.op == Op::query && (before.is_stored() || now.on_lost_drive))
    return "a replica denies a copy or its marker";
  if (reply.incomplete || (reply.status != Status::ok && !is_absent)) return {};
  if (reply.newest() < before.floor) return "a replica denies a version that it has promised";
  if (is_absent) return {};
  if (reply.newest() <= before.excluded) return "an excluded copy is complete without a later write";
  const std::uint64_t created = context.state.find(arrival.request.vid)->created_index;
  if (arrival.request.op == Op::query && reply.generation != 0 && reply.newest().log_index() < created)
    return "a replica shows the leftover of a deleted VDI";
  return {};
}

}  // namespace

std::string_view check_versions(const Context& context, Model& model, const Arrival& arrival, const Reply& reply) {
  const Request& request = arrival.request;
  const Copy& now = model.copy(request.vid, arrival.at);
  if (is_change(request) && reply.status == Status::ok && is_fenced(now, request.version))
    return "a write takes effect after the query of a later round";
  if (request.op == Op::fetch_info && reply.status == Status::ok &&
      (reply.incomplete || reply.version != request.version))
    return "a source lists the changes of another version";
  if (!model.binds(arrival)) return {};
  if (const std::string_view broken = check_status(context, arrival, now, reply); !broken.empty()) return broken;
  const bool may_be_incomplete = now.lost_metadata || arrival.before.floor < now.replaced;
  // A power loss can leave only the start of a move between drives. The first query removes that.
  const bool may_meet_leftover = request.op == Op::read && context.plan.drives && arrival.before.floor == Version{};
  if (reply.incomplete && reply.generation != 0 && !may_be_incomplete && !may_meet_leftover &&
      !is_caused_by_loss(context, model.losses(arrival.at), request))
    return "a copy is incomplete without a cause";
  if (request.op == Op::pull && reply.status == Status::ok && request.version <= arrival.before.excluded)
    return "a pull completes a copy that is excluded";
  if (is_change(request) && reply.status == Status::behind && !may_be_incomplete && request.previous != Version{} &&
      request.previous == arrival.before.floor && request.version == now.offered)
    return "a replica refuses the write that follows its version";
  const bool shows_version = request.op == Op::read || (request.op == Op::query && reply.status == Status::ok);
  return shows_version ? check_shown_version(context, arrival, now, reply) : "";
}

std::string_view check_losses(const Context& context, Model& model, const Arrival& arrival, const Reply& reply) {
  if (arrival.request.op != Op::query || reply.status != Status::ok || reply.generation == 0) return {};
  const Losses& lost = model.losses(arrival.at);
  const bool is_old = context.plan.level < lost_disk_level;
  const std::uint64_t blind_through = (is_old ? reply.chunks : reply.blind_through) & ~Reply::blind_by_damage;
  if (blind_through < lost.writes_through) return "a replica hides that it has lost writes";
  if (is_old && lost.writes_through != 0 && !reply.incomplete && reply.version.log_index() <= lost.writes_through)
    return "a copy that may lack writes looks complete to an old release";
  const bool lost_metadata = model.copy(arrival.request.vid, arrival.at).lost_metadata;
  if (blind_through >= lost.started_at && !lost.drive && !lost_metadata)
    return "a replica doubts epochs in which it has lost nothing";
  const bool blames_drive = !is_old && reply.incomplete && blind_through != 0 && reply.cause == Reply::Cause::unknown;
  if (blames_drive && (!lost.drive || lost.was_clean_alone))
    return "a lost drive counts against an object that has been clean since";
  return {};
}

std::string_view check_fetch(const Copy& copy, const Request& fetch) {
  const bool is_excluded = fetch.version != Version{} && fetch.version <= copy.excluded;
  return is_excluded ? "a replica copies a version after which it is excluded" : "";
}

std::string_view check_reports(const Context& context, Model& model, const Arrival& arrival, const Reply& reply,
                               const Reports& reports) {
  if (context.plan.shards) return {};
  const Request& request = arrival.request;
  const auto is_reported = [&](Vid vid) { return std::ranges::count(reports.sent, vid, &Request::vid) > 0; };
  const bool meets_incomplete = request.op == Op::repair
                                    ? reply.status == Status::behind
                                    : request.op == Op::read && reply.incomplete && !reports.was_copying;
  if (meets_incomplete && !is_reported(request.vid)) return "a replica does not report an incomplete copy";
  if (!is_change(request) || reply.status != Status::busy || context.plan.drives) return {};
  for (Vid vid = 1; vid <= context.plan.objects; ++vid) {
    const Copy& other = model.copy(vid, arrival.at);
    const bool is_pending = other.floor > std::max(other.committed, other.replaced) && !other.lost_metadata;
    if (is_pending && other.floor.log_index() < context.state.generation(vid) && !is_reported(vid))
      return "a replica does not report the old pending writes that take its room";
  }
  return {};
}

}  // namespace sd::sim::replicas
