#include "runtime/services/objects/large_object.hpp"

#include <algorithm>

#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

namespace {

constexpr int max_depth = 10;
constexpr std::size_t segments_per_page = 10000;

// The part of `leaves` between two bytes.
std::vector<Leaf> cut(const std::vector<Leaf>& leaves, const ByteRange& range) {
  std::vector<Leaf> out;
  std::uint64_t at = 0;
  for (const Leaf& leaf : leaves) {
    const std::uint64_t begin = std::max(range.begin, at), end = std::min(range.end, at + leaf.size());
    if (begin < end) {
      Leaf part = leaf;
      if (leaf.data.empty())
        part.range = {leaf.range.begin + begin - at, leaf.range.begin + end - at};
      else
        part.data = leaf.data.substr(begin - at, end - begin);
      out.push_back(std::move(part));
    }
    at += leaf.size();
  }
  return out;
}

}  // namespace

std::vector<swift::Segment> read_manifest(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                          const Object& object) {
  return swift::manifest_of_text(call::read_range(store, exchange, bucket.catalog, object, 0, object.stored_size()));
}

// `budget`: bytes of manifests that may still be read. Ten levels of 1000 references to the next level are ten small
// objects, so the depth alone bounds nothing.
static std::optional<Leaves> expand_manifest(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                             const Object& object, const MayRead& may_read, int depth,
                                             std::uint64_t& budget) {
  const std::uint64_t bytes = parse_number(object.headers.get(manifest_size)).value_or(0);
  if (depth > max_depth || bytes > budget) return std::nullopt;
  budget -= bytes;
  Leaves leaves;
  leaves.etag = object.headers.get(static_etag);
  std::string container_name;
  std::shared_ptr<const Bucket> container;  // of the previous segment: a lookup may go to another node
  for (const swift::Segment& segment : read_manifest(exchange, store, bucket, object)) {
    std::vector<Leaf> own;
    if (!segment.data.empty()) {
      own.push_back({.data = segment.data});
    } else {
      if (std::exchange(container_name, segment.container) != segment.container)
        container = store.container(exchange, bucket.owner, segment.container);
      if (!container || !may_read(*container, segment.object)) return std::nullopt;
      const std::uint64_t size = segment.size.value_or(0);
      if (segment.is_manifest) {
        const auto nested = call::find_object(store, exchange, container->catalog, container->id, segment.object, {});
        if (!nested || !is_static_manifest(*nested)) return std::nullopt;
        auto inner = expand_manifest(exchange, store, *container, *nested, may_read, depth + 1, budget);
        if (!inner) return std::nullopt;
        own = std::move(inner->list);
      } else {
        own.push_back({.bucket = container, .key = segment.object, .etag = segment.etag, .range = {0, size}});
      }
      if (!segment.range.empty())
        if (const auto ranges = parse_ranges("bytes=" + segment.range, size); ranges && !ranges->empty())
          own = cut(own, ranges->front());
    }
    for (Leaf& leaf : own) {
      leaves.size += leaf.size();
      leaves.list.push_back(std::move(leaf));
    }
  }
  return leaves;
}

std::optional<Leaves> leaves_of_static(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                       const Object& object, const MayRead& may_read) {
  std::uint64_t budget = swift::max_stored_manifest;
  return expand_manifest(exchange, store, bucket, object, may_read, 0, budget);
}

std::optional<Leaves> leaves_of_dynamic(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                        const Object& object, const MayRead& may_read) {
  std::string path = percent_decode(object.headers.get(dynamic_mark));
  if (path.starts_with('/')) path.erase(0, 1);
  const auto slash = path.find('/');
  if (slash == std::string::npos) return std::nullopt;
  const auto container = store.container(exchange, bucket.owner, path.substr(0, slash));
  if (!container || !may_read(*container, path.substr(slash + 1))) return std::nullopt;
  Leaves leaves;
  Digest etags(Algorithm::md5);
  ListQuery query{.prefix = path.substr(slash + 1), .most = segments_per_page};
  for (;;) {
    const auto listing = call::list_objects(store, exchange, container->catalog, container->id, query);
    for (const auto& [prefix, segment] : listing.entries) {
      if (!may_read(*container, segment.key)) return std::nullopt;
      etags.update(segment.etag);
      if (segment.size == 0) continue;
      leaves.list.push_back(
          {.bucket = container, .key = segment.key, .etag = segment.etag, .range = {0, segment.size}});
      leaves.size += segment.size;
    }
    if (!listing.next) break;
    query.after = *listing.next;
  }
  leaves.etag = to_hex(etags.finish());
  return leaves;
}

bool read_leaves(Exchange& exchange, const std::shared_ptr<ObjectStore>& store, const Leaves& leaves, ByteRange range,
                 const ObjectStore::Sink& sink) {
  for (const Leaf& leaf : cut(leaves.list, range)) {
    if (!leaf.data.empty()) {
      sink(std::as_bytes(std::span(leaf.data.data(), leaf.data.size())));
      continue;
    }
    auto [object, extents, pin] = store->open(exchange, *leaf.bucket, leaf.key, {}, leaf.range);
    if (!object || object->delete_marker || (!leaf.etag.empty() && object->etag != leaf.etag) ||
        object->stored_size() < leaf.range.end)
      return false;
    store->read(exchange, std::move(extents), sink);
  }
  return true;
}

}  // namespace sd::http
