#include "runtime/services/objects/admin.hpp"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "core/services/http/disks.hpp"
#include "core/services/s3/documents.hpp"
#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/check.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

namespace {

using catalog::Database;
using nlohmann::json;
std::string text_of(const json& request, const char* name, const std::string& otherwise = {}) {
  return request.contains(name) && request[name].is_string() ? request[name].get<std::string>() : otherwise;
}
std::uint64_t number_of(const json& request, const char* name, std::uint64_t otherwise) {
  return request.contains(name) && request[name].is_number_unsigned() ? request[name].get<std::uint64_t>() : otherwise;
}

Key key_of(const json& request) { return {text_of(request, "access"), text_of(request, "secret")}; }

void complete_key(services::Environment& env, json& request) {
  constexpr std::string_view capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  constexpr std::string_view letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  if (text_of(request, "access").empty()) request["access"] = env.random_text(20, capitals);
  if (text_of(request, "secret").empty()) request["secret"] = env.random_text(40, letters);
}

json as_json(const Key& key) { return {{"access", key.access}, {"secret", key.secret}}; }
json as_json(const User& user) {
  return {{"id", user.id},
          {"name", user.name},
          {"email", user.email},
          {"account", user.account},
          {"owner", user.owner},
          {"max_buckets", user.max_buckets},
          {"max_bytes", user.max_bytes}};
}
json as_json(const Bucket& bucket) {
  return {{"name", bucket.name},
          {"owner", bucket.owner},
          {"created", iso_date(bucket.created)},
          {"objects", bucket.objects},
          {"bytes", bucket.bytes},
          {"max_objects", bucket.max_objects},
          {"max_bytes", bucket.max_bytes},
          {"disk", data_vdi_of(bucket)},
          {"pool", pool_of(bucket)},
          {"catalog", bucket.catalog},
          {"versioning", bucket.versioning == Versioning::on          ? "on"
                         : bucket.versioning == Versioning::suspended ? "suspended"
                                                                      : "off"}};
}

// --- Users

json add_user(Database& db, const json& request) {
  User user;
  user.id = text_of(request, "id");
  user.name = text_of(request, "name", user.id);
  user.email = text_of(request, "email");
  // "test:tester" is somebody of the account test.
  user.account = user.id.substr(0, user.id.find(':'));
  user.owner = !request.contains("member") || request["member"] != true;
  if (user.id.empty() || user.account.empty() || user.id.size() > 255 ||
      user.id.find_first_of("/\n\r ") != std::string::npos)
    return {{"error", "a user ID must have 1 to 255 characters and no spaces or slashes"}, {"status", 400}};
  const Key key = key_of(request);
  if (!store::add_user(db, user, key))
    return {{"error", "user " + user.id + " or that access key already exists"}, {"status", 409}};
  json answer = as_json(user);
  answer["keys"] = json::array({as_json(key)});
  return answer;
}

json list_users(Fiber& fiber, ObjectStore& store) {
  json list = json::array();
  for (const auto& [user, keys] : store.run(fiber, store::list_users)) {
    json one = as_json(user);
    one["keys"] = json::array();
    for (const Key& key : keys) one["keys"].push_back(as_json(key));
    one.update(total_usage(store, fiber, user.account));
    list.push_back(std::move(one));
  }
  return list;
}

json remove_user(Database& db, const json& request) {
  const std::string id = text_of(request, "id");
  if (!store::find_user(db, id)) return {{"error", "no such user: " + id}, {"status", 404}};
  if (request.value("has_buckets", false) || !store::remove_user(db, id))
    return {{"error", id + " still owns buckets; remove them first"}, {"status", 409}};
  return {{"removed", id}};
}

json limit_user(Database& db, const json& request) {
  const std::string id = text_of(request, "id");
  const auto user = store::find_user(db, id);
  if (!user) return {{"error", "no such user: " + id}, {"status", 404}};
  store::set_limits(db, id, number_of(request, "max_buckets", user->max_buckets),
                    number_of(request, "max_bytes", user->max_bytes));
  return as_json(*store::find_user(db, id));
}

json add_key(Database& db, const json& request) {
  const std::string id = text_of(request, "id");
  if (!store::find_user(db, id)) return {{"error", "no such user: " + id}, {"status", 404}};
  const Key key = key_of(request);
  if (!store::add_key(db, id, key)) return {{"error", "the access key already exists"}, {"status", 409}};
  return as_json(key);
}

json remove_key(Database& db, const json& request) {
  const std::string access = text_of(request, "access");
  if (!store::remove_key(db, access)) return {{"error", "no such access key: " + access}, {"status", 404}};
  return {{"removed", access}};
}

using UserChange = json (*)(Database&, const json&);

json change_users(Fiber& fiber, ObjectStore& store, UserChange change, json request) {
  if (change == add_user || change == add_key) complete_key(store.env(), request);
  if (const auto user = change == remove_user ? store.users().find(fiber, text_of(request, "id")) : nullptr)
    request["has_buckets"] = user->owner && total_usage(store, fiber, user->account).buckets > 0;
  json reply = store.run(fiber, [&](Database& db) {
    json result = change(db, request);
    if (result.contains("error")) db.give_up(Status::invalid);
    return result;
  });
  store.users().on_changed(fiber);
  return reply;
}

// --- Buckets

json list_buckets(Fiber& fiber, ObjectStore& store, const json& request) {
  json list = json::array();
  for (const Bucket& bucket :
       list_all_buckets(store, fiber, text_of(request, "owner"), "", text_of(request, "after"), 1000))
    list.push_back(as_json(bucket));
  return list;
}

json create_bucket(Fiber& fiber, ObjectStore& store, const json& request) {
  const std::string name = text_of(request, "name"), disk = text_of(request, "disk");
  const auto owner = store.users().find(fiber, text_of(request, "owner"));
  if (!s3::is_bucket_name(name))
    return services::failure(400, "a bucket name must have 3 to 63 lowercase letters, digits, dots and hyphens");
  if (!owner) return services::failure(404, "the bucket's owner must be an existing user; see `dog http user list`");
  Bucket bucket;
  bucket.name = name;
  bucket.owner = owner->account;
  bucket.created = store.now();
  bucket.acl = *s3::canned_acl("private", owner->account, owner->account);
  // dog has made the disk for a bucket's own redundancy.
  if (!disk.empty()) bucket.settings["disk"] = disk;
  if (const std::string pool = text_of(request, "pool"); !pool.empty()) {
    if (std::ranges::count(pool_names(fiber, store.host()), pool) == 0)
      return services::failure(404, "no such pool; see `dog pool list`");
    choose_pool(bucket, {pool, static_cast<std::uint8_t>(number_of(request, "copies", 0)),
                         static_cast<std::uint8_t>(number_of(request, "policy", 0))});
  }
  const auto [outcome, made] =
      disk.empty() || (disk.starts_with(std::string(data_disk) + ".") && !disk.starts_with(pool_disk_prefix))
          ? call::create(store, fiber, first_catalog, bucket, 0)
          : Created(Creation::no_data_vdi, {});
  if (outcome == Creation::exists) return services::failure(409, "bucket " + name + " already exists");
  if (outcome != Creation::created)
    return services::failure(
        500, "VDI " + disk + " cannot be attached for object data; run `dog cluster check`, then retry");
  json info = as_json(made);
  info["upload_bytes"] = 0;
  return info;
}

// "bucket-info", "bucket-limit" and "bucket-remove".
json one_bucket(Fiber& fiber, ObjectStore& store, const std::string& what, const json& request) {
  const json missing = services::failure(404, "no such bucket");
  const auto found = store.bucket(fiber, text_of(request, "name"));
  if (!found) return missing;
  if (found->catalog != store.id()) return store.host().call(fiber, found->catalog, request);
  if (what == "bucket-remove")
    return remove_bucket(store, fiber, *found) ? services::failure(409, "the bucket is not empty")
                                               : json{{"removed", found->name}};
  json reply = store.run(fiber, [&](Database& db) {
    auto bucket = store::find_bucket(db, found->name);
    if (!bucket) return missing;
    bucket->catalog = store.id();
    if (what == "bucket-limit") {
      bucket->max_bytes = number_of(request, "max_bytes", bucket->max_bytes);
      bucket->max_objects = number_of(request, "max_objects", bucket->max_objects);
      store::update_bucket(db, *bucket);
    }
    json info = as_json(*bucket);
    info["upload_bytes"] = store::upload_bytes(db, bucket->id);
    return info;
  });
  store.forget();
  return reply;
}

json bucket_names(Database& db) {
  json names = json::array();
  for (auto row = db.query("SELECT name FROM buckets ORDER BY name"); row.next();) names.push_back(row.text(0));
  return {{"names", std::move(names)}};
}

}  // namespace

json administrate(Fiber& fiber, ObjectStore& store, const json& request) {
  static const std::map<std::string, UserChange> user_changes = {{"user-add", add_user},
                                                                 {"user-remove", remove_user},
                                                                 {"user-limit", limit_user},
                                                                 {"key-add", add_key},
                                                                 {"key-remove", remove_key}};
  const std::string what = text_of(request, "do");
  if (what == "check") return check_catalog(fiber, store, request);
  if (what == "repair") return repair_catalog(fiber, store, request);
  if (what == "contents") return store.run(fiber, bucket_names);
  if (what == "bucket-info" || what == "bucket-limit" || what == "bucket-remove")
    return one_bucket(fiber, store, what, request);
  if (store.id() != first_catalog) return store.host().call(fiber, first_catalog, request);
  if (what == "bucket-list") return list_buckets(fiber, store, request);
  if (what == "bucket-create") return create_bucket(fiber, store, request);
  if (what == "user-list") return list_users(fiber, store);
  if (const auto at = user_changes.find(what); at != user_changes.end())
    return change_users(fiber, store, at->second, request);
  return services::failure(400, "the S3 gateway does not support the operation " + what);
}

}  // namespace sd::http
