#include <algorithm>
#include <array>

#include "core/services/s3/checksum.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/services/objects/body_reader.hpp"
#include "runtime/services/objects/large_object.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;
using s3::Permission;

namespace {

constexpr std::size_t max_metadata = 8u << 10;
// Headers of an upload that come back with the object.
constexpr std::array<std::string_view, 8> kept_headers = {"content-type",
                                                          "cache-control",
                                                          "content-disposition",
                                                          "content-encoding",
                                                          "content-language",
                                                          "expires",
                                                          "x-amz-website-redirect-location",
                                                          "x-amz-storage-class"};

// Headers of a GET's reply that the query parameter "response-NAME" replaces.
constexpr std::array<std::string_view, 6> replaceable_headers = {
    "content-type", "cache-control", "content-disposition", "content-encoding", "content-language", "expires"};

bool is_checksum(std::string_view header) { return header.starts_with("x-amz-checksum-"); }

}  // namespace

// --- What is stored with an object

Headers S3::headers_to_store(const Headers& from) {
  Headers kept;
  std::size_t size = 0;
  for (const auto& [name, value] : from) {
    const bool own = name.starts_with("x-amz-meta-");
    if (!own && std::ranges::find(kept_headers, name) == kept_headers.end()) continue;
    if (!is_header_name(name) || !is_header_value(value))
      throw Error{"InvalidArgument", "The metadata contains characters that are not allowed in a header"};
    std::string text = value;
    if (name == "content-encoding" && value.find("aws-chunked") != std::string::npos) {
      // The coding of the transfer is none of the object's.
      std::string rest;
      for (const std::string_view coding : split(value, ','))
        if (trim(coding) != "aws-chunked" && !trim(coding).empty())
          rest += (rest.empty() ? "" : ",") + std::string(trim(coding));
      text = rest;
      if (text.empty()) continue;
    }
    if (name == "x-amz-storage-class" && text != "STANDARD" && text != "REDUCED_REDUNDANCY")
      throw Error{"InvalidStorageClass", "Only the storage class STANDARD is supported"};
    if (own) size += name.size() + value.size();
    // A header that came several times is one with several values.
    if (const auto former = kept.find(name); former && own) text = std::string(*former) + "," + text;
    kept.set(name, text);
  }
  if (size > max_metadata) throw Error{"MetadataTooLarge", {}};
  if (kept.get("content-type").empty()) kept.set("content-type", "binary/octet-stream");
  return kept;
}

std::string S3::tags_of_request() const {
  s3::Tags tags = s3::tags_of_text(request_.headers.get("x-amz-tagging"));
  std::ranges::sort(tags);
  if (auto error = s3::check_tags(tags)) throw *error;
  return s3::to_text(tags);
}

store::WriteConditions S3::write_conditions() const {
  const auto text = [&](std::string_view name) {
    const auto value = request_.headers.find(name);
    return value ? std::optional(std::string(*value)) : std::nullopt;
  };
  return {text("if-match"), text("if-none-match")};
}

Headers S3::store_object(const Bucket& bucket, Object object, const ObjectStore::Incoming* incoming) {
  object.owner = owner_of_new(bucket);
  const Object stored = store_->put(exchange_, bucket, std::move(object), incoming, write_conditions());
  Headers headers{{"etag", "\"" + stored.etag + "\""}};
  for (const auto& [name, value] : stored.headers)
    if (is_checksum(name)) headers.set(name, value);
  if (bucket.versioning == Versioning::on) headers.set("x-amz-version-id", stored.version_text());
  add_expiration(headers, stored);
  return headers;
}

void S3::add_expiration(Headers& headers, const Object& object) const {
  if (!bucket_->lifecycle || !object.latest) return;
  if (const auto expiration = bucket_->lifecycle->of_version({object.key, object.tags, object.size, object.modified}))
    headers.set("x-amz-expiration", s3::expiration_header(*expiration));
}

// --- PUT

