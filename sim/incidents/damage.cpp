// Drives that have changed while their node was down.
#include <algorithm>

#include "core/control/identity.hpp"
#include "sim/faults/stored_journal.hpp"
#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {

// The node says so before it serves, although an intact replica would hide the loss. Once recovered, it is trusted.
static void expect_confession(Stage& s, std::uint32_t victim) {
  s.start({victim});
  s.until([&] { return !s.machine(victim).running() || s.status(victim).lost_writes || s.serves(victim); });
  s.expect(s.machine(victim).running() && s.status(victim).lost_writes, "a node hides that it has lost flushed writes",
           Violation::Class::durability);
  s.await([&] { return s.redundant() && !s.status(victim).lost_writes; }, seconds(60), "lost writes are not recovered");
  s.run(seconds(1));
  s.cut_power({victim});
  s.start({victim});
  s.until([&] { return s.status(victim).lost_writes || s.serves(victim); });
  s.expect(!s.status(victim).lost_writes, "a node reports a loss again that it has recovered from");
}

// Any flushed batch is damaged, also the last one.
void journal(Stage& s) {
  const std::uint32_t victim = s.any_victim();
  s.run(milliseconds(400));  // until the last batch is confirmed
  s.cut_power({victim});
  const StoredJournal stored(s.disk(victim), 0);
  std::vector<std::uint64_t> offsets;
  for (const StoredJournal::Batch& batch : stored.batches)
    if (batch.header.payload_bytes > 0) offsets.push_back(batch.offset);
  if (offsets.empty()) return;
  s.disk(victim).flip_bit_at(stored.file, (s.one_in(2) ? offsets.back() : offsets[s.below(offsets.size())]) + 16);
  expect_confession(s, victim);
}

// A drive is put back to an image of its running node.
void image(Stage& s) {
  const std::uint32_t victim = s.any_victim();
  const auto old = s.disk(victim).image();
  const auto batches = [&] {
    const StoredJournal stored(s.disk(victim), 0);
    return stored.super.tail_sequence + stored.batches.size();
  };
  const std::uint64_t before = batches();
  for (std::uint32_t rounds = 1 + s.below(8); rounds > 0; --rounds) s.write_everything();
  if (batches() <= before + 1) return;  // it stores none of the objects
  s.stop({victim});
  s.run(seconds(1));
  s.cut_power({victim});
  s.disk(victim).restore_drive(*old, 0);
  expect_confession(s, victim);
}

// A copy or a parity strip is wrong, and its checksum fits. A check finds and repairs that, also across a narrow link.
// The scrub may be quicker, so only the comparison at the end of the run shows whether either has.
void parity(Stage& s) {
  const Shape& shape = s.shape;
  if (s.plan.extents || (!s.plan.coded && !s.plan.spare)) return;
  const std::uint32_t owner = s.owner(0), index = s.below(shape.objects);
  s.expect(s.write(owner, index * Scenario::object, 128 * shape.data_strips) == Answer::ok, "a write fails");
  s.expect(s.flush(owner) == Answer::ok, "a flush fails");
  s.await_write_back();
  Nodes victims = s.all_but({owner});
  std::erase_if(victims, [&](std::uint32_t node) {
    return s.plan.coded ? s.strip_on(node, index) <= shape.data_strips : !s.holds(node, index);
  });
  if (victims.empty()) return;
  const std::uint32_t victim = victims.front();
  s.kill({victim});
  s.falsify(victim, index, 1 + s.below(15));
  s.restore();
  const Epoch epoch = s.state(owner).epoch();
  const bool is_narrow = s.plan.coded && !s.one_in(4), narrows_leader = is_narrow && s.leader() == victim;
  if (is_narrow) s.narrow_links(victim, 50);
  const Scenario::DiskCheck found = s.check_disk(0, owner);
  // Queued replies delay leases on such a link, so a leader behind it can remove the node that checks.
  const bool is_interrupted = narrows_leader && !found.done && s.state(victim).epoch() != epoch;
  s.expect(is_interrupted || (found.done && found.unchecked == 0), "a check does not end");
  s.restore();
  if (s.state(owner).epoch() != epoch) s.check_disk(0, owner);  // the narrow link has taken a node out meanwhile
  s.expect(s.check_disk(0, owner).misfits == 0, "a check leaves a block that differs", Violation::Class::safety);
}

// The end of a member's cluster log is gone, or all that it has stored since before its last start. It may have voted
// meanwhile, so it must not be admitted, however often it starts.
void short_log(Stage& s) {
  const std::uint32_t leader = s.leader(), victim = s.all_but({leader}).front();
  std::shared_ptr<const SimDisk::Image> old;
  if (!s.one_in(3)) {
    s.cut_power({victim});
    old = s.disk(victim).image();
    s.restore();
  }
  s.machine(leader).order(cluster::SetGrace{s.state(leader).grace_ms + 1});
  s.run(milliseconds(300));
  s.cut_power({victim});
  s.await([&] { return !s.member(victim).up; }, 3 * s.lease_end(), "a dead node stays");
  if (old) s.disk(victim).restore(*old, !s.one_in(4));
  if (old && s.one_in(2)) s.crash_at_starts(victim, control::max_kept_incarnations + 10);
  for (const FileId file : s.disk(victim).files())
    if (!old && file.kind == FileKind::raft) s.disk(victim).lose_last_frame(file, s.one_in(2));
  s.start({victim});
  s.expect(!s.until([&] { return s.member(victim).up; }, seconds(3)),
           "a node is admitted although it has lost what it acknowledged", Violation::Class::safety);
  s.expect_service({leader}, seconds(5));
}

}  // namespace sd::sim::incidents
