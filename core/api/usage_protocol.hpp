// The request for allocated space and its reply. usage_survey.hpp explains how the replies of all nodes are combined.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

namespace sd::client {

// -> Data(UsagePage): the next objects of the asked node, in the order of their names
struct SpaceUsage {
  static constexpr std::uint32_t number = 1260;
  static constexpr std::size_t max_vids = 512;
  std::uint64_t from = 0;                   // an Oid: 0, or UsagePage::next
  std::vector<std::uint32_t> vids{};        // only these entries; empty: all
  std::vector<std::uint64_t> absent{};      // nodes that give no figures
  std::vector<std::uint64_t> incomplete{};  // nodes that give figures but may lack objects
  bool per_object = false;                  // list every data object instead of adding it to `used` and `away`
  static void fields(auto& s, auto&& f) { f(s.from, s.vids, s.absent, s.incomplete, s.per_object); }
};

// Bytes. The objects of a conversion's successor are reported under the vid of its VDI.
struct EntryUsage {
  std::uint32_t vid = 0;
  std::uint64_t used = 0;           // data, without redundancy, that no other node counts
  std::uint64_t stored = 0;         // data and parity blocks on this node, wherever they belong
  std::uint64_t metadata = 0;       // metadata files and index objects on this node
  std::uint64_t away = 0;           // as `stored`, on absent nodes, judged by this node's replicas
  std::uint64_t metadata_away = 0;  // likewise
  std::uint8_t pool = 0;            // in which these objects are
  static void fields(auto& s, auto&& f) { f(s.vid, s.used, s.stored, s.metadata, s.away, s.metadata_away, s.pool); }
};

// A replica that is not part of `used` and `away`, because no single node can count its object.
struct ObjectUsage {
  std::uint64_t oid = 0;
  std::uint32_t vid = 0;       // as in EntryUsage
  std::uint16_t blocks = 0;    // see Allocation
  std::uint8_t full_runs = 0;  // likewise
  std::uint8_t policy = 0;     // 0: a copy
  std::uint8_t strip = 0;
  std::uint8_t away = 0;  // replicas of the object that belong on absent nodes
  bool current = false;   // it has taken part in every write
  std::uint8_t pool = 0;
  static void fields(auto& s, auto&& f) {
    f(s.oid, s.vid, s.blocks, s.full_runs, s.policy, s.strip, s.away, s.current, s.pool);
  }
};

// Nodes divide the counting among themselves consistently only if they agree on this.
struct UsageBasis {
  std::uint32_t epoch = 0, clean_epoch = 0;
  std::uint64_t converted = 0;  // objects that the running conversions have moved
  friend bool operator==(const UsageBasis&, const UsageBasis&) = default;
  static void fields(auto& s, auto&& f) { f(s.epoch, s.clean_epoch, s.converted); }
};

// The worst of the epochs in which an absent or incomplete node may have stored data.
struct ZoneLoss {
  std::uint32_t missing = 0;          // zones with such a node, or with one that took no writes
  std::uint32_t intact = UINT32_MAX;  // the other zones
  void add(const ZoneLoss& other) { *this = {std::max(missing, other.missing), std::min(intact, other.intact)}; }
  static void fields(auto& s, auto&& f) { f(s.missing, s.intact); }
};

struct UsagePage {
  std::uint64_t uncounted = 0;  // objects left for the node's census; if there are any, the rest is empty
  bool lost_drive = false;      // and recovery has not replaced its objects yet
  UsageBasis basis{};
  std::vector<ZoneLoss> losses{};      // by pool id
  std::vector<EntryUsage> entries{};   // a vid may appear several times
  std::vector<ObjectUsage> objects{};  // by oid
  std::uint64_t next = 0;              // ask again from here; 0: that was all
  static void fields(auto& s, auto&& f) {
    f(s.uncounted, s.lost_drive, s.basis, s.losses, s.entries, s.objects, s.next);
  }
};

}  // namespace sd::client
