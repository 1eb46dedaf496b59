#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "core/services/s3/cors.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/procedures.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;
using s3::Permission;

namespace {

// It concerns only transitions, which are refused. But Terraform waits until it is returned.
constexpr const char* transition_size_header = "x-amz-transition-default-minimum-object-size";
constexpr std::string_view usual_transition_size = "all_storage_classes_128K";

// Removes the pool from a constraint REGION:POOL, and returns it. A cluster with only one pool accepts any constraint.
std::string take_pool(Fiber& fiber, services::Host& host, std::string& location) {
  const std::size_t colon = location.find(':');
  std::string pool = colon == location.npos ? "" : location.substr(colon + 1);
  if (pool.empty()) return {};
  const std::vector<std::string> pools = pool_names(fiber, host);
  if (pools.size() == 1) return {};
  if (std::ranges::count(pools, pool) > 0) {
    location.resize(colon);
    return pool;
  }
  if (pool == "default-placement") return {};  // Ceph's name for the default
  throw Error{"InvalidLocationConstraint",
              fmt::format("There is no such pool; the pools are {}", fmt::join(pools, ", "))};
}

}  // namespace

void S3::list_buckets() {
  const std::string after(query_.get("continuation-token"));
  const std::uint64_t most = std::min<std::uint64_t>(parse_number(query_.get("max-buckets")).value_or(10000), 10000);
  const std::string prefix(query_.get("prefix"));
  std::vector<Bucket> buckets;
  if (!user_.account.empty()) buckets = list_all_buckets(*store_, exchange_, user_.account, prefix, after, most + 1);
  // Containers of Swift whose names are taken.
  std::erase_if(buckets, [](const Bucket& bucket) { return bucket.name.find('/') != std::string::npos; });
  const bool truncated = buckets.size() > most;
  if (truncated) buckets.pop_back();
  s3::XmlWriter out("ListAllMyBucketsResult");
  out.open("Owner").text("ID", user_.account).text("DisplayName", user_.name).close().open("Buckets");
  for (const Bucket& bucket : buckets)
    out.open("Bucket").text("Name", bucket.name).text("CreationDate", iso_date(bucket.created)).close();
  out.close();
  if (truncated && !buckets.empty()) out.text("ContinuationToken", buckets.back().name);
  answer_xml(out.finish());
}

void S3::create_bucket() {
  if (user_.account.empty() || !user_.owner) throw Error{"AccessDenied", {}};
  if (!s3::is_bucket_name(bucket_name_)) throw Error{"InvalidBucketName", {}};
  auto [location, tags] = value_or_throw(s3::parse_create_bucket(document_));
  Bucket bucket;
  bucket.name = bucket_name_;
  bucket.owner = user_.account;
  bucket.created = store_->now();
  bucket.acl = acl_of_request(bucket, user_.account, false);
  const std::string pool = take_pool(exchange_, store_->host(), location);
  choose_pool(bucket, {pool});
  if (!location.empty()) bucket.settings["location"] = location;
  if (!tags.empty()) bucket.settings["tagging"] = s3::render_tagging(tags);
  if (const auto rule = request_.headers.find("x-amz-object-ownership")) {
    if (!s3::is_ownership(*rule)) throw Error{"InvalidArgument", "The object ownership setting is not valid"};
    bucket.settings["ownershipControls"] =
        s3::XmlWriter("OwnershipControls").open("Rule").text("ObjectOwnership", *rule).finish();
    if (*rule == "BucketOwnerEnforced" && !is_private(bucket)) throw Error{"InvalidBucketAclWithObjectOwnership", {}};
  }
  const std::string locked = to_lower(request_.headers.find("x-amz-bucket-object-lock-enabled").value_or("false"));
  if (locked == "true") {
    need_services_level("Object lock");
    bucket.versioning = Versioning::on;
    bucket.settings["object-lock"] = s3::render(s3::LockConfiguration());
  } else if (locked != "false") {
    throw Error{"InvalidArgument", "x-amz-bucket-object-lock-enabled must be true or false"};
  }
  const auto [outcome, made] = bucket_ ? Created(Creation::exists, *bucket_)
                                       : call::create(*store_, exchange_, first_catalog, bucket, user_.max_buckets);
  if (outcome == Creation::too_many) throw Error{"TooManyBuckets", {}};
  // Whoever makes a bucket of his own again, as it is, gets it.
  if (outcome == Creation::exists && (made.owner != bucket.owner || made.acl != bucket.acl))
    throw Error{"BucketAlreadyExists", {}};
  if (outcome == Creation::exists && locked == "true" && !made.setting("object-lock"))
    throw Error{"BucketAlreadyOwnedByYou", "You already own a bucket with this name, and it has no object lock"};
  if (!tags.empty() && (!made.setting("tagging") || *made.setting("tagging") != bucket.settings["tagging"]))
    throw Error{"BucketAlreadyOwnedByYou", "You already own a bucket with this name, and it has other tags"};
  if (!pool.empty() && pool != pool_of(made))
    throw Error{"BucketAlreadyOwnedByYou", "You already own a bucket with this name, in the pool " + pool_of(made)};
  answer(200, {{"location", "/" + bucket_name_}});
}

