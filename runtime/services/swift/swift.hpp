// The OpenStack Swift protocol, version 1: one object of this class serves one request. Containers are S3's buckets,
// and objects are the same: X-Object-Meta-* is x-amz-meta-* there.
// https://docs.openstack.org/api-ref/object-store/
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/services/http/date.hpp"
#include "core/services/http/text.hpp"
#include "runtime/services/objects/bucket_policy.hpp"
#include "runtime/services/objects/large_object.hpp"
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

class Swift {
 public:
  // Whether a request is meant for this protocol.
  static bool speaks(const Request& request);

  // The account and the container in whose catalog the request must run: for COPY, those of the destination.
  static std::pair<std::string, std::string> target_of(const Request& request);
  // `target` is that container, or null if it does not exist.
  Swift(Exchange& exchange, std::shared_ptr<ObjectStore> store, std::shared_ptr<const Bucket> target);
  // Answers, also if something is wrong. Throws Disconnected.
  void serve();

 private:
  struct Refusal {  // thrown
    int status;
    std::string text;
  };

  // --- swift.cpp
  enum class SignedBy : std::uint8_t { nobody, account, container };  // by a key of whom a URL is signed
  void dispatch();
  void info();
  void log_in();
  struct PathNames {
    std::string account, container, object;
  };
  static PathNames names_of(const Request& request);
  void authenticate();
  void answer(int status, Headers headers = {}, std::string_view body = {});
  bool owns_account() const { return user_.owner && !user_.id.empty() && user_.account == account_; }
  void refuse_unsupported() const;
  // Actions are S3's, such as "s3:GetObject". The bucket's policy decides first, then the container's lists.
  PolicyEffect policy_effect(const Bucket& bucket, std::string_view action, std::string_view key = {},
                             const Query* listing = nullptr);
  bool may(const Bucket& bucket, std::string_view action, std::string_view key = {}, const Query* listing = nullptr);
  void need(const Bucket& bucket, std::string_view action, std::string_view key = {},
            const Query* listing = nullptr);  // throws 401 or 403
  void need_put(const Bucket& bucket, std::string_view key);
  const Bucket& need_container();  // throws 404
  [[noreturn]] void refuse_access() const;
  SignedBy signer_of_url();
  void preflight();
  void add_cors(Headers& headers) const;  // for a page of another origin that the container allows

  // --- swift_container.cpp
  void serve_account();
  std::string requested_pool();
  void serve_container();
  void list_containers();
  void list_objects();
  void answer_listing(const std::string& format, const std::string& text, bool empty, Headers headers);
  void bulk_delete();
  std::string listing_format() const;
  ListQuery list_query(bool& reverse) const;
  void change_metadata(Headers& kept, std::string_view prefix, std::size_t most_names = 90) const;
  Headers container_headers(const Bucket& bucket);

  // --- swift_object.cpp
  void serve_object();
  void put_object();
  void put_manifest(Object object);
  void copy_object(const std::string& source_account, const std::string& source, const std::string& target);
  void get_object();
  void send(const Object& object, Headers headers, std::uint64_t size, std::string_view etag,
            const std::function<bool(ByteRange, const ObjectStore::Sink&)>& read);
  void post_object();
  void delete_object();
  Headers headers_to_store(std::string_view key, bool guess_type) const;
  std::optional<Moment> expiry() const;
  void store_object(const Bucket& bucket, Object object, const ObjectStore::Incoming* incoming);
  std::optional<Object> find(const Bucket& bucket, const std::string& key);
  MayRead reader();

  Exchange& exchange_;
  std::shared_ptr<ObjectStore> store_;
  const Request& request_;
  Query query_;
  std::string account_, container_, object_;
  User user_;  // without an id: nobody
  SignedBy signed_by_ = SignedBy::nobody;
  std::shared_ptr<const Bucket> bucket_, target_;
};

// Rounded up to a second.
inline std::string header_date(Moment moment) { return http_date((moment + 999) / 1000 * 1000); }

}  // namespace sd::http
