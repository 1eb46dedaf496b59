#include "planted_bugs.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sim/io_path/data_plane.hpp"
#include "sim/scenarios/raft_scripts.hpp"
#include "stopwatch.hpp"

namespace sd::sim {

namespace {

// How many seeds it takes to catch a planted bug; 0 if none of them does. A seed that fails without the bug proves
// nothing, and neither does one that runs out of time.
std::uint64_t seeds_to_catch(std::uint64_t first, std::uint64_t last, BatchOptions options, const SimBugInfo& bug,
                             Report& report, std::uint64_t& seed) {
  options.bug = bug.id;
  std::uint64_t runs = 0;
  bool caught = false;
  run_seeds(first, last, options, [&](const SeedResult& result) {
    ++runs;
    if (result.report.outcome == Outcome::ok || result.out_of_time) return true;
    BatchOptions without = options;
    without.bug = SimBug::count;
    if (run_one(result.seed, without).outcome != Outcome::ok) return true;
    caught = true;
    report = result.report;
    seed = result.seed;
    return false;
  });
  return caught ? runs : 0;
}

// A bug that runs of whole clusters cannot reach is looked for by a script, which must notice it and nothing else.
bool try_script(const SimBugInfo& bug) {
  std::string (*script)() = bug.id == SimBug::raft_commit_old_term ? raft::figure8
                            : bug.id == SimBug::raft_config_early  ? raft::early_reconfiguration
                                                                   : nullptr;
  if (!script || !script().empty()) return false;
  plant(bug.id);
  const std::string said = script();
  plant(SimBug::count);
  if (!said.empty()) fmt::print("{:<24} by a script: {}\n", bug.name, said);
  std::fflush(stdout);
  return !said.empty();
}

// The small data plane (sim/io_path/data_plane.hpp) comes by these soon, and whole clusters hardly do.
struct OfDataPlane {
  SimBug bug;
  bool coded;
};
constexpr OfDataPlane of_data_plane[] = {
    {SimBug::forward_with_fewer, true}, {SimBug::settle_before_flush, true}, {SimBug::stale_parity, true},
    {SimBug::one_strip_for_two, true},  {SimBug::mixed_rows, true},          {SimBug::take_fenced_writes, false},
    {SimBug::lock_over_writes, false},  {SimBug::move_unflushed, false},     {SimBug::keep_abandoned, false},
    {SimBug::apply_before_sync, false},
};

bool try_data_plane(const SimBugInfo& bug, RecordedSeeds& recorded) {
  const auto at = std::ranges::find(of_data_plane, bug.id, &OfDataPlane::bug);
  if (at == std::end(of_data_plane)) return false;
  const auto start = RealClock::now();
  DataPlaneOptions options;
  options.coded = at->coded;
  plant(bug.id);
  const auto known = recorded.find(bug.name);
  for (std::uint64_t next = known ? 0 : 1; next <= 2000; ++next) {
    options.seed = next == 0 ? *known : next;
    const std::string said = run_data_plane(options).error;
    if (said.empty()) continue;
    recorded.on_found(bug.name, options.seed);
    fmt::print("{:<24} by the data plane: {} seeds ({:.0f} s): {:.120}\n", bug.name, next + known.has_value(),
               seconds_since(start), said);
    std::fflush(stdout);
    plant(SimBug::count);
    return true;
  }
  plant(SimBug::count);
  return false;
}

// Hardly a seed reaches these, and scenarios of their own do (sim/scenarios/), or a random test of one machine
// (core/store/store_crash_test.cpp, core/drives/disks_test.cpp, core/datagram/sessions_test.cpp): the unit tests of
// the debug build run them.
// clang-format off
constexpr SimBug of_scenarios[] = {
    SimBug::lost_drive_warns_twice, SimBug::first_write_after_removal, SimBug::blind_copy_looks_whole,
    SimBug::old_level_hides_loss, SimBug::fence_future_generation, SimBug::damage_blinds_always,
    SimBug::failed_entry_is_done, SimBug::retried_entry_is_done, SimBug::lease_after_stop,
    SimBug::scan_retries_at_once, SimBug::evict_under_removal, SimBug::keep_former_damage,
    SimBug::cached_new_extents, SimBug::watermark_of_former_node, SimBug::unregistered_holder_reads,
    SimBug::accept_foreign_entry, SimBug::forget_finished_copy, SimBug::repair_needs_spare_strip,
    SimBug::mirror_erases_unrecorded, SimBug::nfs_refuses_stored_write,
    SimBug::shard_outlives_lease, SimBug::barrier_skips_shards,
    SimBug::owner_loss_concerns_no_pool, SimBug::clean_in_later_epoch, SimBug::history_of_other_range,
    SimBug::digest_skips_flush, SimBug::survey_without_coverage, SimBug::recover_in_any_order,
    SimBug::old_ranges_starve, SimBug::losses_add_up, SimBug::keep_idle_volumes, SimBug::collect_without_owner,
    SimBug::failed_drive_stops_node, SimBug::flush_skips_failed_drive,
    SimBug::scrub_starts_over, SimBug::frames_sent_whole, SimBug::extent_grows_early, SimBug::collect_ignores_ring,
    SimBug::end_volume_unflushed, SimBug::zeros_stay_shared, SimBug::unsure_is_own, SimBug::widen_under_write,
    SimBug::zero_before_entry, SimBug::fua_unsynced,
    SimBug::mirror_ignores_damage, SimBug::mirror_never_verifies, SimBug::mirror_hands_over_damage,
    SimBug::mirror_resumes_after_erase, SimBug::mirror_skips_checksum, SimBug::mirror_trashes_unsent,
    SimBug::mirror_forgets_seed, SimBug::changes_ignore_shrink, SimBug::changes_newest_first,
    SimBug::refill_past_snapshot, SimBug::refill_with_base, SimBug::volume_outlives_entry,
    SimBug::stale_holder_replies, SimBug::holder_skips_lease_wait, SimBug::extent_reused_under_reader,
    SimBug::extent_reused_before_trim_is_durable, SimBug::row_commits_before_data,
    SimBug::body_freed_after_unknown_commit, SimBug::stale_access_key, SimBug::nfs_verifier_kept,
    SimBug::exclusion_looks_interrupted, SimBug::displace_without_receipt, SimBug::discard_before_retry,
    SimBug::write_over_open_trim, SimBug::forget_earlier_trims, SimBug::retry_at_idle_object, SimBug::no_detours,
    SimBug::cancel_drops_moved, SimBug::cancel_forgets_writes, SimBug::move_across_cancel,
    SimBug::convert_lost_to_zeros, SimBug::clear_before_index_flush, SimBug::read_across_merge,
    SimBug::deleted_is_unwritten, SimBug::overwrite_current_copy, SimBug::ignore_journal_marks,
    SimBug::service_runs_old_requests, SimBug::restore_keeps_ids, SimBug::flush_unconfirmed, SimBug::damage_is_leftover,
    SimBug::sweep_skips_changed, SimBug::scan_ignores_versions, SimBug::scan_rewrites, SimBug::scan_skips_index,
    SimBug::scan_without_coverage, SimBug::keep_superseded, SimBug::keep_outranking, SimBug::stale_version_table,
    SimBug::ack_in_flight_below_floor, SimBug::admit_deaf_node, SimBug::ask_for_useless_leases,
    SimBug::count_nodes_as_zones, SimBug::forget_failed_drive,
    SimBug::serve_after_release, SimBug::hand_over_undrained, SimBug::hand_over_late, SimBug::drain_for_ever,
    SimBug::follow_at_once, SimBug::adopt_at_leader, SimBug::retry_at_snapshots_owner,
    SimBug::share_in_arrival_order, SimBug::mapped_write_fails_when_full, SimBug::disconnect_without_flush,
    SimBug::keep_slow_leader, SimBug::never_evacuate, SimBug::serve_while_evacuating, SimBug::verify_slow_chunks,
    SimBug::never_write_through, SimBug::direct_ignores_fences, SimBug::horizon_skips_shards,
    SimBug::unregistered_holder_writes, SimBug::unregister_without_barrier,
    SimBug::sideline_last_copy, SimBug::sideline_over_history, SimBug::never_ask_sidelined,
    SimBug::slow_without_comparing, SimBug::ignore_unanswered,
    SimBug::read_from_slow, SimBug::no_readmission_backoff, SimBug::readmit_without_trial,
    SimBug::write_after_hang_up, SimBug::keep_clients_when_removed, SimBug::reconnect_without_barrier,
    SimBug::grant_while_removing, SimBug::believe_old_reads, SimBug::lost_copy_untold, SimBug::promote_unheard,
    SimBug::call_nobody, SimBug::collect_unread, SimBug::tell_unwritten, SimBug::skip_establish,
    SimBug::newer_means_done, SimBug::repeat_incarnation, SimBug::keep_unacknowledged, SimBug::beats_behind_bulk,
    SimBug::forget_early, SimBug::number_is_disk, SimBug::keep_orphans, SimBug::settle_too_much,
    SimBug::dropped_comes_back, SimBug::add_again, SimBug::tail_over_pending, SimBug::decode_mixed,
    SimBug::remember_lost_entries, SimBug::carry_out_late, SimBug::accept_lost_log, SimBug::leave_alone,
    SimBug::move_before_flush, SimBug::move_over_garbage, SimBug::move_in_any_generation, SimBug::forget_before_move,
    SimBug::show_unwritten_zeros, SimBug::scrub_ignores_parity, SimBug::check_compares_nothing, SimBug::pending_shown,
    SimBug::cut_early, SimBug::copy_unflushed, SimBug::copy_partly, SimBug::forget_before_cut, SimBug::release_shared,
    SimBug::keep_hidden, SimBug::write_frozen, SimBug::collect_copies, SimBug::keep_older_double,
    SimBug::count_at_stale_replica, SimBug::count_trimmed_blocks, SimBug::rebuilt_node_votes,
    SimBug::trust_inherited_drives,
    SimBug::deny_lost_disk, SimBug::lost_is_unwritten, SimBug::speak_early, SimBug::raise_without_absent,
    SimBug::believe_any_sender, SimBug::ack_unkept, SimBug::ignore_window, SimBug::old_session_begins,
    SimBug::mix_sessions, SimBug::deliver_again, SimBug::placed_unsynced, SimBug::place_unannounced,
    SimBug::believe_placed, SimBug::cached_journal, SimBug::cached_slot, SimBug::cached_placed, SimBug::cached_log,
    SimBug::cached_identity, SimBug::ignore_failed_sync, SimBug::remove_ahead_unsynced, SimBug::tail_before_carry,
    SimBug::log_before_entry, SimBug::full_counts_as_copy, SimBug::drained_too_early, SimBug::stale_store_view,
    SimBug::repeat_writes, SimBug::forget_origins, SimBug::purge_once, SimBug::move_under_writes,
    SimBug::old_disk_joins, SimBug::adopt_unwritten, SimBug::place_under_replay, SimBug::deny_before_log,
    SimBug::lease_from_grant, SimBug::remove_one_by_one, SimBug::lost_disk_covers, SimBug::read_deleted_snapshot,
    SimBug::incomplete_covers, SimBug::pull_ignores_reserve, SimBug::pulls_share_space, SimBug::clean_while_short,
    SimBug::marker_unflushed, SimBug::marker_is_leftover, SimBug::late_pull_completes,
    SimBug::pull_all_at_once, SimBug::differences_as_chunk, SimBug::keep_pending_room, SimBug::left_pending_untold,
    SimBug::remove_with_data, SimBug::remove_under_write, SimBug::remove_before_retry, SimBug::trimmed_is_shared,
    SimBug::release_trimmed, SimBug::entry_before_object, SimBug::keep_trimmed,
    SimBug::read_overtaken, SimBug::query_passes_first, SimBug::source_gone_for_good, SimBug::keep_old_address,
    SimBug::punch_seen, SimBug::punch_unflushed, SimBug::fill_every_child, SimBug::read_moved_blocks,
    SimBug::shortcut_skips_blocks, SimBug::detach_early, SimBug::keep_early_handshakes,
    SimBug::name_taken_twice, SimBug::pool_default_takes_all, SimBug::pool_service_skips_charge};

// Only runs with --protection reach these.
constexpr SimBug of_protection[] = {
    SimBug::trim_passes_barrier,
    SimBug::group_without_barrier, SimBug::group_partial_rollback, SimBug::time_not_stamped,
    SimBug::schedule_runs_twice, SimBug::schedule_prunes_by_wall_clock, SimBug::schedule_deletes_foreign,
    SimBug::schedule_hides_missed_run, SimBug::trash_by_wall_clock, SimBug::trash_drops_attributes,
    SimBug::trash_ignores_protection, SimBug::backup_counts_unsaved, SimBug::mirror_target_writable,
    SimBug::mirror_commits_early, SimBug::mirror_skips_digest, SimBug::mirror_unflushed_progress,
    SimBug::mirror_loses_last_writes, SimBug::mirror_merges_primaries, SimBug::mirror_sends_everything,
    SimBug::mirror_never_refills, SimBug::backup_trusts_listing, SimBug::backup_waits_for_ever,
    SimBug::backup_ignores_trims};
// clang-format on

// These take hundreds of seeds or more: --common leaves them out. `words` steer the runs to where the bug matters.
struct RareBug {
  SimBug bug;
  std::vector<std::string> words{};
};
const RareBug rare_bugs[] = {
    {SimBug::repair_unchecked, {"faults=block_rot", "data_strips=1", "copies=3", "nodes=3"}},
    {SimBug::flush_skips_absent, {"nodes=5", "copies=2", "faults=dark_takeover"}},
    {SimBug::raft_learner_counts},
    {SimBug::ignore_generation},
    {SimBug::move_unflushed},
    {SimBug::vhost_stop_before_replay, {"vhost=1"}},
    {SimBug::vhost_overlapping_writes, {"vhost=1"}},
    {SimBug::vhost_stop_leaves_requests, {"vhost=1"}},
    {SimBug::register_after_unregister, {"upgrade=0", "vhost=0", "holders=1", "registers=1"}},
    {SimBug::stale_exports, {"operates=1"}},
    {SimBug::one_incarnation_for_all,
     {"nodes=5", "gateways=0", "witnesses=0", "ops=10", "faults=kill,power_all", "fault_gap=100000000",
      "fault_length=200000000", "chaos=12000000000"}},
};

}  // namespace

bool catch_bug(std::uint64_t first, std::uint64_t last, BatchOptions options, const SimBugInfo& bug,
               RecordedSeeds& recorded) {
  if (try_script(bug) || try_data_plane(bug, recorded)) return true;
  const auto rare = std::ranges::find(rare_bugs, bug.id, &RareBug::bug);
  if (rare != std::end(rare_bugs) && options.overrides.empty()) options.overrides = rare->words;
  Report report;
  std::uint64_t seed = 0;
  const auto start = RealClock::now();
  const auto known = recorded.find(bug.name);
  std::uint64_t runs = known ? seeds_to_catch(*known, *known, options, bug, report, seed) : 0;
  if (runs == 0) runs = seeds_to_catch(first, last, options, bug, report, seed);
  if (runs != 0) recorded.on_found(bug.name, seed);
  if (runs == 0)
    fmt::print("{:<24} NOT CAUGHT in {} seeds ({:.0f} s)\n", bug.name, last - first + 1, seconds_since(start));
  else
    fmt::print("{:<24} {:>6} seeds ({:.0f} s), seed {}: {}: {:.120}\n", bug.name, runs, seconds_since(start), seed,
               to_string(report.outcome), report.what);
  std::fflush(stdout);
  return runs != 0;
}

bool catch_bugs(std::uint64_t first, std::uint64_t last, const BatchOptions& options, bool only_common,
                RecordedSeeds& recorded) {
  std::size_t tried = 0, caught = 0;
  for (const SimBugInfo& each : sim_bugs) {
    const bool rare = std::ranges::count(rare_bugs, each.id, &RareBug::bug) > 0;
    if (std::ranges::count(of_scenarios, each.id) > 0 || (rare && only_common)) continue;
    if (options.protection != (std::ranges::count(of_protection, each.id) > 0)) continue;
    ++tried;
    if (catch_bug(first, last, options, each, recorded)) ++caught;
  }
  fmt::print("{} of {} planted bugs caught\n", caught, tried);
  return caught == tried;
}

}  // namespace sd::sim
