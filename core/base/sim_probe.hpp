// Probes at rare paths: SD_SOMETIMES(condition, name) notes that a run came by while the condition held. Compiled in
// only with SD_SIM_BUGS; a simulator that never comes by does not test what happens there, so a table over many seeds
// shows which probes it reaches.
//
// One list, so that nobody forgets one. It ends at the empty line.
#pragma once
#include <bitset>
#include <cstdint>
#include <string_view>

#define SD_PROBE_LIST(X)                                                                                          \
  X(peering_asks_again, "an owner asks an object's members anew in one generation")                               \
  X(peering_waits_for_members, "the answers may lack acknowledged writes: others are waited for")                 \
  X(peering_patience_over, "members that restarted are believed: the others stayed away too long")                \
  X(peering_fails_waiting, "requests fail, since the members that are needed stay away")                          \
  X(object_forgotten, "an owner forgets an idle object, since it knows too many")                                 \
  X(peering_pulls, "a member is behind and pulls")                                                                \
  X(peering_settles, "strips forget what is newer than the winner, and make it their own")                        \
  X(write_held_for_move, "a write waits until its object has moved to another redundancy")                        \
  X(write_recalled, "a write of a moved object comes again, and is looked up where the object was")               \
  X(piece_copied_later, "an object that was copied in part from an ancestor gets another piece")                  \
  X(move_given_up, "objects that were being moved stay where they are for now")                                   \
  X(strips_do_not_fit, "strips whose checksums are right do not fit each other")                                  \
  X(strip_decoded, "a strip that cannot be had is made from others")                                              \
  X(peering_only_damaged, "every copy of the newest version is damaged or was unreadable")                        \
  X(pull_without_space, "a pull fails for want of space")                                                         \
  X(reads_without_full_member, "an object is read although a member has no room for its copy")                    \
  X(replica_excluded, "an object is served without a replica that has no space for it")                           \
  X(missing_copy_made, "a replica has space again and gets its copy")                                             \
  X(pull_uses_reserve, "a pull may use the reserve, because too few replicas have the object")                    \
  X(pull_overwrites_only, "a stale copy catches up on a node that has no space for new blocks")                   \
  X(surplus_released, "a misplaced copy is removed before the epoch is clean")                                    \
  X(establishes, "the outcome of a peering is written down")                                                      \
  X(establishes_nothing, "likewise that there is nothing, as an empty object")                                    \
  X(establishes_twice, "that is begun again before it was done")                                                  \
  X(write_found_done, "a write under way was carried out in the generation before")                               \
  X(write_sent_again, "a write under way was lost with its generation, and is sent again")                        \
  X(repeated_write_known, "a forwarded write was carried out by an earlier owner")                                \
  X(forward_repeated, "a forwarded request arrives twice")                                                        \
  X(forward_before_log, "a node that has just started is asked for a disk that it does not know yet")             \
  X(forward_behind_end, "an owner is asked for what lies behind the end of the disk that it knows")               \
  X(index_page_shared, "two first writes of one object wait for one index entry")                                 \
  X(orphan_cleared, "an object begins anew, and members give up one of its name that no index named")             \
  X(index_page_fails, "a page of the index cannot be loaded")                                                     \
  X(request_parked, "a member waits for the cluster log before it takes a request")                               \
  X(request_refused, "a member refuses a request of a superseded owner")                                          \
  X(request_fenced, "a write of before the members were asked anew arrives late")                                 \
  X(request_waits_for_first, "a write waits behind a first write that is being looked into")                      \
  X(first_write_voids, "a first write finds what an earlier generation left")                                     \
  X(pull_repeated, "an owner repeats a pull that is under way")                                                   \
  X(vhost_replay, "a vhost-user queue starts with requests to replay")                                            \
  X(lease_lost, "a node that serves stops, since its lease has ended")                                            \
  X(receipt_issued, "a gateway gets a receipt for a write whose record is about to be displaced")                 \
  X(io_relayed, "I/O goes around a cut link through a third node")                                                \
  X(lost_object_made, "a lost entry becomes an object whose blocks are lost")                                     \
  X(owner_evacuates, "a sidelined owner gives up its VDIs because its writes still wait")                         \
  X(lease_refused_removing, "no lease: the member's removal is on its way")                                       \
  X(lease_refused_early, "no lease: the leader has not applied what it inherited")                                \
  X(lease_refused_alone, "no lease: the leader has not heard a majority lately")                                  \
  X(old_disk_refused, "a node comes back with an older disk, and is refused")                                     \
  X(old_incarnation_shown, "a node is asked for an incarnation that it did not name, and that its disk knows")    \
  X(member_silent, "a member is removed because it is silent")                                                    \
  X(member_gone, "a member is removed because nobody listens where it listened")                                  \
  X(raft_conflict, "entries that were never committed are dropped")                                               \
  X(raft_vote_refused, "a vote is refused")                                                                       \
  X(raft_log_lost, "a member finds that its disk has lost what it had acknowledged to the leader")                \
  X(raft_snapshot, "a snapshot is installed")                                                                     \
  X(removed_together, "members that fell silent together are removed in one epoch")                               \
  X(member_forgotten, "a member that was drained or replaced leaves the list")                                    \
  X(query_waits_for_journal, "a member is asked for an object while a change of it is on its way to the journal") \
  X(object_on_two_disks, "an object is on two disks of a node, after a crash in the middle of its move")          \
  X(request_waits_for_disk, "a request waits until its object has moved to another disk of the member")           \
  X(pull_waits_for_another, "a member that is behind keeps its older copy until another has the winner")          \
  X(further_disk_failed, "a disk of a node fails, and the node goes on without")                                  \
  X(journal_damaged, "a batch that had been durable cannot be read")                                              \
  X(journal_tail_erased, "what follows the journal's valid prefix is erased")                                     \
  X(chunk_placed, "a chunk that a copy brings is written straight to the object file")                            \
  X(placed_lost, "a journal ends before a write whose data did not reach the object file")                        \
  X(metadata_lost, "an object's newest metadata is lost with changes that the journal no longer has")             \
  X(read_from_older_copy, "a member answers a read from a state older than the one it had acknowledged")          \
  X(lost_copy_told, "a member tells the owner that its copy is not whole")                                        \
  X(repaired_by_leftover, "blocks that were lost are found in a copy that was about to be removed")               \
  X(check_finds_old_copy, "a check of a disk meets a member without a whole copy")                                \
  X(check_gives_up, "a check of a disk leaves an object as it is")                                                \
  X(scan_skips_degraded, "the recovery scan skips an object while one of its replicas is down")                   \
  X(scan_walks_index, "so many nodes are down that the recovery scan cannot rely on their lists")                 \
  X(version_superseded, "a node returns with a version that lost against a clean epoch")                          \
  X(version_table_loaded, "a store that opens takes its versions from the version table")                         \
  X(survey_divides_vdi, "a survey divides a VDI")                                                                 \
  X(scan_defers, "a scan leaves objects for a later turn")                                                        \
  X(range_overdue, "a range with a long history goes first")                                                      \
  X(range_stands_aside, "a range cannot be recovered now")                                                        \
  X(idle_volume_ends, "the machines of an idle VDI end")                                                          \
  X(object_stays_ready, "an object stays peered in a new generation")                                             \
  X(block_damaged, "a read finds a damaged block")