void S3::delete_bucket() {
  need_bucket_owner(need_bucket(), "s3:DeleteBucket");
  if (const auto error = remove_bucket(*store_, exchange_, *bucket_)) throw *error;
  answer(204);
}

void S3::head_bucket() {
  need(need_bucket(), {}, {.action = "s3:ListBucket"});
  Headers headers{{"x-amz-bucket-region", options_.region}};
  if (query_.has("read-stats")) {
    const auto fresh =
        store_->run(exchange_, [&](catalog::Database& db) { return store::find_bucket(db, bucket_name_); });
    if (fresh) {
      headers.set("x-rgw-object-count", std::to_string(fresh->objects));
      headers.set("x-rgw-bytes-used", std::to_string(fresh->bytes));
      headers.set("x-rgw-quota-max-buckets", std::to_string(user_.max_buckets));
    }
  }
  answer(200, std::move(headers));
}

// Reads the bucket anew, so that two changes at the same time both count.
void S3::change_bucket(const BucketChange& change) {
  const auto error = store_->run(exchange_, [&](catalog::Database& db) -> std::optional<Error> {
    auto bucket = store::find_bucket(db, bucket_name_);
    if (!bucket || bucket->id != bucket_->id) return Error{"NoSuchBucket", {}};
    if (auto refusal = change(db, *bucket)) return refusal;
    store::update_bucket(db, *bucket);
    return std::nullopt;
  });
  if (error) throw *error;
  store_->forget();
}

void S3::get_setting(const s3::Route& route) {
  need_bucket_owner(need_bucket(), route.action);
  const std::string* value = bucket_->setting(std::string(route.subresource));
  if (!value) throw Error{route.if_unset, {}};
  if (route.subresource == "policy") return answer(200, {{"content-type", "application/json"}}, *value);
  Headers headers;
  if (const std::string* size = bucket_->setting(transition_size_header); route.subresource == "lifecycle")
    headers.set(transition_size_header, size ? std::string_view(*size) : usual_transition_size);
  answer_xml(*value, 200, std::move(headers));
}

void S3::change_setting(const s3::Route& route) {
  need_bucket_owner(need_bucket(), route.action);
  const std::string name(route.subresource);
  const auto value = route.method == "PUT" ? std::optional(checked_setting(name)) : std::nullopt;
  Headers headers;
  std::optional<std::string> transition_size;
  if (name == "lifecycle" && value) {
    transition_size = request_.headers.find(transition_size_header).value_or(usual_transition_size);
    if (transition_size != usual_transition_size && transition_size != "varies_by_storage_class")
      throw Error{"InvalidArgument", "x-amz-transition-default-minimum-object-size is not valid"};
    headers.set(transition_size_header, *transition_size);
  }
  change_bucket([&](catalog::Database& db, const Bucket& bucket) -> std::optional<Error> {
    if (name == "lifecycle") store::set_setting(db, bucket.id, transition_size_header, transition_size);
    if (name == "object-lock" && bucket.versioning != Versioning::on)
      return Error{"InvalidBucketState", "Enable versioning before object lock"};
    store::set_setting(db, bucket.id, name, value);
    if (name == "lifecycle" && value) store::count_lifecycle_change(db);
    return std::nullopt;
  });
  answer(!value || name == "policy" || name == "tagging" ? 204 : 200, std::move(headers));
}

