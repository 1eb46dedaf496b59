#include "runtime/services/swift/swift.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "core/services/http/digest.hpp"
#include "core/services/swift/access.hpp"
#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

namespace {

constexpr std::int64_t token_life_s = 24 * 3600;
constexpr std::string_view account_prefix = "AUTH_";

// Made once by the first holder, and the same for all that follow.
std::string token_secret(Exchange& exchange, ObjectStore& store) {
  return store.users().secret(exchange, "swift-token-secret");
}

}  // namespace

bool Swift::speaks(const Request& request) {
  const std::string_view path = request.path;
  if (path == "/v1" || path.starts_with("/v1/") || request.headers.has("x-auth-token")) return true;
  if (request.headers.has("authorization") || request.query.find("X-Amz-") != std::string::npos) return false;
  if (path == "/info" || path == "/healthcheck") return request.method == "GET" || request.method == "HEAD";
  return (path == "/auth/v1.0" || path == "/auth/v1" || path == "/auth") &&
         (request.headers.has("x-auth-user") || request.headers.has("x-storage-user"));
}

std::pair<std::string, std::string> Swift::target_of(const Request& request) {
  Swift::PathNames names;
  try {
    names = names_of(request);
  } catch (const Refusal&) {
    return {};
  }
  if (request.method != "COPY" || names.object.empty()) return {names.account, names.container};
  std::string_view account = request.headers.find("destination-account").value_or(names.account);
  if (account.starts_with(account_prefix)) account.remove_prefix(account_prefix.size());
  std::string path = percent_decode(request.headers.get("destination"));
  if (path.starts_with('/')) path.erase(0, 1);
  return {percent_decode(account), path.substr(0, path.find('/'))};
}

Swift::Swift(Exchange& exchange, std::shared_ptr<ObjectStore> store, std::shared_ptr<const Bucket> target)
    : exchange_(exchange),
      store_(std::move(store)),
      request_(exchange.request),
      query_(Query::parse(exchange.request.query)),
      target_(std::move(target)) {}

void Swift::serve() {
  std::optional<Refusal> refusal;
  try {
    dispatch();
  } catch (const Refusal& r) {
    refusal = r;
  } catch (const s3::Error& e) {
    refusal =
        Refusal{s3::status_of(e.code), e.message.empty() ? std::string(s3::message_of(e.code)) : xml_escape(e.message)};
  } catch (const Unavailable& e) {
    refusal =
        Refusal{e.status == Status::forbidden ? 413 : s3::status_of(e.error().code), xml_escape(e.error().message)};
  }
  if (!refusal) return;
  if (exchange_.status() != 0) throw Disconnected();
  Headers headers{{"content-type", "text/html; charset=UTF-8"}};
  if (refusal->status == 401)
    headers.set("www-authenticate",
                "Swift realm=\"" +
                    (account_.empty() ? "unknown" : percent_encode(std::string(account_prefix) + account_)) + "\"");
  answer(refusal->status, std::move(headers), refusal->text);
}

void Swift::answer(int status, Headers headers, std::string_view body) {
  headers.set("x-trans-id", "tx" + request_.id);
  headers.set("x-openstack-request-id", "tx" + request_.id);
  if (status == 204) {  // clients of this protocol look for both
    headers.set("content-length", "0");
    if (!headers.has("content-type")) headers.set("content-type", "text/html; charset=UTF-8");
  }
  exchange_.respond(status, headers, request_.method == "HEAD" && status >= 400 ? std::string_view() : body);
}

