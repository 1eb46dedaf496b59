// Nodes with several drives lose one of them.
#include <algorithm>

#include "core/raft/raft.hpp"
#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {

// Takes a voter away until another node has its vote. Its own log still says that it and the victim are a majority.
static std::optional<std::uint32_t> outdate_a_voter(Stage& s, std::uint32_t victim) {
  const std::uint32_t leader = s.leader();
  Nodes voters = s.all_but({leader, victim});
  std::erase_if(voters, [&](std::uint32_t node) { return !s.status(node).voter; });
  if (voters.size() != 1 || s.shape.nodes < 4) return std::nullopt;
  const NodeId id = s.member(voters.front()).id;
  s.cut_power(voters);
  s.await([&] { return !s.log_of(leader)->config().is_voter(id); }, seconds(30), "a dead node keeps its vote");
  s.run(milliseconds(500));
  return voters.front();
}

// A node loses its data directory, and is rebuilt from its other drives. It is cut off or crashes on the way. Until it
// has the log again it gives no vote, and is not admitted (see check_admissions).
void rebuild(Stage& s) {
  if (s.plan.release < rebuild_level) return;
  Nodes victims = s.all_but({s.leader()});
  std::ranges::stable_partition(victims, [&](std::uint32_t node) { return s.status(node).voter; });
  const std::uint32_t victim = victims.front();
  const auto outdated = !s.plan.spare || s.one_in(4) ? std::nullopt : outdate_a_voter(s, victim);
  s.cut_power({victim});
  s.machine(victim).lose_directory();
  s.start({victim});
  s.until([&] { return s.log_of(victim) != nullptr && s.log_of(victim)->term() > 0; }, seconds(30));
  if (outdated) {
    s.partition({victim, *outdated}, s.all_but({victim, *outdated}));
    s.start({*outdated});
    s.until([&] { return s.log_of(victim)->vote() != 0; }, seconds(3));
    s.expect(s.log_of(victim)->vote() == 0 || !s.status(victim).has_lost_log, "a node votes without its log",
             Violation::Class::safety);
    s.heal_network();
  }
  s.disk(victim).config.sync_min = s.disk(victim).config.sync_max;
  for (std::uint32_t crashes = s.below(5); crashes > 0; --crashes) {
    s.until([&] { return s.log_of(victim) != nullptr && s.log_of(victim)->durable_index() > 0; }, seconds(30));
    s.run(microseconds(s.below(1000)));
    s.cut_power({victim});
    s.run(milliseconds(s.below(100)));
    s.start({victim});
    s.until([&] { return s.log_of(victim) != nullptr && s.log_of(victim)->leader() != 0; }, seconds(30));
  }
}

// A drive fails while its node runs or is down. The node goes on, and reports it exactly once.
void dead_drive(Stage& s) {
  const std::uint32_t victim = s.any_victim();
  if (!s.one_in(3)) s.stop({victim});
  s.machine(victim).lose_disk(static_cast<std::uint8_t>(1 + s.below(s.shape.disks - 1)));
  s.run(milliseconds(500));
  s.restore();
  if (s.failed()) return;
  s.expect(std::ranges::count(s.status(victim).disks, true, &DiskStatus::needs_operator) == 1,
           "a failed drive is not reported exactly once");
}

// Empty if one of them has a data directory, or the object is not stored.
static std::vector<std::pair<std::uint32_t, std::uint8_t>> drives_with(Stage& s, std::uint32_t index) {
  std::vector<std::pair<std::uint32_t, std::uint8_t>> drives;
  const FileId object = s.object_file(index);
  for (std::uint32_t node = 0; node < s.shape.nodes; ++node)
    for (const FileId& file : s.disk(node).files()) {
      if (file.kind != object.kind || file.id != object.id || s.disk(node).has_failed(file.disk)) continue;
      if (file.disk == 0) return {};
      drives.emplace_back(node, file.disk);
    }
  return drives;
}

// All drives with an unflushed write fail, and their nodes go on. A flush must not succeed.
void lost_copies(Stage& s) {
  if (s.plan.release < ranges_level) return;
  s.write_everything();
  s.await_write_back();
  const std::uint32_t owner = s.owner(0);
  for (std::uint32_t index = 0; index < s.shape.objects && !s.failed(); ++index) {
    const auto drives = drives_with(s, index);
    if (drives.empty()) continue;
    const SimDisk& witness = s.disk(drives.front().first);
    const std::uint64_t syncs = witness.stats().syncs;
    s.expect(s.write(owner, index * Scenario::object, 8) == Answer::ok, "a write fails");
    if (witness.stats().syncs != syncs) continue;  // it may be durable already, as erasure-coded writes are
    for (const auto& [node, drive] : drives) s.machine(node).lose_disk(drive);
    s.run(milliseconds(s.below(500)));
    s.expect(s.wait(s.ask(OpClass::flush, owner, 0, 0), seconds(1)) != Answer::ok,
             "a flush succeeds although all drives with a write have failed", Violation::Class::durability);
    return;
  }
}

}  // namespace sd::sim::incidents