S3Body S3::open_upload(std::optional<s3::ChecksumWish> checksum) {
  S3Body body(exchange_, request_.headers, claim_, secret_, std::move(checksum));
  if (!body.is_framed()) throw Error{"MissingContentLength", {}};
  if (body.length().value_or(0) > s3::max_part) throw Error{"EntityTooLarge", {}};
  return body;
}

void S3::put_object() {
  const Bucket& bucket = need_bucket();
  const std::string tags = tags_of_request();
  const s3::ObjectLock lock = need_put(bucket, tags);
  Object object;
  object.key = key_;
  object.lock = lock;
  object.headers = headers_to_store(request_.headers);
  object.acl = acl_of_request(bucket, user_.id.empty() ? bucket.owner : user_.account, true);
  object.tags = tags;
  const auto checksum = s3::checksum_wish(request_.headers);
  S3Body body = open_upload(checksum);
  const auto incoming = store_->bodies().receive(
      exchange_, bucket, [&](std::span<std::byte> to) { return body.read(to); }, body.length());
  const S3Body::Summary summary = body.finish();
  object.size = incoming.body.size;
  object.etag = summary.md5;
  if (!summary.checksum.empty()) {
    object.headers.set(s3::header_of(checksum->algorithm), summary.checksum);
    object.headers.set("x-amz-checksum-type", "FULL_OBJECT");
  }
  answer(200, store_object(bucket, std::move(object), &incoming));
}

S3::Source S3::find_copy_source(std::string_view range) {
  const auto named = s3::parse_copy_source(request_.headers.get("x-amz-copy-source"));
  if (!named) throw Error{"InvalidArgument", "x-amz-copy-source must be BUCKET/KEY"};
  const std::string& key = named->key;
  const std::string version_name = named->version.value_or("");
  const auto version = parse_version(version_name);
  if (named->version && !version) throw Error{"NoSuchVersion", {}};
  Source source;
  source.bucket = store_->bucket(exchange_, named->bucket);
  if (!source.bucket) throw Error{"NoSuchBucket", {}};
  if (const auto owner = request_.headers.find("x-amz-source-expected-bucket-owner");
      owner && *owner != source.bucket->owner)
    throw Error{"AccessDenied", "The source bucket's owner does not match x-amz-source-expected-bucket-owner"};
  auto opened = store_->open(exchange_, *source.bucket, key, version);
  Found& found = source.found;
  found.object = std::move(opened.object);
  found.pin = std::move(opened.pin);
  if (found.object) found.ranges = parse_ranges(range, found.object->size);
  found.extents = found.ranges && found.ranges->size() == 1 ? cut_extents(opened.extents, found.ranges->front())
                                                            : std::move(opened.extents);
  const auto& object = source.found.object;
  const Wish wish{.action = version ? "s3:GetObjectVersion" : "s3:GetObject",
                  .object = object ? &*object : nullptr,
                  .object_list = true,
                  .version = version_name};
  need(*source.bucket, key, wish);
  if (!object || object->delete_marker) throw Error{version ? "NoSuchVersion" : "NoSuchKey", {}};
  const auto verdict = check_conditions(request_.headers, {object->etag, object->modified}, "x-amz-copy-source-");
  if (verdict != Verdict::go_on) throw Error{"PreconditionFailed", {}};
  return source;
}