namespace sd {

enum class Probe : std::uint8_t {
#define SD_PROBE_ENUM(name, what) name,
  SD_PROBE_LIST(SD_PROBE_ENUM)
#undef SD_PROBE_ENUM
      count
};
using Probes = std::bitset<static_cast<std::size_t>(Probe::count)>;

struct ProbeInfo {
  std::string_view name;
  std::string_view what;
};

// What seeds drawn at random reach hardly or not at all. A scenario of its own (sim/scenarios/) takes each of
// these paths and says so (Scenario::came_by); all others must be reached by the seeds of `sheepsim --probes`.
inline constexpr Probe probes_of_scenarios[] = {
    Probe::establishes_twice,      Probe::first_write_voids,         Probe::index_page_fails,
    Probe::journal_damaged,        Probe::repaired_by_leftover,      Probe::metadata_lost,
    Probe::raft_log_lost,          Probe::old_incarnation_shown,     Probe::peering_fails_waiting,
    Probe::request_fenced,         Probe::peering_patience_over,     Probe::read_from_older_copy,
    Probe::lease_refused_removing, Probe::forward_behind_end,        Probe::strips_do_not_fit,
    Probe::write_recalled,         Probe::lost_object_made,          Probe::placed_lost,
    Probe::version_superseded,     Probe::reads_without_full_member, Probe::missing_copy_made,
    Probe::pull_uses_reserve,      Probe::surplus_released,          Probe::owner_evacuates,
};

inline constexpr ProbeInfo probes[] = {
#define SD_PROBE_INFO(name, what) {#name, what},
    SD_PROBE_LIST(SD_PROBE_INFO)
#undef SD_PROBE_INFO
};

#ifdef SD_SIM_BUGS
// The probes that this run came by, a bit each. Set to 0 by the simulator before a run.
inline Probes probes_reached;
#define SD_SOMETIMES(condition, name) \
  static_cast<void>((condition) && (::sd::probes_reached.set(static_cast<std::size_t>(::sd::Probe::name)), true))
#else
#define SD_SOMETIMES(condition, name) static_cast<void>(0)
#endif

}  // namespace sd
