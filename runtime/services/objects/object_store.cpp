#include "runtime/services/objects/object_store.hpp"

#include <cstring>

#include "core/base/sim_bug.hpp"
#include "runtime/services/objects/admin.hpp"
#include "runtime/services/objects/body_reader.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

namespace {

constexpr std::size_t max_cached_buckets = 10000;

std::shared_ptr<const Bucket> loaded(std::optional<Bucket> bucket, CatalogId catalog) {
  if (!bucket) return nullptr;
  bucket->catalog = catalog;
  parse_settings(*bucket);
  return std::make_shared<const Bucket>(std::move(*bucket));
}

}  // namespace

s3::Error Unavailable::error() const {
  if (is_damage()) return {"InternalError", "Stored data are damaged; an administrator can run `dog catalog check`"};
  if (status == Status::forbidden) return {"QuotaExceeded", "The quota of the bucket's pool is exceeded"};
  if (status == Status::not_enough_nodes) return {"InvalidRequest", text};
  const std::string_view code = status == Status::no_space ? "InsufficientStorage" : "ServiceUnavailable";
  return {code, text.empty() ? std::string(s3::message_of(code)) : text};
}

ObjectStore::ObjectStore(services::Host& host, CatalogId id, std::shared_ptr<catalog::Catalog> catalog,
                         const ExpiryOptions& expiry)
    : host_(host), id_(id), catalog_(std::move(catalog)), expiry_(*this, expiry) {}

std::expected<void, std::string> ObjectStore::start(Fiber& fiber) {
  try {
    return bodies_.start(fiber);
  } catch (const Unavailable& failure) {
    return std::unexpected(std::string(to_string(failure.status)));
  }
}

void ObjectStore::maintain(Fiber& fiber) {
  try {
    bodies_.restart_if_repaired(fiber);
    bodies_.update_charges(fiber);
    bodies_.delete_unused_disks(fiber);
    expiry_.step(fiber);
  } catch (const Unavailable& failure) {  // the next round tries again
    if (failure.is_damage())
      env().warning("S3 objects do not expire, because of damage in " +
                    services::catalog_vdi(services::s3_prefix, id_));
  }
}

services::Json ObjectStore::call(Fiber& fiber, const services::Json& request) {
  try {
    return request.contains("arguments") ? call::serve(*this, fiber, request) : administrate(fiber, *this, request);
  } catch (const Unavailable& failure) {
    services::Json reply = services::failure(s3::status_of(failure.error().code), failure.error().message);
    reply["cause"] = failure.status;
    return reply;
  }
}

// --- This catalog

Status ObjectStore::submit(Fiber& fiber, catalog::Catalog::Work work) {
  const auto status = fiber.wait_for<Status>([&](auto done) { catalog_->submit(std::move(work), std::move(done)); });
  // The work may have committed, so its body must not be trimmed. The next holder knows which slots are in use.
  if (status == Status::unavailable && !SD_BUG(body_freed_after_unknown_commit)) bodies_.stop();
  return status;
}

bool ObjectStore::readable(Fiber& fiber, catalog::Catalog::Work work) {
  const Status status = submit(fiber, std::move(work));
  if (status != Status::ok && status != Status::damaged) throw Unavailable(status);
  return status == Status::ok;
}

// An answer that was under way while something changed is not kept.
std::shared_ptr<const Bucket> ObjectStore::own_bucket(Fiber& fiber, const std::string& name) {
  if (const auto at = buckets_.find(name); at != buckets_.end()) return at->second;
  const std::uint64_t before = changes_;
  auto found = loaded(call::find_bucket(*this, fiber, id_, name), id_);
  if (found && before == changes_ && buckets_.size() < max_cached_buckets) buckets_.emplace(name, found);
  return found;
}

void ObjectStore::forget() {
  ++changes_;
  buckets_.clear();
}

Bucket ObjectStore::with_quota(Fiber& fiber, Bucket bucket) {
  const std::uint64_t limit = users_.byte_limit(fiber, bucket.owner);
  if (limit == 0) return bucket;
  std::uint64_t elsewhere = 0;
  for (const CatalogId other : call::catalogs_of(*this, fiber, first_catalog, bucket.owner))
    if (other != id_) elsewhere += call::stored_bytes(*this, fiber, other, bucket.owner);
  bucket.account_space = limit - std::min(limit, elsewhere);
  return bucket;
}

