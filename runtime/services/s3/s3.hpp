// The S3 protocol: one object of this class serves one request. Its methods are straight-line code in the fiber of the
// exchange; what is wrong is thrown as s3::Error and answered by `serve`.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/text.hpp"
#include "core/services/s3/acl.hpp"
#include "core/services/s3/documents.hpp"
#include "core/services/s3/operations.hpp"
#include "core/services/s3/signature.hpp"
#include "runtime/services/objects/bucket_policy.hpp"
#include "runtime/services/objects/object_store.hpp"
#include "runtime/services/s3/s3_body.hpp"

namespace sd::http {

struct S3Options {
  std::string domain;                // of hosts such as BUCKET.DOMAIN; empty: buckets stand in the path only
  std::string region = "us-east-1";  // of buckets that were made without naming one
  ExpiryOptions expiry{};
};

template <typename T>
T value_or_throw(std::expected<T, s3::Error> result) {
  if (!result) throw result.error();
  return std::move(*result);
}

class S3 {
 public:
  static std::string bucket_of(const Request& request, const S3Options& options);  // empty: it names none
  // `bucket` is that bucket, which is in the catalog of `store`, or null if it does not exist.
  S3(Exchange& exchange, std::shared_ptr<ObjectStore> store, std::shared_ptr<const Bucket> bucket,
     const S3Options& options);

  // Answers, also if something is wrong. Throws Disconnected.
  void serve();

 private:
  // --- s3.cpp: who asks for what
  void dispatch();
  void find_names();
  void authenticate();
  void read_document(const s3::Route& route);
  void run(const s3::Route& route);
  void fail(const s3::Error& error);
  void answer(int status, Headers headers = {}, std::string_view body = {});
  void answer_xml(const std::string& xml, int status = 200, Headers headers = {});

  // --- s3_access.cpp: who may do it
  const Bucket& need_bucket();  // throws NoSuchBucket
  s3::Directory users();
  struct Wish {
    std::string_view action;  // "s3:GetObject"
    s3::Permission permission = s3::Permission::read;
    // Of the object whose list counts; nothing: the bucket's counts.
    const Object* object = nullptr;
    bool object_list = false;            // the object's list counts, also if there is no object
    std::string_view request_tags = {};  // of what is being stored
    std::string_view version = {};       // that the request names
    const Query* listing = nullptr;      // the parameters of a listing
    s3::ObjectLock lock = {};            // that the request sets
    bool by_acl = true;                  // otherwise only the bucket's owner may, or a policy must allow it
  };
  bool may(const Bucket& bucket, std::string_view key, const Wish& wish);
  PolicyEffect policy_effect(const Bucket& bucket, std::string_view key, const Wish& wish);
  void need(const Bucket& bucket, std::string_view key, const Wish& wish);  // throws AccessDenied
  void need_bucket_owner(const Bucket& bucket, std::string_view action);
  // To store key_ with these tags, and with the request's ACL and lock. Returns that lock.
  [[nodiscard]] s3::ObjectLock need_put(const Bucket& bucket, std::string_view tags);
  void need_services_level(std::string_view feature) const;  // for what an older release would ignore or misread
  std::string ownership(const Bucket& bucket) const;
  std::string owner_of_new(const Bucket& bucket) const;  // of an object that this request stores
  static bool is_private(const Bucket& bucket);          // its list grants nothing to others than its owner
  s3::Acl acl_of_request(const Bucket& bucket, const std::string& owner, bool of_object);

  // --- s3_bucket.cpp
  void list_buckets();
  void create_bucket();
  void delete_bucket();
  void head_bucket();
  using BucketChange = std::function<std::optional<s3::Error>(catalog::Database&, Bucket&)>;
  void change_bucket(const BucketChange& change);
  void get_setting(const s3::Route& route);
  void change_setting(const s3::Route& route);         // PUT or DELETE
  std::string checked_setting(std::string_view name);  // the document as it is to be stored
  void get_location();
  void get_bucket_acl();
  void put_bucket_acl();
  void get_versioning();
  void put_versioning();
  void get_policy_status();
  void preflight();

  // --- s3_listing.cpp
  void list_objects(bool second_version);
  void list_versions();
  void list_uploads();

  // --- s3_object.cpp
  struct Found {
    std::optional<Object> object;
    std::vector<Extent> extents;
    std::optional<std::vector<ByteRange>> ranges;
    std::optional<Part> part;  // that was asked for
    std::uint32_t parts = 0;   // looked at for it
    Bodies::Pin pin;
  };
  // `range`: as in the header. Nothing is read yet, but what is found stays.
  Found find(const Bucket& bucket, const std::string& key, std::optional<std::int64_t> version, std::string_view range,
             std::optional<std::uint32_t> part = {});
  std::optional<std::int64_t> wanted_version() const;
  // The version that the request names. Throws AccessDenied, or NoSuchKey and the like.
  Found need_object(Wish wish, std::string_view range = {}, std::optional<std::uint32_t> part = {});
  void get_object();
  void put_object();
  void copy_object();
  void delete_object();
  void delete_objects();
  void get_attributes();
  void get_object_acl();
  void put_object_acl();
  void get_tagging();
  void put_tagging();
  static Headers headers_to_store(const Headers& from);
  S3Body open_upload(std::optional<s3::ChecksumWish> checksum);  // the body of an object or a part
  std::string tags_of_request() const;
  store::WriteConditions write_conditions() const;
  // Stores a new object, or one whose content exists, and answers with its headers.
  Headers store_object(const Bucket& bucket, Object object, const ObjectStore::Incoming* incoming);
  void update_found(const std::function<void(Object&)>& change, const Wish& wish);
  void add_expiration(Headers& headers, const Object& object) const;

  // --- s3_lock.cpp
  s3::ObjectLock lock_of_request(const Bucket& bucket);  // for a new object; checks the right to set it
  s3::Bypass bypass_for(std::string_view key, std::string_view version);
  void add_lock_headers(Headers& headers, const Object& object);  // those that the user may see
  void get_lock(const s3::Route& route);
  void put_lock(const s3::Route& route);

  // --- s3_upload.cpp
  void start_upload();
  void put_part();
  void copy_part();
  std::uint32_t part_number() const;
  void store_part(const Upload& upload, const Part& part, const ObjectStore::Incoming& incoming);
  void list_parts();
  std::string checksum_of(Algorithm algorithm, const std::vector<Extent>& extents);  // base64
  std::string read_checksums(Algorithm algorithm, const std::vector<Part>& parts,
                             std::vector<s3::PartChecksum>& checksums);
  void complete_checksum(std::optional<Algorithm> declared, const std::vector<Part>& parts, Headers& stored);
  void complete_upload();
  void abort_upload();
  Upload need_upload(const Bucket& bucket);
  struct Source {
    std::shared_ptr<const Bucket> bucket;
    Found found;
  };
  Source find_copy_source(std::string_view range);

  // --- s3_form.cpp
  void post_form();

  Exchange& exchange_;
  std::shared_ptr<ObjectStore> store_;
  const S3Options& options_;
  Request request_;  // with the x-amz- parameters of the query, or the fields of a form, among its headers
  Query query_;
  std::string bucket_name_, key_, host_bucket_;
  s3::Claim claim_;
  User user_;  // without an id: unsigned; then the account is empty or anonymous_account
  std::string secret_;
  std::string document_;  // the verified body of a request that is no upload
  std::shared_ptr<const Bucket> bucket_;
  Headers extra_;  // for every answer, also for errors
};

}  // namespace sd::http
