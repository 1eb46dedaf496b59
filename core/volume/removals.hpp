// Removes the data objects of a VDI that trims have emptied (docs/design/trim.md).
//
// An object becomes a candidate when it is trimmed, or when peering finds it empty. After a delay, in a clean epoch:
//
//   mapping (does the guest see any block?) -> querying (is every replica empty, and whose writes did it record?)
//       -> confirming (may a gateway still retry one of those writes?) -> dropping (Index::remove)
//
// Requests are not delayed before the last stage. Instead, the object must still have the version that was queried,
// and nothing in flight, when that stage begins. An attempt that fails for any reason but data is repeated later.
#pragma once
#include <bitset>
#include <map>
#include <optional>
#include <vector>

#include "core/cluster/loss_record.hpp"
#include "core/volume/index.hpp"

namespace sd::volume_detail {

// A set of object indexes that takes about one bit for each member of a dense range.
class ObjectSet {
 public:
  bool empty() const { return pages_.empty(); }
  // Ignored if the set is full, which takes objects from all over 64 TB.
  void insert(std::uint32_t index);
  void erase(std::uint32_t index);
  bool contains(std::uint32_t index) const;
  std::uint32_t take_first();  // the set is not empty
  void take_all_of(ObjectSet& other);

 private:
  static constexpr std::size_t max_pages = 32768;
  std::map<std::uint32_t, std::bitset<ObjectMap::page_entries>> pages_;
};

class Removals {
 public:
  Removals(replication::Context& context, replication::ObjectLog& objects, Index& index, Index::Waiters& volume)
      : context_(context), objects_(objects), index_(index), volume_(volume) {}

  // The object may be empty. Its delay begins again.
  void note(std::uint32_t index);
  // Peering or a scan has found it empty. That may happen often, and so does not prolong the delay.
  void on_found_empty(std::uint32_t index);
  // A write has failed for lack of space. If it was the first, the index names an object that no replica has, and a
  // disaster would count that as lost.
  void on_refused(std::uint32_t index) { refused_.push_back(index); }
  // There are candidates, and neither the format level nor a conversion rules out their removal.
  bool pending() const;
  // An attempt would fail if this object left the owner's table.
  bool needs(Oid oid) const { return oid.is_data() && attempts_.contains(oid.index()); }
  // Attempts may begin for a moment from now. The node calls this periodically while the epoch is clean.
  void allow();
  // Call after each input, when no caller holds a reference to an object: this may forget objects.
  void advance() {
    if (!refused_.empty()) take_back_entries();
    if (!answered_.empty() || !due_.empty()) run();
  }

  void on_mapped(std::uint32_t index, Status status, const Payload& blocks);
  void on_reply(replication::Op& op, NodeId from, const peer::ObjectReply& reply);
  void repeat(replication::Op& op);
  void on_removed(std::uint32_t index, Status status);
  void on_generation();
  void clear();

 private:
  enum class Stage : std::uint8_t { mapping, querying, confirming, dropping };
  enum class Outcome : std::uint8_t { proceed, keep, later };
  struct Attempt {
    Stage stage = Stage::mapping;
    Outcome outcome = Outcome::proceed;  // of the stage
    bool inherits_doubt = false;         // when it began
    std::uint64_t op = 0;                // querying, confirming: the requests in flight
    Version version;                     // that was queried
    std::size_t empty = 0;               // replicas or strips without a block
    std::vector<Origin> writers;         // for each gateway, its newest write that the object has recorded
  };

  [[nodiscard]] bool may_remove() const;
  void take_back_entries();
  void run();
  void begin(std::uint32_t index);
  Outcome next_stage(std::uint32_t index, Attempt& attempt);
  Outcome query(std::uint32_t index, Attempt& attempt);
  Outcome confirm(std::uint32_t index, Attempt& attempt);
  Outcome drop(std::uint32_t index, Attempt& attempt);
  void ask(std::uint32_t index, Attempt& attempt, const ActingSet& nodes);
  void send(const Attempt& attempt, replication::Op& op);
  Outcome judge_replica(std::uint32_t index, Attempt& attempt, const peer::ObjectReply& reply);
  void end_stage(std::uint32_t index, Outcome outcome);
  [[nodiscard]] cluster::Doubt inherited_doubt(std::uint32_t index) const;
  const replication::Object* idle_object(std::uint32_t index) const;

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Index& index_;
  Index::Waiters& volume_;
  ObjectSet recent_, older_, due_;  // candidates, which move on by one set in each period
  Time period_ends_ = 0;
  Time allowed_until_ = 0;
  std::map<std::uint32_t, Attempt> attempts_;
  std::vector<std::uint32_t> answered_;  // attempts whose stage has ended
  std::vector<std::uint32_t> refused_;   // in this input
};

}  // namespace sd::volume_detail
