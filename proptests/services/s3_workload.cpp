#include "proptests/services/s3_workload.hpp"

#include <algorithm>

#include "proptests/services/process.hpp"

namespace sd::servicesim {

Subject s3_subject() {
  return {"s3",
          S3Client::service,
          [](World& world) -> std::unique_ptr<Workload> { return std::make_unique<S3Workload>(world); },
          {"inline put",
           "large put",
           "put of several slots",
           "abandoned put",
           "get",
           "slow get",
           "ranged get",
           "delete",
           "delete when full",
           "delete of a version",
           "list",
           "copy",
           "copy between catalogs",
           "upload of one part",
           "upload of several parts",
           "aborted upload",
           "bucket created",
           "bucket deleted",
           "data VDI deleted",
           "removed key refused",
           "Swift put",
           "Swift get",
           "relayed request",
           "unknown outcome"}};
}

void S3Workload::expect(const HttpReply& reply, const Needs& needs, std::initializer_list<int> refusals) {
  if (reply.ok() || std::ranges::count(refusals, reply.status) > 0) return;
  if (reply.over_quota() && needs.space && reply.when.begin < world_.quota_taken_until)
    return sim_.reach("refused for the pool's quota");
  if (reply.unknown() && world_.explains_error(reply.when.begin, needs, !reply.complete || reply.status == 503)) return;
  sim_.fail("no fault explains the reply to {}: {} {}", reply.request, reply.status,
            !reply.complete                    ? "(cut off)"
            : reply.body.contains("<Message>") ? xml_first(reply.body, "Message")
                                               : reply.body);
}

HttpReply S3Workload::must(Fiber& fiber, const HttpCall& call) {
  HttpReply reply = client_.send(fiber, call);
  if (!reply.ok()) sim_.fail("{} fails without a fault: {} {}", reply.request, reply.status, reply.body);
  return reply;
}

void S3Workload::set_up(Fiber& fiber) {
  world_.must_admin(fiber, 0, {{"do", "user-add"}, {"id", s3_user}, {"access", s3_access_key}, {"secret", s3_secret}});
  const HttpReply login =
      must(fiber, {"GET", "/auth/v1.0", "", {{"x-auth-user", s3_user}, {"x-auth-key", s3_secret}}, "", ""});
  const std::string_view url = login.headers.get("x-storage-url");
  swift_root_ = url.substr(url.find("/v1/"));
  swift_token_ = login.headers.get("x-auth-token");

  for (std::uint64_t left = 1 + sim_.below(3); left > 0; --left) {
    const Bucket& bucket = buckets_.emplace_back(Bucket{fmt::format("bucket{}", buckets_.size()), sim_.one_in(3)});
    change_bucket(fiber, bucket, true);
    if (bucket.versioned)
      must(fiber, {"PUT",
                   "/" + bucket.name,
                   "versioning",
                   {},
                   "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"});
  }
  for (CatalogId catalog = 0; catalog < world_.catalogs(); ++catalog) {
    const Json names = world_.must_admin(fiber, catalog, {{"do", "contents"}}).at("names");
    for (Bucket& bucket : buckets_)
      if (std::count(names.begin(), names.end(), Json(bucket.name)) > 0) bucket.catalog = catalog;
  }
  buckets_.push_back({.name = "transient", .transient = true});
}

void S3Workload::step(Fiber& fiber) {
  const Bucket& bucket = sim_.pick(buckets_);
  const Key key{&bucket, sim_.pick(key_names)};
  const Style style{.slow = sim_.one_in(8), .ranged = sim_.one_in(3), .swift = sim_.one_in(8) && !bucket.versioned};
  if (bucket.transient && sim_.one_in(3)) {
    const bool create = !sim_.one_in(3);
    if (!create && sim_.one_in(2))
      for (const char* name : key_names) remove(fiber, {&bucket, name}, {});
    return change_bucket(fiber, bucket, create);
  }
  const std::uint64_t choice = sim_.below(100);
  if (choice < 28) return put(fiber, key, new_body(), style);
  if (choice < 54) return get(fiber, key, style);
  if (choice < 64) return remove(fiber, key, style);
  if (choice < 70) return list(fiber, bucket);
  if (choice < 76) return upload_parts(fiber, key);
  if (choice < 84) return use_version(fiber);
  if (choice < 85) return abandon_put(fiber, key);
  if (choice < 87) return rotate_key(fiber);
  if (choice < 96) {
    const Key source{&bucket, key_names[sim_.below(key_names.size() - 1)]};
    return copy(fiber, source, {&sim_.pick(buckets_), key_names.back()});
  }
  // Only the end of a large body is read after the reply has begun.
  if (sim_.one_in(30)) put(fiber, key, new_body(Volume::object, Volume::object + 9000), {});
  sim_.in_parallel(fiber, 2, [&](Fiber& client, std::size_t index) {
    index == 0 ? get(client, key, {.slow = true}) : put(client, key, new_body(), {});
  });
}

void S3Workload::probe_stale(Fiber& fiber, Process& former) {
  const Key key{&sim_.pick(buckets_), "probe"};
  if (!former.stopping()) get(fiber, key, {.node = &former});
  put(fiber, key, new_body(100, 1000), {});
  if (!former.stopping()) get(fiber, key, {.node = &former});
}

bool S3Workload::send_once(Fiber& fiber, Process& to) {
  return client_.send(fiber, call_for("DELETE", {&buckets_.front(), key_names.front()}, {.node = &to})).ok();
}

void S3Workload::list(Fiber& fiber, const Bucket& bucket) {
  const HttpReply reply = client_.send(fiber, {"GET", "/" + bucket.name, "list-type=2"});
  expect(reply, {.catalog = bucket.catalog});
  if (reply.unknown()) return;
  observe(history(bucket), reply, reply.ok());
  std::map<std::string, std::uint32_t> listed;
  for (const std::string& entry : xml_all(reply.body, "Contents")) {
    const std::string name = xml_first(entry, "Key");
    if (!listed.empty() && name <= listed.rbegin()->first) sim_.fail("{} lists keys out of order", reply.request);
    listed[name] = static_cast<std::uint32_t>(std::stoul(xml_first(entry, "Size")));
    match_etag(xml_first(entry, "ETag"), listed[name]);
  }
  for (const char* name : key_names) listed.emplace(name, 0);
  for (const auto& [name, body] : listed) observe(history(Key{&bucket, name}), reply, body);
  sim_.reach("list");
}

void S3Workload::change_bucket(Fiber& fiber, const Bucket& bucket, bool create) {
  const std::size_t write = history(bucket).begin_write(sim_.now(), create);
  HttpCall call{create ? "PUT" : "DELETE", "/" + bucket.name};
  if (create && sim_.one_in(2))
    call.body = fmt::format(
        "<CreateBucketConfiguration><LocationConstraint>:{}</LocationConstraint></CreateBucketConfiguration>",
        sim_.one_in(3) ? "fast.0" : "fast");
  const HttpReply reply = client_.send(fiber, std::move(call));
  create ? expect(reply, {.space = true}, {409}) : expect(reply, {}, {404, 409});
  if (reply.unknown()) return;
  if (!reply.ok()) {
    history(bucket).cancel(write);
    return observe(history(bucket), reply, reply.status == 409);
  }
  history(bucket).confirm(write, reply.when.end);
  sim_.reach(create ? "bucket created" : "bucket deleted");
  if (!create)
    for (const char* name : key_names) observe(history(Key{&bucket, name}), reply, 0);
}

// A key works at every holder once it is added, and at none once it is removed.
void S3Workload::rotate_key(Fiber& fiber) {
  const std::string access = fmt::format("KEY{:X}", sim_.random());
  const Bucket& bucket = buckets_[sim_.below(buckets_.size() - 1)];
  for (const bool adds : {true, false}) {
    const Time begin = sim_.now();
    const Json changed = world_.admin(
        fiber, 0,
        {{"do", adds ? "key-add" : "key-remove"}, {"id", s3_user}, {"access", access}, {"secret", s3_secret}});
    if (changed.contains("error")) {
      if (services::status_of(changed) >= 500 && world_.explains_error(begin, {.space = adds})) return;
      sim_.fail("no fault explains the reply to a change of {}: {}", access, changed.dump());
    }
    const HttpReply reply = client_.send(fiber, {.method = "HEAD", .path = "/" + bucket.name, .access_key = access});
    expect(reply, {.catalog = bucket.catalog}, {403});
    if (reply.unknown()) continue;
    if (reply.ok() != adds)
      sim_.fail("{} gets {} with a key that was {}", reply.request, reply.status, adds ? "added" : "removed");
    if (!adds) sim_.reach("removed key refused");
  }
}

void S3Workload::verify(Fiber& fiber, std::optional<Interval> saved) {
  saved_ = saved;
  const auto names = xml_all(must(fiber, {"GET", "/"}).body, "Name");
  for (const Bucket& bucket : buckets_) {
    const auto listed = std::ranges::count(names, bucket.name);
    if (listed != (client_.send(fiber, {"HEAD", "/" + bucket.name}).ok() ? 1 : 0))
      sim_.fail("the list of buckets has {} {} times, which HEAD contradicts", bucket.name, listed);
    list(fiber, bucket);
    for (const char* name : key_names) get(fiber, {&bucket, name}, {});
  }
  for (const Version& version : versions_) get(fiber, version.key, {});
  for (const auto& [name, one] : histories_) {
    if (one.linearizable()) continue;
    sim_.trace("history of {}:{}", name, one.text());
    sim_.fail("the history of {} is not linearizable{}", name, saved ? " after the restore" : "");
  }
}

void S3Workload::delete_all(Fiber& fiber) {
  for (const std::string& bucket : xml_all(must(fiber, {"GET", "/"}).body, "Name")) {
    const std::string path = "/" + bucket, versions = must(fiber, {"GET", path, "versions"}).body;
    for (const char* kind : {"Version", "DeleteMarker"})
      for (const std::string& entry : xml_all(versions, kind))
        must(fiber, {"DELETE", path + "/" + xml_first(entry, "Key"), "versionId=" + xml_first(entry, "VersionId")});
    must(fiber, {"DELETE", path});  // also ends its unfinished uploads
  }
}

bool S3Workload::fits(Fiber& fiber, std::uint32_t size) {
  must(fiber, {"PUT", "/filled"});
  const HttpReply reply =
      client_.send(fiber, {"PUT", fmt::format("/filled/{}", sim_.random()), "", {}, std::string(size, 'x')});
  if (!reply.over_quota()) expect(reply, {}, {});
  return reply.ok();
}

}  // namespace sd::servicesim
