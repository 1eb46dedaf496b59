// Charges the space that a survey has found to the VDIs and snapshots that users see.
//
// A deleted snapshot whose data is still shared has no name. Its space is charged to the oldest VDI or
// snapshot that descends from it through deleted snapshots only. So the figures of all names add up to the total.
#pragma once
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "core/space/usage_survey.hpp"

namespace sd::client {

// Bytes.
struct VdiSpace {
  std::uint64_t used = 0;       // allocated data, without redundancy
  std::uint64_t inherited = 0;  // the part of `used` that deleted snapshots hold
  std::uint64_t stored = 0;     // with all copies or strips
  std::uint64_t metadata = 0;   // on all nodes, in addition to `stored`
  bool complete = true;         // false: data may be on nodes that give no figures, so these are lower bounds
  bool estimated = false;       // from parity, or in whole objects

  VdiSpace& operator+=(const VdiSpace& other);
  std::optional<std::uint64_t> if_complete(std::uint64_t bytes) const {
    return complete ? std::optional(bytes) : std::nullopt;
  }
};

// The entries of a cluster, hidden ones included.
class Lineage {
 public:
  Lineage() = default;
  explicit Lineage(const VdiTreePage& tree);  // all pages together

  bool contains(std::uint32_t vid) const { return entries_.contains(vid); }
  // The entry, then its parent, and so on.
  std::vector<std::uint32_t> chain(std::uint32_t vid) const;
  // The same for several, each once.
  std::vector<std::uint32_t> chains(std::span<const VdiEntry> vdis) const;
  std::uint32_t parent(std::uint32_t vid) const;  // 0: none
  bool is_hidden(std::uint32_t vid) const { return contains(vid) && entries_.at(vid).hidden; }
  // The entry itself unless it is hidden; 0 if nobody is charged for it.
  std::uint32_t payer(std::uint32_t vid) const { return contains(vid) ? entries_.at(vid).payer : 0; }
  // The hidden entries that are charged to this one.
  std::span<const std::uint32_t> inheritance(std::uint32_t vid) const {
    return contains(vid) ? std::span(entries_.at(vid).inheritance) : std::span<const std::uint32_t>();
  }
  // Of a hidden entry, if the node has told it.
  std::optional<Redundancy> redundancy(std::uint32_t vid) const { return entries_.at(vid).redundancy; }

 private:
  struct Entry {
    std::uint32_t parent = 0, payer = 0;
    bool hidden = false;
    std::optional<Redundancy> redundancy{};
    std::vector<std::uint32_t> inheritance{};
  };
  std::map<std::uint32_t, Entry> entries_;
};

struct SpaceAccount {
  Lineage lineage;
  UsageSurvey survey;

  VdiSpace of(const VdiEntry& vdi) const;
  // An upper bound of the data that the VDI shows: its own and that of all its ancestors.
  std::optional<std::uint64_t> with_ancestors(const VdiEntry& vdi) const;
  // Stored bytes of deleted VDIs and snapshots that nothing needs and that nodes have yet to remove.
  std::uint64_t awaiting_removal() const;
};

}  // namespace sd::client
