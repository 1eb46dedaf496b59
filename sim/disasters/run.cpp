#include "sim/disasters/run.hpp"

#include <algorithm>
#include <ranges>

#include "core/cluster/footprint.hpp"
#include "core/node/node_invariants.hpp"
#include "sim/disasters/operator.hpp"
#include "sim/disasters/protection.hpp"
#include "sim/disasters/reader.hpp"
#include "sim/disasters/sequence.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim::disasters {
namespace running {

class Run {
 public:
  Run(std::uint64_t seed, const Words& words, const protection::MakeArchive& make_archive, TraceSink* sink)
      : stage_(seed, words, sink) {
    if (stage_.plan.mirror) protection_.emplace(stage_, images_, snapshotter_, make_archive());
  }

  Report run(bool remember_hashes) {
    if (remember_hashes) stage_.main().world.hash.remember();
    for (const auto phase :
         {&Run::set_up, &Run::strike, &Run::restore, &Run::check_survivors, &Run::acknowledge, &Run::check_health})
      if (!stage_.failed()) (this->*phase)();
    return report();
  }

 private:
  // --- Before

  void set_up() {
    const Plan& plan = stage_.plan;
    for (const auto& machine : stage_.main().world.nodes)
      machine->set_disks_only(machine->drives() > 1 &&
                              (plan.directories || (plan.dense ? !plan.rebuilds : stage_.one_in(2))) &&
                              !stage_.one_in(8));
    for (Datacenter& site : stage_.sites) {
      for (const auto& machine : site.world.nodes) machine->set_wall_clock(plan.mirror ? seconds(1'800'000'000) : 0);
      site.world.begin(true);
    }
    for (Datacenter& site : stage_.sites)
      stage_.await([&] { return site.world.admin->done() && site.world.clean() ? "" : "the cluster does not start"; });
    if (stage_.failed()) return;
    stage_.main().world.nodes[0]->order(cluster::SetGrace{plan.cluster.grace_ms});
    operator_.act();
    for (const std::string name : {"a", "b"}) {
      if (name == "b" && (plan.mirror || plan.dense || stage_.one_in(2))) continue;
      stage_.call(client::VdiCreate{name, std::uint64_t{plan.huge ? 1U << 20 : plan.objects} * limits::object_size});
      stage_.pass(milliseconds(100));  // until every node has applied that
      images_.push_back({name, std::vector<Cell>(std::size_t{plan.objects} * cells_per_object)});
      if (!(plan.dense ? guest_.fill_thinly(images_.back())
                       : guest_.fill(images_.back(), stage_.below(2), plan.objects)))
        stage_.fail("a healthy cluster refuses writes");
      check_footprint(images_.back());
    }
    if (protection_) protection_->begin();
    if (plan.dense && plan.snapshots) snapshotter_.change();
    for (std::uint32_t rounds = plan.dense ? 0 : 1 + stage_.below(2); rounds > 0; --rounds) {
      if (plan.snapshots) snapshotter_.change();
      guest_.resume(milliseconds(80));
      stage_.pass(seconds(2));
      guest_.pause();
    }
    if (protection_ && !(protection_->sync(seconds(60)) && protection_->back_up()))
      stage_.fail("a healthy cluster is not protected");
    if (plan.conversions && !plan.mirror && !plan.majority && !plan.mild && !(plan.dense && stage_.one_in(2)))
      stage_.call(
          client::VdiAlterCopy{"a", static_cast<std::uint8_t>(std::min(plan.cluster.nodes - plan.cluster.gateways,
                                                                       plan.cluster.copies % 3 + 1))});
  }

  void check_footprint(const Image& image) {
    const cluster::Vdi* vdi = stage_.main().state().find(image.name);
    for (std::uint32_t object = 0; vdi && object < stage_.plan.objects; ++object)
      if (image.cells[std::size_t{object} * cells_per_object].flushed > 0 && !possible_objects(*vdi).covers(object))
        stage_.fail("object " + std::to_string(object) + " of " + image.name + " is written outside its footprint");
  }

  // --- The disaster

  void strike() {
    if (stage_.plan.dense)
      return Sequence(stage_, images_, guest_, hardware_, operator_, snapshotter_, protection_).run();
    for (std::uint32_t left = stage_.plan.twice && !stage_.plan.directories ? 2 : 1; left > 0 && !stage_.failed();
         --left) {
      guest_.resume(milliseconds(stage_.plan.mirror ? 30 : 100));
      hardware_.strike([this] { protect(); });
      operator_.gives_up_early = stage_.plan.hasty;
      for (const Time end = stage_.now + seconds(15 + stage_.below(25)); stage_.now < end && !stage_.failed();)
        take_turn();
    }
  }

  void protect() {
    if (!protection_) return;
    guest_.pause();
    if (protection_->sync(seconds(3)) && !stage_.plan.majority && stage_.one_in(2)) protection_->back_up();
    guest_.resume(milliseconds(100));
  }

  void take_turn() {
    guest_.resume(stage_.one_in(2) ? seconds(2) : milliseconds(300));
    stage_.pass(milliseconds(100 + stage_.below(2000)));
    operator_.act();
    trace_losses();
    if (stage_.plan.restarts && stage_.one_in(6)) hardware_.restart_one();
    if (stage_.one_in(5)) protect();
    // A log that is replaced may not have the snapshot.
    const bool takes_snapshots = stage_.plan.snapshots && !stage_.plan.majority;
    if (takes_snapshots && stage_.one_in(stage_.plan.trims ? 3 : 24)) {
      guest_.pause();
      snapshotter_.hide_entry();
    }
    if (!stage_.one_in(4)) return;
    guest_.pause();
    if (takes_snapshots && stage_.one_in(2)) snapshotter_.change();
    if (stage_.plan.conversions && !stage_.plan.mirror && stage_.one_in(3))
      stage_.call(client::VdiFlatten{"a", stage_.plan.objects});
    read_and_check(stage_, stage_.any_of(images_));
  }

  void trace_losses() {
    if (!stage_.sink) return;
    for (const auto& [vid, record] : stage_.main().state().losses) {
      std::string text = "loss of " + to_string(Oid::inode(vid)) + ":";
      for (const auto& [name, objects] : {std::pair(" lost", &record.ranges.lost), {" older", &record.ranges.older}})
        for (const auto& [first, last] : objects->ranges)
          text += name + (" " + std::to_string(first)) + "-" + std::to_string(last);
      stage_.trace("run", text);
    }
  }

  // --- After

  // Until only losses, and what follows from them, are left.
  void restore() {
    stage_.trace("run", "whatever can be repaired is");
    guest_.pause();
    hardware_.free_space();
    hardware_.repair_all();
    operator_.gives_up_early = false;
    unsigned quiet_turns = 0;
    stage_.await(
        [&] {
          stage_.pass(milliseconds(stage_.plan.dense ? 100 : 500));
          const bool has_acted = operator_.act();
          trace_losses();
          std::string left = has_acted ? "the operator does not come to an end"
                                       : obstacle({"DATA_LOST", "CHANGES_LOST", "MIRROR_", "BLOCKS_LOST"});
          const cluster::State& state = stage_.main().state();
          for (const auto& [vid, record] : state.losses)
            if (left.empty() && loss_of(state, vid) && is_audit_due(state, *state.find(vid), record))
              left = "an audit does not end";
          quiet_turns = left.empty() ? quiet_turns + 1 : 0;
          return left.empty() && quiet_turns < 3 ? "the cluster does not come to rest" : left;
        },
        seconds(240));
  }

  std::string obstacle(std::initializer_list<std::string_view> excused_codes) {
    if (stage_.main().serving().size() < stage_.plan.cluster.nodes) return "some nodes do not serve";
    for (const client::Finding& finding : operator_.findings())
      // The hardware is not replaced: a node that has lost all its data drives keeps its data in its directory.
      if (finding.severity != client::Severity::note && finding.code != "DISK_NOT_EMPTIED" &&
          std::ranges::none_of(excused_codes, [&](std::string_view code) { return finding.code.starts_with(code); }))
        return "the advice does not end " + finding.code + ": " + finding.text;
    return {};
  }

  void check_survivors() {
    const bool is_healthy = obstacle({}).empty();
    for (const Image& image : images_) {
      const Readings readings = read_and_check(stage_, image);
      checked_ += readings.size();
      for (std::size_t number = 0; number < readings.size() && !stage_.failed(); ++number) {
        const Cell& cell = image.cells[number];
        if (readings[number].kind == Reading::Kind::no_reply)
          stage_.fail("a read of " + image.name + " gets no reply", Violation::Class::liveness);
        if (!is_wrong(cell, readings[number])) continue;
        ++lost_;
        if (is_healthy) stage_.fail("the check is healthy, but " + describe(image, number, readings[number]));
        const bool is_hidden = cell.may_be_hidden && (hardware_.has_destroyed_a_drive || hardware_.has_lost_a_witness);
        if (!cell.may_be_lost && !is_hidden && !(cell.needs_witness && hardware_.has_lost_a_witness))
          stage_.fail("data that has survived is lost: " + describe(image, number, readings[number]),
                      Violation::Class::durability);
      }
      last_readings_.push_back(readings);
    }
    if (!protection_ || stage_.failed()) return;
    protection_->sync(seconds(3));
    protection_->back_up();
  }

  void acknowledge() {
    if (protection_) protection_->on_acknowledged();
    stage_.await([&] {
      for (const client::Finding& finding : operator_.findings())
        if (std::ranges::count(finding.remedies, client::remedy::acknowledge_loss, &client::Remedy::action) > 0) {
          stage_.call(client::AcknowledgeLoss{stage_.one_in(2) ? "" : stage_.any_of(images_).name});
          stage_.pass(milliseconds(stage_.plan.dense ? 100 : 1000));
          break;
        }
      return obstacle({"MIRROR_DAMAGED", "MIRROR_LAG"});
    });
  }

  // An acknowledgement changes only what was unreadable, to zeros.
  void check_health() {
    for (std::size_t i = 0; i < images_.size(); ++i) {
      const Readings readings = read_all(stage_, stage_.main(), images_[i]);
      for (std::size_t number = 0; number < readings.size(); ++number) {
        const Reading before = last_readings_[i][number];
        if (readings[number].kind != Reading::Kind::data ||
            (readings[number].stamp != before.stamp && !images_[i].cells[number].is_right(readings[number].stamp)))
          stage_.fail("after the acknowledgement, " + describe(images_[i], number, readings[number]));
      }
    }
    if (protection_ && !(protection_->back_up() && protection_->sync(seconds(60))))
      stage_.fail("protection does not resume", Violation::Class::liveness);
    Image& image = images_.front();
    const std::uint32_t objects = stage_.plan.dense ? 1 : stage_.plan.objects;
    image.cells.resize(std::size_t{objects} * cells_per_object);
    if (!guest_.fill(image, 0, objects)) stage_.fail("a healthy cluster refuses writes");
    read_and_check(stage_, image);
    stage_.await([&] {
      std::string left;
      for (const auto& machine : stage_.main().world.nodes)
        NodeInvariants::each_store(*machine->node(), [&](std::uint8_t, const Store& store) {
          if (std::ranges::any_of(store.objects(), &Oid::is_remains))
            left = machine->name() + " keeps remains of no loss";
        });
      return left;
    });
  }

  Report report() {
    trace_losses();
    if (stage_.failed()) remnants_.assess(stage_.main().state(), {}, {});  // for the trace
    if (const auto& violation = stage_.violation) stage_.main().world.fail(violation->kind, violation->what);
    Report sum;
    for (Datacenter& site : stage_.sites | std::views::reverse) {
      site.caller.drop_all();
      Report part = site.world.finish(false);
      part.hash += 3 * sum.hash;
      if (sum.outcome == Outcome::ok) sum = std::move(part);
    }
    sum.operations = guest_.writes();
    sum.errors = lost_;
    sum.checked_sectors = checked_ * cell_bytes / limits::sector_size;
    return sum;
  }

  Stage stage_;
  Images images_;
  Guest guest_{stage_, images_};
  Remnants remnants_{stage_, images_};
  Hardware hardware_{stage_, guest_, remnants_};
  Operator operator_{stage_, hardware_};
  Snapshotter snapshotter_{stage_, images_, hardware_};
  std::optional<Protection> protection_;
  std::vector<Readings> last_readings_;   // by image
  std::uint64_t checked_ = 0, lost_ = 0;  // cells
};

}  // namespace running

Report run_seed(std::uint64_t seed, const Words& words, const protection::MakeArchive& make_archive, TraceSink* sink,
                bool remember_hashes) {
  return running::Run(seed, words, make_archive, sink).run(remember_hashes);
}

Plan plan_of(std::uint64_t seed, const Words& words) {
  Decisions decisions(seed);
  return draw_plan(decisions, words);
}

}  // namespace sd::sim::disasters
