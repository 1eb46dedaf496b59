#include <nlohmann/json.hpp>

#include <algorithm>

#include "core/services/swift/access.hpp"
#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/procedures.hpp"
#include "runtime/services/swift/swift.hpp"

namespace sd::http {

namespace {

using nlohmann::json;
constexpr std::uint64_t most_listed = 10000;
constexpr std::size_t max_deletes = 10000;

bool is_true(std::string_view text) {
  for (const auto* yes : {"true", "1", "yes", "on", "t", "y"})
    if (equal_ignoring_case(text, yes)) return true;
  return false;
}

std::string listing_date(Moment moment) {
  std::string text = iso_date(moment);
  text.pop_back();
  return text + "000";
}

std::string dump(const json& value) { return value.dump(-1, ' ', false, json::error_handler_t::replace); }

// When its metadata last changed.
constexpr std::string_view changed_mark = "x-sheep-changed";
Moment modified_of(const Bucket& bucket) {
  const auto changed = parse_number(bucket.headers.get(changed_mark));
  return changed ? static_cast<Moment>(*changed) : bucket.created;
}

// Rounded up: nothing is newer than its header says.
std::string timestamp(Moment moment) {
  std::string fraction = std::to_string(moment % 1000);
  fraction.insert(0, 3 - fraction.size(), '0');
  return std::to_string(moment / 1000) + "." + fraction + "00";
}

}  // namespace

// --- What listings share

std::string Swift::listing_format() const {
  const std::string format(query_.get("format"));
  if (format == "json" || format == "xml") return format;
  if (!format.empty()) return "text";
  const std::string_view accept = request_.headers.get("accept");
  if (accept.find("application/json") != std::string_view::npos) return "json";
  if (accept.find("/xml") != std::string_view::npos) return "xml";
  if (accept.empty() || accept.find("*/*") != std::string_view::npos || accept.find("text/") != std::string_view::npos)
    return "text";
  throw Refusal{406, "Not Acceptable"};
}

// In reverse order the two bounds change places.
ListQuery Swift::list_query(bool& reverse) const {
  reverse = is_true(query_.get("reverse"));
  ListQuery query;
  query.prefix = query_.get("prefix");
  query.delimiter = query_.get("delimiter");
  query.after = query_.get(reverse ? "end_marker" : "marker");
  query.before = query_.get(reverse ? "marker" : "end_marker");
  query.most = most_listed;
  if (const auto limit = query_.find("limit"); limit && !limit->empty()) {
    const auto number = parse_number(limit->substr(0, limit->find('.')));
    if (number && *number > most_listed) throw Refusal{412, "Maximum limit is 10000"};
    if (number) query.most = *number;
  }
  return query;
}

void Swift::answer_listing(const std::string& format, const std::string& text, bool empty, Headers headers) {
  headers.set("content-type", format == "json"  ? "application/json; charset=utf-8"
                              : format == "xml" ? "application/xml; charset=utf-8"
                                                : "text/plain; charset=utf-8");
  add_cors(headers);
  answer(request_.method == "HEAD" || (format == "text" && empty) ? 204 : 200, std::move(headers), text);
}

// Headers such as X-Container-Meta-Color: set, or removed by an empty value or by X-Remove-Container-Meta-Color.
void Swift::change_metadata(Headers& kept, std::string_view prefix, std::size_t most_names) const {
  const std::string removing = "x-remove-" + std::string(prefix.substr(2));
  std::size_t names = 0, bytes = 0;
  for (const auto& [name, value] : request_.headers) {
    if (name.starts_with(removing)) kept.remove("x-" + name.substr(9));
    if (!name.starts_with(prefix)) continue;
    const std::size_t own = name.size() - prefix.size();
    if (own == 0) throw Refusal{400, "Metadata name cannot be empty"};
    if (own > 128 || value.size() > 256) throw Refusal{400, "Metadata name or value too long"};
    if (!is_utf8(name) || !is_utf8(value)) throw Refusal{400, "Metadata must be valid UTF-8"};
    value.empty() ? kept.remove(name) : kept.set(name, value);
  }
  for (const auto& [name, value] : kept)
    if (name.starts_with(prefix)) {
      ++names;
      bytes += name.size() - prefix.size() + value.size();
    }
  if (names > most_names || bytes > 4096) throw Refusal{400, "Too many metadata items"};
}

// --- Accounts

void Swift::serve_account() {
  if (!owns_account()) refuse_access();
  if (request_.method == "POST" || request_.method == "PUT" || request_.method == "DELETE") {
    if (query_.has("bulk-delete")) return bulk_delete();
    if (request_.method != "POST") throw Refusal{405, "Method Not Allowed"};
    // ACLs of accounts are not offered: they are taken, and grant nothing.
    if (request_.headers.get("x-account-access-control").size() > 8192) throw Refusal{400, "Header Line Too Long"};
    Headers kept = call::account_headers(*store_, exchange_, first_catalog, account_);
    change_metadata(kept, "x-account-meta-");
    store_->run(exchange_, [&](catalog::Database& db) { store::set_account_headers(db, account_, kept); });
    return answer(204);
  }
  list_containers();
}

void Swift::list_containers() {
  const std::string format = listing_format();
  bool reverse = false;
  ListQuery query = list_query(reverse);
  struct Found {
    Headers headers;
    store::AccountUsage usage;
    std::vector<Bucket> buckets;
  };
  Found found;
  found.headers = call::account_headers(*store_, exchange_, first_catalog, account_);
  found.usage = total_usage(*store_, exchange_, account_);
  if (request_.method != "HEAD") found.buckets = list_all_buckets(*store_, exchange_, account_, "", "", SIZE_MAX);
  Headers headers{{"x-account-container-count", std::to_string(found.usage.buckets)},
                  {"x-account-object-count", std::to_string(found.usage.objects)},
                  {"x-account-bytes-used", std::to_string(found.usage.bytes)},
                  {"x-timestamp", "0000000000.00000"},
                  {"accept-ranges", "bytes"}};
  for (const auto& [name, value] : found.headers) headers.set(name, value);
  if (request_.method == "HEAD") return answer_listing(format, {}, true, std::move(headers));
  const std::string own = account_ + "/";
  for (Bucket& bucket : found.buckets)
    if (bucket.name.starts_with(own)) bucket.name.erase(0, own.size());
  std::ranges::sort(found.buckets, {}, &Bucket::name);
  struct Names {
    const std::vector<Bucket>& all;
    std::size_t at = 0;
    void seek(std::string_view from) {
      at = static_cast<std::size_t>(std::ranges::lower_bound(all, from, {}, &Bucket::name) - all.begin());
    }
    void next() { ++at; }
    std::optional<std::string_view> name() const {
      return at < all.size() ? std::optional<std::string_view>(all[at].name) : std::nullopt;
    }
  } names{found.buckets};
  struct Entry {
    const Bucket* bucket;
    std::string prefix;
  };
  std::vector<Entry> entries;
  const std::size_t most = query.most;
  if (reverse) query.most = SIZE_MAX;
  walk(
      query, names, [&] { entries.push_back({&found.buckets[names.at], {}}); },
      [&](const std::string& prefix) { entries.push_back({nullptr, prefix}); });
  if (reverse) {
    std::ranges::reverse(entries);
    if (entries.size() > most) entries.resize(most);
  }
  std::string text;
  json list = json::array();
  for (const auto& [bucket, prefix] : entries) {
    const std::string& name = bucket ? bucket->name : prefix;
    if (format == "text") text += name + "\n";
    if (format == "json")
      list.push_back(bucket ? json{{"name", name},
                                   {"count", bucket->objects},
                                   {"bytes", bucket->bytes},
                                   {"last_modified", listing_date(modified_of(*bucket))}}
                            : json{{"subdir", name}});
    if (format == "xml")
      text += bucket ? "<container><name>" + xml_escape(name) + "</name><count>" + std::to_string(bucket->objects) +
                           "</count><bytes>" + std::to_string(bucket->bytes) + "</bytes><last_modified>" +
                           listing_date(modified_of(*bucket)) + "</last_modified><storage_policy>" + pool_of(*bucket) +
                           "</storage_policy></container>"
                     : "<subdir name=\"" + xml_escape(name) + "\" />";
  }
  if (format == "json") text = dump(list);
  if (format == "xml")
    text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<account name=\"AUTH_" + xml_escape(account_) + "\">" + text +
           "</account>";
  answer_listing(format, text, entries.empty(), std::move(headers));
}

// Paths, one a line: containers and objects of this account.
void Swift::bulk_delete() {
  const auto text = exchange_.read_text(4u << 20);
  if (!text) throw Refusal{413, "Maximum Bulk Deletes: 10000 per request"};
  std::vector<std::string> paths;
  for (const std::string_view line : split(*text, '\n')) {
    std::string path = percent_decode(trim(line));
    if (path.empty()) continue;
    if (path.starts_with('/')) path.erase(0, 1);
    paths.push_back(std::move(path));
  }
  if (paths.size() > max_deletes) throw Refusal{413, "Maximum Bulk Deletes: 10000 per request"};
  std::uint64_t deleted = 0, missing = 0;
  json errors = json::array();
  for (const std::string& path : paths) {
    const auto slash = path.find('/');
    const auto bucket = store_->container(exchange_, account_, path.substr(0, slash));
    if (!bucket) {
      ++missing;
      continue;
    }
    const std::string key = slash == std::string::npos ? "" : path.substr(slash + 1);
    if (!may(*bucket, key.empty() ? "s3:DeleteBucket" : "s3:DeleteObject", key)) {
      errors.push_back({percent_encode("/" + path, true), "403 Forbidden"});
      continue;
    }
    const int status = !key.empty() ? call::delete_newest(*store_, exchange_, bucket->catalog, *bucket, key, account_)
                       : remove_bucket(*store_, exchange_, *bucket) ? 409
                                                                    : 204;
    if (status == 204) ++deleted;
    if (status == 404) ++missing;
    if (status == 409) errors.push_back({percent_encode("/" + path, true), "409 Conflict"});
  }
  const std::string status = errors.empty() ? "200 OK" : "400 Bad Request";
  if (listing_format() == "json")
    return answer(200, {{"content-type", "application/json"}},
                  dump({{"Number Deleted", deleted},
                        {"Number Not Found", missing},
                        {"Response Status", status},
                        {"Response Body", ""},
                        {"Errors", errors}}));
  std::string plain = "Number Deleted: " + std::to_string(deleted) + "\nNumber Not Found: " + std::to_string(missing) +
                      "\nResponse Body: \nResponse Status: " + status + "\nErrors:\n";
  for (const json& error : errors) plain += error[0].get<std::string>() + ", " + error[1].get<std::string>() + "\n";
  answer(200, {{"content-type", "text/plain"}}, plain);
}

// --- Containers

Headers Swift::container_headers(const Bucket& bucket) {
  Headers headers{{"x-container-object-count", std::to_string(bucket.objects)},
                  {"x-container-bytes-used", std::to_string(bucket.bytes)},
                  {"x-timestamp", timestamp(bucket.created)},
                  {"last-modified", header_date(modified_of(bucket))},
                  {"x-storage-policy", pool_of(bucket)},
                  {"accept-ranges", "bytes"}};
  for (const auto& [name, value] : bucket.headers) {
    const bool secret = name == "x-container-read" || name == "x-container-write" || name == "x-container-sync-key" ||
                        name.starts_with("x-container-meta-temp-url-key");
    if (name != changed_mark && (!secret || owns_account())) headers.set(name, value);
  }
  return headers;
}

// Policy names are not case sensitive. Empty if the request names none.
std::string Swift::requested_pool() {
  std::string policy(request_.headers.get("x-storage-policy"));
  if (policy.empty()) return {};
  const std::vector<std::string> pools = pool_names(exchange_, store_->host());
  if (std::ranges::count(pools, policy) > 0) return policy;
  for (const std::string& pool : pools)
    if (equal_ignoring_case(pool, policy)) return pool;
  throw Refusal{400, "Invalid X-Storage-Policy \"" + policy + "\""};
}

void Swift::serve_container() {
  const std::string& method = request_.method;
  if (method == "PUT" || method == "POST") {
    if (!owns_account()) refuse_access();
    if (container_.size() > 256)
      throw Refusal{400, "Container name length of " + std::to_string(container_.size()) + " longer than 256"};
    const std::string pool = method == "PUT" ? requested_pool() : "";
    const auto expect_pool = [&](const Bucket& existing) {
      if (!pool.empty() && pool != pool_of(existing))
        throw Refusal{409, "The container exists with another storage policy"};
    };
    if (bucket_) expect_pool(*bucket_);
    Headers changed;
    const auto apply = [&](Headers& kept) {
      change_metadata(kept, "x-container-meta-");
      for (const auto* name : {"x-container-read", "x-container-write"}) {
        if (request_.headers.has("x-remove-" + std::string(name).substr(2))) kept.remove(name);
        const auto list = request_.headers.find(name);
        if (!list) continue;
        const auto clean = swift::clean_list(*list, std::string_view(name) == "x-container-read");
        if (!clean) throw Refusal{400, clean.error()};
        if (bucket_ && access_block(*bucket_).block_acls && swift::is_public_list(*clean)) refuse_access();
        clean->empty() ? kept.remove(name) : kept.set(name, *clean);
      }
    };
    if (!bucket_ && method == "POST") throw Refusal{404, "Not Found"};
    Bucket bucket = bucket_ ? *bucket_ : Bucket();
    apply(bucket.headers);
    for (const auto* name : {"x-container-read", "x-container-write"})
      if (bucket_ && bucket.headers.get(name) != bucket_->headers.get(name) &&
          policy_effect(*bucket_, "s3:PutBucketAcl") == PolicyEffect::deny)
        refuse_access();
    bucket.headers.set(changed_mark, std::to_string(store_->now()));
    if (!bucket_) {
      bucket.name = store_->bucket(exchange_, container_) ? account_ + "/" + container_ : container_;
      bucket.owner = account_;
      bucket.created = store_->now();
      bucket.acl = *s3::canned_acl("private", account_, account_);
      choose_pool(bucket, {pool});
      const auto [outcome, made] = call::create(*store_, exchange_, first_catalog, bucket, 0);
      if (outcome == Creation::created || made.owner != account_)
        return answer(outcome == Creation::created ? 201 : 409);
      expect_pool(made);
      bucket.catalog = made.catalog;
      bucket.id = made.id;
    }
    const int status = call::set_bucket_headers(*store_, exchange_, bucket.catalog, bucket);
    return answer(method == "POST" ? status : 202);
  }
  if (method == "DELETE") {
    const Bucket& bucket = need_container();
    need(bucket, "s3:DeleteBucket");
    if (remove_bucket(*store_, exchange_, bucket))
      throw Refusal{409, "There was a conflict when trying to complete your request."};
    return answer(204);
  }
  if (method != "GET" && method != "HEAD") throw Refusal{405, "Method Not Allowed"};
  list_objects();
}

void Swift::list_objects() {
  const Bucket& bucket = need_container();
  const std::string format = listing_format();
  bool reverse = false;
  ListQuery query = list_query(reverse);
  const auto path = query_.find("path");
  if (path) {
    query.prefix = path->empty() || path->ends_with('/') ? std::string(*path) : std::string(*path) + "/";
    query.delimiter = "/";
  }
  const std::size_t most = query.most;
  Query as_s3{{{"max-keys", std::to_string(most)}}};
  if (path || query_.has("prefix")) as_s3.parts.emplace_back("prefix", query.prefix);
  if (!query.delimiter.empty()) as_s3.parts.emplace_back("delimiter", query.delimiter);
  need(bucket, "s3:ListBucket", {}, &as_s3);
  struct Found {
    std::optional<Bucket> bucket;
    std::vector<store::Listing::Entry> entries;
  };
  Found found = store_->run(exchange_, [&](catalog::Database& db) {
    Found f{store::find_bucket(db, bucket_->name), {}};
    if (!f.bucket || request_.method == "HEAD") return f;
    if (reverse) query.most = most_listed;
    for (;;) {
      auto listing = store::list_objects(db, f.bucket->id, query);
      for (auto& entry : listing.entries) {
        if (path && !entry.prefix.empty()) {
          // Of what lies deeper only an object that is called like a directory counts.
          auto directory = store::find_object(db, f.bucket->id, entry.prefix);
          if (!directory || directory->delete_marker || entry.prefix == query.prefix) continue;
          entry = {{}, std::move(*directory)};
        }
        if (!path || entry.object.key != query.prefix) f.entries.push_back(std::move(entry));
      }
      if (!reverse || !listing.next) return f;
      // The last ones are wanted: what is in front of them goes.
      if (f.entries.size() > most)
        f.entries.erase(f.entries.begin(), f.entries.end() - static_cast<std::ptrdiff_t>(most));
      query.after = *listing.next;
    }
  });
  if (!found.bucket) throw Refusal{404, "Not Found"};
  Headers headers = container_headers(*found.bucket);
  if (request_.method == "HEAD") return answer_listing(format, {}, true, std::move(headers));
  if (reverse) {
    std::ranges::reverse(found.entries);
    if (found.entries.size() > most) found.entries.resize(most);
  }
  std::string text;
  json list = json::array();
  for (const auto& [prefix, object] : found.entries) {
    const std::string& name = prefix.empty() ? object.key : prefix;
    if (format == "text") {
      text += name + "\n";
      continue;
    }
    const std::string type(object.headers.find("content-type").value_or("application/octet-stream"));
    if (format == "json") {
      if (!prefix.empty()) {
        list.push_back({{"subdir", name}});
        continue;
      }
      json one{{"name", name},
               {"hash", object.etag},
               {"bytes", object.size},
               {"content_type", type},
               {"last_modified", listing_date(object.modified)}};
      if (is_static_manifest(object)) one["slo_etag"] = "\"" + std::string(object.headers.get(static_etag)) + "\"";
      list.push_back(std::move(one));
    } else if (!prefix.empty()) {
      text += "<subdir name=\"" + xml_escape(name) + "\"><name>" + xml_escape(name) + "</name></subdir>";
    } else {
      text += "<object><name>" + xml_escape(name) + "</name><hash>" + object.etag + "</hash><bytes>" +
              std::to_string(object.size) + "</bytes><content_type>" + xml_escape(type) +
              "</content_type><last_modified>" + listing_date(object.modified) + "</last_modified></object>";
    }
  }
  if (format == "json") text = dump(list);
  if (format == "xml")
    text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<container name=\"" + xml_escape(container_) + "\">" + text +
           "</container>";
  answer_listing(format, text, found.entries.empty(), std::move(headers));
}

}  // namespace sd::http
