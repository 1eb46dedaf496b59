// Copies one copy or strip within a node: to another drive, or to another key. The result is complete.
//
//   marking -> announcing -> listing -> (reading -> putting), for each chunk -> ending -> flushing
//
// The result is durable when it ends with ok. After a failure it removes what it has begun. One call of a store is in
// flight at a time, always with the same ticket.
#pragma once

#include <cstdint>
#include <utility>

#include "core/store/store.hpp"

namespace sd::disks {

class ObjectCopy {
 public:
  enum class OnDamage : std::uint8_t { stay, carry_checksums };  // the latter leaves the blocks lost until a repair
  struct Place {
    StoreCalls* store = nullptr;
    ObjectKey key;
  };

  // `source`: the result of a query at `from`, with the note that the copy is to have. Nothing may be stored at `to`.
  ObjectCopy(Place from, Place to, StoreDone source, std::uint64_t ticket, BufferPool& pool, OnDamage on_damage)
      : from_(from), to_(to), source_(std::move(source)), ticket_(ticket), pool_(pool), on_damage_(on_damage) {}

  void start(Time now, StoreEffects& out);
  // True: it has ended.
  bool on_store(Time now, StoreDone&& done, StoreEffects& out);

  [[nodiscard]] Status status() const { return status_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] bool met_damage() const { return met_damage_; }  // that a repair may cure

 private:
  // The mark is flushed, so that the chunks are written once: see StoreCalls::begin_sync.
  enum class Step : std::uint8_t { marking, announcing, listing, reading, putting, ending, flushing, undoing };

  bool may_carry(const StoreDone& chunk);
  void next_chunk(Time now, StoreEffects& out);
  void put(Time now, StoreDone&& chunk, StoreEffects& out);

  Place from_;
  Place to_;
  StoreDone source_;
  std::uint64_t ticket_;
  BufferPool& pool_;
  OnDamage on_damage_;
  Step step_ = Step::marking;
  std::uint64_t chunks_ = 0;  // left to read
  std::uint32_t chunk_ = 0;
  std::uint64_t bytes_ = 0;
  Status status_ = Status::ok;
  bool met_damage_ = false;
};

}  // namespace sd::disks
