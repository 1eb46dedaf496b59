#include "core/services/s3/checksum.hpp"

#include <algorithm>
#include "core/services/s3/xml.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;

namespace {

constexpr std::uint64_t most_keys = 1000;

// What a listing was asked for, and how its names are written: with encoding-type=url they are percent-encoded, since
// XML cannot hold every key.
struct Page {
  ListQuery query;
  bool encoded = false;

  explicit Page(const Query& from, std::string_view most_name = "max-keys") {
    query.prefix = from.get("prefix");
    query.delimiter = from.get("delimiter");
    if (const auto most = from.find(most_name); most && !most->empty()) {
      const auto number = parse_number(*most);
      if (!number) throw Error{"InvalidArgument", std::string(most_name) + " is not a number"};
      query.most = std::min(*number, most_keys);
    }
    if (const auto encoding = from.find("encoding-type")) {
      if (*encoding != "url") throw Error{"InvalidArgument", "encoding-type must be url"};
      encoded = true;
    }
  }
  std::string text(std::string_view name) const { return encoded ? percent_encode(name, true) : std::string(name); }

  // The first version of listings gives the prefix as it came.
  void render_head(s3::XmlWriter& out, std::string_view bucket, std::string_view most_name = "MaxKeys",
                   bool plain_prefix = false) const {
    out.text("Name", bucket).text("Prefix", plain_prefix ? query.prefix : text(query.prefix));
    if (!query.delimiter.empty()) out.text("Delimiter", text(query.delimiter));
    out.number(most_name, query.most);
    if (encoded) out.text("EncodingType", "url");
  }
  void render_prefix(s3::XmlWriter& out, std::string_view prefix) const {
    out.open("CommonPrefixes").text("Prefix", text(prefix)).close();
  }
};

void render_owner(s3::XmlWriter& out, const s3::Directory& users, const std::string& owner,
                  std::string_view name = "Owner") {
  out.open(name).text("ID", owner).text("DisplayName", users.display_name(owner)).close();
}

void render_object(s3::XmlWriter& out, const Page& page, const Object& object) {
  out.text("Key", page.text(object.key))
      .text("LastModified", iso_date(object.modified))
      .text("ETag", "\"" + object.etag + "\"")
      .number("Size", object.size)
      .text("StorageClass", object.headers.find("x-amz-storage-class").value_or("STANDARD"));
  for (const auto& [name, value] : object.headers)
    if (const auto algorithm = s3::algorithm_of_header(name)) {
      out.text("ChecksumAlgorithm", s3::name_of(*algorithm));
      out.text("ChecksumType", object.headers.find("x-amz-checksum-type").value_or("FULL_OBJECT"));
    }
}

}  // namespace

void S3::list_objects(bool second_version) {
  const Bucket& bucket = need_bucket();
  need(bucket, {}, {.action = "s3:ListBucket", .listing = &query_});
  Page page(query_);
  const std::string token(query_.get("continuation-token"));
  const std::string start(second_version ? query_.get("start-after") : query_.get("marker"));
  page.query.after = start;
  if (second_version && !token.empty()) {
    const auto decoded = from_base64(token);
    if (!decoded) throw Error{"InvalidArgument", "The continuation token is not valid for this bucket"};
    page.query.after = *decoded;
  }
  if (query_.get("allow-unordered") == "true" && !page.query.delimiter.empty())
    throw Error{"InvalidArgument", "allow-unordered cannot be used with delimiter"};
  const auto listing =
      store_->run(exchange_, [&](catalog::Database& db) { return store::list_objects(db, bucket.id, page.query); });
  s3::XmlWriter out("ListBucketResult");
  page.render_head(out, bucket.name, "MaxKeys", !second_version);
  out.boolean("IsTruncated", listing.next.has_value());
  if (second_version) {
    out.number("KeyCount", listing.entries.size());
    if (query_.has("continuation-token")) out.text("ContinuationToken", token);
    if (query_.has("start-after")) out.text("StartAfter", page.text(start));
    if (listing.next) out.text("NextContinuationToken", to_base64(*listing.next));
  } else {
    out.text("Marker", page.text(start));
    if (listing.next && !page.query.delimiter.empty()) out.text("NextMarker", page.text(*listing.next));
  }
  const bool with_owner = !second_version || query_.get("fetch-owner") == "true";
  const s3::Directory directory = users();
  for (const auto& [prefix, object] : listing.entries) {
    if (!prefix.empty()) continue;
    out.open("Contents");
    render_object(out, page, object);
    if (with_owner) render_owner(out, directory, object.owner);
    out.close();
  }
  for (const auto& [prefix, object] : listing.entries)
    if (!prefix.empty()) page.render_prefix(out, prefix);
  answer_xml(out.finish());
}

