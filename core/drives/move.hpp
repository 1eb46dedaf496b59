// One object's way from one disk of a node to another.
//
// Its contents are copied to the other store, made durable there, and then removed from the first. So after a crash an
// object may be on both: the same machine brings that to its end. Of two that are whole the newer one counts, and one
// that is no copy yet counts for nothing. An exclusion marker makes an older copy incomplete, which keeps its blocks.
// Of two markers the later one stays. An older copy that may yet fill a loss is set aside (set_aside.hpp).
//
// An object of which one strip has to stay is not torn apart.
//
// Promises: nothing is removed before what replaces it is durable. An object of which something is still pending, that
// is no copy itself, or that cannot be read now, stays where it is: a disk may read the next time what it could not.
// Whatever fails leaves the object where it was. Nobody else may use the object meanwhile.
//
// One call of a store is under way at a time; its ticket is always the same.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "core/drives/object_copy.hpp"
#include "core/drives/set_aside.hpp"
#include "core/store/store.hpp"

namespace sd::disks {

// How a move keeps an older copy.
struct RemainsRules {
  std::optional<NodeTag> holder;  // see RemainsNote; nothing below disasters_level, which has no remains
  bool may_fill_loss = false;     // the log may record the object as lost
};

class Move {
 public:
  using OnDamage = ObjectCopy::OnDamage;
  // Both stores outlive this, unless `abort` is called.
  Move(Oid oid, StoreCalls& from, StoreCalls& to, std::uint64_t ticket, BufferPool& pool, OnDamage on_damage,
       RemainsRules remains = {})
      : oid_(oid),
        from_(&from),
        to_(&to),
        ticket_(ticket),
        pool_(pool),
        on_damage_(on_damage),
        remains_(remains),
        strips_(from.strips(oid)) {}

  Oid oid() const { return oid_; }
  std::uint64_t ticket() const { return ticket_; }
  bool uses(const StoreCalls& store) const { return &store == from_ || &store == to_; }
  void start(Time now, StoreEffects& out);
  // The answer that it waited for. True: it has ended.
  bool on_store(Time now, StoreDone&& done, StoreEffects& out);
  // One of the stores is about to go: the next answer is the last.
  void abort() {
    step_ = Step::aborted;
    from_ = to_ = nullptr;
  }
  bool complete() const { return complete_; }  // all of the object is at the other disk
  std::uint64_t bytes() const { return bytes_; }
  bool met_damage() const { return met_damage_; }  // that a repair may cure

 private:
  enum class Step : std::uint8_t {
    survey,      // whether each strip here can move: else the object would be on two disks
    look_there,  // what the other store has of it
    look_here,
    outrank,          // the copy here becomes incomplete ...
    outrank_durably,  // ... before the marker there goes
    clear,            // what it has there is older, or no copy
    copy,
    set_aside,
    remove,  // here
    aborted,
  };

  void look_there(Time now, ObjectKey other, StoreEffects& out);
  bool next_strip(Time now, StoreEffects& out);
  bool turn_around(Time now, StoreEffects& out);
  std::optional<SetAside::Order> order_to_keep(const StoreDone& here, std::uint64_t since) const;
  bool on_looked(Time now, const StoreDone& here, StoreEffects& out);
  bool on_outranked(Time now, StoreEffects& out);
  void copy(Time now, StoreEffects& out);
  bool on_copied(Time now, StoreEffects& out);
  bool set_aside(Time now, SetAside::Order order, StoreEffects& out);
  ObjectKey key() const { return {oid_, strips_.back()}; }

  Oid oid_;
  StoreCalls* from_;
  StoreCalls* to_;
  std::uint64_t ticket_;
  BufferPool& pool_;
  OnDamage on_damage_;
  RemainsRules remains_;
  std::vector<std::uint8_t> strips_;  // left to move; the last is under way
  std::size_t surveyed_ = 0;
  Step step_ = Step::look_there;
  ObjectKey other_;  // what `there_` describes
  StoreDone there_, here_;
  bool then_copy_ = false;  // after `clear`
  std::optional<ObjectCopy> copy_;
  std::unique_ptr<SetAside> set_aside_;
  std::uint64_t bytes_ = 0;
  bool complete_ = true;
  bool met_damage_ = false;
};

}  // namespace sd::disks