// A copy shares the body of its source, unless its bucket keeps bodies elsewhere.
void S3::copy_object() {
  const Bucket& bucket = need_bucket();
  const bool new_tags = equal_ignoring_case(request_.headers.get("x-amz-tagging-directive"), "REPLACE");
  const std::string tags = new_tags ? tags_of_request() : std::string();
  const s3::ObjectLock lock = need_put(bucket, tags);
  const Source source = find_copy_source({});
  const Object& from = *source.found.object;
  const std::string directive(request_.headers.get("x-amz-metadata-directive"));
  const bool replaces = equal_ignoring_case(directive, "REPLACE");
  if (!directive.empty() && !replaces && !equal_ignoring_case(directive, "COPY"))
    throw Error{"InvalidArgument", "x-amz-metadata-directive must be COPY or REPLACE"};
  const auto named = request_.headers.find("x-amz-checksum-algorithm");
  const auto algorithm = s3::algorithm_of_name(named.value_or(""));
  if (named && !algorithm) throw Error{"InvalidArgument", "The checksum algorithm is not supported"};
  if (source.bucket->name == bucket.name && from.key == key_ && from.latest && !replaces && !algorithm &&
      !request_.headers.has("x-amz-storage-class") && !request_.headers.has("x-amz-website-redirect-location"))
    throw Error{"InvalidRequest", "An object can be copied to itself only to change its metadata"};
  // The stored body is the manifest, which means the same only with its headers, and in the same account.
  if (is_static_manifest(from) && (replaces || algorithm || source.bucket->owner != bucket.owner))
    throw Error{"NotImplemented", "The source is a Swift large object; copy it with Swift"};
  Object object;
  object.key = key_;
  object.lock = lock;
  object.headers = replaces ? headers_to_store(request_.headers) : from.headers;
  // These are no metadata, so the directive does not apply.
  for (const char* name : {"x-amz-storage-class", "x-amz-website-redirect-location"})
    if (const auto value = request_.headers.find(name))
      object.headers.set(name, headers_to_store({{name, std::string(*value)}}).get(name));
  for (const auto& [name, value] : from.headers) {
    if (!is_checksum(name) && name != s3::whole_checksum_header) continue;
    if (algorithm)
      object.headers.remove(name);
    else
      object.headers.set(name, value);
  }
  if (algorithm) {
    object.headers.set(s3::header_of(*algorithm), checksum_of(*algorithm, source.found.extents));
    object.headers.set("x-amz-checksum-type", "FULL_OBJECT");
    if (from.parts > 0) object.headers.set(s3::whole_checksum_header, "1");
  }
  object.acl = acl_of_request(bucket, user_.id.empty() ? bucket.owner : user_.account, true);
  object.tags = new_tags ? tags : from.tags;
  const Moment now = store_->now();
  const auto incoming = store_->copy_body(exchange_, *source.bucket, from, source.found.extents, bucket, object);
  Headers headers = store_object(bucket, std::move(object), incoming.get());
  if (source.bucket->versioning != Versioning::off) headers.set("x-amz-copy-source-version-id", from.version_text());
  s3::XmlWriter out("CopyObjectResult");
  out.text("ETag", "\"" + from.etag + "\"").text("LastModified", iso_date(now));
  for (const auto& [name, value] : headers)
    if (const auto one = s3::algorithm_of_header(name)) out.text("Checksum" + std::string(s3::name_of(*one)), value);
  if (const auto type = headers.find("x-amz-checksum-type")) out.text("ChecksumType", *type);
  answer_xml(out.finish(), 200, std::move(headers));
}

// --- GET and HEAD

std::optional<std::int64_t> S3::wanted_version() const {
  const auto text = query_.find("versionId");
  if (!text) return std::nullopt;
  const auto version = parse_version(*text);
  if (!version) throw Error{"InvalidArgument", "The version ID is not valid"};
  return version;
}

