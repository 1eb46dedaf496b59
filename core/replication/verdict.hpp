// Which of the copies that the members of an object have counts: a pure function of their answers.
//
// The problem: members were up in different epochs, some have restarted and lost what they had not flushed, and an
// owner that was cut off may have gone on writing to itself. "The newest wins" alone would bring back what was never
// acknowledged, and miss what was while a member is away. The rules:
// - A write of an epoch was held by all acting members of that epoch when it was acknowledged. So one of them that has
//   kept what it held is enough to know that nothing of that epoch is missing: the epoch is *covered*.
// - If all of them restarted and all of them answered, then what was not flushed is lost as in a power failure, and
//   each answer tells what is left. If some are away, one of those may have kept what the others lost. They are waited
//   for, but not for ever: after a time more members than the policy tolerates have failed.
//   No wait is needed if the winner is from a later epoch: the peering that led to it had this epoch covered.
// - A member that has lost a drive, part of a journal or the object's metadata is *blind*: it may have lost what was
//   flushed, too. Its answer covers no epoch from before that, and what it lacks proves nothing. If nobody else covers
//   the epoch, the object waits for the drive, or for an operator to declare the loss.
// - A replica with an incomplete copy may have been excluded from writes for lack of space. However long the others
//   stay away, its answer covers no epoch, and it does not count as a survivor when they are declared lost.
//   An interrupted copy does cover, if the winner is no older than it: no write has passed that replica by.
// - A version is dropped if every member that holds it has restarted since, and some member that has not restarted and
//   would have had to acknowledge it lacks it. Nobody was told of it and nobody has read it. Nobody knows any more
//   whose writes it contains either: its gateway asks for them again, and they would be carried out a second time, over
//   what others wrote meanwhile.
// - The newest version that is left, and that enough members hold to make the object from, wins. Of an erasure-coded
//   object these are as many strips as it has data strips; a member that holds newer writes counts if it can still drop
//   them. A newer version that too few hold is dropped only if that proves that it was acknowledged to nobody: somebody
//   who would have had to acknowledge it, and has kept what it held, lacks it, or all of them have answered. Else
//   those who have not answered may hold the rest of it, and are waited for. Not for ever, if a member lacks it that
//   has restarted: then it was never flushed, and more members than the policy tolerates have failed.
#pragma once
#include <cstdint>
#include <vector>

#include "core/base/ids.hpp"
#include "core/cluster/placement.hpp"

namespace sd::replication {

// An epoch that may still count, as it concerns one object.
struct Period {
  std::uint64_t log_index = 0;  // of the command that began it
  ActingSet acting;             // its members that took part in every write of it
  ActingSet restarted;          // of those: began a new incarnation since
  ActingSet given_up;           // of those: nobody is to wait for what they alone may hold
  bool forced = false;          // an operator accepts what damaged copies have lost of it
  ActingSet assumed = {};       // of `acting`: they may not have taken part, so their copies prove nothing
};

// From the oldest such epoch to the current one.
std::vector<Period> periods_of(const cluster::State& state, const cluster::PoolPlacement& placement, Oid oid,
                               std::size_t copies);

// What one member said of its copy. Every member answers once.
struct Answer {
  NodeId from = 0;
  Version version;          // the newest that it holds; {0, 0}: it has nothing
  bool incomplete = false;  // what it holds is no copy: a pull was cut off, or there was no room
  std::uint8_t strip = 0;   // of an erasure-coded object
  // Versions before `version` that it can go back to, oldest first: of a strip only.
  std::vector<Version> earlier = {};
  std::uint64_t blind_through = 0;  // as in peer::ObjectReply
  bool interrupted = false;         // incomplete, and not excluded since it was complete at `version`
  bool ruined = false;              // incomplete, and damage hides what it was
  bool declared_lost = false;       // ruined, because it may have been on a drive that was declared lost
  bool only_remains = false;        // as in peer::ObjectReply

  bool can_be_at(Version wanted) const;
  bool is_blind(const Period& period) const { return period.log_index <= blind_through; }
};

struct Question {
  std::vector<Period> periods;
  std::vector<Answer> answers;
  ActingSet acting;                 // of the current epoch: they are made equal to the winner
  ActingSet places;                 // of the current epoch: all that have a share of the object, up or not
  ActingSet damaged;                // members whose damaged blocks are to be replaced
  ActingSet bad_sources;            // members that could not read their copy
  NodeId self = 0;                  // preferred as the source
  Redundancy redundancy;            // of the object
  std::uint64_t created_index = 0;  // of the disk: what was over before does not matter
  bool patience_over = false;       // members that are away are not waited for any more
  bool met_full_journal = false;    // a replica would refuse a write in flight again, so the others must keep it
  std::uint64_t declared_at = 0;    // of the cluster state; 0: losses are not recorded
};

struct Verdict {
  enum class Outcome : std::uint8_t {
    decided,
    no_whole_copy,      // too few members have what the object can be made from
    waits_for_members,  // some that are away may hold newer data
    given_up,           // too many who held it in some epoch were given up, so "never written" is not to be believed
  };
  Outcome outcome = Outcome::no_whole_copy;
  // The rest counts if it is decided. {0, 0}: the object was never written.
  Version winner;
  bool dropped = false;       // a newer version was; the decision has to be written down above it
  NodeId source = 0;          // a member that holds the winner
  bool only_damaged = false;  // every such member has damaged blocks, or could not be read just now: any will do
  ActingSet laggards;         // acting members that have to be made equal, or whose damaged blocks are to be replaced
  // Of an erasure-coded object: which strip each acting member is to hold, in the order of the acting set; and
  // everybody who holds a strip at the winner, or can go back to it.
  std::vector<std::uint8_t> strips;
  ActingSet holders;
  // Nobody is left who could object later, so the decision need not be written down: everybody who took part in any of
  // the periods of the disk has answered, nothing was dropped, and nobody outside the acting set lacks the winner. Such
  // a member will not be made equal. Once the members that hold the winner are gone or have restarted, what it lacks
  // would look like a write that was acknowledged to nobody.
  bool final = false;
  bool doubted = false;  // the winner may lack flushed writes: see doubt.hpp

  friend bool operator==(const Verdict&, const Verdict&) = default;
};

Verdict judge(const Question& question);
// The replica would have had to acknowledge this version, and lacks it although it has lost nothing.
bool shows_unacknowledged(const Question& question, const Answer& answer, Version version);

// Which strip each acting member is to hold. A member that has one keeps it, so that a change of the members moves no
// strip that need not move; of two with the same strip one that has the winner, or the earlier one. The others take
// what is left: the strip of their own place among `places`, all members of the object's share, up or not; or else the
// lowest.
std::vector<std::uint8_t> assign_strips(const Question& question, Version winner);

}  // namespace sd::replication
