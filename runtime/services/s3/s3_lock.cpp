// Requests about object lock. The transactions in store_objects.cpp enforce it.
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;

namespace {

void need_lock_enabled(const Bucket& bucket) {
  if (!bucket.lock) throw Error{"InvalidRequest", "Object lock is not enabled for the bucket"};
}

}  // namespace

s3::ObjectLock S3::lock_of_request(const Bucket& bucket) {
  const auto lock = s3::lock_of_headers(request_.headers, store_->now());
  if (!lock) throw Error(lock.error());
  const auto need_right = [&](std::string_view action) {
    need_services_level("Object lock");
    need_lock_enabled(bucket);
    need(bucket, key_, {.action = action, .lock = *lock, .by_acl = false});
  };
  if (lock->retention) need_right("s3:PutObjectRetention");
  if (lock->hold == s3::LegalHold::on) need_right("s3:PutObjectLegalHold");
  return bucket.lock ? *lock : s3::ObjectLock();
}

s3::Bypass S3::bypass_for(std::string_view key, std::string_view version) {
  const bool allowed =
      equal_ignoring_case(request_.headers.get("x-amz-bypass-governance-retention"), "true") &&
      may(*bucket_, key, {.action = "s3:BypassGovernanceRetention", .version = version, .by_acl = false});
  return allowed ? s3::Bypass::governance : s3::Bypass::no;
}

void S3::add_lock_headers(Headers& headers, const Object& object) {
  s3::ObjectLock shown = object.lock;
  if (shown == s3::ObjectLock()) return;
  const auto may_see = [&](std::string_view action) {
    return may(*bucket_, key_,
               {.action = action, .object = &object, .version = query_.get("versionId"), .by_acl = false});
  };
  if (!may_see("s3:GetObjectRetention")) shown.retention = {};
  if (!may_see("s3:GetObjectLegalHold")) shown.hold = s3::LegalHold::unset;
  s3::set_lock_headers(headers, shown);
}

void S3::get_lock(const s3::Route& route) {
  const s3::ObjectLock lock = need_object({.action = route.action, .by_acl = false}).object->lock;
  need_lock_enabled(*bucket_);
  const bool retention = route.subresource == "retention";
  if (retention ? !lock.retention : lock.hold == s3::LegalHold::unset) throw Error{"NoSuchObjectLockConfiguration", {}};
  answer_xml(retention ? s3::render(lock.retention) : s3::render(lock.hold));
}

void S3::put_lock(const s3::Route& route) {
  need_services_level("Object lock");
  s3::ObjectLock wanted;
  if (route.subresource == "retention")
    wanted.retention = value_or_throw(s3::parse_retention(document_, store_->now()));
  else
    wanted.hold = value_or_throw(s3::parse_legal_hold(document_));
  const Found found = need_object({.action = route.action, .lock = wanted, .by_acl = false});
  need_lock_enabled(*bucket_);
  const s3::Bypass bypass = bypass_for(key_, query_.get("versionId"));
  const auto error = store_->run(exchange_, [&](catalog::Database& db) -> std::optional<Error> {
    const auto object = store::find_object(db, bucket_->id, key_, found.object->version);
    if (!object) return Error{"NoSuchVersion", {}};
    const auto lock = route.subresource == "retention" ? s3::ObjectLock{wanted.retention, object->lock.hold}
                                                       : s3::ObjectLock{object->lock.retention, wanted.hold};
    return store::set_lock(db, bucket_->id, *object, lock, bypass, store_->now());
  });
  if (error) throw Error(*error);
  answer(200, {{"x-amz-version-id", found.object->version_text()}});
}

}  // namespace sd::http