S3::Found S3::find(const Bucket& bucket, const std::string& key, std::optional<std::int64_t> version,
                   std::string_view range, std::optional<std::uint32_t> part) {
  const bool head = request_.method == "HEAD";
  Found found = store_->run(exchange_, [&](catalog::Database& db) {
    Found f;
    f.object = store::find_object(db, bucket.id, key, version);
    if (f.object && f.object->expires != 0 && f.object->expires <= store_->now()) f.object.reset();
    if (!f.object || f.object->delete_marker) return f;
    ByteRange wanted{0, f.object->size};
    if (part) {
      std::uint64_t at = 0;
      for (Part& one : store::parts_of(db, f.object->content)) {
        // Parts are counted from 1 in the object, whatever numbers they had.
        const std::uint32_t number = ++f.parts;
        if (number == *part) {
          wanted = {at, at + one.size};
          f.part = one;
        }
        at += one.size;
      }
      f.ranges = std::vector{wanted};
    } else {
      f.ranges = parse_ranges(range, f.object->size);
      if (f.ranges && f.ranges->size() == 1) wanted = f.ranges->front();
      if (f.ranges && f.ranges->size() > 1) f.ranges.reset();  // one at a time
    }
    if (!head) f.extents = store::extents_of(db, *f.object, wanted);
    return f;
  });
  if (std::ranges::any_of(found.extents, [](const Extent& extent) { return extent.stored != nullptr; }))
    found.pin = store_->bodies().pin(found.object->content);
  return found;
}

S3::Found S3::need_object(Wish wish, std::string_view range, std::optional<std::uint32_t> part) {
  const Bucket& bucket = need_bucket();
  Found found = find(bucket, key_, wanted_version(), range, part);
  const std::optional<Object>& object = found.object;
  const bool deleted = object && object->delete_marker, exists = object && !deleted;
  wish.object = exists ? &*object : nullptr;
  wish.object_list = true;
  wish.version = query_.get("versionId");
  need(bucket, key_, wish);
  if (exists) return found;
  extra_.set("x-amz-delete-marker", deleted ? "true" : "false");
  if (deleted) {
    extra_.set("x-amz-version-id", object->version_text());
    if (query_.has("versionId")) throw Error{"MethodNotAllowed", {}};
  }
  throw Error{query_.has("versionId") ? "NoSuchVersion" : "NoSuchKey", {}};
}

