#include "runtime/services/objects/check.hpp"
#include "runtime/services/objects/lost_disks.hpp"
#include "runtime/services/objects/procedures.hpp"
#include "runtime/services/objects/store_rows.hpp"

namespace sd::http {

using catalog::Database;
using services::Json;

namespace {

constexpr std::size_t max_reported = 1000;

struct Losses {
  Json listed = Json::array();
  std::uint64_t more = 0;
  void add(const std::string& name, const std::string& problem) {
    if (listed.size() < max_reported)
      listed.push_back({{"name", name}, {"problem", problem}});
    else
      ++more;
  }
};

void delete_incomplete_objects(Database& db, Losses& losses) {
  std::vector<std::tuple<std::int64_t, std::string, std::int64_t>> lost;
  for (auto row = db.query(
           "SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags, expires, "
           "bucket, (SELECT name FROM buckets WHERE id = bucket) FROM objects");
       row.next();) {
    const Object object = store::read_object(row);
    if (store::find_extents(db, object, {0, UINT64_MAX})) continue;
    lost.emplace_back(row.integer(13), object.key, object.version);
    losses.add(std::string(row.text(14)) + "/" + object.key, "its body was lost, so it was deleted");
  }
  for (const auto& [bucket, key, version] : lost)
    db.run("DELETE FROM objects WHERE bucket = ? AND key = ? AND version = ?", bucket, key, version);
}

void recount(Database& db, store::FreedList& freed, Losses& losses) {
  db.script(R"(
    DELETE FROM uploads WHERE bucket NOT IN (SELECT id FROM buckets);
    DELETE FROM parts WHERE upload NOT IN (SELECT content FROM objects UNION SELECT id FROM uploads);
    DELETE FROM parts WHERE size != coalesce((SELECT sum(size) FROM pieces WHERE content = parts.content),
                                             (SELECT length(bytes) FROM contents WHERE id = parts.content), 0);
    WITH uses (id) AS (SELECT content FROM objects UNION ALL SELECT content FROM parts UNION ALL SELECT id FROM uploads)
      INSERT INTO contents (id, users) SELECT id, count(*) FROM uses WHERE id != 0 GROUP BY id
      ON CONFLICT (id) DO UPDATE SET users = excluded.users WHERE users != excluded.users;
    DELETE FROM contents WHERE id NOT IN
      (SELECT content FROM objects UNION SELECT content FROM parts UNION SELECT id FROM uploads);
    DELETE FROM checksums WHERE content NOT IN (SELECT id FROM contents))");
  for (auto row =
           db.query("DELETE FROM pieces WHERE content NOT IN (SELECT id FROM contents) RETURNING content, slot, size");
       row.next();)
    freed.push_back(
        {row.integer(0), {static_cast<std::uint64_t>(row.integer(1)), static_cast<std::uint64_t>(row.integer(2))}});
  for (auto row = db.query(
           "SELECT name, objects - (SELECT count(*) FROM objects WHERE bucket = id AND flags & ? = 0) FROM buckets",
           store::flag_delete_marker);
       row.next();)
    if (row.integer(1) > 0)
      losses.add(std::string(row.text(0)), "objects lost in all: " + std::to_string(row.integer(1)));
  db.run(
      "UPDATE buckets SET (objects, bytes) = (SELECT count(*), coalesce(sum(size), 0) FROM objects "
      "WHERE bucket = id AND flags & ? = 0)",
      store::flag_delete_marker);
}

// Which rows were lost is unknown, so every bucket is named.
void report_lost_settings(Database& db, Losses& losses) {
  for (const Bucket& listed : store::list_buckets(db, "", "", "", SIZE_MAX)) {
    const Bucket bucket = store::find_bucket(db, listed.name).value_or(listed);
    std::string lacks;
    for (const auto& [name, title] : {std::pair{"object-lock", "object lock"},
                                      {"policy", "policy"},
                                      {"publicAccessBlock", "public access block"},
                                      {"ownershipControls", "ownership controls"},
                                      {"lifecycle", "lifecycle rules"},
                                      {"cors", "CORS rules"},
                                      {"tagging", "tags"}})
      if (!bucket.setting(name) && (name != std::string_view("object-lock") || bucket.versioning == Versioning::on))
        lacks += (lacks.empty() ? "" : ", ") + std::string(title);
    if (!lacks.empty())
      losses.add(bucket.name, "these settings are off and may have been lost, so set them again: " + lacks);
  }
}

}  // namespace

Json repair_catalog(Fiber& fiber, ObjectStore& store, const Json& request) {
  const Json tables = request.value("damaged_tables", Json::array());
  Losses losses;
  store::FreedList freed;
  std::vector<Bucket> buckets = store.run(fiber, [&](Database& db) {
    for (const Bucket& lost : store::recreate_lost_buckets(db, "lost-" + store.env().random_text(8) + "-", store.now()))
      losses.add(lost.name,
                 "this new bucket of the account " + lost.owner + " has the objects of a bucket whose name was lost");
    delete_incomplete_objects(db, losses);
    recount(db, freed, losses);
    if (std::ranges::count(tables, Json("settings")) > 0) report_lost_settings(db, losses);
    return store::list_buckets(db, "", "", "", SIZE_MAX);
  });
  store.free(freed);  // first: attaching a VDI frees its unused slots by itself
  for (const std::string& bucket : restore_data_disks(fiber, store))
    losses.add(bucket, "the VDI with its data is unknown, so its larger objects cannot be read");
  store.forget();
  for (Bucket& bucket : buckets) {
    bucket.catalog = store.id();
    if (!call::adopt(store, fiber, first_catalog, bucket))
      losses.add(bucket.name, "another catalog has a bucket of this name");
  }
  if (losses.more > 0)
    losses.listed.push_back({{"name", services::catalog_vdi(services::s3_prefix, store.id())},
                             {"problem", "further losses: " + std::to_string(losses.more)}});
  return {{"problems", std::move(losses.listed)}};
}

}  // namespace sd::http
