// Functions that run in a given catalog: directly if that is the caller's own, otherwise over the admin channel.
//
//   const auto object = call::find_object(store, fiber, bucket.catalog, bucket.id, key, std::nullopt);
//
// A function takes (Database&, arguments...) and runs as one transaction, or (ObjectStore&, Fiber&, arguments...).
#pragma once
#include "runtime/services/objects/placement.hpp"
#include "runtime/services/objects/records_json.hpp"
#include "runtime/services/objects/store_contents.hpp"

namespace sd::http::call {

enum class Retry : std::uint8_t { safe, never };  // after a lost reply

services::Json request(std::string_view name, Retry retry, services::Json arguments);
// Both throw Unavailable for a failure.
services::Json result_of(services::Json reply);
services::Json serve(ObjectStore& store, Fiber& fiber, const services::Json& request);

template <typename Function, typename Result, typename... Parameters>
struct Procedure {
  template <typename T>
  using Owned = std::conditional_t<std::is_same_v<T, std::string_view>, std::string, std::decay_t<T>>;

  Result operator()(ObjectStore& store, Fiber& fiber, CatalogId catalog, Parameters... arguments) const {
    if (catalog != store.id()) {
      // Throws at a former holder, whose request may be from before a stall.
      if (retry == Retry::never) store.run(fiber, [](catalog::Database&) {});
      return (*this)(store.host(), fiber, catalog, arguments...);
    }
    if constexpr (std::is_invocable_v<Function, catalog::Database&, Parameters...>)
      return store.run(fiber, [&](catalog::Database& db) { return function(db, arguments...); });
    else
      return function(store, fiber, arguments...);
  }
  Result operator()(services::Host& host, Fiber& fiber, CatalogId catalog, Parameters... arguments) const {
    return result_of(
               host.call(fiber, catalog, request(name, retry, services::Json::array({services::Json(arguments)...}))))
        .template get<Result>();
  }
  services::Json serve(ObjectStore& store, Fiber& fiber, const services::Json& arguments) const {
    return [&]<std::size_t... index>(std::index_sequence<index...>) {
      return services::Json(
          (*this)(store, fiber, store.id(), arguments.at(index).template get<Owned<Parameters>>()...));
    }(std::index_sequence_for<Parameters...>());
  }

  std::string_view name;
  Function function;
  Retry retry;
};

template <typename Result, typename... Parameters>
constexpr auto procedure(std::string_view name, Result (*function)(catalog::Database&, Parameters...), Retry retry) {
  return Procedure<decltype(function), Result, Parameters...>{name, function, retry};
}
template <typename Result, typename... Parameters>
constexpr auto procedure(std::string_view name, Result (*function)(ObjectStore&, Fiber&, Parameters...), Retry retry) {
  return Procedure<decltype(function), Result, Parameters...>{name, function, retry};
}

namespace local {
std::uint64_t users_version(ObjectStore& store, Fiber& fiber);
// Of the stored body. Status::busy if the object was deleted after its lookup.
std::string read_range(ObjectStore& store, Fiber& fiber, const Object& object, std::uint64_t offset,
                       std::uint64_t size);
// These return an HTTP status.
int delete_newest(ObjectStore& store, Fiber& fiber, const Bucket& bucket, const std::string& key,
                  const std::string& account);
int set_bucket_headers(ObjectStore& store, Fiber& fiber, const Bucket& bucket);
}  // namespace local

// Names and parameters are part of the protocol between nodes.
#define SD_CATALOG_PROCEDURES(X)     \
  X(store, find_key, safe)           \
  X(store, find_user, safe)          \
  X(store, find_user_by_email, safe) \
  X(store, secrets_of, safe)         \
  X(store, byte_limit, safe)         \
  X(store, constant, safe)           \
  X(store, account_headers, safe)    \
  X(store, find_bucket, safe)        \
  X(store, list_buckets, safe)       \
  X(store, usage_of, safe)           \
  X(store, stored_bytes, safe)       \
  X(store, find_object, safe)        \
  X(store, list_objects, safe)       \
  X(store, parts_of, safe)           \
  X(placement, locate, safe)         \
  X(placement, catalogs_of, safe)    \
  X(placement, adopt, safe)          \
  X(placement, create, never)        \
  X(placement, release, safe)        \
  X(placement, highest_ticket, safe) \
  X(placement, fence, safe)          \
  X(placement, add_row, never)       \
  X(placement, remove_row, never)    \
  X(local, users_version, safe)      \
  X(local, read_range, safe)         \
  X(local, delete_newest, never)     \
  X(local, set_bucket_headers, never)

#define SD_DEFINE_PROCEDURE(scope, name, retry) \
  inline constexpr auto name = procedure(#name, scope::name, Retry::retry);
SD_CATALOG_PROCEDURES(SD_DEFINE_PROCEDURE)
#undef SD_DEFINE_PROCEDURE

}  // namespace sd::http::call
