// Keeps a node's outdated copy or strips of an object as *remains*, if the object's note wants them. Recovery may then
// overwrite the original (docs/design/loss-record.md).
//
//   (looking -> [describing] -> comparing -> [clearing -> copying] -> [settling -> looking ... | removing]), per strip
//
// If the node has several strips, a survey first finds the current one. The others say nothing about what it has had.
//
// A strip that returns may lack this one's pending writes, so some versions before those are kept too.
//
// An incomplete original is never removed, because it shows that the node has missed writes. Its blocks are freed
// instead: (reopening -> listing -> freeing, for each chunk).
//
// A node keeps the newest remains of each strip. They are durable before the original is removed. One call of a store
// is in flight at a time, always with the same ticket, and nobody else may change the object meanwhile.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/loss_note.hpp"
#include "core/drives/object_copy.hpp"

namespace sd::disks {

class SetAside {
 public:
  struct Order {
    Oid oid;
    LossNote note;               // of the object as it is now, or is about to be
    NodeTag holder = no_node;    // see RemainsNote
    Version settle_to = {};      // pending writes up to this one are kept; if the strip cannot be at it, all are
    bool removes = false;        // the original
    bool takes_remains = false;  // those that a foreign drive holds itself are copied too
  };

  SetAside(Order order, StoreCalls& from, StoreCalls& to, std::uint64_t ticket, BufferPool& pool);

  // Both return true when it has ended.
  bool start(Time now, StoreEffects& out);
  bool on_store(Time now, StoreDone&& done, StoreEffects& out);

  [[nodiscard]] Status status() const { return status_; }
  [[nodiscard]] bool removes() const { return order_.removes; }

 private:
  enum class Step : std::uint8_t {
    surveying,
    looking,
    describing,
    settling,
    comparing,
    clearing,
    copying,
    removing,
    reopening,
    listing,
    freeing,
  };

  [[nodiscard]] ObjectKey original() const { return keys_.back(); }
  [[nodiscard]] ObjectKey remains() const;
  bool on_surveyed(Time now, StoreDone&& done, StoreEffects& out);
  bool look(Time now, StoreEffects& out);
  bool next_strip(Time now, StoreEffects& out);
  bool on_looked(Time now, StoreDone&& done, StoreEffects& out);
  bool compare(Time now, StoreDone&& source, StoreEffects& out);
  bool settle(Time now, StoreEffects& out);
  bool on_compared(Time now, const StoreDone& kept, StoreEffects& out);
  bool on_kept(Time now, StoreEffects& out);
  bool free_chunk(Time now, StoreEffects& out);

  Order order_;
  StoreCalls& from_;
  StoreCalls& to_;
  std::uint64_t ticket_;
  BufferPool& pool_;
  std::vector<ObjectKey> keys_;  // left to do; the last one is next
  Step step_ = Step::looking;
  std::size_t surveyed_ = 0;
  ObjectKey current_{};
  std::uint8_t earlier_ = 0;  // so many later versions of the strip will be kept
  Version next_version_;      // the first of those
  bool drops_rest_ = false;
  bool is_noted_ = false;     // a copy that is itself to be filled must not replace the remains that can fill it
  bool is_partial_ = false;   // see RemainsNote; it must not replace complete remains either
  std::uint64_t chunks_ = 0;  // left to free
  StoreDone source_;
  std::optional<ObjectCopy> copy_;
  Status status_ = Status::ok;
};

// Whether the note wants the copy or strip that this query has found.
bool is_wanted(Oid oid, const LossNote& note, NodeTag holder, const StoreDone& copy);

}  // namespace sd::disks
