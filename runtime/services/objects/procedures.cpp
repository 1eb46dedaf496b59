#include "runtime/services/objects/procedures.hpp"

#include "core/services/swift/manifest.hpp"

namespace sd::http::call {

using services::Json;

Json request(std::string_view name, Retry retry, Json arguments) {
  return {{"do", name}, {"idempotent", retry == Retry::safe}, {"arguments", std::move(arguments)}};
}

Json result_of(Json reply) {
  if (services::status_of(reply) == 200) return std::move(reply.at("result"));
  throw Unavailable(std::min(reply.value("cause", Status::unavailable), last_status), reply.value("error", ""));
}

Json serve(ObjectStore& store, Fiber& fiber, const Json& request) {
  using Serve = Json (*)(ObjectStore&, Fiber&, const Json&);
#define SD_LIST_PROCEDURE(scope, name, retry) \
  {#name, [](ObjectStore& s, Fiber& f, const Json& arguments) { return (name).serve(s, f, arguments); }},
  static const std::map<std::string_view, Serve> table = {SD_CATALOG_PROCEDURES(SD_LIST_PROCEDURE)};
#undef SD_LIST_PROCEDURE
  const auto found = table.find(request.value("do", ""));
  if (found == table.end()) return services::failure(400, "the S3 gateway does not support this operation");
  return {{"result", found->second(store, fiber, request.at("arguments"))}};
}

std::uint64_t local::users_version(ObjectStore& store, Fiber&) { return store.users().version(); }

std::string local::read_range(ObjectStore& store, Fiber& fiber, const Object& object, std::uint64_t offset,
                              std::uint64_t size) {
  const ByteRange range{offset, offset + std::min<std::uint64_t>(size, swift::max_stored_manifest)};
  auto extents = store.run(fiber, [&](catalog::Database& db) {
    return store::has_content(db, object.content) ? store::extents_of(db, object, range) : std::vector<Extent>();
  });
  const Bodies::Pin pin = store.bodies().pin(object.content);
  std::string bytes;
  store.read(fiber, std::move(extents), [&](std::span<const std::byte> some) {
    bytes.append(reinterpret_cast<const char*>(some.data()), some.size());
  });
  if (bytes.size() != size)
    throw Unavailable(Status::busy, "The source object changed while it was read; retry the request");
  return bytes;
}

int local::delete_newest(ObjectStore& store, Fiber& fiber, const Bucket& bucket, const std::string& key,
                         const std::string& account) {
  store::FreedList freed;
  const auto deleted = store.run(fiber, [&](catalog::Database& db) {
    return store::delete_object(db, bucket, key, {}, {}, account, store.now(), freed);
  });
  if (!deleted) return s3::status_of(deleted.error().code);
  store.free(freed);
  return deleted->found ? 204 : 404;
}

int local::set_bucket_headers(ObjectStore& store, Fiber& fiber, const Bucket& bucket) {
  const auto changed = store.run(fiber, [&](catalog::Database& db) {
    return db.run("UPDATE buckets SET headers = ? WHERE id = ?", to_text(bucket.headers), bucket.id);
  });
  store.forget();
  return changed > 0 ? 204 : 404;
}

}  // namespace sd::http::call
