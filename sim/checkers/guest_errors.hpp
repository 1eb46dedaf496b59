// Which errors a guest may get. Each needs an excuse: something that has happened in the run, not merely a fault that
// is enabled. A node that is stopped closes its connections, and fails no request.
#pragma once
#include <array>
#include <map>
#include <optional>
#include <set>

#include "core/base/status.hpp"
#include "sim/config.hpp"

namespace sd::sim {

enum class Excuse : std::uint8_t {
  beyond_plan,
  full,
  tight,
  no_spare_copy,
  no_good_copy,
  long_absence,
  old_retry,
  not_fast,
  lost_writes,
  timeout,
  count
};
using ExcuseCounts = std::array<std::uint64_t, static_cast<std::size_t>(Excuse::count)>;
inline constexpr std::array<std::string_view, ExcuseCounts().size()> excuse_names{
    "faults may exceed the redundancy",
    "a drive was full",
    "no space for new blocks",
    "damage without a spare copy",
    "the good copies of a damaged block were away",
    "too many replicas were away for 25 s, below format level 6",
    "an old retry below format level 5",
    "zeros could not be written fast",
    "unflushed writes were lost with their keeper",
    "a request timed out during a fault"};

// A little less than peering waits for absent replicas.
inline constexpr Time long_wait = seconds(25);

// Which nodes' copies of which blocks were damaged, in any VDI. Sets of nodes have a bit for each.
class DamageRecord {
 public:
  void add(std::uint64_t sector, std::uint32_t node) { nodes_[sector / sectors_per_block] |= 1u << node; }
  void note_absent(std::uint32_t node, Time now, Time until);
  // A change has ended without success. If the good copy of a damaged block left meanwhile, it may have applied the
  // change alone: then no copy has the block's committed contents.
  void note_failed_change(std::uint64_t first, std::uint64_t count, Time began, const Config& config);
  bool may_be_lost(std::uint64_t first, std::uint64_t count) const;
  // With damage in these sectors, or in a stripe that may hold them.
  std::uint32_t nodes_near(std::uint64_t first, std::uint64_t count, const Config& config) const;
  // Whether some damaged block of the range may have had no good copy on a current node since then.
  bool lacked_good_copy(std::uint64_t first, std::uint64_t count, Time since, const Config& config) const;

 private:
  static constexpr std::uint64_t sectors_per_block = limits::block_size / limits::sector_size;
  std::map<std::uint64_t, std::uint32_t> nodes_;  // by block
  std::map<std::uint32_t, Time> absent_since_, absent_until_;
  std::set<std::uint64_t> lost_;  // blocks
};

// Where nodes with bad drives have found damage, in any VDI. Such faults hit any page, and only the store knows
// what a page holds.
class ReportedDamage {
 public:
  void note(std::string_view log_line);
  bool touches(std::uint64_t first, std::uint64_t count) const;

 private:
  std::set<std::pair<std::uint64_t, std::uint64_t>> sectors_;  // first and end
};

// What has happened in a run so far.
struct Circumstances {
  FaultSet struck = 0;
  DamageRecord damage;
  ReportedDamage reported;
  Time short_of_space_until = 0;      // some drive was, or its node may not have noticed the end yet
  Time too_few_until = 0;             // more nodes were absent or outdated than some VDI can spare
  bool damage_without_spare = false;  // a drive had returned bad data, and some VDI lacked its full redundancy
  Time long_absence_at = 0;           // when the history was last open for `long_wait`
  Time old_retry_at = 0;              // when an owner last logged that it cannot look up a retry
  Time detached_retry_at = 0;         // likewise, because its VDI was flattened or converted meanwhile
  bool lost_volatile = false;         // a node has lost its power or a drive

  void note_shortage(Time now) { short_of_space_until = now + seconds(5); }
};

struct GuestError {
  OpClass kind{};
  Status status{};
  Time began = 0, ended = 0;
  bool overwrite = false;              // see AllocatedBlocks
  std::uint64_t first = 0, count = 0;  // sectors
  // If the cluster log says that the guest has lost writes: since when it has run without a restart.
  std::optional<Time> lost_writes_since = {};
};

bool changes_data(OpClass kind);
std::optional<Excuse> excuse_for(const GuestError& error, const Config& config, const Circumstances& seen);

}  // namespace sd::sim
