#include "runtime/services/gateway/admin.hpp"

#include <sys/random.h>

#include <array>
#include <map>
#include <nlohmann/json.hpp>

#include "core/base/assert.hpp"
#include "core/services/http/disks.hpp"
#include "core/services/http/json.hpp"
#include "core/services/s3/documents.hpp"

namespace sd::http {

namespace {

using catalog::Database;
using nlohmann::json;
constexpr std::size_t max_admin_request = 64u << 10;

std::string random_text(std::size_t size, std::string_view letters) {
  std::string text;
  while (text.size() < size) {
    std::array<unsigned char, 64> bytes{};
    SD_ASSERT(::getrandom(bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()),
              "the system has random numbers");
    // Bytes that would favour some letters are passed over.
    for (const unsigned char b : bytes)
      if (text.size() < size && b < 256 / letters.size() * letters.size()) text += letters[b % letters.size()];
  }
  return text;
}

std::string text_of(const json& request, const char* name, const std::string& otherwise = {}) {
  return request.contains(name) && request[name].is_string() ? request[name].get<std::string>() : otherwise;
}
std::uint64_t number_of(const json& request, const char* name, std::uint64_t otherwise) {
  return request.contains(name) && request[name].is_number_unsigned() ? request[name].get<std::uint64_t>() : otherwise;
}

Key key_of(const json& request) {
  constexpr std::string_view capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  constexpr std::string_view letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  Key key{text_of(request, "access"), text_of(request, "secret")};
  if (key.access.empty()) key.access = random_text(20, capitals);
  if (key.secret.empty()) key.secret = random_text(40, letters);
  return key;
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
          {"disk", bucket.setting("disk") ? *bucket.setting("disk") : std::string(data_disk)},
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

json list_users(Database& db, const json&) {
  json list = json::array();
  for (const auto& [user, keys] : store::list_users(db)) {
    json one = as_json(user);
    one["keys"] = json::array();
    for (const Key& key : keys) one["keys"].push_back(as_json(key));
    const auto usage = store::usage_of(db, user.account);
    one["buckets"] = usage.buckets;
    one["objects"] = usage.objects;
    one["bytes"] = usage.bytes;
    list.push_back(std::move(one));
  }
  return list;
}

json remove_user(Database& db, const json& request) {
  const std::string id = text_of(request, "id");
  if (!store::find_user(db, id)) return {{"error", "no such user: " + id}, {"status", 404}};
  if (!store::remove_user(db, id)) return {{"error", id + " still owns buckets; remove them first"}, {"status", 409}};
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

// --- Buckets

json list_buckets(Database& db, const json& request) {
  json list = json::array();
  for (const Bucket& bucket : store::list_buckets(db, text_of(request, "owner"), "", text_of(request, "after"), 1000))
    list.push_back(as_json(bucket));
  return list;
}

json bucket_info(Database& db, const json& request) {
  const auto bucket = store::find_bucket(db, text_of(request, "name"));
  if (!bucket) return {{"error", "no such bucket"}, {"status", 404}};
  json info = as_json(*bucket);
  info["upload_bytes"] = store::upload_bytes(db, bucket->id);
  return info;
}

json create_bucket(Database& db, const json& request) {
  const std::string name = text_of(request, "name");
  const auto owner = store::find_user(db, text_of(request, "owner"));
  if (!s3::is_bucket_name(name))
    return {{"error", "a bucket name must have 3 to 63 lowercase letters, digits, dots and hyphens"}, {"status", 400}};
  if (!owner)
    return {{"error", "the bucket's owner must be an existing user; see `dog http user list`"}, {"status", 404}};
  if (store::find_bucket(db, name)) return {{"error", "bucket " + name + " already exists"}, {"status", 409}};
  Bucket bucket;
  bucket.name = name;
  bucket.owner = owner->account;
  bucket.created = wall_clock();
  bucket.acl = *s3::canned_acl("private", owner->account, owner->account);
  if (const std::string disk = text_of(request, "disk"); !disk.empty()) bucket.settings["disk"] = disk;
  store::create_bucket(db, bucket, 0);
  return bucket_info(db, request);
}

json remove_bucket(Database& db, const json& request, store::FreedList& freed) {
  const auto bucket = store::find_bucket(db, text_of(request, "name"));
  if (!bucket) return {{"error", "no such bucket"}, {"status", 404}};
  if (store::remove_bucket(db, bucket->id, freed)) return {{"error", "the bucket is not empty"}, {"status", 409}};
  return {{"removed", bucket->name}};
}

json limit_bucket(Database& db, const json& request) {
  auto bucket = store::find_bucket(db, text_of(request, "name"));
  if (!bucket) return {{"error", "no such bucket"}, {"status", 404}};
  bucket->max_bytes = number_of(request, "max_bytes", bucket->max_bytes);
  bucket->max_objects = number_of(request, "max_objects", bucket->max_objects);
  store::update_bucket(db, *bucket);
  return as_json(*bucket);
}

json carry_out(Database& db, const json& request, store::FreedList& freed) {
  using Function = json (*)(Database&, const json&);
  static const std::map<std::string, Function> functions = {
      {"user-add", add_user},        {"user-list", list_users},    {"user-remove", remove_user},
      {"user-limit", limit_user},    {"key-add", add_key},         {"key-remove", remove_key},
      {"bucket-list", list_buckets}, {"bucket-info", bucket_info}, {"bucket-create", create_bucket},
      {"bucket-limit", limit_bucket}};
  const std::string what = text_of(request, "do");
  if (what == "bucket-remove") return remove_bucket(db, request, freed);
  const auto at = functions.find(what);
  if (at == functions.end())
    return {{"error", "the S3 gateway does not support the operation " + what}, {"status", 400}};
  return at->second(db, request);
}

}  // namespace

void administrate(Exchange& exchange, ObjectStore& store) {
  const json request =
      parse_json(exchange.read_text(max_admin_request).value_or(""), max_admin_request).value_or(json());
  json answer = {{"error", "the request must be a JSON object"}, {"status", 400}};
  // dog has made the disk for a bucket's own redundancy.
  const std::string disk = request.is_object() ? text_of(request, "disk") : std::string();
  if (!disk.empty() && (!disk.starts_with(std::string(data_disk) + ".") || !store.use_disk(exchange, disk))) {
    answer = {{"error", "VDI " + disk + " cannot be attached for object data; run `dog cluster check`, then retry"},
              {"status", 500}};
  } else if (request.is_object()) {
    store::FreedList freed;
    answer = store.run(exchange, [&](Database& db) { return carry_out(db, request, freed); });
    store.free(freed);
    store.forget();
  }
  const int status = answer.is_object() ? answer.value("status", 200) : 200;
  exchange.respond(status, {{"content-type", "application/json"}},
                   answer.dump(2, ' ', false, json::error_handler_t::replace) + "\n");
}

}  // namespace sd::http
