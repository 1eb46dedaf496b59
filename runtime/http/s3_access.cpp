#include "core/s3/checksum.hpp"

#include <algorithm>
#include "runtime/http/s3.hpp"

namespace sd::http {

using s3::Error;
using s3::Permission;

const Bucket& S3::need_bucket() {
  if (!bucket_) throw Error{"NoSuchBucket", {}};
  return *bucket_;
}

s3::Directory S3::users() {
  return {[this](std::string_view email) {
            const auto user =
                store_->run(exchange_, [&](catalog::Database& db) { return store::find_user_by_email(db, email); });
            return user ? user->id : std::string();
          },
          [this](std::string_view id) {
            const auto user = store_->run(exchange_, [&](catalog::Database& db) { return store::find_user(db, id); });
            return user ? user->id : std::string();
          },
          [this](std::string_view id) { return store_->display_name(exchange_, std::string(id)); }};
}

s3::PublicAccessBlock S3::access_block(const Bucket& bucket) const {
  const std::string* text = bucket.setting("publicAccessBlock");
  return text ? s3::parse_public_access_block(*text).value_or(s3::PublicAccessBlock{}) : s3::PublicAccessBlock{};
}

std::string S3::ownership(const Bucket& bucket) const {
  const std::string* text = bucket.setting("ownershipControls");
  return text ? s3::parse_ownership(*text).value_or("ObjectWriter") : "ObjectWriter";
}

std::string S3::owner_of_new(const Bucket& bucket) const {
  const std::string rule = ownership(bucket);
  const bool given = request_.headers.get("x-amz-acl") == "bucket-owner-full-control";
  if (user_.id.empty() || rule == "BucketOwnerEnforced" || (rule == "BucketOwnerPreferred" && given))
    return bucket.owner;
  return user_.account;
}

bool S3::is_private(const Bucket& bucket) {
  return std::ranges::all_of(bucket.acl.grants, [&](const s3::Grant& grant) {
    return grant.to == s3::Grant::To::user && grant.user == bucket.owner;
  });
}

std::optional<std::string> S3::condition_value(std::string_view name, const Wish& wish) {
  const std::string lower = to_lower(name);
  const auto tag = [](std::string_view tags, std::string_view key) -> std::optional<std::string> {
    for (const auto& [own, value] : s3::tags_of_text(tags))
      if (own == key) return value;
    return std::nullopt;
  };
  const auto text = [](std::optional<std::string_view> view) {
    return view ? std::optional(std::string(*view)) : std::nullopt;
  };
  if (lower == "aws:sourceip") return request_.peer;
  if (lower == "aws:securetransport") return request_.via == Via::http ? "false" : "true";
  if (lower == "aws:useragent") return text(request_.headers.find("user-agent"));
  if (lower == "aws:referer") return text(request_.headers.find("referer"));
  if (lower == "aws:currenttime") return iso_date(wall_clock());
  if (lower.starts_with("s3:existingobjecttag/"))
    return wish.object ? tag(wish.object->tags, name.substr(21)) : std::nullopt;
  if (lower.starts_with("s3:requestobjecttag/")) return tag(wish.request_tags, name.substr(20));
  if (!lower.starts_with("s3:")) return std::nullopt;
  const std::string own = lower.substr(3);
  if (const auto header = request_.headers.find(own)) {
    // A source is named without its leading slash and its version.
    if (own != "x-amz-copy-source") return std::string(*header);
    std::string_view source = header->substr(0, header->find('?'));
    if (source.starts_with('/')) source.remove_prefix(1);
    return percent_decode(source);
  }
  return text(query_.find(own));
}

// The policy says yes or no, or leaves it to the lists. Owners may do everything that no policy denies.
bool S3::may(const Bucket& bucket, std::string_view key, const Wish& wish) {
  const s3::PublicAccessBlock block = access_block(bucket);
  const bool is_owner = user_.owner && !user_.id.empty() && user_.account == bucket.owner;
  if (const std::string* text = bucket.setting("policy")) {
    if (const auto policy = s3::Policy::parse(*text, bucket.name)) {
      const std::string resource = key.empty() ? bucket.name : bucket.name + "/" + std::string(key);
      const auto effect = policy->evaluate(
          {user_.id, wish.action, resource, [&](std::string_view name) { return condition_value(name, wish); }});
      if (effect == s3::Policy::Effect::deny) return false;
      if (effect == s3::Policy::Effect::allow && (is_owner || !block.restrict_buckets || !policy->is_public()))
        return true;
    }
  }
  const bool ignores = block.ignore_acls || ownership(bucket) == "BucketOwnerEnforced";
  if (wish.object_list) {
    // Whether there is none is for those to know who may list it.
    if (!wish.object && !key.empty() && may_list(bucket, key)) return true;
    // An object belongs to whoever stored it, which may be somebody else than the bucket's owner.
    if (!wish.object) return is_owner || bucket.acl.allows(user_.id, Permission::read, ignores);
    if (user_.owner && !user_.id.empty() && wish.object->owner == user_.account) return true;
    if (is_owner && ownership(bucket) == "BucketOwnerEnforced") return true;
    return wish.object->acl.allows(user_.id, wish.permission, ignores);
  }
  return is_owner || bucket.acl.allows(user_.id, wish.permission, ignores);
}

// By a policy that speaks of the prefix, which is the key here.
bool S3::may_list(const Bucket& bucket, std::string_view key) const {
  const std::string* text = bucket.setting("policy");
  const auto policy = text ? s3::Policy::parse(*text, bucket.name) : std::unexpected(Error{});
  return policy && policy->evaluate({user_.id, "s3:ListBucket", bucket.name, [&](std::string_view name) {
                                       return name == "s3:prefix" ? std::optional(std::string(key)) : std::nullopt;
                                     }}) == s3::Policy::Effect::allow;
}

void S3::need(const Bucket& bucket, std::string_view key, const Wish& wish) {
  if (!may(bucket, key, wish)) throw Error{"AccessDenied", {}};
}

void S3::need_bucket_owner(const Bucket& bucket, std::string_view action) {
  Wish wish{.action = action};
  const bool is_owner = user_.owner && !user_.id.empty() && user_.account == bucket.owner;
  // Nobody's list grants this; a policy may.
  Bucket without_list = bucket;
  without_list.acl = {};
  if (is_owner && action == "s3:PutBucketPolicy") return;  // so that nobody locks himself out
  need(without_list, {}, wish);
}

s3::Acl S3::acl_of_request(const Bucket& bucket, const std::string& owner, bool of_object) {
  const bool enforced = of_object && ownership(bucket) == "BucketOwnerEnforced";
  auto acl = s3::acl_of_headers(request_.headers, owner, bucket.owner, users());
  if (!acl) throw acl.error();
  if (enforced && *acl && request_.headers.get("x-amz-acl") != "bucket-owner-full-control")
    throw Error{"AccessControlListNotSupported", {}};
  if (*acl && (*acl)->is_public() && access_block(bucket).block_acls) throw Error{"AccessDenied", {}};
  return *acl ? std::move(**acl) : *s3::canned_acl("private", owner, bucket.owner);
}

}  // namespace sd::http
