#include "runtime/services/objects/placement.hpp"

#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

using catalog::Database;

namespace {

using placement::highest_ticket;

std::int64_t note_ticket(Database& db, std::int64_t ticket) {
  if (ticket > highest_ticket(db)) db.run("REPLACE INTO state VALUES ('ticket', ?)", ticket);
  return ticket;
}

// The first catalog needs no ticket: its own lock fences it.
std::int64_t ticket_for(Database& db, CatalogId catalog) {
  return note_ticket(db, highest_ticket(db) + (catalog == first_catalog ? 0 : 1));
}

// An upper bound for each catalog. An empty owner means all accounts.
std::vector<std::uint64_t> bucket_counts(Database& db, std::string_view owner) {
  std::vector<std::uint64_t> counts(services::max_catalogs);
  auto row =
      owner.empty()
          ? db.query("SELECT 0, count(*) FROM buckets UNION ALL SELECT catalog, count(*) FROM placements GROUP BY 1")
          : db.query(
                "SELECT 0, count(*) FROM buckets WHERE owner = ?1 UNION ALL "
                "SELECT catalog, count(*) FROM placements WHERE owner = ?1 GROUP BY 1",
                owner);
  while (row.next()) counts[static_cast<std::size_t>(row.integer(0)) % counts.size()] = row.integer(1);
  return counts;
}

// With the placement mutex held. Returns the bucket, or deletes the name's placement if there is none.
std::optional<Bucket> find_or_release(ObjectStore& store, Fiber& fiber, const std::string& name) {
  const auto home = call::locate(store, fiber, first_catalog, name);
  if (!home) return std::nullopt;
  auto bucket = call::find_bucket(store, fiber, *home, name);
  if (!bucket) {
    const std::int64_t ticket = store.run(fiber, [&](Database& db) { return ticket_for(db, *home); });
    bucket = call::fence(store, fiber, *home, name, ticket);
  }
  if (bucket)
    bucket->catalog = *home;
  else
    store.run(fiber, [&](Database& db) { db.run("DELETE FROM placements WHERE name = ?", name); });
  return bucket;
}

bool has_too_many(ObjectStore& store, Fiber& fiber, const std::string& owner, std::uint64_t max_buckets) {
  std::uint64_t placed = 0;
  for (const std::uint64_t count : store.run(fiber, [&](Database& db) { return bucket_counts(db, owner); }))
    placed += count;
  return max_buckets > 0 && placed >= max_buckets && total_usage(store, fiber, owner).buckets >= max_buckets;
}

}  // namespace

std::optional<CatalogId> placement::locate(Database& db, std::string_view name) {
  auto row =
      db.query("SELECT catalog FROM placements WHERE name = ?1 UNION ALL SELECT 0 FROM buckets WHERE name = ?1", name);
  return row.next() ? std::optional(static_cast<CatalogId>(row.integer(0))) : std::nullopt;
}

std::vector<CatalogId> placement::catalogs_of(Database& db, std::string_view owner) {
  const std::vector<std::uint64_t> counts = bucket_counts(db, owner);
  std::vector<CatalogId> catalogs;
  for (CatalogId catalog = 0; catalog < counts.size(); ++catalog)
    if (counts[catalog] > 0) catalogs.push_back(catalog);
  return catalogs;
}

bool placement::adopt(Database& db, const Bucket& bucket) {
  if (const auto home = locate(db, bucket.name)) return *home == bucket.catalog;
  if (bucket.catalog != first_catalog)
    db.run("INSERT INTO placements VALUES (?, ?, ?)", bucket.name, bucket.catalog, bucket.owner);
  return true;
}

