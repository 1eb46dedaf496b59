#include "steering.hpp"

#include <algorithm>
#include <ranges>

namespace sd::sim {

namespace steering_table {

// Times without a unit in their key are nanoseconds.
constexpr std::string_view small_cluster =
    "faults=none nodes=3 gateways=0 copies=2 vdis=1 guests=1 ops=150 think_max=40000000 chaos_ms=4000 gap_ms=500 "
    "length_ms=1500 lease=1000000000 lease_margin=200000000 window=262144 final_power=0 break_plan=0 checks=0 "
    "operates=0 snapshots=0 holders=0 vhost=0 pools=0 io_limits=0 upgrade=0 min_copies=0 datagrams=0 extents=0 "
    "data_strips=1 disks=1 loops=1 shards=1 mix=read,write,flush,fua,trim,zeroes readers=0 depth=8 "
    "op_timeout=5000000000 vdi_sectors=65536 regions=0+64,8192+64,16384+64,24576+64,32768+64,40960+64";

constexpr Steering of_one_cluster[] = {
    {SimBug::ack_before_all_members,
     "faults=late_writes guests=3 depth=16 ops=500 chaos_ms=10000 mix=read,write op_timeout=1500000000"},
    {SimBug::cache_outlives_owner,
     "faults=lone_owner cache_file=1 guests=3 ops=400 chaos_ms=10000 mix=read,write moves=1"},
    {SimBug::cache_written, "cache_file=1"},
    {SimBug::check_skips_copies, "faults=rot checks=1 copies=3"},
    {SimBug::clean_too_early, "faults=kill,stop nodes=4 grace_ms=0 upgrade=2 upgrade_from=4 baselines=1"},
    {SimBug::clean_what_is_left, "faults=kill,full,partition nodes=4 grace_ms=0 baselines=1"},
    {SimBug::collect_early,
     "faults=late_writes guests=3 depth=16 ops=500 chaos_ms=10000 mix=read,write op_timeout=1500000000 grace_ms=0"},
    {SimBug::collect_nothing, "faults=kill,stop nodes=4 grace_ms=0"},
    {SimBug::copy_over_own, "snapshots=1 chains=1"},
    {SimBug::copy_partly, "snapshots=1"},
    {SimBug::count_at_every_replica, ""},
    {SimBug::cut_early,
     "snapshots=1 chains=1 guests=3 depth=16 ops=1500 think_max=5000000 write_max=5000000 latency_max=10000000 "
     "regions=8160+64 mix=read,write"},
    {SimBug::delta_keeps_all, "faults=kill,stop copies=3"},
    {SimBug::digest_ignores_versions, "faults=kill,stop copies=3 baselines=1"},
    {SimBug::down_counts_as_up,
     "faults=late_writes guests=3 depth=16 ops=500 chaos_ms=10000 mix=read,write op_timeout=1500000000 "
     "grace_ms=600000"},
    {SimBug::extent_early_commit, "extents=1 extent_percent=100 apply_bytes=131072"},
    {SimBug::extent_early_reuse, "extents=1 extent_percent=100 apply_bytes=131072"},
    {SimBug::extent_leak, "extents=1 extent_percent=100 apply_bytes=131072"},
    {SimBug::extent_lost_delta, "extents=1 extent_percent=100 apply_bytes=131072 final_power=1"},
    {SimBug::extent_stale_cache, "extents=1 extent_percent=100 apply_bytes=131072"},
    {SimBug::extent_unreserved,
     "extents=1 extent_percent=100 apply_bytes=131072 data_strips=2 faults=kill gap_ms=200 length_ms=100"},
    {SimBug::extent_unsynced_log, "extents=1 extent_percent=100 apply_bytes=131072"},
    {SimBug::flush_one_member,
     "faults=power_all mix=read,write,flush gap_ms=200 length_ms=100 chaos_ms=8000 nodes=5 ops=400"},
    {SimBug::flush_skips_absent,
     "faults=dark_takeover depth=16 ops=500 chaos_ms=15000 mix=read,write,flush op_timeout=1500000000 nodes=5"},
    {SimBug::forget_fenced_holder, "holders=1 guests=2 registers=0 faults=reconnect gap_ms=100 chaos_ms=8000"},
    {SimBug::forget_incarnation, "faults=lone_witness chaos_ms=10000 mix=read,write depth=16"},
    {SimBug::forget_own_blocks, "snapshots=1"},
    {SimBug::forget_rounds, "faults=reset,bridge idle_ms=20 attached_idle_ms=20 trims=1"},
    {SimBug::forget_silently,
     "faults=late_writes guests=3 depth=16 ops=500 chaos_ms=10000 mix=read,write op_timeout=1500000000 copies=3"},
    {SimBug::ignore_min_copies, "faults=kill min_copies=2 witnesses=1 gateways=1 length_ms=4000"},
    {SimBug::journal_skip_replay, "final_power=1"},
    {SimBug::lose_reply, ""},
    {SimBug::keep_moved_objects, "faults=kill,stop nodes=4 grace_ms=0"},
    {SimBug::limit_ignores_bytes, "io_limits=1 depth=16 ops=500"},
    {SimBug::limit_refills_at_new_owner, "io_limits=1 depth=16 ops=500 moves=1 faults=reconnect chaos_ms=8000"},
    {SimBug::limit_skips_forwarded, "io_limits=1 depth=16 ops=500 guests=2"},
    {SimBug::lose_index_entry, "final_power=1"},
    {SimBug::place_unsynced, "faults=kill,stop nodes=4 grace_ms=0"},
    {SimBug::pool_forgets_old_layout, "pools=1 pool_nodes=4 chaos_ms=12000"},
    {SimBug::pool_ignores_class, "pools=1"},
    {SimBug::pool_ignores_quota, "pools=1 pool_nodes=3 chaos_ms=16000"},
    {SimBug::pool_lost_at_snapshot, "pools=1"},
    {SimBug::pool_move_stays, "pools=1"},
    {SimBug::rack_ignored, "pools=1 pool_nodes=3"},
    {SimBug::rack_voters_by_zone, "pools=1 pool_nodes=4"},
    {SimBug::raft_learner_counts, "nodes=5 faults=partition,replace,stop grace_ms=0 gap_ms=100 ops=10 chaos_ms=10000"},
    {SimBug::raft_skip_persist, "faults=power_all"},
    {SimBug::raft_vote_twice, "faults=power_all,kill nodes=5 ops=10"},
    {SimBug::read_past_write,
     "faults=late_writes guests=3 depth=16 ops=500 chaos_ms=10000 mix=read,write op_timeout=1500000000 copies=3 "
     "regions=0+16"},
    {SimBug::release_shared, "snapshots=1 chains=1"},
    {SimBug::remove_early, "faults=lone_owner guests=2 lease=3000000000"},
    {SimBug::remove_one_by_one, "faults=old_image nodes=4 grace_ms=600000 length_ms=500 chaos_ms=15000"},
    {SimBug::scrub_nothing, "faults=rot copies=3"},
    {SimBug::serve_without_lease, "faults=lone_owner guests=2"},
    {SimBug::skip_checksum, "faults=rot copies=3"},
    {SimBug::skip_flush, "mix=read,write,flush"},
    {SimBug::skip_peering, "faults=kill,stop"},
    {SimBug::slot_before_data, "journal_bytes=1048576 max_dirty_bytes=524288"},
    {SimBug::slot_before_entry, "journal_bytes=1048576 max_dirty_bytes=524288"},
    {SimBug::stale_exports, "operates=1 faults=partition,lone_owner guests=3 chaos_ms=10000"},
    {SimBug::tail_before_slots, "journal_bytes=1048576 max_dirty_bytes=524288"},
    {SimBug::tail_before_super, "journal_bytes=1048576 max_dirty_bytes=524288"},
    {SimBug::take_fenced_writes,
     "holders=1 guests=3 registers=0 depth=16 burst=16 ops=300 think_max=300000000 chaos_ms=8000 mix=read,write "
     "regions=0+16 max_sectors=16 aims=request,proposal faults=clog gap_ms=100 length_ms=300"},
    {SimBug::trim_keeps_data, "mix=read,write,trim,zeroes"},
    {SimBug::unlock_for_other_shard, "shards=3 holders=1 guests=2"},
    {SimBug::vhost_lost_interrupt, "vhost=1 depth=16 ops=1500 think_max=4000000 gap_ms=100 length_ms=100 faults=kill"},
    {SimBug::vhost_overlapping_writes,
     "vhost=1 depth=32 ops=1500 think_max=4000000 gap_ms=100 length_ms=100 faults=kill regions=0+16 mix=read,write "
     "latency_max=10000000 guests=2"},
    {SimBug::vhost_replay_completed, "vhost=1 faults=kill"},
    {SimBug::vhost_skip_replay, "vhost=1 faults=kill"},
    {SimBug::vhost_stop_before_replay,
     "vhost=1 depth=16 ops=1500 think_max=4000000 gap_ms=100 length_ms=100 faults=kill holders=1 guests=2 "
     "chaos_ms=10000"},
    {SimBug::vhost_stop_leaves_requests,
     "vhost=1 depth=16 ops=1500 think_max=4000000 gap_ms=100 length_ms=100 holders=1 guests=2 chaos_ms=10000 "
     "latency_max=10000000"},
    {SimBug::vhost_unlogged_read, "vhost=1"},
    {SimBug::vhost_untracked, "vhost=1 depth=16 ops=1500 think_max=4000000 gap_ms=100 length_ms=100 faults=kill"},
    {SimBug::write_frozen, "snapshots=1"},
    {SimBug::write_while_moving,
     "operates=1 guests=3 depth=16 ops=1000 think_max=4000000 mix=read,write copies=1 regions=0+64"},
};

constexpr std::string_view small_pair =
    "faults=none chaos_ms=6000 trims=0 lagging_logs=0 skewed_clocks=0 jumping_clocks=0 link_faults=0 corruption=0 "
    "full_target=0 rollbacks=0 deletions=0 resizes=0 conversions=0 acls=0 flattens=0 member_changes=0 schedules=0 "
    "backups=0 switch_overs=0 forced_promotions=0 clones=0 damage=0 archive_damage=0 target_outages=0 "
    "idle_vdis=0 disks=0 dense=1 small=0";

constexpr Steering of_two_clusters[] = {
    {SimBug::backup_counts_unsaved, "backups=1 chaos_ms=10000"},
    {SimBug::backup_ignores_trims, "backups=1 trims=1 chaos_ms=10000"},
    {SimBug::backup_trusts_listing, "backups=1 archive_damage=1 idle_vdis=1"},
    {SimBug::backup_waits_for_ever, "backups=1 damage=1 chaos_ms=12000"},
    {SimBug::changes_ignore_shrink, "resizes=1"},
    {SimBug::demotion_hides_remedy, "damage=1 switch_overs=1"},
    {SimBug::group_partial_rollback, "rollbacks=1"},
    {SimBug::group_without_barrier, "lagging_logs=1"},
    {SimBug::mirror_commits_early, ""},
    {SimBug::mirror_hands_over_damage, "damage=1 switch_overs=1"},
    {SimBug::mirror_loses_last_writes, "switch_overs=1"},
    {SimBug::mirror_merges_primaries, "forced_promotions=1"},
    {SimBug::mirror_never_refills, "damage=1"},
    {SimBug::mirror_sends_everything, ""},
    {SimBug::mirror_skips_checksum, "corruption=1"},
    {SimBug::mirror_skips_digest, "clones=1"},
    {SimBug::mirror_target_writable, "switch_overs=1"},
    {SimBug::mirror_unflushed_progress, "target_outages=1"},
    {SimBug::refill_with_base, "damage=1"},
    {SimBug::schedule_deletes_foreign, "schedules=1"},
    {SimBug::schedule_hides_missed_run, "schedules=1 faults=power_all"},
    {SimBug::schedule_prunes_by_wall_clock, "schedules=1 jumping_clocks=1"},
    {SimBug::schedule_runs_twice, "schedules=1 jumping_clocks=1 skewed_clocks=1 faults=kill"},
    {SimBug::time_not_stamped, ""},
    {SimBug::trash_by_wall_clock, "deletions=1 jumping_clocks=1 skewed_clocks=1 chaos_ms=14000"},
    {SimBug::trash_drops_attributes, "deletions=1 chaos_ms=12000"},
    {SimBug::trash_ignores_protection, "deletions=1"},
    {SimBug::trim_passes_barrier, "trims=1 lagging_logs=1 rollbacks=1 schedules=1 chaos_ms=10000"},
};

constexpr std::string_view small_disaster =
    "coded=0 drives=0 extents=0 shards=0 snapshots=0 conversions=0 full_drives=0 restarts=0 majority=0 directories=0 "
    "returns=1 twice=0 hasty=1 trims=0 mirror=0 dense=0";

constexpr Steering of_disasters[] = {
    {SimBug::old_copy_outranks_marker, "drives=1 full_drives=1 hasty=0"},
    {SimBug::survivors_are_dropped, "majority=1 returns=0"},
    {SimBug::declaration_takes_node, "drives=1 returns=0"},
    {SimBug::mirror_sends_older, "mirror=1 returns=0"},
    {SimBug::snapshots_never_change, "mirror=1 returns=0"},
    {SimBug::overwrite_returned_copy, "returns=1"},
    {SimBug::older_data_is_silent, "returns=0"},
    {SimBug::fill_over_new_write, "returns=1"},
    {SimBug::any_copy_ends_loss, "twice=1"},
    {SimBug::copy_doubted_blocks, "snapshots=1 conversions=1"},
    {SimBug::zeros_need_index, "coded=1 snapshots=1 returns=0"},
    {SimBug::conversion_drops_loss, "conversions=1"},
    {SimBug::old_log_is_current, "majority=1 returns=0"},
};

struct Table {
  std::string_view small_run;
  std::span<const Steering> bugs;
};

Table of(SimulatorId simulator) {
  switch (simulator) {
    case SimulatorId::cluster: return {small_cluster, of_one_cluster};
    case SimulatorId::protection: return {small_pair, of_two_clusters};
    case SimulatorId::disasters: return {small_disaster, of_disasters};
    default: break;  // unit tests plant the bugs of the others
  }
  return {};
}

}  // namespace steering_table

std::span<const Steering> steered_bugs(const BatchOptions& options) {
  return steering_table::of(options.simulator).bugs;
}

std::vector<std::string> words_of(const Steering& steering, const BatchOptions& options) {
  std::vector<std::string> words;
  for (const auto text : {steering_table::of(options.simulator).small_run, steering.words})
    for (const auto part : std::views::split(text, ' ')) {
      const std::string word(part.begin(), part.end()), key = word.substr(0, word.find('=') + 1);
      std::erase_if(words, [&](const std::string& other) { return other.starts_with(key); });
      words.push_back(word);
    }
  return words;
}

}  // namespace sd::sim
