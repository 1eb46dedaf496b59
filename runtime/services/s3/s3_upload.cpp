#include <algorithm>

#include "core/services/s3/checksum.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/services/objects/large_object.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;
using s3::Permission;

namespace {

// How an upload's checksums are to be combined, as it was said at its beginning; kept among its headers.
constexpr std::string_view algorithm_header = "x-amz-checksum-algorithm", type_header = "x-amz-checksum-type";

std::optional<Algorithm> algorithm_of(const Upload& upload) {
  return s3::algorithm_of_name(upload.headers.get(algorithm_header));
}

Headers abort_headers(const Bucket& bucket, const Upload& upload) {
  const auto expiration = bucket.lifecycle ? bucket.lifecycle->of_upload(upload.key, upload.started) : std::nullopt;
  if (!expiration) return {};
  return {{"x-amz-abort-date", http_date(expiration->at)}, {"x-amz-abort-rule-id", std::string(expiration->rule)}};
}

}  // namespace

void S3::start_upload() {
  const Bucket& bucket = need_bucket();
  const std::string tags = tags_of_request();
  const s3::ObjectLock lock = need_put(bucket, tags);
  Upload upload;
  upload.key = key_;
  upload.owner = owner_of_new(bucket);
  upload.initiator = user_.id.empty() ? bucket.owner : user_.account;
  upload.started = store_->now();
  upload.headers = headers_to_store(request_.headers);
  upload.acl = acl_of_request(bucket, upload.owner, true);
  upload.tags = tags;
  s3::set_lock_headers(upload.headers, lock);  // kept there until the upload is completed
  Headers headers;
  if (const auto name = request_.headers.find(algorithm_header)) {
    const auto algorithm = s3::algorithm_of_name(*name);
    if (!algorithm) throw Error{"InvalidArgument", "The checksum algorithm is not supported"};
    std::string type(request_.headers.get(type_header));
    if (type.empty()) type = *algorithm == Algorithm::crc64nvme ? "FULL_OBJECT" : "COMPOSITE";
    const bool hash = *algorithm == Algorithm::sha1 || *algorithm == Algorithm::sha256;
    if ((type != "FULL_OBJECT" && type != "COMPOSITE") || (hash && type == "FULL_OBJECT"))
      throw Error{"InvalidRequest", "The checksum type is not supported with this algorithm"};
    headers.set(algorithm_header, s3::name_of(*algorithm));
    headers.set(type_header, type);
    for (const auto& [own, value] : headers) upload.headers.set(own, value);
  }
  const std::int64_t id =
      store_->run(exchange_, [&](catalog::Database& db) { return store::start_upload(db, bucket, upload); });
  for (const auto& [name, value] : abort_headers(bucket, upload)) headers.set(name, value);
  s3::XmlWriter out("InitiateMultipartUploadResult");
  out.text("Bucket", bucket.name).text("Key", key_).text("UploadId", version_text(id));
  answer_xml(out.finish(), 200, std::move(headers));
}

Upload S3::need_upload(const Bucket& bucket) {
  const auto id = parse_version(query_.get("uploadId"));
  const auto upload =
      id ? store_->run(exchange_, [&](catalog::Database& db) { return store::find_upload(db, bucket.id, key_, *id); })
         : std::nullopt;
  if (!upload) throw Error{"NoSuchUpload", {}};
  return *upload;
}

void S3::store_part(const Upload& upload, const Part& part, const ObjectStore::Incoming& incoming) {
  store::FreedList freed;
  const Bucket bucket = store_->with_quota(exchange_, *bucket_);
  const auto error = store_->run(exchange_, [&](catalog::Database& db) {
    return store::put_part(db, bucket, upload.id, part, incoming.body, freed);
  });
  if (error) throw *error;
  incoming.keep();
  store_->free(freed);
}

std::uint32_t S3::part_number() const {
  const auto number = parse_number(query_.get("partNumber"));
  if (!number || *number == 0 || *number > s3::max_parts)
    throw Error{"InvalidArgument", "The part number must be between 1 and 10000"};
  return static_cast<std::uint32_t>(*number);
}