void Swift::info() {
  using nlohmann::json;
  json policies = json::array();
  for (const std::string& pool : pool_names(exchange_, store_->host())) {
    policies.push_back({{"name", pool}, {"aliases", pool}});
    if (pool == default_pool_name) policies.back()["default"] = true;
  }
  const json limits = {{"swift",
                        {{"version", "2.0"},
                         {"max_file_size", 5ull << 30},
                         {"max_object_name_length", s3::max_key},
                         {"max_container_name_length", 256},
                         {"max_account_name_length", 256},
                         {"max_meta_count", 90},
                         {"max_meta_name_length", 128},
                         {"max_meta_value_length", 256},
                         {"max_meta_overall_size", 4096},
                         {"max_header_size", 8192},
                         {"extra_header_count", 0},
                         {"account_listing_limit", 10000},
                         {"container_listing_limit", 10000},
                         {"allow_account_management", false},
                         {"account_autocreate", true},
                         {"strict_cors_mode", true},
                         {"policies", policies}}},
                       {"slo",
                        {{"max_manifest_segments", swift::max_segments},
                         {"max_manifest_size", swift::max_manifest},
                         {"min_segment_size", 1}}},
                       {"dlo", {{"max_segments", 10000}}},
                       {"bulk_delete", {{"max_deletes_per_request", 10000}, {"max_failed_deletes", 1000}}},
                       {"tempurl",
                        {{"methods", {"GET", "HEAD", "PUT", "POST", "DELETE"}},
                         {"allowed_digests", {"sha1", "sha256", "sha512"}},
                         {"incoming_remove_headers", {"x-timestamp"}},
                         {"incoming_allow_headers", json::array()},
                         {"outgoing_remove_headers", {"x-object-meta-*"}},
                         {"outgoing_allow_headers", {"x-object-meta-public-*"}}}},
                       {"tempauth", {{"account_acls", false}}}};
  answer(200, {{"content-type", "application/json; charset=UTF-8"}}, limits.dump());
}

void Swift::log_in() {
  const auto either = [&](std::string_view a, std::string_view b) {
    return std::string(request_.headers.find(a).value_or(request_.headers.get(b)));
  };
  const std::string id = either("x-auth-user", "x-storage-user"), key = either("x-auth-key", "x-storage-pass");
  const auto user = store_->users().find(exchange_, id);
  const auto secrets = call::secrets_of(*store_, exchange_, first_catalog, id);
  bool right = false;
  for (const std::string& secret : secrets) right |= equal_secrets(secret, key);
  if (!user || !right) throw Refusal{401, "Unauthorized"};
  const std::string token =
      swift::make_token(token_secret(exchange_, *store_), id, store_->now() / 1000 + token_life_s);
  answer(200,
         {{"x-storage-url", request_.base_url() + "/v1/" + std::string(account_prefix) + percent_encode(user->account)},
          {"x-auth-token", token},
          {"x-storage-token", token},
          {"x-auth-token-expires", std::to_string(token_life_s)},
          {"content-type", "text/plain"}});
}

// "/v1/AUTH_account/container/object"
Swift::PathNames Swift::names_of(const Request& request) {
  PathNames names;
  std::string_view path = request.path;
  if (!path.starts_with("/v1/")) throw Refusal{412, "Bad URL"};
  path.remove_prefix(3);
  if (path == "/") throw Refusal{412, "Bad URL"};
  const std::string decoded = percent_decode(path);
  if (!is_utf8(decoded) || decoded.find('\0') != std::string::npos) throw Refusal{412, "Invalid UTF8 or contains NULL"};
  const std::string_view rest = std::string_view(decoded).substr(1);
  const auto first = rest.find('/');
  const std::string_view account = rest.substr(0, first);
  if (account.empty()) throw Refusal{404, "Not Found"};
  names.account = account.starts_with(account_prefix) ? account.substr(account_prefix.size()) : account;
  if (first == std::string_view::npos) return names;
  const std::string_view behind = rest.substr(first + 1);
  const auto second = behind.find('/');
  names.container = behind.substr(0, second);
  if (second != std::string_view::npos) names.object = behind.substr(second + 1);
  if (names.container.empty() && !names.object.empty()) throw Refusal{404, "Not Found"};
  return names;
}

void Swift::authenticate() {
  const std::string token(request_.headers.find("x-auth-token").value_or(request_.headers.get("x-storage-token")));
  if (token.empty()) return;
  const std::string id = swift::user_of_token(token_secret(exchange_, *store_), token, store_->now() / 1000);
  const auto user = id.empty() ? nullptr : store_->users().find(exchange_, id);
  if (!user) throw Refusal{401, "Unauthorized"};
  user_ = *user;
}

void Swift::refuse_access() const {
  if (user_.id.empty())
    throw Refusal{401,
                  "<html><h1>Unauthorized</h1><p>This server could not verify that you are authorized to access the "
                  "document you requested.</p></html>"};
  throw Refusal{403, "<html><h1>Forbidden</h1><p>Access was denied to this resource.</p></html>"};
}

// A temporary URL acts as the account that signed it.
PolicyEffect Swift::policy_effect(const Bucket& bucket, std::string_view action, std::string_view key,
                                  const Query* listing) {
  User signer;
  if (signed_by_ != SignedBy::nobody) signer.id = signer.account = account_;
  return ask_policy(exchange_, *store_, bucket,
                    {.user = signer.id.empty() ? user_ : signer, .action = action, .key = key, .listing = listing});
}

