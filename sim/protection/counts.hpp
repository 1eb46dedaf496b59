// Events that runs count, to show that the checkers have something to judge.
#pragma once
#include <cstdint>
#include <string_view>

#define SD_PROTECTION_COUNTS(X)       \
  X(writes)                           \
  X(writes_refused)                   \
  X(sectors_checked)                  \
  X(node_restarts)                    \
  X(leader_changes)                   \
  X(power_losses_of_a_cluster)        \
  X(clock_jumps)                      \
  X(shrinks)                          \
  X(conversions)                      \
  X(creation_times_checked)           \
  X(group_cuts_checked)               \
  X(writes_into_cut_at_lagging_owner) \
  X(group_rollbacks)                  \
  X(group_clones)                     \
  X(scheduled_runs)                   \
  X(missed_runs_reported)             \
  X(snapshots_pruned)                 \
  X(backups_saved)                    \
  X(backups_failed)                   \
  X(backups_removed)                  \
  X(backups_restored)                 \
  X(archive_files_damaged)            \
  X(backups_found_damaged)            \
  X(deletions_restored)               \
  X(rollbacks_restored)               \
  X(trash_items_expired)              \
  X(protected_deletions_refused)      \
  X(transfers)                        \
  X(transfers_resumed)                \
  X(incremental_bytes_changed)        \
  X(incremental_bytes_sent)           \
  X(throttled_requests)               \
  X(refusals_by_full_target)          \
  X(link_messages_lost)               \
  X(link_messages_late)               \
  X(link_messages_corrupted)          \
  X(mirror_member_changes)            \
  X(copies_seeded)                    \
  X(copies_damaged)                   \
  X(originals_damaged)                \
  X(lost_blocks_read)                 \
  X(lost_blocks_trimmed)              \
  X(stopped_transfers_restarted)      \
  X(damaged_copies_promoted)          \
  X(lag_findings)                     \
  X(planned_switch_overs)             \
  X(forced_promotions)                \
  X(split_brains_detected)            \
  X(failbacks_measured)

namespace sd::sim::protection {

#define SD_X(name) name,
enum class Count : std::uint8_t { SD_PROTECTION_COUNTS(SD_X) };
#undef SD_X
#define SD_X(name) #name,
inline constexpr std::string_view count_names[] = {SD_PROTECTION_COUNTS(SD_X)};
#undef SD_X

}  // namespace sd::sim::protection
