// Incidents that leave a VDI with another redundancy or size.
#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {
namespace layouts {

// A block of vol0 that is damaged in all copies. The device model objects if it reads as zeros.
class LostBlock {
 public:
  explicit LostBlock(Stage& stage) : s_(stage) {}

  void happen() {
    s_.expect(s_.write(owner_, first_, sectors) == Answer::ok && s_.flush(owner_) == Answer::ok, "a write fails");
    s_.await_write_back();
    if (!s_.one_in(4)) take_snapshot();
    for (std::uint32_t node = 0; node < s_.shape.nodes; ++node) s_.damage(node, lost_);
    if (s_.one_in(2)) convert();
    overwrite();
    if (snapshots_ > 0) s_.until([&] { return !s_.state(owner_).losses.empty(); }, seconds(10));
    std::uint32_t meetings = 0;  // a background job may cause one
    for (std::uint32_t rounds = 3 + s_.below(3); rounds > 0 && !s_.failed(); --rounds) {
      const bool is_known = !s_.state(owner_).losses.empty();
      take_snapshot();
      meetings += overwrite() > 0 && is_known ? 1 : 0;
    }
    s_.expect(meetings <= 1, "reads meet a lost block again that has been overwritten");
  }

 private:
  static constexpr std::uint32_t sectors = 64;

  void take_snapshot() { s_.take_snapshot("vol0", "s" + std::to_string(++snapshots_)); }

  void convert() {
    const auto copies = static_cast<std::uint8_t>(s_.shape.copies == 3 ? 2 : 3);
    s_.expect(s_.order(client::VdiAlterCopy{"vol0", copies, 0}, owner_).empty(), "a conversion is refused");
    s_.await([&] { return s_.state(owner_).converting().empty(); }, seconds(60), "a lost block stalls a conversion");
    s_.read(owner_, lost_, 8);
    s_.expect(s_.read(owner_, first_, 8) == Answer::ok, "a conversion loses the neighbour of a lost block");
  }

  // Returns how often the replicas meet damage while the guest reads the block and its neighbours afterwards.
  std::uint64_t overwrite() {
    s_.expect(s_.write(owner_, lost_, 8) == Answer::ok, "a lost block cannot be overwritten");
    s_.run(milliseconds(50));
    const std::uint64_t before = damage_met();
    s_.expect(s_.read(owner_, first_, sectors) == Answer::ok, "an overwritten block is still lost");
    return damage_met() - before;
  }

  [[nodiscard]] std::uint64_t damage_met() const {
    std::uint64_t blocks = 0;
    for (std::uint32_t node = 0; node < s_.shape.nodes; ++node) blocks += s_.machine(node).standing().damaged_blocks;
    return blocks;
  }

  Stage& s_;
  const std::uint32_t owner_ = s_.owner(0);
  const std::uint64_t first_ = s_.below(s_.shape.objects) * Scenario::object + 2048;  // no other incident writes there
  const std::uint64_t lost_ = first_ + std::uint64_t{8} * (1 + s_.below(6));
  std::uint32_t snapshots_ = 0;
};

}  // namespace layouts

void lost_block(Stage& s) {
  s.write_everything();
  if (!s.failed()) layouts::LostBlock(s).happen();
}

// Many objects lie far apart in a large VDI. One node's share grows when only the last ones are written, so few of all
// must move. At the end of the run none of their old copies may be left.
void spread(Stage& s) {
  constexpr std::uint64_t objects_per_node = 130, distance = 1024;
  const std::uint64_t objects = objects_per_node * s.shape.nodes / s.world().config.strips();
  const std::uint32_t owner = s.owner(1);
  s.expect(s.grow_disk(1, objects * distance).empty(), "a VDI cannot grow");
  s.reconnect_all();
  const auto fill = [&](std::uint64_t first, std::uint64_t end) {
    for (std::uint64_t i = first; i < end; ++i)
      s.expect(s.write(owner, i * distance * Scenario::object, 8, 1) == Answer::ok, "a write fails");
    s.expect(s.flush(owner, 1) == Answer::ok, "a flush fails");
  };
  const std::uint64_t first_early = objects * (70 + s.below(15)) / 100;
  fill(first_early, objects);
  s.expect(s.order(client::DisableRecover{}).empty(), "recovery cannot be disabled");
  const cluster::Member& member = s.member(s.any_victim());
  s.machine(owner).order(cluster::SetWeights{{{member.id, static_cast<std::uint16_t>(2 * member.vnodes)}}});
  s.run(milliseconds(100));
  fill(1, first_early);
  s.expect(s.order(client::EnableRecover{}).empty(), "recovery cannot be enabled");
}

}  // namespace sd::sim::incidents
