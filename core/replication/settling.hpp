// Which erasure-coded objects of a disk have writes that are not settled, and when a flush is due to settle them
// (docs/design/erasure-coding.md, "No write hole"). It lives for one generation.
//
// One flush settles at a time: what was acknowledged when it began, and no more. So only the end of that very flush
// counts. One that began earlier, also in an earlier generation, may have passed a member before these writes did.
#pragma once
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::replication {

class Settling {
 public:
  using Versions = std::vector<std::pair<Oid, Version>>;
  // A fourth of what a member has room for: by the time that the flush is over there is still some.
  static constexpr std::uint64_t urgent_bytes = 8u << 20;

  // A write was sent that takes at most so much of a member's journal until it is settled.
  void on_sent(std::uint64_t bytes) { bytes_ += bytes; }
  // The object has acknowledged writes that are not settled.
  void add(Oid oid) { unsettled_.insert(oid); }
  // A write waits until something is settled.
  void hurry() { hurried_ = true; }
  // So does one of this object, for which a member had no room.
  void on_refused(Oid oid) {
    refused_.insert(oid);
    hurry();
  }
  std::set<Oid> take_refused() { return std::exchange(refused_, {}); }

  // A flush is due before long, or at once.
  bool wanted() const { return flush_ == 0 && !unsettled_.empty(); }
  bool urgent() const { return wanted() && (hurried_ || bytes_ >= urgent_bytes); }

  // A flush of all members begins; its number is not 0. `acknowledged(oid)` gives the newest version that all hold,
  // or nothing if that is not known.
  void begin(std::uint64_t flush, auto&& acknowledged) {
    if (!wanted()) return;
    flush_ = flush;
    for (const Oid oid : std::exchange(unsettled_, {}))
      if (const auto version = acknowledged(oid)) flushing_.emplace_back(oid, *version);
    hurried_ = false;
    bytes_ = 0;
  }
  // What this flush was to make durable; nothing if it was another's turn.
  Versions end(std::uint64_t flush) {
    if (flush != flush_) return {};
    flush_ = 0;
    return std::exchange(flushing_, {});
  }

 private:
  std::set<Oid> unsettled_, refused_;
  std::uint64_t bytes_ = 0;  // sent since the last flush began
  bool hurried_ = false;
  std::uint64_t flush_ = 0;  // the one that settles; 0: none
  Versions flushing_;
};

}  // namespace sd::replication
