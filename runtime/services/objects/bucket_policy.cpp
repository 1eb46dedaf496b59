#include "runtime/services/objects/bucket_policy.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

namespace {

using ConditionValue = std::optional<std::string>;

ConditionValue copy_of(std::optional<std::string_view> view) { return view ? ConditionValue(*view) : std::nullopt; }
ConditionValue unless_empty(std::string_view text) { return text.empty() ? std::nullopt : ConditionValue(text); }
ConditionValue tag_value(std::string_view tags, std::string_view key) { return copy_of(Query::parse(tags).find(key)); }

// Swift and the segments of large objects are authorized before the object is looked up.
std::string existing_tags(Exchange& exchange, ObjectStore& store, const Bucket& bucket, const PolicyQuestion& q) {
  if (q.object) return q.object->tags;
  if (q.action != "s3:GetObject") return {};
  const auto object = call::find_object(store, exchange, bucket.catalog, bucket.id, q.key, {});
  return object ? object->tags : std::string();
}

ConditionValue s3_header_value(const Headers& headers, std::string_view name) {
  const auto value = headers.find(name);
  if (!value || name != "x-amz-copy-source") return copy_of(value);
  const auto source = s3::parse_copy_source(*value);
  return source ? source->bucket + "/" + source->key : std::string(*value);
}

// The keys are those that core/services/s3/condition.cpp accepts.
ConditionValue condition_value(Exchange& exchange, ObjectStore& store, const Bucket& bucket, const PolicyQuestion& q,
                               std::string_view name) {
  const Request& request = exchange.request;
  const std::string key = to_lower(name);
  const std::string_view tag = name.substr(name.find('/') + 1);
  if (key == "aws:sourceip") return request.peer;
  if (key == "aws:securetransport") return request.via == Via::http ? "false" : "true";
  if (key == "aws:useragent") return copy_of(request.headers.find("user-agent"));
  if (key == "aws:referer") return copy_of(request.headers.find("referer"));
  if (key == "aws:currenttime") return iso_date(store.now());
  if (key == "aws:epochtime") return std::to_string(store.now() / 1000);
  if (key.starts_with("s3:object-lock-")) {
    const bool sets_lock = q.action == "s3:PutObjectRetention" || q.action == "s3:PutObjectLegalHold";
    return s3::lock_condition_value(q.object && !sets_lock ? q.object->lock : q.lock, key, store.now());
  }
  if (key == "s3:versionid") return unless_empty(q.version);
  if (key == "s3:if-none-match") return copy_of(request.headers.find("if-none-match"));
  if (key.starts_with("s3:existingobjecttag/")) return tag_value(existing_tags(exchange, store, bucket, q), tag);
  if (key.starts_with("s3:requestobjecttag/")) return tag_value(q.request_tags, tag);
  if (q.listing && (key == "s3:prefix" || key == "s3:delimiter" || key == "s3:max-keys"))
    return copy_of(q.listing->find(key.substr(3)));
  if (q.s3_headers && (key == "s3:if-match" || key.starts_with("s3:x-amz-")))
    return s3_header_value(*q.s3_headers, key.substr(3));
  return std::nullopt;
}

}  // namespace

PolicyEffect ask_policy(Exchange& exchange, ObjectStore& store, const Bucket& bucket, const PolicyQuestion& question) {
  if (!bucket.policy) return PolicyEffect::none;
  const std::string resource = question.key.empty() ? bucket.name : bucket.name + "/" + std::string(question.key);
  const auto value = [&](std::string_view name) { return condition_value(exchange, store, bucket, question, name); };
  const PolicyEffect effect = bucket.policy->evaluate({question.user.id, question.action, resource, value});
  const bool restricted = effect == PolicyEffect::allow && !owns(question.user, bucket) &&
                          access_block(bucket).restrict_buckets && bucket.policy->is_public();
  return restricted ? PolicyEffect::none : effect;
}

s3::PublicAccessBlock access_block(const Bucket& bucket) {
  const std::string* text = bucket.setting("publicAccessBlock");
  return text ? s3::parse_public_access_block(*text).value_or(s3::PublicAccessBlock{}) : s3::PublicAccessBlock{};
}

bool owns(const User& user, const Bucket& bucket) {
  return user.owner && !user.account.empty() && user.account == bucket.owner;
}

}  // namespace sd::http
