#include "core/member/lister.hpp"

#include <algorithm>

#include "core/member/copying.hpp"

namespace sd::member_detail {

namespace {

constexpr std::size_t list_queries_in_flight = 16;
constexpr std::uint8_t strip_is_gone = UINT8_MAX;  // marks a listed object that its query did not find

ListJob& list_job(Context& context, std::uint64_t id) { return std::get<ListJob>(*context.jobs.find(id)); }

// Makes one list of those of the drives. An object with several strips, or on several drives, has no one version.
void merge_drive_lists(ListJob& job) {
  std::vector<peer::Listed>& objects = job.listing.objects;
  const Vid vid = job.request.vid;
  for (const Oid oid : job.unsettled)
    if (oid >= job.request.oid && !job.request.oid.is_remains() &&
        (job.walk != 0 ? oid < job.until
                       : oid == Oid::data(vid, oid.index()) || oid == Oid::index_object(vid, oid.index())))
      objects.push_back({oid, 0, {}});
  std::ranges::stable_sort(objects, {}, &peer::Listed::oid);
  std::size_t kept = 0;
  for (std::size_t i = 0; i < objects.size(); ++i) {
    if (kept > 0 && objects[kept - 1].oid == objects[i].oid) {
      objects[kept - 1].version = {};
      job.unsettled.push_back(objects[i].oid);
    } else {
      objects[kept++] = objects[i];
    }
  }
  std::ranges::sort(job.unsettled);
  objects.resize(std::min<std::size_t>(kept, job.request.length));
  if (objects.size() == job.request.length) job.listing.end = Oid{objects.back().oid.value + 1};
}

void reply_with_list(Context& context, ListJob& job) {
  // A drive has just been lost, and that is not durable yet.
  if (context.store.holds_back(Oid::inode(job.request.vid))) job.status = Status::unavailable;
  std::erase_if(job.listing.objects, [](const peer::Listed& object) { return object.strip == strip_is_gone; });
  if (job.walk != 0) return context.pages.push_back(std::move(job));
  Reply reply = context.reply_to(job.request, job.status, std::nullopt);
  if (job.status == Status::ok) {
    const bool has_all = context.is_newer_than_lost_drives(job.request.vid);
    job.listing.blind_through = context.blind_through(ObjectRange::of(job.request.vid), has_all);
    // As in the reply to a query for an object that is not listed.
    reply.incomplete = context.state.level >= disasters_level && context.store.missing_since() && !has_all &&
                       job.listing.blind_through != 0;
    if (context.store.are_declared_lost() && !has_all) reply.cause = Reply::Cause::drives_declared_lost;
    for (peer::Listed& object : job.listing.objects)  // only peering can tell what these versions are worth
      if (context.blind_through(ObjectRange::of(object.oid), true) != 0) object.version = {};
    reply.payload.push_back(context.pool.copy_of(peer::encode_listing(job.listing)));
  }
  context.answer(job.from, std::move(reply));
}

void query_unknown_versions(Context& context, std::uint64_t id) {
  ListJob& job = list_job(context, id);
  for (; job.status == Status::ok && job.next < job.listing.objects.size() && job.calls < list_queries_in_flight;
       ++job.next) {
    const peer::Listed& object = job.listing.objects[job.next];
    if (object.version != Version{} || std::ranges::binary_search(job.unsettled, object.oid) ||
        context.store.holds_back(object.oid))
      continue;
    ++job.calls;
    context.store.query(context.now, context.jobs.insert(ListQuery{id, job.next}), {object.oid, object.strip},
                        context.out->store);
  }
  if (job.calls > 0) return;
  reply_with_list(context, job);
  context.jobs.erase(id);
}

void begin_list(Context& context, ListJob&& made) {
  const std::uint64_t id = context.jobs.insert(std::move(made));
  ListJob& job = list_job(context, id);
  for (const auto& [oid, copy] : context.copying)
    if (std::get<std::unique_ptr<Copying>>(*context.jobs.find(copy))->request().op == Request::Op::pull)
      job.unsettled.push_back(oid);
  job.calls = context.store.list(context.now, id, job.request.oid, job.until, job.request.length,
                                 job.request.incomplete, context.out->store);
  if (job.calls > 0) return;
  job.status = Status::unavailable;
  query_unknown_versions(context, id);
}

}  // namespace

void start_list(Context& context, NodeId from, Request&& request, std::vector<Oid> first_writes) {
  if (request.length == 0 || request.length > peer::max_listed || request.oid.vid() != request.vid)
    return context.answer(from, context.reply_to(request, Status::invalid));
  begin_list(context, {.from = from, .request = std::move(request), .unsettled = std::move(first_writes)});
}

void start_page(Context& context, std::uint64_t walk, Oid from, Oid until, std::vector<Oid> first_writes) {
  Request request;
  request.oid = from;
  request.length = peer::max_listed;
  begin_list(context,
             {.request = std::move(request), .unsettled = std::move(first_writes), .walk = walk, .until = until});
}

void on_drive_listed(Context& context, std::uint64_t id, const StoreDone& done) {
  ListJob& job = list_job(context, id);
  if (done.status != Status::ok) job.status = done.status;
  for (const auto& [key, version, empty] : done.listed)
    job.listing.objects.push_back({key.oid, key.strip, version, empty});
  if (--job.calls > 0) return;
  merge_drive_lists(job);
  query_unknown_versions(context, id);
}

void on_list_query(Context& context, std::uint64_t id, const StoreDone& done) {
  const ListQuery query = std::get<ListQuery>(*context.jobs.find(id));
  context.jobs.erase(id);
  ListJob& job = list_job(context, query.parent);
  peer::Listed& object = job.listing.objects[query.position];
  --job.calls;
  if (done.status == Status::ok && !Context::is_here(done))
    object.strip = strip_is_gone;
  else if (done.status == Status::ok && !done.info.incomplete && done.pending.empty())
    object = {object.oid, object.strip, done.info.version, done.info.allocated_blocks == 0};
  else if (done.status != Status::ok && done.status != Status::io_error)  // an overloaded store is asked again
    job.status = done.status;
  query_unknown_versions(context, query.parent);
}

}  // namespace sd::member_detail
