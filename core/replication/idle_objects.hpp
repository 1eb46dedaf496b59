// Peered data objects of one VDI that have nothing in flight, in compact form.
//
// An Object takes up to 3 KB, so an owner keeps few of them. Peering the others again at each use would cost random I/O
// over a large VDI an extra round trip to every replica. This table keeps the result of peering in 24 bytes, plus 4 for
// each replica: 9 MB per TB with three copies. It omits Object::held, which only retried writes need.
//
// It is a cache. An object that it drops is peered again.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "core/replication/object.hpp"

namespace sd::replication {

class IdleObjects {
 public:
  // Keeps at most `max_pages` ranges of `page_objects` adjacent objects. Both are at least 1.
  IdleObjects(std::size_t max_pages, std::size_t page_objects) : max_pages_(max_pages), page_objects_(page_objects) {}

  // The object must be forgettable. It is ignored unless it is a data object, is ready and has no note.
  void put(const Object& object);
  // Removes the object from the table and returns it, ready. Null if it is not there.
  std::unique_ptr<Object> take(Oid oid, Redundancy redundancy);
  void clear();
  // The objects that have a replica on such a node are taken with 0 in its place from now on.
  void forget_nodes(const std::function<bool(NodeId)>& which);

 private:
  struct Entry {
    Version version;
    std::uint32_t round = 0;
    std::uint8_t replicas = 0;  // 0: the entry is unused
    bool blank : 1 = false;
    bool round_used : 1 = false;
    bool fences : 1 = false;
    bool has_surplus : 1 = false;
    bool held_dropped : 1 = false;
    bool records_dropped : 1 = false;
  };
  struct Replica {
    std::uint16_t node = 0;  // index into `nodes_`
    std::uint8_t strip = 0;
  };
  static_assert(sizeof(Entry) == 24 && sizeof(Replica) == 4 && limits::max_members <= UINT16_MAX);
  struct Page {
    std::vector<Entry> entries;
    std::vector<Replica> replicas;  // Redundancy::size() for each entry
  };

  Page* page_for(const Object& object);
  std::uint16_t index_of(NodeId node);

  std::size_t max_pages_, page_objects_;
  std::map<std::size_t, Page> pages_;
  std::vector<NodeId> nodes_;
  std::size_t misses_ = 0;  // objects that found the table full since a page was last replaced
};

}  // namespace sd::replication
