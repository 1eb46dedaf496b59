#include "core/services/s3/checksum.hpp"

#include <algorithm>
#include "runtime/services/objects/procedures.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;
using s3::Permission;

const Bucket& S3::need_bucket() {
  if (!bucket_) throw Error{"NoSuchBucket", {}};
  return *bucket_;
}

s3::Directory S3::users() {
  return {[this](std::string_view email) {
            const auto user = call::find_user_by_email(*store_, exchange_, first_catalog, email);
            return user ? user->id : std::string();
          },
          [this](std::string_view id) {
            const auto user = call::find_user(*store_, exchange_, first_catalog, id);
            return user ? user->id : std::string();
          },
          [this](std::string_view id) { return store_->users().display_name(exchange_, std::string(id)); }};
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

PolicyEffect S3::policy_effect(const Bucket& bucket, std::string_view key, const Wish& wish) {
  return ask_policy(exchange_, *store_, bucket,
                    {user_, wish.action, key, wish.version, wish.object, wish.request_tags, wish.listing,
                     &request_.headers, wish.lock});
}

// The policy says yes or no, or leaves it to the lists. Owners may do everything that no policy denies.
bool S3::may(const Bucket& bucket, std::string_view key, const Wish& wish) {
  if (const PolicyEffect effect = policy_effect(bucket, key, wish); effect != PolicyEffect::none)
    return effect == PolicyEffect::allow;
  const bool is_owner = owns(user_, bucket);
  if (!wish.by_acl) return is_owner;
  const bool ignores = access_block(bucket).ignore_acls || ownership(bucket) == "BucketOwnerEnforced";
  if (wish.object_list) {
    // Whether there is none is for those to know who may list it.
    if (!wish.object) {
      const Query listing{{{"prefix", std::string(key)}}};
      if (policy_effect(bucket, {}, {.action = "s3:ListBucket", .listing = &listing}) == PolicyEffect::allow)
        return true;
    }
    // An object belongs to whoever stored it, which may be somebody else than the bucket's owner.
    if (!wish.object) return is_owner || bucket.acl.allows(user_.id, Permission::read, ignores);
    if (user_.owner && !user_.account.empty() && wish.object->owner == user_.account) return true;
    if (is_owner && ownership(bucket) == "BucketOwnerEnforced") return true;
    return wish.object->acl.allows(user_.id, wish.permission, ignores);
  }
  return is_owner || bucket.acl.allows(user_.id, wish.permission, ignores);
}

void S3::need(const Bucket& bucket, std::string_view key, const Wish& wish) {
  if (!may(bucket, key, wish)) throw Error{"AccessDenied", {}};
}

// No ACL grants these actions; a policy may.
void S3::need_bucket_owner(const Bucket& bucket, std::string_view action) {
  const bool is_owner = owns(user_, bucket);
  if (is_owner && (action == "s3:PutBucketPolicy" || action == "s3:DeleteBucketPolicy")) return;  // no lockout
  const PolicyEffect effect = policy_effect(bucket, {}, {.action = action});
  if (effect == PolicyEffect::deny || (effect == PolicyEffect::none && !is_owner)) throw Error{"AccessDenied", {}};
}

// A policy that denies setting ACLs or tags also denies setting them with the upload.
s3::ObjectLock S3::need_put(const Bucket& bucket, std::string_view tags) {
  const s3::ObjectLock lock = lock_of_request(bucket);
  need(bucket, key_, {.action = "s3:PutObject", .permission = Permission::write, .request_tags = tags, .lock = lock});
  const auto denies = [&](std::string_view action) {
    return policy_effect(bucket, key_, {.action = action, .request_tags = tags}) == PolicyEffect::deny;
  };
  const bool grants = std::ranges::any_of(request_.headers, [](const Headers::Header& header) {
    return header.first.starts_with("x-amz-grant-") || (header.first == "x-amz-acl" && header.second != "private");
  });
  if ((grants && denies("s3:PutObjectAcl")) || (!tags.empty() && denies("s3:PutObjectTagging")))
    throw Error{"AccessDenied", {}};
  return lock;
}

void S3::need_services_level(std::string_view feature) const {
  if (!store_->host().has_services_level(exchange_))
    throw Error{"NotImplemented",
                std::string(feature) + " needs format level 4; an administrator must finalize the cluster's upgrade"};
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