bool Swift::may(const Bucket& bucket, std::string_view action, std::string_view key, const Query* listing) {
  const PolicyEffect effect = policy_effect(bucket, action, key, listing);
  if (effect == PolicyEffect::deny) return false;
  if (signed_by_ == SignedBy::account) return bucket.owner == account_;
  if (signed_by_ == SignedBy::container)
    return bucket_ && bucket.catalog == bucket_->catalog && bucket.id == bucket_->id;
  if (effect == PolicyEffect::allow || owns(user_, bucket)) return true;
  if (action == "s3:DeleteBucket") return false;  // no list grants it
  const bool lists = action == "s3:ListBucket", reads = lists || action == "s3:GetObject";
  const bool ignore_public = access_block(bucket).ignore_acls;
  const std::string_view list = bucket.headers.get(reads ? "x-container-read" : "x-container-write");
  if (!user_.id.empty() && swift::names_user(list, user_.account, user_.id, ignore_public)) return true;
  // What S3 lets everybody list is for everybody here, too.
  if (lists && bucket.acl.allows(user_.id, s3::Permission::read, ignore_public)) return true;
  return reads && !ignore_public && swift::names_referrer(list, request_.headers.get("referer")) &&
         (!lists || swift::allows_listings(list));
}

void Swift::need(const Bucket& bucket, std::string_view action, std::string_view key, const Query* listing) {
  if (!may(bucket, action, key, listing)) refuse_access();
}

// An expiry time deletes the object, so it needs that right too.
void Swift::need_put(const Bucket& bucket, std::string_view key) {
  need(bucket, "s3:PutObject", key);
  if (request_.headers.has("x-delete-at") || request_.headers.has("x-delete-after"))
    need(bucket, "s3:DeleteObject", key);
}

// Features of Swift's optional middleware that would otherwise run as a plain PUT or DELETE.
void Swift::refuse_unsupported() const {
  static constexpr std::string_view parameters[] = {"format", "filename", "inline",     "heartbeat",
                                                    "async",  "symlink",  "part-number"};
  static constexpr std::string_view headers[] = {"x-symlink-target",   "x-versions-location", "x-history-location",
                                                 "x-versions-enabled", "x-container-sync-to", "content-range"};
  const std::string& method = request_.method;
  const bool changes = method != "GET" && method != "HEAD";
  const bool copies = method == "COPY" || request_.headers.has("x-copy-from");
  const std::string_view manifest = copies ? "get" : method == "DELETE" ? "delete" : "put";
  for (const auto& [name, value] : query_.parts) {
    const bool known = std::ranges::find(parameters, name) != std::end(parameters) || name.starts_with("temp_url_") ||
                       (name == "bulk-delete" && container_.empty()) ||
                       (name == "multipart-manifest" && !object_.empty() && value == manifest);
    if (changes ? !known : name == "version-id" || name == "versions")
      throw Refusal{501, "The query parameter " + percent_encode(name) + " is not supported for this request"};
  }
  for (const std::string_view name : headers)
    if (const auto value = request_.headers.get(name);
        changes && !value.empty() && !equal_ignoring_case(value, "false"))
      throw Refusal{501, "The header " + std::string(name) + " is not supported"};
  // The signature names one object. These would read or delete others.
  if (signed_by_ != SignedBy::nobody && changes &&
      (copies || request_.headers.has(dynamic_mark) || query_.has("multipart-manifest")))
    throw Refusal{400, "Copies and manifests are not allowed with a temporary URL"};
}

const Bucket& Swift::need_container() {
  if (!bucket_) {
    // Whether there is one is nobody's business but the account's.
    if (!owns_account() && signed_by_ == SignedBy::nobody) refuse_access();
    throw Refusal{404, "<html><h1>Not Found</h1><p>The resource could not be found.</p></html>"};
  }
  return *bucket_;
}