void S3::put_part() {
  const Bucket& bucket = need_bucket();
  need(bucket, key_, {.action = "s3:PutObject", .permission = Permission::write});
  const std::uint32_t number = part_number();
  const Upload upload = need_upload(bucket);
  const auto checksum = s3::checksum_wish(request_.headers);
  // A part is stored with a checksum in the upload's algorithm, whichever the client has sent.
  std::optional<Digest> own;
  if (const auto algorithm = algorithm_of(upload); algorithm && (!checksum || checksum->algorithm != *algorithm))
    own.emplace(*algorithm);
  S3Body body = open_upload(checksum);
  const auto read = [&](std::span<std::byte> to) {
    const std::size_t size = body.read(to);
    if (own) own->update(to.first(size));
    return size;
  };
  const auto incoming = store_->bodies().receive(exchange_, bucket, read, body.length());
  const S3Body::Summary summary = body.finish();
  Part part{.number = number,
            .size = incoming.body.size,
            .etag = summary.md5,
            .checksum = own ? to_base64(own->finish()) : summary.checksum,
            .modified = store_->now()};
  store_part(upload, part, incoming);
  Headers headers{{"etag", "\"" + part.etag + "\""}};
  if (!summary.checksum.empty()) headers.set(s3::header_of(checksum->algorithm), summary.checksum);
  if (own) headers.set(s3::header_of(own->algorithm()), part.checksum);
  answer(200, std::move(headers));
}

// Reads a stretch of an object and stores it as a part.
void S3::copy_part() {
  need(need_bucket(), key_, {.action = "s3:PutObject", .permission = Permission::write});
  const std::uint32_t number = part_number();
  const Upload upload = need_upload(*bucket_);
  const std::string range(request_.headers.get("x-amz-copy-source-range"));
  if (!range.empty()) {
    const auto dash = range.find('-');
    const bool plain = range.starts_with("bytes=") && dash != std::string::npos &&
                       parse_number(std::string_view(range).substr(6, dash - 6)) &&
                       parse_number(std::string_view(range).substr(dash + 1));
    if (!plain) throw Error{"InvalidArgument", "x-amz-copy-source-range must be bytes=FIRST-LAST"};
  }
  Source source = find_copy_source(range);
  const Object& from = *source.found.object;
  if (is_static_manifest(from)) throw Error{"NotImplemented", "The source is a Swift large object; copy it with Swift"};
  if (!range.empty()) {
    const auto last = parse_number(std::string_view(range).substr(range.find('-') + 1));
    if (!source.found.ranges || source.found.ranges->empty() || *last >= from.size) throw Error{"InvalidRange", {}};
  }
  std::uint64_t length = 0;
  for (const Extent& extent : source.found.extents) length += extent.size;
  if (length > s3::max_part) throw Error{"EntityTooLarge", {}};
  Digest md5(Algorithm::md5);
  const auto algorithm = algorithm_of(upload);
  std::optional<Digest> checksum;
  if (algorithm) checksum.emplace(*algorithm);
  const auto incoming = store_->copy(exchange_, *bucket_, source.found.extents, [&](std::span<const std::byte> bytes) {
    md5.update(bytes);
    if (checksum) checksum->update(bytes);
  });
  Part part{.number = number,
            .size = incoming.body.size,
            .etag = to_hex(md5.finish()),
            .checksum = checksum ? to_base64(checksum->finish()) : std::string(),
            .modified = store_->now()};
  store_part(upload, part, incoming);
  s3::XmlWriter out("CopyPartResult");
  out.text("ETag", "\"" + part.etag + "\"").text("LastModified", iso_date(part.modified));
  if (algorithm) out.text("Checksum" + std::string(s3::name_of(*algorithm)), part.checksum);
  Headers headers;
  if (source.bucket->versioning != Versioning::off) headers.set("x-amz-copy-source-version-id", from.version_text());
  answer_xml(out.finish(), 200, std::move(headers));
}

void S3::list_parts() {
  const Bucket& bucket = need_bucket();
  need(bucket, key_, {.action = "s3:ListMultipartUploadParts", .permission = Permission::write});
  const Upload upload = need_upload(bucket);
  const auto after = parse_number(query_.get("part-number-marker")).value_or(0);
  const std::uint64_t most = std::min<std::uint64_t>(parse_number(query_.get("max-parts")).value_or(1000), 1000);
  auto parts = store_->run(exchange_, [&](catalog::Database& db) {
    return store::parts_of(db, upload.id, static_cast<std::uint32_t>(std::min<std::uint64_t>(after, s3::max_parts)),
                           most + 1);
  });
  const bool truncated = parts.size() > most;
  if (truncated) parts.resize(most);
  s3::XmlWriter out("ListPartsResult");
  out.text("Bucket", bucket.name).text("Key", key_).text("UploadId", version_text(upload.id));
  const s3::Directory directory = users();
  for (const auto& [name, who] : {std::pair{"Initiator", &upload.initiator}, std::pair{"Owner", &upload.owner}})
    out.open(name).text("ID", *who).text("DisplayName", directory.display_name(*who)).close();
  out.text("StorageClass", "STANDARD").number("PartNumberMarker", after);
  if (!parts.empty()) out.number("NextPartNumberMarker", parts.back().number);
  out.number("MaxParts", most).boolean("IsTruncated", truncated);
  const auto algorithm = algorithm_of(upload);
  if (algorithm) out.text("ChecksumAlgorithm", s3::name_of(*algorithm));
  for (const Part& part : parts) {
    out.open("Part").number("PartNumber", part.number).text("LastModified", iso_date(part.modified));
    out.text("ETag", "\"" + part.etag + "\"").number("Size", part.size);
    if (algorithm && !part.checksum.empty()) out.text("Checksum" + std::string(s3::name_of(*algorithm)), part.checksum);
    out.close();
  }
  answer_xml(out.finish(), 200, abort_headers(bucket, upload));
}

