// All planted bugs. Apart from sim_bug.hpp, so that a build without them does not begin anew with each new one.
#pragma once
#include <cstdint>
#include <string_view>

#include "core/base/sim_bug.hpp"

#define SD_BUG_LIST(X)                                                                                                \
  X(ack_before_all_members, "an owner acknowledges a write when the first member holds it")                           \
  X(skip_flush, "a member answers a flush without syncing its journal")                                               \
  X(ignore_generation, "a member accepts requests of a superseded owner")                                             \
  X(serve_without_lease, "a node serves input and output after its lease has run out")                                \
  X(skip_checksum, "a store returns what the disk gave without checking it")                                          \
  X(read_past_write, "an owner reads a range while a write to it is in flight")                                       \
  X(skip_peering, "an owner in a new generation trusts its own copy without asking the others")                       \
  X(raft_vote_twice, "a node votes for two candidates of one term")                                                   \
  X(raft_skip_persist, "a node answers before its log is durable")                                                    \
  X(raft_commit_old_term, "a leader counts copies of an older term's entry as committed")                             \
  X(accept_version_gap, "a member applies a write although it lacks the one before")                                  \
  X(journal_skip_replay, "a store forgets the journal at start")                                                      \
  X(apply_before_sync, "a store changes object files before the journal is durable")                                  \
  X(trim_keeps_data, "a trim is acknowledged and not done")                                                           \
  X(lose_index_entry, "an owner acknowledges a first write before the index names the object")                        \
  X(remove_early, "a leader removes a member whose lease may still run")                                              \
  X(forget_incarnation, "a member that restarted counts as one that kept its volatile data")                          \
  X(flush_skips_absent, "a flush succeeds although a write is only on replicas that are away")                        \
  X(never_write_through, "a write is acknowledged unflushed although its index entry or a replica is at risk")        \
  X(flush_one_member, "an owner flushes only its own copy")                                                           \
  X(repair_unchecked, "a damaged block is replaced by what another member has there, whatever it is")                 \
  X(collect_early, "a member removes a copy that belongs elsewhere before it is there")                               \
  X(raft_learner_counts, "a leader counts a learner's copy as a voter's")                                             \
  X(rebuilt_node_votes, "a node with a rebuilt data directory votes and campaigns before it has caught up")           \
  X(forget_newer_outcome, "the log forgets outcomes in their order, so a late copy of a command works again")         \
  X(trust_inherited_drives, "a node with a rebuilt data directory assumes that its drives have lost nothing")         \
  X(accept_lost_log, "a member goes on although its disk has lost what it acknowledged to the leader")                \
  X(leave_alone, "a node leaves the cluster though the others are no majority without it")                            \
  X(raft_config_early, "a leader changes the voters before the change before is committed, or anything of its term")  \
  X(promote_unheard, "a member gets a vote although it has yet to say that it holds anything of the log")             \
  X(call_nobody, "a node that starts does not look for the addresses of others in its log")                           \
  X(down_counts_as_up, "a member that is down but keeps its place is taken for one that holds every write")           \
  X(drained_too_early, "a member counts as drained before others hold its share")                                     \
  X(believe_old_reads, "an owner does not ask whether the copy that answers a read is as new as it must be")          \
  X(lost_copy_untold, "a member keeps to itself that it lost an object's metadata")                                   \
  X(forget_origins, "a member that starts again has forgotten whose writes it holds")                                 \
  X(deny_before_log, "a node that has yet to read its log says that a disk does not exist")                           \
  X(forget_silently, "a write that comes late is carried out though nobody remembers if it was before")               \
  X(collect_unread,                                                                                                   \
    "a member removes a copy that belongs elsewhere although what was lost of it there has not been looked for here") \
  X(collect_ignores_ring, "garbage collection skips most objects although the ring has changed")                      \
  X(collect_nothing, "a member keeps what it stores in vain")                                                         \
  X(scrub_nothing, "the scrub finds nothing")                                                                         \
  X(delta_keeps_all, "the source of a copy takes every block that the other holds for an equal one")                  \
  X(grant_while_removing, "a leader grants a lease to a member whose removal it has proposed")                        \
  X(lease_from_grant, "a lease counts from when it was granted, not from when it was asked for")                      \
  X(keep_unacknowledged, "a write that only a restarted member holds is kept, though nobody knows whose it was")      \
  X(repeat_writes, "an owner carries a forwarded write out again that an earlier owner had carried out")              \
  X(clean_too_early, "history counts as over although owners have not swept their disks")                             \
  X(remove_one_by_one, "members that fell silent together are removed one after the other")                           \
  X(repeat_incarnation, "a node's incarnations are only counted, so that an old disk gives a number again")           \
  X(old_disk_joins, "a node whose disk is older than its last incarnation is let in like one that has restarted")     \
  X(full_counts_as_copy, "a member that has no room for its copy counts as one that has it")                          \
  X(incomplete_covers, "a replica that was excluded from an epoch's writes is trusted to have them")                  \
  X(pull_ignores_reserve, "a copy that a client waits for takes the space that is kept for writes")                   \
  X(pulls_share_space, "pulls in flight all count on the same free space")                                            \
  X(clean_while_short, "a VDI counts as recovered although a replica had no space for an object")                     \
  X(marker_unflushed, "a replica is excluded from writes before its marker is durable")                               \
  X(marker_is_leftover, "the marker of an excluded replica is removed like the leftover of a deleted VDI")            \
  X(late_pull_completes, "a delayed pull gives an excluded replica a complete but outdated copy")                     \
  X(forget_early, "a member leaves the list although not every object is redundant without it")                       \
  X(check_skips_copies, "a check of a disk reads one copy of each object")                                            \
  X(scrub_ignores_parity, "nobody compares the strips of an object whose checksums are right")                        \
  X(place_unsynced, "a copy that was written straight to its file counts as complete before that file is synced")     \
  X(place_under_replay, "data are written straight to their file although replay may yet undo that")                  \
  X(placed_unsynced, "a flush does not sync what was written straight to object files")                               \
  X(place_unannounced, "a new object's file is written before the journal says that there may be one")                \
  X(believe_placed, "a store that starts does not look whether what was written straight to object files is there")   \
  X(replay_forgets_checks, "an interrupted replay makes the next one check data that an earlier one has overwritten") \
  X(cached_journal, "a store replays its journal from the page cache after a failed sync")                            \
  X(cached_slot, "a store loads metadata from the page cache after a failed sync")                                    \
  X(cached_placed, "a store verifies directly written data in the page cache after a failed sync")                    \
  X(extent_early_reuse, "an extent is reused before its release is durable")                                          \
  X(extent_early_commit, "a direct write is acknowledged before its data is written")                                 \
  X(extent_leak, "the extents that a direct write replaces are not released")                                         \
  X(extent_lost_delta, "a checkpoint leaves a metadata delta out of the log")                                         \
  X(extent_grows_early, "a running extent store uses new space before the superblocks name it")                       \
  X(extent_unsynced_log, "a superblock names log blocks and data that are not synced")                                \
  X(extent_unreserved, "replay allocates blocks that a later direct record names")                                    \
  X(extent_stale_cache, "the read cache keeps a block that is overwritten")                                           \
  X(cached_log, "a node reads its cluster log from the page cache after a failed sync")                               \
  X(cached_identity, "a node reads its identity from the page cache after a failed sync")                             \
  X(ignore_failed_sync, "a flush succeeds although the sync of an object file failed")                                \
  X(slot_before_data, "a checkpoint writes metadata before the object's data are durable")                            \
  X(slot_before_entry, "a checkpoint writes metadata before the object file's directory entry is durable")            \
  X(tail_before_slots, "a checkpoint moves the journal's tail before the metadata are durable")                       \
  X(tail_before_super, "journal space is reused before the superblock that frees it is durable")                      \
  X(tail_before_carry, "the journal's tail moves before the rewritten pending updates are durable")                   \
  X(remove_ahead_unsynced, "a full store removes an object's files before the removal record is durable")             \
  X(log_before_entry, "a new cluster log file counts before its directory entry is durable")                          \
  X(tell_unwritten, "a member tells an owner of a write that is not in its journal yet")                              \
  X(number_is_disk, "a request for a deleted disk is carried out on the next one of its number")                      \
  X(volume_outlives_entry, "an owner that catches up keeps the index of a former entry with that number")             \
  X(purge_once, "a deleted disk's objects are looked for once, while writes of it are still under way")               \
  X(stale_exports, "a node says which disks there are as it last heard, and not as it is")                            \
  X(adopt_unwritten, "a decision is not written down although a member that is not made equal lacks it")              \
  X(keep_orphans, "an object begins although members hold one of its name that no index names")                       \
  X(forget_absent_orphan, "an entry is set although an absent replica may hold an object that no index names")        \
  X(await_dropped_commit, "an object waits for a version that one strip has committed and a later peering dropped")   \
  X(await_dropped_first_write, "an object that was written again waits for a dropped write that one strip has kept")  \
  X(snapshot_decision_unsynced, "a power loss brings an absent replica's write into a snapshot that was read")        \
  X(decision_unsynced, "a second power loss undoes a decision that was made without an absent replica")               \
  X(alarm_forgets_trimmed, "an owner that reloads its VDI after lost writes forgets which objects are empty")         \
  X(marker_of_nothing_stays, "a replica stays excluded from an object whose only write was lost")                     \
  X(await_bare_markers, "an object of which only markers are left waits for a complete copy")                         \
  X(commit_on_few_strips, "peering commits an unacknowledged write that leaves intact strips useless")                \
  X(forward_with_fewer, "a write that fewer members hold than there are data strips is rolled forward")               \
  X(settle_before_flush, "strips make a version their own before all have it for good")                               \
  X(decode_mixed, "a strip is rebuilt from strips of whatever version they are")                                      \
  X(stale_parity, "a write to a strip that is missing leaves the parity as it was")                                   \
  X(one_strip_for_two, "a member that has no strip is given one that another has")                                    \
  X(mixed_rows, "a strip is made from others while a write of its rows is under way")                                 \
  X(skip_establish, "an owner serves what a peering found without writing the decision down")                         \
  X(show_unwritten_zeros, "an owner shows zeros for what it has not found, and writes nothing down")                  \
  X(newer_means_done, "a write under way counts as carried out once anything newer was written down")                 \
  X(keep_abandoned, "a gateway goes on asking for what a client wanted that is gone")                                 \
  X(carry_out_late, "an owner carries out what was sent to it when it owned the disk an earlier time")                \
  X(frames_sent_whole, "leases and the cluster log wait until a large frame has been sent")                           \
  X(beats_behind_bulk, "leases and the cluster log wait behind the data that is queued for a node")                   \
  X(settle_too_much, "a store settles more pending updates than it was told to")                                      \
  X(dropped_comes_back, "a pending update that was dropped is pending again after a start")                           \
  X(add_again, "a pending update that adds is added once more when it is asked for again")                            \
  X(write_while_moving, "writes to objects that are being copied to another redundancy are not held")                 \
  X(move_under_writes, "objects are copied to another redundancy while writes are under way that began before")       \
  X(cache_written, "an owner's cache keeps what a write has changed")                                                 \
  X(move_before_flush, "the log is told that objects moved before they are durable there")                            \
  X(move_over_garbage, "what an earlier attempt left of an object is not removed before it is copied there")          \
  X(move_in_any_generation, "what an owner says of moved objects is believed when the members have changed since")    \
  X(forget_before_move, "a write that comes again is not looked up where its object was")                             \
  X(cut_early, "a disk takes writes after a snapshot while earlier ones are still under way")                         \
  X(copy_unflushed, "the index names a copy of what an ancestor held before it is durable")                           \
  X(copy_partly, "an object of which some pieces were copied from an ancestor counts as whole")                       \
  X(lose_reply, "one reply to an NBD write in 50 is never sent")                                                      \
  X(flush_hides_loss, "a flush succeeds although the keeper of lost writes is gone")                                  \
  X(skip_replay, "a keeper replays nothing after a power failure")                                                    \
  X(replay_over_durable_write, "a replay undoes a later write with FUA")                                              \
  X(replay_over_failed_write, "a replay undoes a write that has failed, but was applied and read")                    \
  X(replay_over_newer_write, "another node writes while the keeper can still replay")                                 \
  X(flush_ignores_alarm, "a read or flush that was in flight at a power failure is not repeated")                     \
  X(reconnect_forgets_writes, "a client that resumes is taken for one without unflushed writes")                      \
  X(vhost_stop_without_flush, "a guest moves to another node with unflushed writes")                                  \
  X(fail_when_away, "a block client gets an error while its data are away")                                           \
  X(repeat_returned_write, "a write that was returned for an absent object is applied twice to another one")          \
  X(waiting_takes_all_memory, "requests that wait for absent replicas take the memory of other VDIs")                 \
  X(remember_lost_entries, "an owner goes by index entries that all members have lost with their power")              \
  X(copy_over_own, "a copy of what an ancestor holds overwrites what the disk has written there itself")              \
  X(receipt_owns_block, "a retry that was applied before a snapshot hides the snapshot's block from the VDI")         \
  X(forget_own_blocks, "what was written to an object that lacks pieces is read from the ancestor all the same")      \
  X(zeros_stay_shared, "a block of zeros is written to a missing piece of an erasure-coded object")                   \
  X(unsure_is_own, "a block of an absent strip counts as written if its row is allocated")                            \
  X(widen_under_write, "a partial write reads the rest of its block while another write to it is in flight")          \
  X(zero_before_entry, "a trim frees a written block before its piece is durably present")                            \
  X(fua_unsynced, "a replica acknowledges an FUA write without a sync")                                               \
  X(forget_before_cut, "a write that comes again after a snapshot is not looked up in the snapshot")                  \
  X(release_shared, "a deleted snapshot gives back what its children still share")                                    \
  X(punch_seen, "a deleted snapshot trims blocks that one of its children still reads")                               \
  X(punch_unflushed, "a deleted snapshot trims blocks before the writes that replace them are durable")               \
  X(keep_split_rows, "a deleted snapshot keeps the parity of rows that its only reader has partly overwritten")       \
  X(move_without_reserve, "blocks of a deleted snapshot are moved to a drive that has no reserve left")               \
  X(move_to_fewer_replicas, "blocks of a deleted snapshot are moved to an object with fewer available replicas")      \
  X(fill_every_child, "the blocks of a deleted snapshot are copied although several children share them")             \
  X(read_moved_blocks, "a read goes to a deleted snapshot whose blocks have moved to a nearer one")                   \
  X(shortcut_skips_blocks, "a read of a long chain skips a snapshot that holds the block")                            \
  X(detach_early, "a VDI is detached from its parent before partly written objects are copied")                       \
  X(read_deleted_snapshot, "a client goes on reading a snapshot whose objects are being dropped")                     \
  X(keep_hidden, "a deleted snapshot keeps what nobody shares any more")                                              \
  X(pull_all_at_once, "all members that are behind copy at one time, though only one has what counts")                \
  X(move_unflushed, "an object leaves a disk before it is durable on the next")                                       \
  X(check_compares_nothing, "a check of a disk takes copies for equal whose checksums are right")                     \
  X(old_copy_outranks_marker, "the copy on a drive that is taken back replaces a later exclusion marker")             \
  X(move_ignores_damage, "a move between drives that meets a damaged block is only retried")                          \
  X(move_repairs_for_ever, "a move between drives waits for the repair of an outdated strip")                         \
  X(restart_renews_drive_loss, "after a restart, a lost drive counts against ranges that were clean without it")      \
  X(restart_forgets_loss_date, "after a restart, a node doubts the periods that began after it lost a drive")         \
  X(loss_date_covers_later_drive, "a drive that is missing at a start gets the date of an earlier loss")              \
  X(search_for_lost_blocks, "a replica searches for blocks that are recorded as lost")                                \
  X(overwrite_returned_copy,                                                                                          \
    "recovery overwrites the copy of a node or drive that returns after it was declared lost")                        \
  X(older_data_is_silent, "peering continues from an older copy, and records no loss")                                \
  X(fill_over_new_write, "a copy that returns also fills blocks that were overwritten since the loss")                \
  X(any_copy_ends_loss, "any copy that returns ends the record of a loss, also an outdated one")                      \
  X(first_loss_fills_second, "a copy from before an earlier loss fills blocks that were written between the losses")  \
  X(remains_replace_remains, "after a second loss, the newer remains replace those that can fill the first")          \
  X(trust_taken_back_drive, "a drive that was taken back counts as current before its copies are compared")           \
  X(trimmed_copy_fills, "a node that missed a trim brings the object back, and that ends the loss")                   \
  X(merge_names_trimmed_object, "a doubted index names an object again although it has a later tombstone")            \
  X(await_unknown_node, "an object that never existed stays lost although all nodes are back")                        \
  X(index_returns_to_holes, "an index that returns before its object hides the snapshot's blocks")                    \
  X(returned_trim_is_ignored, "a trim that only an older copy of the index knows stays undone")                       \
  X(absent_node_undoes_trim, "a node that missed a trim ends the loss of an index with the trimmed object")           \
  X(keep_missed_trim, "recovery ends although a replica still has an object that was trimmed")                        \
  X(trimmed_fill_stays, "trimmed data from a salvaged drive stay when the index returns and ends the loss")           \
  X(guessed_object_is_lost, "a rebuilt index names an object on a guess, which then counts as lost")                  \
  X(outdated_strip_is_awaited, "after a declared loss, an object waits for strips that no node can have")             \
  X(pending_strip_awaits_lost_node, "a lone strip whose first write is pending waits for a node that is given up")    \
  X(absent_node_vouches, "a lost node that rejoins is a witness, although the others could have served without it")   \
  X(lost_epoch_keeps_layout, "an epoch that a forced recovery assumes has the pool layouts of other members")         \
  X(salvage_skips_remains, "a salvage ignores the remains that the drive holds of an earlier loss")                   \
  X(excluded_copy_is_lost, "after a loss, recovery overwrites the blocks that an excluded replica has kept")          \
  X(first_write_meets_return, "the first write to a lost entry overwrites a copy that has returned while it waited")  \
  X(known_object_is_named, "a write skips the index entry of an object that a failed copy has left behind")           \
  X(load_outlives_change, "an index page is used although one of its entries changed while it was being loaded")      \
  X(pull_beside_unsynced_copy, "the last older copy is overwritten before another replica has synced its new one")    \
  X(resend_beyond_end, "a request that was forwarded before a shrink is sent again for ever")                         \
  X(replay_past_shrink, "a replay that began before a shrink writes to the part that has grown again")                \
  X(read_droppable_version, "a write that a full replica has refused is read, although it can still be dropped")      \
  X(zeros_need_index, "only the index shows that erasure-coded zeros hide a snapshot's data")                         \
  X(drop_doubted_object, "a deleted snapshot drops an empty object although its index may have lost a trim")          \
  X(remove_over_doubt, "an object is removed as empty although it shares blocks that may be older")                   \
  X(release_refilled, "a deleted snapshot is released although lost data has come back to it")                        \
  X(footprint_stays, "an owner writes an entry of the index that the footprint in the log does not cover")            \
  X(copy_doubted_blocks, "a child copies blocks that may be older from its snapshot, and records nothing")            \
  X(conversion_drops_loss, "a conversion copies blocks that may be older, and the record of them goes")               \
  X(mirror_sends_older, "a mirror sends blocks that may be older over the secondary's newer ones")                    \
  X(snapshots_never_change, "a backup skips the objects of a snapshot that a loss has changed")                       \
  X(declaration_takes_node, "declaring a drive lost also gives up the other drives of its node")                      \
  X(survivors_are_dropped, "after a lost majority, the nodes that survived are given up too")                         \
  X(old_log_is_current, "a forced recovery assumes that the lost majority did not serve after the kept log ends")     \
  X(newer_log_rejoins, "a node rejoins after a forced recovery although its log is newer than the one that was kept") \
  X(rejoin_asks_only_seeds, "a node that rejoins after a forced recovery looks for the leader only among its seeds")  \
  X(keep_older_double, "of an object on two disks of a node the older one stays")                                     \
  X(lost_is_unwritten, "an object whose every copy was given up reads as zeros, as if it had never been written")     \
  X(deny_lost_disk, "a node that lost a disk says that it never had what was there")                                  \
  X(lost_disk_covers, "a node that lost a disk speaks for epochs in which it alone took writes")                      \
  X(stale_store_view, "a node goes by what a store loop has reported, though it has asked for a change since")        \
  X(shard_outlives_lease, "a shard serves until shard 0 tells it that the lease has ended")                           \
  X(unlock_for_other_shard, "a shard releases the locks of another shard's clients")                                  \
  X(barrier_skips_shards, "after a group cut, a shard does not wait for the other shards of its node")                \
  X(direct_ignores_fences, "a drive's shard takes a write that the owner's later query has fenced")                   \
  X(horizon_skips_shards, "shard 0 promises that no old write will be retried, without asking the others")            \
  X(direct_write_during_move, "a drive's shard writes to an object that shard 0 is moving or copying")                \
  X(cache_outlives_owner, "an owner's cache keeps what it held when somebody else had the disk in between")           \
  X(sweep_skips_changed, "a sweep takes an object for whole that was written since the last one")                     \
  X(sweep_for_dropped_object, "an owner sweeps again and again for an object that its index no longer names")         \
  X(write_frozen, "a write that comes late is carried out on the snapshot instead of the disk")                       \
  X(collect_copies, "a member takes the copy of an ancestor's object for an orphan while it is being made")           \
  X(take_fenced_writes, "an owner carries out what a client wrote that has lost the disk since")                      \
  X(serve_after_release, "an owner goes on serving a VDI after it has proposed to hand it over")                      \
  X(hand_over_undrained, "an owner hands a VDI over while requests are in flight")                                    \
  X(hand_over_late, "a handover commits in a later generation, when its owner serves again")                          \
  X(drain_for_ever, "a handover that cannot drain holds requests without a timeout")                                  \
  X(follow_at_once, "a VDI moves to every node at which a client appears")                                            \
  X(adopt_at_leader, "the leader adopts all VDIs of a node that is down")                                             \
  X(unregistered_holder_writes, "a holder writes on after its registration was removed, while others remain")         \
  X(unregister_without_barrier, "an owner takes a write that was forwarded before its holder was unregistered")       \
  X(register_after_unregister, "a delayed registration takes effect after its holder was unregistered")               \
  X(forget_fenced_holder, "a holder whose lock was broken may attach again")                                          \
  X(reconnect_without_barrier, "a write of a holder's lost connection may land after the holder has reconnected")     \
  X(vhost_untracked, "vhost-user requests in flight are not recorded")                                                \
  X(vhost_skip_replay, "recorded vhost-user requests are not replayed")                                               \
  X(vhost_replay_completed, "a vhost-user request that completed just before a crash is replayed")                    \
  X(vhost_lost_interrupt, "no interrupt makes up for one that a crash has lost")                                      \
  X(vhost_stop_before_replay, "a queue stops for a migration before its requests are replayed")                       \
  X(vhost_overlapping_writes, "overlapping vhost-user writes run together, so a replay reorders them")                \
  X(vhost_unlogged_read, "data read into guest memory is missing from the dirty log")                                 \
  X(write_after_hang_up, "a node starts the unread writes of a client that has hung up")                              \
  X(keep_clients_when_removed, "a node that was removed from the cluster keeps its clients' requests")                \
  X(lock_over_writes, "a client that attaches a disk exclusively is served while writes of others are under way")     \
  X(ignore_min_copies, "writes are acknowledged by fewer replicas than --min-copies asks for")                        \
  X(ack_in_flight_below_floor, "a write in flight is acknowledged although its replicas fell below --min-copies")     \
  X(admit_deaf_node, "a node is let in although it does not reply to the leader")                                     \
  X(keep_slow_leader, "a leader that cannot renew leases stays, and removes their holders")                           \
  X(ask_for_useless_leases, "a node whose leases expire on their way stays a member, and keeps its VDIs")             \
  X(pending_shown, "what is copied to others shows what is pending")                                                  \
  X(tail_over_pending, "the journal's tail moves over a pending update")                                              \
  X(one_incarnation_for_all,                                                                                          \
    "a node names the same earlier incarnation to everybody, whoever asked for it, and begins every connection anew") \
  X(ack_unkept, "a receiver of datagrams acknowledges bytes that it has not kept")                                    \
  X(ignore_window, "a sender of datagrams sends more than the other end takes")                                       \
  X(old_session_begins, "a session of datagrams that has ended begins again with what was still on its way")          \
  X(mix_sessions, "what belongs to one session of datagrams is taken for another's")                                  \
  X(deliver_again, "what comes in datagrams once more, since it was thought to be lost, is handed over once more")    \
  X(speak_early, "a node speaks at the newest level that it can do, before all members can")                          \
  X(differences_as_chunk, "a rebuild takes a repeated answer about what has changed for its first chunk")             \
  X(keep_pending_room, "a write that some members have no room for keeps its room at the others for ever")            \
  X(left_pending_untold, "a member keeps to itself that writes of an earlier generation take its room")               \
  X(misplaced_strip_keeps_room, "the pending writes of a misplaced strip keep their room")                            \
  X(scan_ignores_versions, "the recovery scan skips an object whose replicas differ in version")                      \
  X(scan_rewrites, "the recovery scan peers, and so rewrites, objects whose replicas are equal")                      \
  X(scan_skips_index, "the recovery scan does not compare index objects")                                             \
  X(scan_without_coverage, "the recovery scan relies on the lists although all replicas of an object may be down")    \
  X(keep_superseded, "a version wins that a node kept to itself while an epoch became clean without it")              \
  X(first_write_revives, "a superseded version wins after an interrupted first write")                                \
  X(keep_outranking, "a misplaced copy stays newer than the acting replicas, so it is never collected")               \
  X(stale_version_table, "a checkpoint does not record the new version of an object that the table already has")      \
  X(read_overtaken, "a read shows a write that began later and is not acknowledged")                                  \
  X(query_passes_first, "a member answers a query while it looks into a first write that came before")                \
  X(source_gone_for_good, "a rebuild gives a block up without asking again who failed once")                          \
  X(count_trimmed_blocks, "blocks that were trimmed still count as allocated")                                        \
  X(count_at_stale_replica, "a replica that has missed writes counts the object's used bytes")                        \
  X(count_at_every_replica, "each replica counts the object's used bytes")                                            \
  X(count_nodes_as_zones, "the health check takes nodes that share a zone for separate zones")                        \
  X(forget_failed_drive, "a failed drive is no longer reported once its objects are recovered")                       \
  X(sideline_last_copy, "a member is sidelined although the others are not redundant without it")                     \
  X(sideline_over_history, "a member is sidelined although it alone holds writes of an earlier epoch")                \
  X(never_evacuate, "a sidelined owner keeps its VDIs although it cannot reach a replica")                            \
  X(serve_while_evacuating, "an owner goes on serving after it has proposed to give up its VDIs")                     \
  X(retry_at_snapshots_owner, "a request from before a snapshot does not follow its VDI to the next owner")           \
  X(verify_slow_chunks, "a check reads whole chunks from a slow replica, and guests wait behind them")                \
  X(never_ask_sidelined, "peering does without a sidelined member that has the only usable copy")                     \
  X(slow_without_comparing, "a replica counts as slow although the others are as slow")                               \
  X(ignore_unanswered, "only requests that get a reply count towards a replica's latency")                            \
  X(count_reply_again, "one late reply counts in every window while its request waits for another replica")           \
  X(read_from_slow, "reads go to a replica that is known to be slow")                                                 \
  X(no_readmission_backoff, "the delay before a readmission does not grow")                                           \
  X(readmit_without_trial, "a sidelined member returns without having carried data")                                  \
  X(keep_early_handshakes, "connections from before a node knew its Raft group stay open")                            \
  X(keep_old_address, "a member is called at its address in the log, although its next incarnation names another")    \
  X(keep_trimmed, "an object that trims have emptied is never removed")                                               \
  X(remove_with_data, "a trimmed object is removed although it still holds data")                                     \
  X(remove_under_write, "an empty object is removed although it was written since its replicas were queried")         \
  X(remove_before_retry, "an empty object is removed while a gateway may still retry a write to it")                  \
  X(trimmed_is_shared, "the parent's data show again where an object was removed")                                    \
  X(release_trimmed, "a deleted snapshot is released although its index hides an older snapshot's data")              \
  X(entry_before_object, "a removed object gets its entry back before a newer version exists")                        \
  X(raise_without_absent, "the level is raised although a member that is down cannot do it")                          \
  X(stale_holder_replies, "a catalog holder replies without a lease")                                                 \
  X(holder_skips_lease_wait, "a new catalog holder does not wait for the old lease to end")                           \
  X(extent_reused_under_reader, "slots are trimmed and reused while a request reads them")                            \
  X(extent_reused_before_trim_is_durable, "a slot is reused before its trim is flushed")                              \
  X(row_commits_before_data, "a row commits before the data that it names are flushed")                               \
  X(body_freed_after_unknown_commit, "an S3 body is freed although its row may have committed")                       \
  X(stale_access_key, "a change of users is confirmed while other holders still cache them")                          \
  X(nfs_verifier_kept, "the NFS write verifier survives the loss of unstable writes")                                 \
  X(group_without_barrier, "an owner accepts writes after a group cut that other owners have not applied")            \
  X(group_partial_rollback, "a group rollback stops after its first VDI")                                             \
  X(time_not_stamped, "a snapshot has the creation time of its VDI")                                                  \
  X(schedule_runs_twice, "a schedule runs again when a new leader has an earlier clock")                              \
  X(schedule_prunes_by_wall_clock, "retention measures age by the wall clock")                                        \
  X(schedule_deletes_foreign, "pruning also deletes the preceding snapshot")                                          \
  X(schedule_hides_missed_run, "missed runs are not reported")                                                        \
  X(trash_by_wall_clock, "the trash expires by the wall clock")                                                       \
  X(trash_drops_attributes, "a VDI loses its attributes in the trash")                                                \
  X(trash_ignores_protection, "a protected VDI can be deleted")                                                       \
  X(backup_counts_unsaved, "retention counts a backup that is not yet saved")                                         \
  X(backup_waits_for_ever, "an unreadable snapshot blocks all later backups")                                         \
  X(backup_trusts_listing, "a backup takes over files that the archive has lost")                                     \
  X(backup_ignores_trims, "a backup keeps the blocks that were trimmed since the previous one")                       \
  X(mirror_target_writable, "a read-only VDI accepts writes")                                                         \
  X(mirror_commits_early, "the target switches to a snapshot that it has not received in full")                       \
  X(mirror_skips_digest, "transferred data are not verified")                                                         \
  X(mirror_unflushed_progress, "the progress of a transfer is recorded before a flush")                               \
  X(mirror_loses_last_writes, "a planned switch-over skips the final snapshot")                                       \
  X(mirror_merges_primaries, "a promoted side accepts a transfer")                                                    \
  X(mirror_ignores_damage, "a mirror takes no note of lost blocks")                                                   \
  X(mirror_never_verifies, "no transfer compares unchanged objects")                                                  \
  X(mirror_hands_over_damage, "a planned switch-over ends on a damaged copy")                                         \
  X(mirror_resumes_after_erase, "a transfer is resumed while an object is trimmed for a repair")                      \
  X(mirror_skips_checksum, "the target applies a write that was damaged on the way")                                  \
  X(mirror_trashes_unsent, "a failback trashes a VDI that the peer never had")                                        \
  X(mirror_forgets_seed, "a resumed transfer takes a seeded staging VDI for an empty one")                            \
  X(mirror_never_refills, "a primary's lost blocks stay lost")                                                        \
  X(demotion_hides_remedy, "a demotion that meets a lost block advises commands that are refused")                    \
  X(refill_with_base, "a lost block that was never sent gets the secondary's older data")                             \
  X(refill_past_snapshot, "a lost block of a later snapshot gets the cut's data")                                     \
  X(changes_ignore_shrink, "the search for changes misses what a shrink has cut off")                                 \
  X(changes_newest_first, "the search for changes misses blocks that move to a child")                                \
  X(mirror_sends_everything, "unchanged blocks are sent")                                                             \
  X(name_taken_twice, "two nodes get the same name")                                                                  \
  X(rack_ignored, "copies are spread over nodes, whatever the failure domain of the pool")                            \
  X(rack_voters_by_zone, "voters are not spread over the failure domains of pools")                                   \
  X(pool_ignores_class, "a pool uses nodes of every class")                                                           \
  X(cancel_drops_moved, "a cancelled conversion ends without returning the data that has moved")                      \
  X(cancel_forgets_writes, "a retried write to a returned object is not looked up at the successor")                  \
  X(move_across_cancel, "a step of a conversion counts although the conversion was cancelled since")                  \
  X(pool_move_stays, "a VDI that is moved is rewritten in its old pool")                                              \
  X(pool_lost_at_snapshot, "after a snapshot the VDI continues in the default pool")                                  \
  X(pool_forgets_old_layout, "a change of a pool's nodes is also applied to past epochs")                             \
  X(pool_ignores_quota, "VDIs may exceed the quota of their pool")                                                    \
  X(failback_ignores_quota, "a failback grows a VDI beyond the quota of its pool")                                    \
  X(pool_default_takes_all, "nodes of a new class join the default pool")                                             \
  X(pool_service_skips_charge, "a service allocates space without charging the quota")                                \
  X(limit_skips_forwarded, "requests from other nodes are not limited")                                               \
  X(limit_refills_at_new_owner, "a new owner grants a full burst")                                                    \
  X(limit_ignores_bytes, "the bandwidth limit is not enforced")                                                       \
  X(share_in_arrival_order, "requests of all VDIs are served in the order of their arrival")                          \
  X(mapped_write_fails_when_full, "a client that asked to wait for free space gets ENOSPC")                           \
  X(disconnect_without_flush, "writes stay unflushed after a clean NBD disconnect")                                   \
  X(ignore_journal_marks, "a drive that was restored from an image of its running node covers an epoch")              \
  X(outdated_mark_stays, "a restored drive that has recovered counts as outdated again at the next start")            \
  X(trust_damaged_journal, "a replica that has lost flushed writes with its journal covers an epoch")                 \
  X(exclusion_looks_interrupted, "the marker of an excluded replica passes for an interrupted copy")                  \
  X(flush_unconfirmed, "damage to the last flushed batch of a journal looks like a torn write")                       \
  X(damage_is_leftover, "a copy that has lost its metadata is removed, and counts as never written")                  \
  X(vhost_stop_leaves_requests, "a stopped queue keeps requests, which a migrated source runs later")                 \
  X(service_runs_old_requests, "a service runs requests from before the removal of its node")                         \
  X(restore_keeps_ids, "a restored catalog gives out handles and upload IDs a second time")                           \
  X(displace_without_receipt, "later writes displace the record of a write that is then retried")                     \
  X(discard_before_retry, "reclaim, flatten and conversion discard records that a retry needs")                       \
  X(retry_outlives_gateway, "a retry is applied although its gateway was removed during the lookup")                  \
  X(write_over_open_trim, "a write starts although an overlapping trim can still be retried")                         \
  X(forget_earlier_trims, "a new owner does not ask which trims can still be retried")                                \
  X(retry_at_idle_object, "a retry is not looked up if its object had left the owner's cache")                        \
  X(no_detours, "nothing is relayed around a cut link")                                                               \
  X(convert_lost_to_zeros, "a conversion turns a lost block into zeros")                                              \
  X(clear_before_index_flush, "an object is removed before its tombstone is durable")                                 \
  X(read_across_merge, "a read trusts an ancestor that has freed the block meanwhile")                                \
  X(trim_passes_barrier, "a trim does not wait at a group cut")                                                       \
  X(deleted_is_unwritten, "an object whose files were deleted counts as never written")                               \
  X(overwrite_current_copy, "a current copy is overwritten before all its differences are fetched")                   \
  X(owner_loss_concerns_no_pool, "a pool stays clean when an owner outside it fails")                                 \
  X(clean_in_later_epoch, "a range becomes clean by a survey of an earlier epoch")                                    \
  X(history_of_other_range, "peering uses the history of another range")                                              \
  X(digest_ignores_versions, "a digest says only which objects a node has")                                           \
  X(digest_skips_flush, "a node reports copies that are not durable")                                                 \
  X(survey_without_coverage, "a range is clean although all replicas of an object may be away")                       \
  X(clean_what_is_left, "a range is clean although its scan has left objects out")                                    \
  X(recover_in_any_order, "objects with the fewest copies wait for the others")                                       \
  X(keep_scan_order, "ranges keep their turn although a node outside the ring has failed")                            \
  X(old_ranges_starve, "a range with a long history waits for ever behind more urgent ones")                          \
  X(losses_add_up, "peering waits for replicas whose data a later epoch has taken over")                              \
  X(keep_moved_objects, "an object stays peered when the ring gives it other replicas")                               \
  X(keep_idle_volumes, "a VDI that nobody uses keeps its machines")                                                   \
  X(end_volume_unflushed, "the machines of an idle VDI end before its writes are flushed")                            \
  X(forget_rounds, "the next machines of an idle VDI use its peering rounds again")                                   \
  X(collect_without_owner, "an unnamed object is removed while its owner is about to name it")                        \
  X(failed_drive_stops_node, "a drive that fails during recovery stops its node")                                     \
  X(flush_skips_failed_drive, "a flush succeeds although the only copy of a write was on a failed drive")             \
  X(scrub_starts_over, "the scrub begins again at each start")                                                        \
  X(lost_drive_warns_twice, "an unreadable drive whose path was never recorded is reported twice")                    \
  X(first_write_after_removal, "a delayed first write creates an object again after its removal")                     \
  X(blind_copy_looks_whole, "an owner of an old release is not told that a replica has lost writes")                  \
  X(old_level_hides_loss, "below format level 3 a replica does not say in which epochs it has lost writes")           \
  X(fence_future_generation, "a query fences a generation that has not begun")                                        \
  X(damage_blinds_always, "below format level 5 a replica with damaged metadata covers no later epoch")               \
  X(failed_entry_is_done, "an index entry that waits for a retry does not count as pending cleanup")                  \
  X(repeated_copy_reuses_version, "a copy that begins again gives its writes the versions of the first attempt")      \
  X(failed_drop_leaves_object, "an object stays stored if the entry that drops it fails, but takes effect")           \
  X(late_entry_undoes_trim, "a deleted snapshot retries an entry after its children have dropped their tombstones")   \
  X(deleted_object_widens, "a deleted snapshot turns an empty object into a tombstone while its reclaim drops it")    \
  X(retried_entry_is_done, "an index entry whose retry is in flight does not count as pending cleanup")               \
  X(lease_after_stop, "a node that has decided to stop still takes a lease")                                          \
  X(scan_retries_at_once, "the recovery scan retries an unusable index page without a pause")                         \
  X(verify_removed_object, "a check reads the strips of a removed object for ever")                                   \
  X(evict_under_removal, "an object leaves the owner's table while its removal is checked")                           \
  X(keep_former_damage, "an owner remembers the damage of a node that is no longer a replica")                        \
  X(cached_new_extents, "a new extent store reads its first block from the page cache after a failed sync")           \
  X(watermark_of_former_node, "a request for the former node at an address raises the watermark")                     \
  X(unregistered_holder_reads, "an unregistered holder reads through a node that lags behind the log")                \
  X(accept_foreign_entry, "an index entry that names another VDI is accepted")                                        \
  X(forget_finished_copy, "the removal of a leftover also removes a copy that has just been completed")               \
  X(query_removes_new_copy, "a query removes a first copy that is in flight, or the marker that replaces it")         \
  X(repair_needs_spare_strip, "a damaged block blocks an erasure-coded object that has no spare strip")               \
  X(mirror_erases_unrecorded, "a repair erases an object although its batch cannot be recorded")                      \
  X(erase_ends_inside_stripe, "a mirror cannot erase lost blocks in the last stripe of an erasure-coded copy")        \
  X(nfs_refuses_stored_write, "a stable write is refused although a concurrent save has stored it")                   \
  X(safety_ignores_reservations, "a node that is about to be stopped counts as running")                              \
  X(safety_ignores_minimum, "a stop is called safe although writes would wait for min-copies")                        \
  X(reservation_is_not_judged, "two operators who ask at once both get a yes")                                        \
  X(admit_without_log, "a node with a rebuilt data directory is let in before it may vote again")                     \
  X(keep_replaced_strip, "a node keeps an outdated strip beside its current one")                                     \
  X(span_over_known_damage, "each new snapshot reads a lost block again that it has overwritten")                     \
  X(restart_keeps_error, "a mirror that was restarted still shows the error that advised the restart")                \
  X(full_journal_stays_in, "a node that cannot even record its exclusion stays in the write path")                    \
  X(move_forgets_own_writes, "a write that this owner has interrupted is applied again after its object has moved")   \
  X(read_after_refusal, "a read starts between a refused write and the peering that decides its fate")                \
  X(late_removal_takes_marker, "a repeated removal takes the marker of a replica that has been excluded since")       \
  X(refused_removal_ends_exclusion, "a late removal is refused, but lets a late pull complete an excluded copy")      \
  X(gone_source_is_unchanged, "a source whose copy has just gone tells the puller that no chunk has changed")         \
  X(move_completes_lost_copy, "a move makes a complete, empty copy of a source that has just lost its metadata")      \
  X(move_drops_lost_copy, "what an interrupted move has left replaces a copy that has lost its metadata")             \
  X(late_replica_has_failed, "a read fails at one replica, and another that was only late is not asked again")        \
  X(delta_needs_bad_drive, "a small erasure-coded write fails if one parity strip cannot be read twice")              \
  X(salvage_trusts_stuck_log, "a salvage succeeds although the log has yet to record the loss of its drive")          \
  X(read_outlasts_entry, "a slow read ends in an entry that has become a snapshot and been deleted")                  \
  X(seed_must_vote, "voters at new addresses find each other only through a seed that votes")                         \
  X(source_not_durable, "a copy is overwritten from one that a power loss can make incomplete again")                 \
  X(extent_log_before_super, "a store that grows while it is created writes a log before any superblock")             \
  X(answer_deleted_heir, "a deleted snapshot serves a deleted child whose owner does not know that yet")              \
  X(read_needs_marker, "a read fails if a replica without a copy has no room for its marker")                         \
  X(forget_oldest_start, "an old image passes for the current drive once it has been refused often enough")           \
  X(index_outlives_owner, "an owner that catches up keeps its index, although another node had the VDI in between")   \
  X(marker_hides_returned_copy, "a copy that could fill a loss takes the place of a marker, and is overwritten")      \
  X(believe_any_sender, "a message about the log counts as that of the node that it names, whoever says it")

namespace sd {

enum class SimBug : std::uint32_t {
#define SD_BUG_ENUM(name, what) name = sim_bug_value(#name),
  SD_BUG_LIST(SD_BUG_ENUM)
#undef SD_BUG_ENUM
      count = 0  // none
};

struct SimBugInfo {
  SimBug id;
  std::string_view name;
  std::string_view what;
};

inline constexpr SimBugInfo sim_bugs[] = {
#define SD_BUG_INFO(name, what) {SimBug::name, #name, what},
    SD_BUG_LIST(SD_BUG_INFO)
#undef SD_BUG_INFO
};

constexpr std::string_view bug_name(SimBug bug) {
  for (const SimBugInfo& each : sim_bugs)
    if (each.id == bug) return each.name;
  return "none";
}

}  // namespace sd