Created placement::create(ObjectStore& store, Fiber& fiber, const Bucket& bucket, std::uint64_t max_buckets) {
  const auto lock = store.placement_mutex().lock(fiber);
  if (auto existing = find_or_release(store, fiber, bucket.name)) return {Creation::exists, std::move(*existing)};
  if (has_too_many(store, fiber, bucket.owner, max_buckets)) return {Creation::too_many, {}};
  Bucket placed = bucket;
  placed.catalog = store.host().place(fiber, store.run(fiber, [](Database& db) { return bucket_counts(db, ""); }));
  // A salvage may have taken the first catalog's tickets back.
  const std::int64_t seen = call::highest_ticket(store, fiber, placed.catalog);
  const std::int64_t ticket = store.run(fiber, [&](Database& db) {
    adopt(db, placed);
    note_ticket(db, seen);
    return ticket_for(db, placed.catalog);
  });
  return call::add_row(store, fiber, placed.catalog, placed, ticket);
}

bool placement::release(ObjectStore& store, Fiber& fiber, const std::string& name) {
  const auto lock = store.placement_mutex().lock(fiber);
  return !find_or_release(store, fiber, name);
}

std::int64_t placement::highest_ticket(Database& db) {
  auto row = db.query("SELECT value FROM state WHERE name = 'ticket'");
  return row.next() ? row.integer(0) : 0;
}

std::optional<Bucket> placement::fence(Database& db, const std::string& name, std::int64_t ticket) {
  note_ticket(db, ticket);
  return store::find_bucket(db, name);
}

Created placement::add_row(ObjectStore& store, Fiber& fiber, const Bucket& bucket, std::int64_t ticket) {
  const auto lock = store.bodies().lock_disks(fiber);
  Bucket made = bucket;
  if (storage_of(bucket.disk()))
    made.settings["disk"] = store.bodies().use_pool_disk(fiber, bucket.disk());
  else if (!store.bodies().use_disk(fiber, bucket.disk()))
    return {Creation::no_data_vdi, {}};
  const bool added = store.run(fiber, [&](Database& db) {
    return ticket >= highest_ticket(db) && !fence(db, bucket.name, ticket) && store::create_bucket(db, made) != 0;
  });
  if (!added) throw Unavailable(Status::busy);
  return {Creation::created, std::move(made)};
}

int placement::remove_row(ObjectStore& store, Fiber& fiber, std::int64_t bucket) {
  store::FreedList freed;
  const auto error = store.run(fiber, [&](Database& db) { return store::remove_bucket(db, bucket, freed); });
  store.free(freed);
  store.forget();
  if (!error) store.bodies().on_bucket_removed(fiber);
  return error ? s3::status_of(error->code) : 204;
}

std::optional<s3::Error> remove_bucket(ObjectStore& store, Fiber& fiber, const Bucket& bucket) {
  if (const int status = call::remove_row(store, fiber, bucket.catalog, bucket.id); status != 204)
    return s3::Error{status == 404 ? "NoSuchBucket" : "BucketNotEmpty", {}};
  try {
    if (bucket.catalog != first_catalog) call::release(store, fiber, first_catalog, bucket.name);
  } catch (const Unavailable&) {
    // the placement stays until the name is used again
  }
  return std::nullopt;
}

std::vector<Bucket> list_all_buckets(ObjectStore& store, Fiber& fiber, const std::string& owner,
                                     const std::string& prefix, const std::string& after, std::size_t most) {
  std::map<std::string, Bucket> all;  // a name that is deleted and created meanwhile may be seen twice
  for (const CatalogId catalog : call::catalogs_of(store, fiber, first_catalog, owner))
    for (const Bucket& bucket : call::list_buckets(store, fiber, catalog, owner, prefix, after, most))
      (all[bucket.name] = bucket).catalog = catalog;
  std::vector<Bucket> first;
  for (auto at = all.begin(); at != all.end() && first.size() < most; ++at) first.push_back(std::move(at->second));
  return first;
}

store::AccountUsage total_usage(ObjectStore& store, Fiber& fiber, const std::string& owner) {
  store::AccountUsage total;
  for (const CatalogId catalog : call::catalogs_of(store, fiber, first_catalog, owner)) {
    const store::AccountUsage usage = call::usage_of(store, fiber, catalog, owner);
    total = {total.buckets + usage.buckets, total.objects + usage.objects, total.bytes + usage.bytes};
  }
  return total;
}

}  // namespace sd::http