std::string S3::checksum_of(Algorithm algorithm, const std::vector<Extent>& extents) {
  Digest digest(algorithm);
  store_->read(exchange_, extents, [&](std::span<const std::byte> bytes) { digest.update(bytes); });
  return to_base64(digest.finish());
}

// Returns the checksum of the whole, and replaces those of the parts.
std::string S3::read_checksums(Algorithm algorithm, const std::vector<Part>& parts,
                               std::vector<s3::PartChecksum>& checksums) {
  constexpr std::uint64_t max_bytes = 8ull << 30;  // clients wait about a minute for the reply
  std::uint64_t size = 0;
  for (const Part& part : parts) size += part.size;
  if (size > max_bytes)
    throw Error{"BadDigest",
                "The checksum does not follow from those of the parts; name its algorithm when the upload begins"};
  Digest whole(algorithm), own(algorithm);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    Object body;
    body.content = parts[i].content;
    body.size = parts[i].size;
    body.etag = parts[i].etag;
    const auto pin = store_->bodies().pin(body.content);
    auto extents =
        store_->run(exchange_, [&](catalog::Database& db) { return store::find_extents(db, body, {0, body.size}); });
    if (!extents) throw Error{"InvalidPart", {}};
    store_->read(exchange_, std::move(*extents), [&](std::span<const std::byte> bytes) {
      own.update(bytes);
      whole.update(bytes);
    });
    checksums[i].value = to_base64(own.finish());
  }
  return to_base64(whole.finish());
}

// Verifies the checksum of a completion, and stores that of the upload's algorithm, or else the one that was sent.
void S3::complete_checksum(std::optional<Algorithm> declared, const std::vector<Part>& parts, Headers& stored) {
  auto sent = s3::checksum_wish(request_.headers);
  if (sent && sent->value.empty()) sent.reset();
  const std::string_view type = request_.headers.get(type_header);
  std::vector<s3::PartChecksum> checksums;
  checksums.reserve(parts.size());
  for (const Part& part : parts) checksums.push_back({part.checksum, part.size});
  if (declared) {
    if (!type.empty() && type != stored.get(type_header))
      throw Error{"BadDigest", "The checksum type differs from that of the upload"};
    const std::string combined = s3::combined_checksum(*declared, stored.get(type_header) == "COMPOSITE", checksums);
    if (!combined.empty()) stored.set(s3::header_of(*declared), combined);
    if (sent && sent->algorithm == *declared && !s3::matches_combined(sent->value, combined))
      throw Error{"BadDigest", {}};
  }
  if (!sent || sent->algorithm == declared) return;

  // The algorithms of the parts' checksums are not recorded. If these do not give the result, the parts are read.
  const Algorithm algorithm = sent->algorithm;
  std::string full, composite;
  const auto is_full = [&] { return type != "COMPOSITE" && sent->value == full; };
  const auto matches = [&] {
    return is_full() || (type != "FULL_OBJECT" && s3::matches_combined(sent->value, composite));
  };
  const std::size_t length = to_base64(digest(algorithm, "")).size();
  if (!declared && std::ranges::all_of(parts, [&](const Part& part) { return part.checksum.size() == length; })) {
    if (algorithm >= Algorithm::crc32) full = s3::combined_checksum(algorithm, false, checksums);
    composite = s3::combined_checksum(algorithm, true, checksums);
  }
  if (!matches()) {
    full = read_checksums(algorithm, parts, checksums);
    composite = s3::combined_checksum(algorithm, true, checksums);
  }
  if (!matches()) throw Error{"BadDigest", {}};
  if (declared) return;
  stored.set(s3::header_of(algorithm), is_full() ? full : composite);
  stored.set(type_header, is_full() ? "FULL_OBJECT" : "COMPOSITE");
  stored.set(s3::whole_checksum_header, "1");
}

