// Which catalog has which bucket, and the operations that span catalogs.
//
// A bucket exists if its row does. For each bucket outside the first catalog, the first has a placement, which is
// written before that row and deleted after it. A crash in between leaves a placement without a bucket, which does no
// harm. The first catalog's holder makes these changes one at a time and numbers them with tickets. A catalog refuses a
// ticket below one that it has seen, so a delayed message cannot create a bucket that has no placement.
#pragma once
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

enum class Creation : std::uint8_t { created, exists, too_many, no_data_vdi };
using Created = std::pair<Creation, Bucket>;  // with the bucket that has the name now

// These run on the holder of any catalog.
std::optional<s3::Error> remove_bucket(ObjectStore& store, Fiber& fiber, const Bucket& bucket);
// As the functions in store.hpp, over all catalogs.
std::vector<Bucket> list_all_buckets(ObjectStore& store, Fiber& fiber, const std::string& owner,
                                     const std::string& prefix, const std::string& after, std::size_t most);
store::AccountUsage total_usage(ObjectStore& store, Fiber& fiber, const std::string& owner);

// Call these through procedures.hpp.
namespace placement {

// In the first catalog.
std::optional<CatalogId> locate(catalog::Database& db, std::string_view name);
std::vector<CatalogId> catalogs_of(catalog::Database& db, std::string_view owner);  // empty: of all accounts
bool adopt(catalog::Database& db, const Bucket& bucket);  // false if another catalog has that name
Created create(ObjectStore& store, Fiber& fiber, const Bucket& bucket, std::uint64_t max_buckets);
bool release(ObjectStore& store, Fiber& fiber, const std::string& name);  // false if the bucket exists

// In the bucket's catalog.
std::int64_t highest_ticket(catalog::Database& db);
std::optional<Bucket> fence(catalog::Database& db, const std::string& name, std::int64_t ticket);
Created add_row(ObjectStore& store, Fiber& fiber, const Bucket& bucket, std::int64_t ticket);
int remove_row(ObjectStore& store, Fiber& fiber, std::int64_t bucket);  // an HTTP status

}  // namespace placement
}  // namespace sd::http