void S3::list_versions() {
  const Bucket& bucket = need_bucket();
  need(bucket, {}, {.action = "s3:ListBucketVersions", .listing = &query_});
  Page page(query_);
  const std::string key_marker(query_.get("key-marker"));
  const std::string version(query_.get("version-id-marker"));
  if (!key_marker.empty()) {
    // A page may have ended with a rolled-up beginning: the next one goes on behind all of it.
    const std::string& delimiter = page.query.delimiter;
    const bool rolled_up = version.empty() && !delimiter.empty() &&
                           key_marker.size() >= page.query.prefix.size() + delimiter.size() &&
                           key_marker.ends_with(delimiter);
    std::optional<std::int64_t> number = parse_version(version);
    if (number && *number == null_version) {
      const auto object = store_->run(exchange_, [&](catalog::Database& db) {
        return store::find_object(db, bucket.id, key_marker, null_version);
      });
      number = object ? std::optional(object->version) : std::nullopt;
    }
    page.query.after = rolled_up ? key_marker : store::version_marker(key_marker, number);
  }
  const auto listing =
      store_->run(exchange_, [&](catalog::Database& db) { return store::list_versions(db, bucket.id, page.query); });
  s3::XmlWriter out("ListVersionsResult");
  page.render_head(out, bucket.name);
  out.text("KeyMarker", page.text(key_marker)).text("VersionIdMarker", version);
  out.boolean("IsTruncated", listing.next.has_value());
  if (listing.next) {
    const auto [key, next] = store::split_version_marker(*listing.next);
    out.text("NextKeyMarker", page.text(key));
    if (next) out.text("NextVersionIdMarker", version_text(*next));
  }
  const s3::Directory directory = users();
  for (const auto& [prefix, object] : listing.entries) {
    if (!prefix.empty()) continue;
    out.open(object.delete_marker ? "DeleteMarker" : "Version");
    if (object.delete_marker)
      out.text("Key", page.text(object.key)).text("LastModified", iso_date(object.modified));
    else
      render_object(out, page, object);
    out.text("VersionId", object.version_text()).boolean("IsLatest", object.latest);
    render_owner(out, directory, object.owner);
    out.close();
  }
  for (const auto& [prefix, object] : listing.entries)
    if (!prefix.empty()) page.render_prefix(out, prefix);
  answer_xml(out.finish());
}

void S3::list_uploads() {
  const Bucket& bucket = need_bucket();
  need(bucket, {}, {.action = "s3:ListBucketMultipartUploads", .listing = &query_});
  Page page(query_, "max-uploads");
  const std::string key_marker(query_.get("key-marker")), id_marker(query_.get("upload-id-marker"));
  if (!key_marker.empty()) page.query.after = store::upload_marker(key_marker, parse_version(id_marker));
  const auto listing =
      store_->run(exchange_, [&](catalog::Database& db) { return store::list_uploads(db, bucket.id, page.query); });
  s3::XmlWriter out("ListMultipartUploadsResult");
  out.text("Bucket", bucket.name).text("KeyMarker", page.text(key_marker)).text("UploadIdMarker", id_marker);
  page.render_head(out, bucket.name, "MaxUploads");
  out.boolean("IsTruncated", listing.next.has_value());
  if (listing.next) {
    const Upload& last = listing.entries.back().upload;
    out.text("NextKeyMarker",
             page.text(listing.entries.back().prefix.empty() ? last.key : listing.entries.back().prefix));
    out.text("NextUploadIdMarker", last.id == 0 ? "" : version_text(last.id));
  }
  const s3::Directory directory = users();
  for (const auto& [prefix, upload] : listing.entries) {
    if (!prefix.empty()) continue;
    out.open("Upload").text("Key", page.text(upload.key)).text("UploadId", version_text(upload.id));
    render_owner(out, directory, upload.initiator, "Initiator");
    render_owner(out, directory, upload.owner);
    out.text("StorageClass", "STANDARD").text("Initiated", iso_date(upload.started)).close();
  }
  for (const auto& [prefix, upload] : listing.entries)
    if (!prefix.empty()) page.render_prefix(out, prefix);
  answer_xml(out.finish());
}

}  // namespace sd::http
