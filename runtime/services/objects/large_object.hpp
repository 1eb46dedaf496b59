// Large objects that consist of others: Swift's static and dynamic manifests, as any protocol reads them.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "core/services/http/conditions.hpp"
#include "core/services/swift/manifest.hpp"
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

// One stretch of an ordinary object, or bytes.
struct Leaf {
  std::shared_ptr<const Bucket> bucket{};
  std::string key{}, etag{};  // as it was when the manifest was made; empty: any
  ByteRange range{};
  std::string data{};
  std::uint64_t size() const { return data.empty() ? range.size() : data.size(); }
};
struct Leaves {
  std::vector<Leaf> list;
  std::uint64_t size = 0;
  std::string etag;  // of all together, without quotes
};

// Whether the client may read this segment.
using MayRead = std::function<bool(const Bucket&, std::string_view key)>;
// Nothing if a segment is missing or not readable, or if the manifests exceed 10 levels or swift::max_stored_manifest.
std::optional<Leaves> leaves_of_static(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                       const Object& object, const MayRead& may_read);
std::optional<Leaves> leaves_of_dynamic(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                        const Object& object, const MayRead& may_read);
std::vector<swift::Segment> read_manifest(Exchange& exchange, ObjectStore& store, const Bucket& bucket,
                                          const Object& object);

// Gives a range of it to `sink`, in order. False: a segment has changed or is gone; nothing was given if it is the
// first.
bool read_leaves(Exchange& exchange, const std::shared_ptr<ObjectStore>& store, const Leaves& leaves, ByteRange range,
                 const ObjectStore::Sink& sink);

}  // namespace sd::http
