// Allocates the 4 MB slots of a data VDI to S3 bodies or NFS files.
//
//   free -> take -> in use -> retire -> (waits for readers) -> next_trim -> on_trimmed -> free
//
// A free slot reads as zeros. Only the slots in use and a high-water mark are stored, in the catalog: a new holder
// trims every other slot below the mark, so a crash at any step leaks nothing.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace sd::services {

inline constexpr std::uint64_t slot_size = 4u << 20;  // one object of the VDI

struct Run {  // of slots
  std::uint64_t first = 0, count = 0;
  std::uint64_t end() const { return first + count; }
  friend bool operator==(const Run&, const Run&) = default;
};

class Extents {
 public:
  using Owner = std::uint64_t;  // the body or file by which readers know their slots

  // Manages `all`. No slot from `mark` on was ever written. `used` is sorted by first slot.
  Extents(Run all, std::uint64_t mark, std::span<const Run> used);

  // Consecutive slots; nothing if the VDI has no such run. mark() must be durable before they are written.
  std::optional<Run> take(std::uint64_t count);
  std::uint64_t mark() const { return mark_; }
  void give_back(Run unwritten) { add(free_, unwritten); }

  // While an owner is pinned, the slots that it retires keep their data.
  void pin(Owner owner) { ++pins_[owner].readers; }
  void unpin(Owner owner);
  // No durable row names the slots, and none can.
  void retire(Run run, std::optional<Owner> owner = std::nullopt);

  // At most `most` slots to trim and flush. They are handed out again if that fails.
  std::optional<Run> next_trim(std::uint64_t most);
  void on_trimmed(Run run, bool durable);
  bool has_trims() const { return !retired_.empty(); }
  std::uint64_t pending() const { return pending_; }  // slots that are retired and not yet free

 private:
  using Runs = std::map<std::uint64_t, std::uint64_t>;  // first slot to count; neighbours are joined
  struct Pin {
    std::uint32_t readers = 0;
    std::vector<Run> retired;
  };
  static void add(Runs& runs, Run run);
  static Run cut(Runs& runs, Runs::iterator at, std::uint64_t most);

  std::uint64_t limit_, mark_, pending_ = 0;
  std::uint64_t trim_cursor_ = 0;  // goes round, so that a run which cannot be trimmed blocks no other
  Runs free_, retired_;
  std::map<Owner, Pin> pins_;
};

}  // namespace sd::services
