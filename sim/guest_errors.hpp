// Which errors a guest may get. Each needs an excuse: something that has happened in the run, not merely a fault that
// is enabled. A node that is stopped closes its connections, and fails no request.
#pragma once
#include <array>
#include <optional>

#include "core/base/status.hpp"
#include "sim/config.hpp"

namespace sd::sim {

enum class Excuse : std::uint8_t { beyond_plan, full, tight, no_spare_copy, long_absence, old_retry, not_fast, count };
using ExcuseCounts = std::array<std::uint64_t, static_cast<std::size_t>(Excuse::count)>;
inline constexpr std::array<std::string_view, ExcuseCounts().size()> excuse_names{
    "faults may exceed the redundancy", "a drive was full",
    "no space for new blocks",          "damage without a spare copy",
    "replicas were away for 25 s",      "an old retry below format level 5",
    "zeros could not be written fast"};

// A little less than peering waits for absent replicas.
inline constexpr Time long_wait = seconds(25);

// What has happened in a run so far.
struct Circumstances {
  FaultSet struck = 0;
  bool damage_without_spare = false;  // a drive had returned bad data, and some VDI lacked its full redundancy
  Time long_absence_at = 0;           // when the history was last open for `long_wait`
  Time old_retry_at = 0;              // when an owner last logged that it cannot look up a retry
};

struct GuestError {
  OpClass kind{};
  Status status{};
  Time began = 0, ended = 0;
  bool overwrite = false;  // see AllocatedBlocks
};

std::optional<Excuse> excuse_for(const GuestError& error, const Config& config, const Circumstances& seen);

}  // namespace sd::sim
