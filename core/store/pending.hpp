// Updates that are in the journal and have not taken effect: a strip's member keeps them until the owner says that they
// are committed (Store::settle), so that a write of which too few strips are left can be dropped.
//
// Problem: such an update may wait for as long as its owner is dead. Its record would pin the journal's tail, and
// nothing but the journal has it: metadata slots and object files tell of what is settled only.
//
// Sketch: records hold the resulting whole blocks, so that settling reads nothing, and dropping the newest restores
// what was before. A checkpoint that moves the tail to a point M first writes all that is pending once more, in one
// batch that follows M at once: the carry. So whatever is settled or dropped behind M finds its update behind M as
// well. Being one batch, the carry is in the journal whole or not at all.
//
// Room: an update is taken only if all that is pending could still be carried, and the largest update still be written
// after that; JournalWriter keeps that much free. Whoever starts again right behind a carry whose checkpoint was cut
// short may have no room for another one. Then the tail goes to the point before the oldest record of what is pending,
// which is that carry or younger.
//
// The updates of an object form a chain: each names the one before, the first of them the settled version. An object
// that is incomplete has none.
#pragma once
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "core/store/context.hpp"
#include "core/store/journal.hpp"
#include "core/store/object.hpp"

namespace sd::store_detail {

class PendingUpdates {
 public:
  explicit PendingUpdates(Context& context) : context_(context) {}

  // A record of a pending update of `o`, in the batch behind `before`, which holds all records of the update. In replay
  // also of a copy, which takes the place of what is known.
  void add(Object& o, const journal::Record& record, const journal::Point& before, std::span<const std::uint32_t> crcs,
           std::span<const Slice> slices);
  // The batch behind this point holds all that is pending.
  void carried(const journal::Point& before);
  // Behind it the journal has all that is pending, if anything is.
  journal::Point oldest() const;
  // Forgets the updates of `o` up to and including `to`.
  void forget(Object& o, Version to);
  void forget_above(Object& o, Version to);
  void forget_all(Object& o);

  // Payload in memory, and what bounds it together with the number of records.
  std::uint64_t bytes() const { return total_.blocks * limits::block_size; }
  std::uint64_t updates() const { return updates_; }
  bool none() const { return updates_ == 0; }
  // May so much more be pending, as far as memory goes?
  bool has_room(std::size_t records, std::size_t blocks) const;
  // Bytes of a batch of all that is pending, and so much more.
  std::uint64_t carry_bytes(std::size_t records = 0, std::size_t blocks = 0) const;
  // Objects with pending updates.
  const std::vector<Object*>& objects() const { return objects_; }
  // Replies with all of them that are of the call's VDI, from its object on, unordered and without versions.
  void list(const StoreCall& call);
  // See StoreDone::in_the_way.
  std::vector<std::pair<Oid, Version>> name_some();
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  struct Shape {
    std::uint64_t records = 0;
    std::uint64_t blocks = 0;
  };
  void discount_parts(const PendingUpdate& update);
  void leave(Object& o);

  Context& context_;
  Shape total_;
  std::uint64_t updates_ = 0;
  std::vector<Object*> objects_;
  std::size_t named_ = 0;  // of objects_, by name_some
};

// True if the updates follow one another, and the first of them what is settled.
bool is_chain(const Object& o);
// What the newest pending update of this block makes of it: nullptr if none changes it.
const PendingPart* newest_part(const Object& o, std::uint32_t block);
// The bytes of one block of a part that writes.
Slice block_of(const PendingPart& part, std::uint32_t block);
// As settled, or by the newest pending update.
Version newest_version(const Object& o);
std::string newest_note(const Object& o);
bool newest_is_allocated(const Object& o, std::uint32_t block);
// Fills in `contents` and `pending`.
void describe_newest(const Object& o, StoreDone& done);
bool is_pending(const Object& o, Version version);

}  // namespace sd::store_detail