void S3::complete_upload() {
  const Bucket& bucket = need_bucket();
  need(bucket, key_, {.action = "s3:PutObject", .permission = Permission::write});
  const auto claims = s3::parse_complete(document_);
  if (!claims) throw claims.error();
  const auto id = parse_version(query_.get("uploadId"));
  struct Progress {
    std::optional<Upload> upload;
    std::vector<Part> parts;
    std::optional<Object> done;  // by a request like this one, whose answer was lost
  };
  const Progress state = store_->run(exchange_, [&](catalog::Database& db) {
    Progress s;
    if (!id) return s;
    s.upload = store::find_upload(db, bucket.id, key_, *id);
    if (s.upload)
      s.parts = store::parts_of(db, *id);
    else if (auto object = store::find_object(db, bucket.id, key_); object && object->content == *id)
      s.done = std::move(object);
    return s;
  });
  const auto answer_done = [&](const Object& object) {
    Headers headers;
    for (const auto& [name, value] : object.headers)
      if (name.starts_with("x-amz-checksum-")) headers.set(name, value);
    s3::XmlWriter out("CompleteMultipartUploadResult");
    out.text("Location", request_.base_url() + request_.path);
    out.text("Bucket", bucket.name).text("Key", key_).text("ETag", "\"" + object.etag + "\"");
    for (const auto& [name, value] : headers)
      if (const auto algorithm = s3::algorithm_of_header(name))
        out.text("Checksum" + std::string(s3::name_of(*algorithm)), value);
    if (const auto type = headers.find(type_header)) out.text("ChecksumType", *type);
    if (bucket.versioning == Versioning::on) headers.set("x-amz-version-id", object.version_text());
    add_expiration(headers, object);
    answer_xml(out.finish(), 200, std::move(headers));
  };
  if (state.done) return answer_done(*state.done);
  if (!state.upload) throw Error{"NoSuchUpload", {}};

  const auto algorithm = algorithm_of(*state.upload);
  Object object;
  std::vector<std::uint32_t> numbers;
  std::vector<Part> parts;
  Digest etags(Algorithm::md5);
  for (const s3::PartClaim& claim : *claims) {
    const auto part = std::ranges::find(state.parts, claim.number, &Part::number);
    if (part == state.parts.end() || part->etag != claim.etag) throw Error{"InvalidPart", {}};
    for (const auto& [name, value] : claim.checksums)
      if (!part->checksum.empty() && value != part->checksum &&
          (!algorithm || s3::algorithm_of_name(name) == algorithm))
        throw Error{"InvalidPart", "The checksum of a part does not match"};
    if (&claim != &claims->back() && part->size < s3::least_part) throw Error{"EntityTooSmall", {}};
    object.size += part->size;
    numbers.push_back(claim.number);
    parts.push_back(*part);
    etags.update(from_hex(part->etag));
  }
  if (const auto size = request_.headers.find("x-amz-mp-object-size"); size && parse_number(*size) != object.size)
    throw Error{"InvalidRequest", "x-amz-mp-object-size does not match the total size of the parts"};
  object.key = key_;
  object.etag = to_hex(etags.finish()) + "-" + std::to_string(numbers.size());
  object.headers = state.upload->headers;
  object.headers.remove(algorithm_header);
  object.lock = value_or_throw(s3::lock_of_headers(object.headers, 0));  // the date may have passed by now
  s3::set_lock_headers(object.headers, {});
  object.acl = state.upload->acl;
  object.tags = state.upload->tags;
  complete_checksum(algorithm, parts, object.headers);
  object.owner = state.upload->owner;
  store::FreedList freed;
  const auto conditions = write_conditions();
  const auto stored = store_->run(exchange_, [&](catalog::Database& db) -> store::Result<Object> {
    if (!store::find_upload(db, bucket.id, key_, state.upload->id)) return std::unexpected(Error{"NoSuchUpload", {}});
    return store::complete_upload(db, bucket, *state.upload, numbers, std::move(object), conditions, store_->now(),
                                  freed);
  });
  if (!stored) throw stored.error();
  store_->free(freed);
  answer_done(*stored);
}

void S3::abort_upload() {
  const Bucket& bucket = need_bucket();
  need(bucket, key_, {.action = "s3:AbortMultipartUpload", .permission = Permission::write});
  const Upload upload = need_upload(bucket);
  store::FreedList freed;
  store_->run(exchange_, [&](catalog::Database& db) { store::abort_upload(db, upload.id, freed); });
  store_->free(freed);
  answer(204);
}

}  // namespace sd::http
