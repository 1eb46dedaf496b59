// One catalog of S3 and Swift on the node that holds it, as requests use it.
#pragma once
#include <type_traits>
#include <variant>

#include "runtime/services/host/host.hpp"
#include "runtime/services/http/exchange.hpp"
#include "runtime/services/objects/bodies.hpp"
#include "runtime/services/objects/expiry.hpp"
#include "runtime/services/objects/users.hpp"

namespace sd::http {

using services::CatalogId;
using services::first_catalog;

// The storage failed. Every function that takes a fiber may throw it.
struct Unavailable : std::exception {
  explicit Unavailable(Status s, std::string why = {}) : status(s), text(std::move(why)) {}
  const char* what() const noexcept override { return "the S3 gateway's storage is unavailable"; }
  bool is_damage() const { return status == Status::damaged || status == Status::io_error; }
  s3::Error error() const;  // for the client; it always has a message
  Status status;
  std::string text;
};

class ObjectStore final : public services::Service {
 public:
  ObjectStore(services::Host& host, CatalogId id, std::shared_ptr<catalog::Catalog> catalog,
              const ExpiryOptions& expiry);

  std::expected<void, std::string> start(Fiber& fiber) override;
  void maintain(Fiber& fiber) override;
  services::Json call(Fiber& fiber, const services::Json& request) override;
  bool lost() const override { return bodies_.lost(); }
  void stop() override { bodies_.stop(); }

  services::Host& host() const { return host_; }
  services::Environment& env() const { return host_.env(); }
  CatalogId id() const { return id_; }
  Moment now() const { return static_cast<Moment>(env().wall_time() / milliseconds(1)); }  // on any thread
  Bodies& bodies() { return bodies_; }
  Users& users() { return users_; }
  services::Mutex& placement_mutex() { return placement_mutex_; }

  // --- This catalog. For buckets that may be in another, see procedures.hpp.

  // Runs `work(Database&)` and returns what it returns, once that is durable. It is undone if the work says
  // Database::give_up, and what it returns says why.
  template <typename Work>
  auto run(Fiber& fiber, Work&& work) {
    using Returned = std::invoke_result_t<Work, catalog::Database&>;
    using Result = std::conditional_t<std::is_void_v<Returned>, std::monostate, Returned>;
    std::optional<Result> result;
    const Status status = submit(fiber, [&](catalog::Database& db) {
      if constexpr (std::is_void_v<Returned>) {
        work(db);
        result.emplace();
      } else {
        result.emplace(work(db));
      }
    });
    if (!result || (status != Status::ok && status != Status::invalid && status != Status::not_found))
      throw Unavailable(status);
    return std::move(*result);
  }
  Status submit(Fiber& fiber, catalog::Catalog::Work work);  // does not throw
  bool readable(Fiber& fiber, catalog::Catalog::Work work);  // false if the work met damage

  // Cached until forget(). Null if this catalog has no such bucket.
  std::shared_ptr<const Bucket> own_bucket(Fiber& fiber, const std::string& name);
  // To be called after a change of a bucket, before it is answered.
  void forget();

  using Incoming = http::Incoming;
  // As store::put_object: `incoming` is a new body. Throws what keeps the object from being stored (s3::Error).
  Object put(Fiber& fiber, const Bucket& bucket, Object object, const Incoming* incoming,
             const store::WriteConditions& conditions);
  // The bucket with Bucket::account_space, for work that adds bytes to it.
  Bucket with_quota(Fiber& fiber, Bucket bucket);
  // After the change that freed them was committed.
  void free(const store::FreedList& list) { bodies_.free(list); }

  // --- Buckets of any catalog

  std::shared_ptr<const Bucket> bucket(Fiber& fiber, const std::string& name);  // nullptr: there is none
  // Swift's names belong to an account. One that is somebody else's bucket already is kept as "ACCOUNT/NAME", which no
  // bucket is called: S3 does not see it.
  std::shared_ptr<const Bucket> container(Fiber& fiber, const std::string& account, const std::string& name);

  struct Opened {
    std::optional<Object> object;
    std::vector<Extent> extents;
    Bodies::Pin pin;
  };
  // The object and a range of its stored body. A body in another catalog is not pinned: reading it fails with
  // Status::busy once it is deleted.
  Opened open(Fiber& fiber, const Bucket& bucket, const std::string& key, std::optional<std::int64_t> version = {},
              ByteRange range = {0, UINT64_MAX});
  // Gives the bytes to `sink`, in their order. What it throws is passed on.
  using Sink = std::function<void(std::span<const std::byte>)>;
  void read(Fiber& fiber, std::vector<Extent> extents, const Sink& sink);
  // Stores the bytes again, for a bucket of this catalog; `seen` is shown them.
  Incoming copy(Fiber& fiber, const Bucket& bucket, std::vector<Extent> extents, const Sink& seen);
  // Gives `copy`, a new object in `to`, the body of `source`: shared if possible, otherwise stored again with the same
  // parts. `extents` are all of the source's.
  std::unique_ptr<Incoming> copy_body(Fiber& fiber, const Bucket& from, const Object& source,
                                      const std::vector<Extent>& extents, const Bucket& to, Object& copy);

 private:
  services::Host& host_;
  const CatalogId id_;
  const std::shared_ptr<catalog::Catalog> catalog_;
  Bodies bodies_{*this};
  Users users_{*this};
  Expiry expiry_;
  services::Mutex placement_mutex_;
  std::map<std::string, std::shared_ptr<const Bucket>> buckets_;
  std::uint64_t changes_ = 0;
};

}  // namespace sd::http