// temp_url_sig and temp_url_expires, made with a key of the account or of the container.
Swift::SignedBy Swift::signer_of_url() {
  const std::string signature(query_.get("temp_url_sig"));
  std::string expires(query_.get("temp_url_expires"));
  if (signature.empty() && expires.empty()) return SignedBy::nobody;
  if (const auto date = parse_iso_date(expires); date && expires.find('T') != std::string::npos)
    expires = std::to_string(*date / 1000);
  const auto until = parse_number(expires);
  if (!until || static_cast<std::int64_t>(*until) * 1000 < store_->now() || object_.empty()) refuse_access();
  const Headers account = call::account_headers(*store_, exchange_, first_catalog, account_);
  std::string path = request_.path;
  if (const auto prefix = query_.find("temp_url_prefix")) {
    if (!object_.starts_with(*prefix)) refuse_access();
    path = "prefix:/v1/" + std::string(account_prefix) + account_ + "/" + container_ + "/" + std::string(*prefix);
  } else {
    path = percent_decode(path);
  }
  std::vector<std::string_view> methods{request_.method};
  if (request_.method == "HEAD") methods = {"HEAD", "GET", "PUT", "POST"};
  for (const auto* headers : {&account, bucket_ ? &bucket_->headers : &account})
    for (const auto& [name, key] : *headers) {
      const std::string_view own = std::string_view(name).substr(std::min(name.find("-meta-"), name.size()));
      if (own != "-meta-temp-url-key" && own != "-meta-temp-url-key-2") continue;
      for (const std::string_view method : methods)
        if (!key.empty() && swift::is_signed_url(key, signature, method, expires, path))
          return headers == &account ? SignedBy::account : SignedBy::container;
    }
  refuse_access();
}

// X-Container-Meta-Access-Control-Allow-Origin lists origins, or is "*".
void Swift::add_cors(Headers& headers) const {
  const std::string_view origin = request_.headers.get("origin");
  if (origin.empty() || !bucket_) return;
  const std::string prefix = "x-container-meta-access-control-";
  for (const std::string_view allowed : split(bucket_->headers.get(prefix + "allow-origin"), ' ')) {
    if (allowed != "*" && allowed != origin) continue;
    headers.set("access-control-allow-origin", allowed);
    if (request_.method == "OPTIONS") return;
    std::string exposed =
        "cache-control, content-language, content-type, expires, last-modified, pragma, etag, "
        "x-timestamp, x-trans-id, x-openstack-request-id";
    for (const std::string_view name : split(bucket_->headers.get(prefix + "expose-headers"), ' '))
      if (!name.empty()) exposed += ", " + std::string(name);
    for (const auto& [name, value] : headers)
      if (name.starts_with("x-object-meta-") || name.starts_with("x-container-meta-")) exposed += ", " + name;
    headers.set("access-control-expose-headers", exposed);
    return;
  }
}

void Swift::preflight() {
  constexpr std::string_view methods = "HEAD, GET, PUT, POST, COPY, OPTIONS, DELETE";
  Headers headers{{"allow", std::string(methods)}};
  if (!request_.headers.has("origin")) return answer(200, std::move(headers));
  add_cors(headers);
  if (!headers.has("access-control-allow-origin") || !request_.headers.has("access-control-request-method"))
    throw Refusal{401, "Unauthorized"};
  headers.set("access-control-allow-methods", methods);
  if (const auto wanted = request_.headers.find("access-control-request-headers"))
    headers.set("access-control-allow-headers", *wanted);
  if (const auto age = bucket_->headers.find("x-container-meta-access-control-max-age"))
    headers.set("access-control-max-age", *age);
  answer(200, std::move(headers));
}

void Swift::dispatch() {
  if (request_.path == "/info") return info();
  if (request_.path == "/healthcheck") return answer(200, {{"content-type", "text/plain"}}, "OK");
  if (request_.path.starts_with("/auth")) return log_in();
  const PathNames names = names_of(request_);
  std::tie(account_, container_, object_) = std::tie(names.account, names.container, names.object);
  bucket_ =
      request_.method == "COPY" && !object_.empty() ? store_->container(exchange_, account_, container_) : target_;
  signed_by_ = signer_of_url();
  if (signed_by_ == SignedBy::nobody) authenticate();
  static constexpr std::string_view methods[] = {"GET", "HEAD", "PUT", "POST", "DELETE", "COPY", "OPTIONS"};
  if (std::ranges::find(methods, request_.method) == std::end(methods)) throw Refusal{405, "Method Not Allowed"};
  if (request_.method == "OPTIONS") return preflight();
  refuse_unsupported();
  if (container_.empty()) return serve_account();
  object_.empty() ? serve_container() : serve_object();
}

}  // namespace sd::http
