#include "runtime/services/objects/check.hpp"

#include "runtime/services/objects/store_contents.hpp"
#include "runtime/services/objects/store_rows.hpp"

namespace sd::http {

using catalog::Database;
using services::Json;

namespace {

constexpr std::size_t rows_per_step = 256;
constexpr Time step_time = seconds(1);
constexpr std::uint64_t bytes_per_step = 256u << 20;

// A bucket's rows are read forwards. After an unreadable page the rest is read backwards, up to the damage.
struct CheckCursor {
  std::int64_t bucket = 0;
  bool begun = false, backwards = false;
  std::string key{};  // of the last row that was checked, if `begun`
  std::int64_t version = 0;
  std::uint64_t offset = 0;  // in the next row's body
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CheckCursor, bucket, begun, backwards, key, version, offset)

void read_rows(Database& db, const CheckCursor& at, std::vector<Object>& rows) {
  const std::string key = at.begun ? at.key : at.backwards ? "\xff" : "";
  auto row = db.query(
      at.backwards
          ? "SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags, expires "
            "FROM objects WHERE bucket = ?1 AND key <= ?2 AND (key < ?2 OR version > ?3) ORDER BY key DESC, version"
          : "SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags, expires "
            "FROM objects WHERE bucket = ?1 AND key >= ?2 AND (key > ?2 OR version < ?3) ORDER BY key, version DESC",
      at.bucket, key, at.version);
  while (rows.size() < rows_per_step && row.next()) rows.push_back(store::read_object(row));
}

struct CheckStep {
  Fiber& fiber;
  ObjectStore& store;
  const bool with_data;
  CheckCursor at;
  Json problems = Json::array();
  std::uint64_t checked = 0;

  void report(const std::string& name, const std::string& problem) {
    problems.push_back({{"name", name}, {"problem", problem}});
  }

  // False if some of the body is left for the next step.
  bool check_object(const Bucket& bucket, const Object& object) {
    const ByteRange range{at.offset, with_data ? at.offset + bytes_per_step : UINT64_MAX};
    const char* problem = "its rows in the catalog are damaged";
    try {
      auto opened = store.open(fiber, bucket, object.key, object.version, range);
      problem = "its body is damaged";
      if (with_data) store.read(fiber, std::move(opened.extents), [](std::span<const std::byte>) {});
      at.offset = range.end;
      return range.end >= object.stored_size();
    } catch (const Unavailable& failure) {
      if (!failure.is_damage()) throw;
      report(bucket.name + "/" + object.key,
             (failure.text.empty() ? problem : failure.text) +
                 (object.null_version ? "" : " (version " + object.version_text() + ")"));
    }
    return true;
  }

  void check_bucket(const Bucket& bucket) {
    if (!at.begun && !at.backwards && at.offset == 0 && !store.readable(fiber, [&](Database& db) {
          store::find_bucket(db, bucket.name);
          store::upload_bytes(db, bucket.id);
        }))
      report(bucket.name, "its settings or unfinished uploads are damaged");
    const Time deadline = store.env().now() + step_time;
    std::vector<Object> rows;
    const bool whole = store.readable(fiber, [&](Database& db) { read_rows(db, at, rows); });
    for (const Object& object : rows) {
      if (!check_object(bucket, object)) return;
      ++checked;
      at = {at.bucket, true, at.backwards, object.key, object.version};
      if (store.env().now() > deadline) return;
    }
    if (whole && rows.size() == rows_per_step) return;
    if (!whole && (at.begun || !at.backwards))
      report(bucket.name,
             "its list of objects is damaged" + (at.begun ? (at.backwards ? " before " : " after ") + at.key : ""));
    at = whole || at.backwards ? CheckCursor{at.bucket + 1} : CheckCursor{at.bucket, false, true};
  }

  // False at the end.
  bool run() {
    const std::string vdi = services::catalog_vdi(services::s3_prefix, store.id());
    if (at.bucket == 0 && !store.readable(fiber, [](Database& db) {
          store::list_users(db);
          store::data_disks(db);
          store::slots_mark(db, 0);
          db.run("SELECT * FROM placements");
        }))
      report(vdi, "its users, keys, placements or allocation state are damaged");
    Bucket bucket;
    bucket.catalog = store.id();
    if (!store.readable(fiber, [&](Database& db) {
          auto row = db.query("SELECT id, name FROM buckets WHERE id >= ? ORDER BY id", at.bucket);
          if (row.next()) std::tie(bucket.id, bucket.name) = std::pair(row.integer(0), row.text(1));
        }))
      report(vdi, "its list of buckets is damaged");
    if (bucket.id == 0) return false;
    if (bucket.id != at.bucket) at = {bucket.id};
    check_bucket(bucket);
    return true;
  }
};

}  // namespace

Json check_catalog(Fiber& fiber, ObjectStore& store, const Json& request) {
  CheckStep step{fiber, store, request.value("data", false), request.value("cursor", CheckCursor())};
  const bool more = step.run();
  Json reply{{"problems", std::move(step.problems)}, {"checked", step.checked}};
  if (more) reply["cursor"] = step.at;
  return reply;
}

}  // namespace sd::http