void S3::get_object() {
  std::optional<std::uint32_t> part;
  if (const auto text = query_.find("partNumber")) {
    const auto number = parse_number(*text);
    if (!number || *number == 0 || *number > s3::max_parts)
      throw Error{"InvalidArgument", "The part number is not valid"};
    part = static_cast<std::uint32_t>(*number);
  }
  Found found = need_object({.action = query_.has("versionId") ? "s3:GetObjectVersion" : "s3:GetObject"},
                            request_.headers.get("range"), part);
  const Bucket& bucket = need_bucket();
  const Object& object = *found.object;
  Headers headers{
      {"etag", "\"" + object.etag + "\""}, {"last-modified", http_date(object.modified)}, {"accept-ranges", "bytes"}};
  if (bucket.versioning != Versioning::off) headers.set("x-amz-version-id", object.version_text());
  const Verdict verdict = check_conditions(request_.headers, {object.etag, object.modified});
  if (verdict == Verdict::failed) throw Error{"PreconditionFailed", {}};
  if (verdict == Verdict::not_modified) return answer(304, std::move(headers));
  if (part) {
    if (object.parts == 0 ? *part != 1 : !found.part) throw Error{"InvalidPart", {}};
    if (object.parts == 0) found.ranges.reset();
    if (object.parts > 0) headers.set("x-amz-mp-parts-count", std::to_string(object.parts));
  }
  const bool with_checksums = equal_ignoring_case(request_.headers.get("x-amz-checksum-mode"), "ENABLED");
  for (const auto& [name, value] : object.headers)
    if (!name.starts_with("x-sheep-") && (!is_checksum(name) || (with_checksums && !found.ranges)))
      headers.set(name, value);
  if (with_checksums && found.part && !found.part->checksum.empty() && !object.headers.has(s3::whole_checksum_header))
    for (const auto& [name, value] : object.headers) {
      if (name == "x-amz-checksum-type") headers.set(name, value);
      if (s3::algorithm_of_header(name)) headers.set(name, found.part->checksum);
    }
  if (const auto tags = s3::tags_of_text(object.tags); !tags.empty())
    headers.set("x-amz-tagging-count", std::to_string(tags.size()));
  add_expiration(headers, object);
  add_lock_headers(headers, object);
  for (const auto& [name, value] : query_.parts) {
    if (!name.starts_with("response-")) continue;
    if (user_.id.empty()) throw Error{"InvalidRequest", "Only signed requests may override response headers"};
    if (std::ranges::find(replaceable_headers, name.substr(9)) == replaceable_headers.end() || !is_header_value(value))
      throw Error{"InvalidArgument", "The parameter " + name + " is unknown or contains a control character"};
    headers.set(name.substr(9), value);
  }
  ByteRange range{0, object.size};
  if (found.ranges) {
    if (found.ranges->empty()) {
      extra_.set("content-range", "bytes */" + std::to_string(object.size));
      throw Error{"InvalidRange", {}};
    }
    range = found.ranges->front();
    headers.set("content-range", "bytes " + std::to_string(range.begin) + "-" + std::to_string(range.end - 1) + "/" +
                                     std::to_string(object.size));
  }
  const int status = found.ranges ? 206 : 200;
  headers.set("x-amz-request-id", request_.id);
  for (const auto& [name, value] : extra_) headers.set(name, value);
  if (request_.method == "HEAD") return exchange_.begin(status, headers, range.size());
  // A small body leaves with the headers.
  if (!is_static_manifest(object) &&
      (found.extents.empty() || (found.extents.size() == 1 && !found.extents.front().text.empty())))
    return exchange_.begin(status, headers, range.size(),
                           found.extents.empty() ? std::string_view() : found.extents.front().text);
  if (is_static_manifest(object)) {
    const auto may_read = [&](const Bucket& other, std::string_view key) {
      return other.owner == bucket.owner && policy_effect(other, key, {.action = "s3:GetObject"}) != PolicyEffect::deny;
    };
    const auto leaves = leaves_of_static(exchange_, *store_, bucket, object, may_read);
    if (!leaves) throw Error{"AccessDenied", "A segment of this large object is missing or may not be read"};
    exchange_.begin(status, headers, range.size());
    if (!read_leaves(exchange_, store_, *leaves, range,
                     [&](std::span<const std::byte> bytes) { exchange_.send(bytes); }))
      throw Disconnected();
    return;
  }
  // The head leaves with the first bytes, so that damage in them gets an error reply.
  store_->read(exchange_, std::move(found.extents), [&](std::span<const std::byte> bytes) {
    if (exchange_.status() == 0) exchange_.begin(status, headers, range.size());
    exchange_.send(bytes);
  });
}

void S3::get_attributes() {
  const Found found = need_object({.action = query_.has("versionId") ? "s3:GetObjectVersion" : "s3:GetObject"});
  const Object& object = *found.object;
  std::vector<std::string> wanted;
  for (const auto& [name, value] : request_.headers)
    if (name == "x-amz-object-attributes")
      for (const std::string_view one : split(value, ',')) wanted.emplace_back(trim(one));
  const auto wants = [&](std::string_view name) { return std::ranges::find(wanted, name) != wanted.end(); };
  std::optional<Algorithm> algorithm;
  for (const auto& [name, value] : object.headers)
    if (const auto one = s3::algorithm_of_header(name)) algorithm = one;
  s3::XmlWriter out("GetObjectAttributesResponse");
  if (wants("ETag")) out.text("ETag", object.etag);
  if (wants("Checksum") && algorithm)
    out.open("Checksum")
        .text("Checksum" + std::string(s3::name_of(*algorithm)), object.headers.get(s3::header_of(*algorithm)))
        .text("ChecksumType", object.headers.get("x-amz-checksum-type"))
        .close();
  if (wants("ObjectParts") && object.parts > 0) {
    const auto after = parse_number(request_.headers.get("x-amz-part-number-marker")).value_or(0);
    const auto most =
        std::min<std::uint64_t>(parse_number(request_.headers.get("x-amz-max-parts")).value_or(1000), 1000);
    auto parts = store_->run(exchange_, [&](catalog::Database& db) {
      return store::parts_of(db, object.content, static_cast<std::uint32_t>(after), most + 1);
    });
    const bool truncated = parts.size() > most;
    if (truncated) parts.resize(most);
    out.open("ObjectParts").number("PartsCount", object.parts).number("TotalPartsCount", object.parts);
    out.number("PartNumberMarker", after).number("MaxParts", most).boolean("IsTruncated", truncated);
    if (!parts.empty()) out.number("NextPartNumberMarker", parts.back().number);
    for (const Part& part : parts) {
      out.open("Part").number("PartNumber", part.number).number("Size", part.size);
      if (algorithm && !part.checksum.empty() && !object.headers.has(s3::whole_checksum_header))
        out.text("Checksum" + std::string(s3::name_of(*algorithm)), part.checksum);
      out.close();
    }
    out.close();
  }
  if (wants("StorageClass")) out.text("StorageClass", object.headers.find("x-amz-storage-class").value_or("STANDARD"));
  if (wants("ObjectSize")) out.number("ObjectSize", object.size);
  Headers headers{{"last-modified", http_date(object.modified)}};
  if (need_bucket().versioning != Versioning::off) headers.set("x-amz-version-id", object.version_text());
  answer_xml(out.finish(), 200, std::move(headers));
}