Object ObjectStore::put(Fiber& fiber, const Bucket& bucket, Object object, const Incoming* incoming,
                        const store::WriteConditions& conditions) {
  const Bucket limited = with_quota(fiber, bucket);
  // Quotas count a shared body again, and a manifest with the size of its segments.
  std::uint64_t unclaimed =
      object.size - (incoming && !incoming->claims.empty() ? std::min(object.size, incoming->body.size) : 0);
  if (!incoming && bucket.versioning == Versioning::off)
    if (const auto old = call::find_object(*this, fiber, id_, bucket.id, object.key, std::nullopt))
      unclaimed -= std::min(unclaimed, old->size);
  const auto claim = unclaimed > 0 ? bodies_.claim(fiber, bucket, unclaimed) : nullptr;
  store::FreedList freed;
  auto stored = run(fiber, [&](catalog::Database& db) {
    return store::put_object(db, limited, std::move(object), incoming ? &incoming->body : nullptr, conditions, now(),
                             freed);
  });
  if (!stored) throw stored.error();
  if (incoming) incoming->keep();
  if (claim) claim->keep();
  free(freed);
  return std::move(*stored);
}

// --- Buckets of any catalog

std::shared_ptr<const Bucket> ObjectStore::bucket(Fiber& fiber, const std::string& name) {
  if (auto own = own_bucket(fiber, name)) return own;
  const CatalogId home = call::locate(*this, fiber, first_catalog, name).value_or(first_catalog);
  return loaded(call::find_bucket(*this, fiber, home, name), home);
}

std::shared_ptr<const Bucket> ObjectStore::container(Fiber& fiber, const std::string& account,
                                                     const std::string& name) {
  const auto shared = bucket(fiber, name);
  return shared && shared->owner == account ? shared : bucket(fiber, account + "/" + name);
}

ObjectStore::Opened ObjectStore::open(Fiber& fiber, const Bucket& bucket, const std::string& key,
                                      std::optional<std::int64_t> version, ByteRange range) {
  Opened opened;
  if (bucket.catalog == id_) {
    run(fiber, [&](catalog::Database& db) {
      opened.object = store::find_object(db, bucket.id, key, version);
      if (opened.object) opened.extents = store::extents_of(db, *opened.object, range);
    });
    if (opened.object) opened.pin = bodies_.pin(opened.object->content);
  } else if ((opened.object = call::find_object(*this, fiber, bucket.catalog, bucket.id, key, version))) {
    const Extent whole{.size = opened.object->stored_size(),
                       .remote = std::make_shared<RemoteBody>(RemoteBody{bucket.catalog, *opened.object})};
    opened.extents = cut_extents({&whole, 1}, range);
  }
  if (opened.object && opened.object->expires != 0 && opened.object->expires <= now()) return {};
  return opened;
}

void ObjectStore::read(Fiber& fiber, std::vector<Extent> extents, const Sink& sink) {
  BodyReader reader(*this, std::move(extents));
  for (auto bytes = reader.next(fiber); !bytes.empty(); bytes = reader.next(fiber)) sink(bytes);
}

Incoming ObjectStore::copy(Fiber& fiber, const Bucket& bucket, std::vector<Extent> extents, const Sink& seen) {
  std::uint64_t length = 0;
  for (const Extent& extent : extents) length += extent.size;
  BodyReader reader(*this, std::move(extents));
  std::span<const std::byte> held;
  const auto source = [&](std::span<std::byte> to) {
    if (held.empty()) held = reader.next(fiber);
    const std::size_t size = std::min(to.size(), held.size());
    if (size > 0) std::memcpy(to.data(), held.data(), size);
    held = held.subspan(size);
    seen(to.first(size));
    return size;
  };
  return bodies_.receive(fiber, bucket, source, length);
}

std::unique_ptr<Incoming> ObjectStore::copy_body(Fiber& fiber, const Bucket& from, const Object& source,
                                                 const std::vector<Extent>& extents, const Bucket& to, Object& target) {
  target.etag = source.etag;
  target.size = source.size;
  target.content = source.content;
  target.parts = source.parts;
  if (data_vdi_of(from) == data_vdi_of(to)) return nullptr;
  const auto unseen = [](std::span<const std::byte>) {};
  auto all = std::make_unique<Incoming>();
  if (is_static_manifest(source)) {  // always stored in the catalog
    all->body.text = call::read_range(*this, fiber, from.catalog, source, 0, source.stored_size());
  } else if (source.parts == 0) {
    *all = copy(fiber, to, extents, unseen);
  } else {
    for (Part& part : call::parts_of(*this, fiber, from.catalog, source.content, 0, s3::max_parts)) {
      Incoming one = copy(fiber, to, cut_extents(extents, {all->body.size, all->body.size + part.size}), unseen);
      all->body.size += part.size;
      all->body.parts.push_back({std::move(part), std::move(one.body)});
      std::ranges::move(one.reservations, std::back_inserter(all->reservations));
      std::ranges::move(one.claims, std::back_inserter(all->claims));
    }
    if (all->body.parts.size() != source.parts) throw Unavailable(Status::busy);
  }
  return all;
}

}  // namespace sd::http
