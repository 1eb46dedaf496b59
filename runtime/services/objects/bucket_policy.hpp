// What a bucket's policy and public access block say about a request. S3 and Swift both ask here.
#pragma once
#include <string_view>

#include "core/services/http/text.hpp"
#include "core/services/s3/documents.hpp"
#include "core/services/s3/policy.hpp"
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

using PolicyEffect = s3::Policy::Effect;

// Conditions see only what the request will act on. A parameter that the operation ignores must not satisfy one.
struct PolicyQuestion {
  const User& user;                     // without an id: anonymous
  std::string_view action;              // "s3:GetObject"
  std::string_view key = {};            // empty: the bucket itself
  std::string_view version = {};        // empty: the latest
  const Object* object = nullptr;       // if it was looked up already
  std::string_view request_tags = {};   // of what is being stored
  const Query* listing = nullptr;       // prefix, delimiter and max-keys
  const Headers* s3_headers = nullptr;  // null for Swift, which obeys none of them
  s3::ObjectLock lock = {};             // that the request sets
};

// `bucket` comes from ObjectStore::bucket. With RestrictPublicBuckets, a public policy allows others nothing.
PolicyEffect ask_policy(Exchange& exchange, ObjectStore& store, const Bucket& bucket, const PolicyQuestion& question);

s3::PublicAccessBlock access_block(const Bucket& bucket);
bool owns(const User& user, const Bucket& bucket);

}  // namespace sd::http