// --- DELETE

void S3::delete_object() {
  const Bucket& bucket = need_bucket();
  const auto version = wanted_version();
  need(bucket, key_,
       {.action = version ? "s3:DeleteObjectVersion" : "s3:DeleteObject",
        .permission = Permission::write,
        .version = query_.get("versionId")});
  s3::DeleteConditions conditions;
  if (const auto etag = request_.headers.find("if-match")) conditions.etag = *etag;
  const auto date = request_.headers.find("x-amz-if-match-last-modified-time");
  const auto size = request_.headers.find("x-amz-if-match-size");
  if (date) conditions.modified = parse_http_date(*date);
  if (size) conditions.size = parse_number(*size);
  if ((date && !conditions.modified) || (size && !conditions.size))
    throw Error{"InvalidArgument", "An x-amz-if-match- header is malformed"};
  const s3::Bypass bypass = bypass_for(key_, query_.get("versionId"));
  store::FreedList freed;
  const auto deleted = store_->run(exchange_, [&](catalog::Database& db) {
    return store::delete_object(db, bucket, key_, version, conditions, user_.account, store_->now(), freed, bypass);
  });
  if (!deleted) throw deleted.error();
  store_->free(freed);
  Headers headers;
  if (deleted->delete_marker) headers.set("x-amz-delete-marker", "true");
  if (!deleted->version.empty()) headers.set("x-amz-version-id", deleted->version);
  answer(204, std::move(headers));
}

void S3::delete_objects() {
  const Bucket& bucket = need_bucket();
  const auto list = s3::parse_delete(document_);
  if (!list) throw list.error();
  std::vector<bool> allowed;
  std::vector<s3::Bypass> bypass;
  for (const auto& entry : list->entries) {
    allowed.push_back(may(bucket, entry.key,
                          {.action = entry.version.empty() ? "s3:DeleteObject" : "s3:DeleteObjectVersion",
                           .permission = Permission::write,
                           .version = entry.version}));
    bypass.push_back(bypass_for(entry.key, entry.version));
  }
  store::FreedList freed;
  const auto results = store_->run(exchange_, [&](catalog::Database& db) {
    std::vector<store::Result<store::Deleted>> all;
    for (std::size_t i = 0; i < list->entries.size(); ++i) {
      const auto& entry = list->entries[i];
      const auto version = entry.version.empty() ? std::nullopt : parse_version(entry.version);
      if (!allowed[i])
        all.push_back(std::unexpected(Error{"AccessDenied", {}}));
      else if (!entry.version.empty() && !version)
        all.push_back(std::unexpected(Error{"NoSuchVersion", {}}));
      else
        all.push_back(store::delete_object(db, bucket, entry.key, version, entry.conditions, user_.account,
                                           store_->now(), freed, bypass[i]));
    }
    return all;
  });
  store_->free(freed);
  s3::XmlWriter out("DeleteResult");
  for (std::size_t i = 0; i < results.size(); ++i) {
    const auto& entry = list->entries[i];
    if (!results[i]) {
      const Error& error = results[i].error();
      out.open("Error").text("Key", entry.key);
      if (!entry.version.empty()) out.text("VersionId", entry.version);
      out.text("Code", error.code)
          .text("Message", error.message.empty() ? s3::message_of(error.code) : std::string_view(error.message))
          .close();
      continue;
    }
    if (list->quiet) continue;
    out.open("Deleted").text("Key", entry.key);
    if (!entry.version.empty()) out.text("VersionId", entry.version);
    if (results[i]->delete_marker) out.boolean("DeleteMarker", true).text("DeleteMarkerVersionId", results[i]->version);
    out.close();
  }
  answer_xml(out.finish());
}