std::string S3::checked_setting(std::string_view name) {
  if (name == "lifecycle") {
    need_services_level("A lifecycle configuration");
    return s3::render(value_or_throw(s3::parse_lifecycle(document_)));
  }
  if (name == "object-lock") {
    need_services_level("Object lock");
    return s3::render(value_or_throw(s3::parse_lock_configuration(document_)));
  }
  if (name == "cors") return s3::render_cors(value_or_throw(s3::parse_cors(document_)));
  if (name == "tagging") return s3::render_tagging(value_or_throw(s3::parse_tagging(document_, s3::max_bucket_tags)));
  if (name == "publicAccessBlock") return s3::render(value_or_throw(s3::parse_public_access_block(document_)));
  if (name == "policy") {
    const s3::Policy policy = value_or_throw(s3::Policy::parse(document_, bucket_name_));
    if (policy.variables() > 0) need_services_level("A policy with variables");
    if (policy.is_public() && access_block(*bucket_).block_policy) throw Error{"AccessDenied", {}};
  } else if (value_or_throw(s3::parse_ownership(document_)) == "BucketOwnerEnforced" && !is_private(*bucket_)) {
    throw Error{"InvalidBucketAclWithObjectOwnership", {}};
  }
  return document_;
}

void S3::get_location() {
  need_bucket_owner(need_bucket(), "s3:GetBucketLocation");
  const std::string* location = bucket_->setting("location");
  answer_xml(s3::XmlWriter("LocationConstraint").raw(xml_escape(location ? *location : "")).finish());
}

void S3::get_bucket_acl() {
  const Bucket& bucket = need_bucket();
  need(bucket, {}, {.action = "s3:GetBucketAcl", .permission = Permission::read_acp});
  answer_xml(s3::render_acl(bucket.acl, bucket.owner, users()));
}

void S3::put_bucket_acl() {
  const Bucket& bucket = need_bucket();
  need(bucket, {}, {.action = "s3:PutBucketAcl", .permission = Permission::write_acp});
  if (ownership(bucket) == "BucketOwnerEnforced") throw Error{"AccessControlListNotSupported", {}};
  s3::Acl acl;
  if (trim(document_).empty()) {
    acl = acl_of_request(bucket, bucket.owner, false);
  } else {
    const auto parsed = s3::parse_acl(document_, bucket.owner, users());
    if (!parsed) throw parsed.error();
    acl = *parsed;
    if (acl.is_public() && access_block(bucket).block_acls) throw Error{"AccessDenied", {}};
  }
  change_bucket([&](catalog::Database&, Bucket& b) {
    b.acl = acl;
    return std::nullopt;
  });
  answer(200);
}

void S3::get_versioning() {
  need_bucket_owner(need_bucket(), "s3:GetBucketVersioning");
  s3::XmlWriter out("VersioningConfiguration");
  if (bucket_->versioning != Versioning::off)
    out.text("Status", bucket_->versioning == Versioning::on ? "Enabled" : "Suspended");
  answer_xml(out.finish());
}

void S3::put_versioning() {
  need_bucket_owner(need_bucket(), "s3:PutBucketVersioning");
  const auto on = s3::parse_versioning(document_);
  if (!on) throw on.error();
  change_bucket([&](catalog::Database&, Bucket& b) -> std::optional<Error> {
    if (!*on && b.setting("object-lock"))
      return Error{"InvalidBucketState", "Versioning cannot be suspended in a bucket with object lock"};
    b.versioning = *on ? Versioning::on : Versioning::suspended;
    return std::nullopt;
  });
  answer(200);
}

void S3::get_policy_status() {
  need_bucket_owner(need_bucket(), "s3:GetBucketPolicyStatus");
  const bool is_public = bucket_->acl.is_public() || (bucket_->policy && bucket_->policy->is_public());
  answer_xml(s3::XmlWriter("PolicyStatus").boolean("IsPublic", is_public).finish());
}

void S3::preflight() {
  const std::string_view origin = request_.headers.get("origin");
  const std::string_view method = request_.headers.get("access-control-request-method");
  if (origin.empty() || method.empty())
    throw Error{"InvalidRequest", "A preflight request needs Origin and Access-Control-Request-Method"};
  const std::string* text = need_bucket().setting("cors");
  const auto rules = text ? s3::parse_cors(*text) : std::vector<s3::CorsRule>{};
  const auto headers =
      rules ? s3::allow_origin(*rules, origin, method, request_.headers.get("access-control-request-headers"))
            : std::nullopt;
  if (!headers) throw Error{"AccessDenied", "No CORS rule of the bucket allows this request"};
  answer(200, *headers);
}

}  // namespace sd::http