// --- ACL and tags of an object

// Finds the version that is meant, checks access, and stores the ACL or the tags that `change` gives it.
void S3::update_found(const std::function<void(Object&)>& change, const Wish& wish) {
  const Found found = need_object(wish);
  const Bucket& bucket = need_bucket();
  Object changed = *found.object;
  change(changed);
  store_->run(exchange_, [&](catalog::Database& db) {
    // Another request may have changed or locked the version since the lookup.
    auto object = store::find_object(db, bucket.id, key_, changed.version);
    if (!object) return;
    if (changed.acl != found.object->acl) object->acl = changed.acl;
    if (changed.tags != found.object->tags) object->tags = changed.tags;
    store::update_object(db, bucket.id, *object);
  });
  if (bucket.versioning != Versioning::off) extra_.set("x-amz-version-id", found.object->version_text());
}

void S3::get_object_acl() {
  const Found found = need_object({.action = query_.has("versionId") ? "s3:GetObjectVersionAcl" : "s3:GetObjectAcl",
                                   .permission = Permission::read_acp});
  answer_xml(s3::render_acl(found.object->acl, found.object->owner, users()));
}

void S3::put_object_acl() {
  const auto change = [&](Object& object) {
    if (ownership(*bucket_) == "BucketOwnerEnforced") throw Error{"AccessControlListNotSupported", {}};
    if (trim(document_).empty()) {
      object.acl = acl_of_request(*bucket_, object.owner, true);
      return;
    }
    const auto acl = s3::parse_acl(document_, object.owner, users());
    if (!acl) throw acl.error();
    if (acl->is_public() && access_block(*bucket_).block_acls) throw Error{"AccessDenied", {}};
    object.acl = *acl;
  };
  update_found(change, {.action = query_.has("versionId") ? "s3:PutObjectVersionAcl" : "s3:PutObjectAcl",
                        .permission = Permission::write_acp});
  answer(200);
}

void S3::get_tagging() {
  const Found found =
      need_object({.action = query_.has("versionId") ? "s3:GetObjectVersionTagging" : "s3:GetObjectTagging"});
  Headers headers;
  if (need_bucket().versioning != Versioning::off) headers.set("x-amz-version-id", found.object->version_text());
  answer_xml(s3::render_tagging(s3::tags_of_text(found.object->tags)), 200, std::move(headers));
}

void S3::put_tagging() {
  const bool removes = request_.method == "DELETE";
  std::string tags;
  if (!removes) {
    const auto parsed = s3::parse_tagging(document_);
    if (!parsed) throw parsed.error();
    tags = s3::to_text(*parsed);
  }
  const std::string action = std::string(removes ? "s3:DeleteObject" : "s3:PutObject") +
                             (query_.has("versionId") ? "VersionTagging" : "Tagging");
  update_found([&](Object& object) { object.tags = tags; },
               {.action = action, .permission = Permission::write, .request_tags = tags});
  answer(removes ? 204 : 200);
}

}  // namespace sd::http
