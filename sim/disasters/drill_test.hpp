// A cluster in which a test scripts disasters and remedies.
#pragma once
#include <gtest/gtest.h>

#include <algorithm>

#include "core/admin/cluster_view.hpp"
#include "core/compat/frames.hpp"
#include "core/health/cluster_check.hpp"
#include "core/node/node_invariants.hpp"
#include "sim/disasters/reader.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim::disasters {
namespace drills_test {

using Nodes = std::vector<MachineId>;

constexpr std::uint32_t footprint_step = limits::block_size / limits::index_entry_size;  // a page of the index
constexpr std::uint64_t petabyte = std::uint64_t{1} << 50;

struct Layout {
  std::uint32_t nodes = 5, gateways = 0, copies = 2, data_strips = 1, objects = 24, drives = 1;
  std::uint64_t size = 0;  // of the VDI; 0: that of the objects
};

inline Plan plan_for(const Layout& layout) {
  Decisions decisions(1);
  Plan plan = draw_plan(decisions, {"dense=0", "drives=0", "directories=0", "extents=0", "shards=0"});
  plan.objects = layout.objects;
  plan.cluster.zones = plan.cluster.nodes = layout.nodes;
  plan.cluster.disks = layout.drives;
  plan.cluster.gateways = layout.gateways;
  plan.cluster.copies = layout.copies;
  plan.cluster.data_strips = layout.data_strips;
  return plan;
}

// One VDI. The first thing that goes wrong is kept for `result`.
class Drill {
 public:
  explicit Drill(const Layout& layout)
      : stage_(plan_for(layout)), image_{"a", std::vector<Cell>(std::size_t{layout.objects} * cells_per_object)} {
    world().begin(true);
    stage_.await([&] { return world().admin->done() && world().clean() ? "" : "the cluster does not start"; });
    for (const auto& machine : world().nodes) ids_.push_back(machine->standing().id);
    stage_.await([&] {
      const std::size_t voters = status_of(node(0)).voters.size();
      return voters == std::min(layout.nodes, 5U) ? "" : "too few voters";
    });
    set_grace(600'000);
    insist(client::VdiCreate{image_.name, std::max(layout.size, std::uint64_t{layout.objects} * limits::object_size)});
  }

  void set_grace(std::uint32_t ms) { stage_.main().serving().front()->order(cluster::SetGrace{ms}); }
  void set_min_copies(std::uint8_t copies) { insist(client::SetMinCopies{"", copies}); }

  // Each of these used_blocks, in every object, with a flush.
  void write(std::initializer_list<std::size_t> blocks, std::uint32_t objects = UINT32_MAX, std::uint32_t from = 0) {
    for (std::size_t object = from; object < std::min(objects, stage_.plan.objects); ++object)
      for (const std::size_t block : blocks) {
        const std::size_t first = object * cells_per_object + 2 * block;
        std::string data;
        for (Cell& cell : std::span(image_.cells).subspan(first, 2)) {
          data += bytes_of(cell.history.emplace_back(++last_stamp_));
          cell.on_flushed(0);
        }
        insist(client::VdiWrite{image_.name, offset_of(first), true, {}}, data);
      }
  }

  // Blocks 0 and 1 of the first object. The first of them takes two writes.
  void write_zeros() {
    for (const auto& [first, count] : {std::pair(0U, 1U), {1, 3}}) {
      for (Cell& cell : std::span(image_.cells).subspan(first, count)) {
        cell.history.push_back(0);
        cell.on_flushed(0);
      }
      insist(client::VdiWrite{image_.name, offset_of(first), true, {}},
             std::string(std::size_t{count} * cell_bytes, '\0'));
    }
  }

  void trim_and_flush() {
    insist(client::VdiDiscard{image_.name, 0, vdi().size});
    insist(client::VdiFlush{image_.name});
    for (Cell& cell : image_.cells) {
      cell.history.push_back(0);
      cell.on_flushed(0);
    }
  }

  // Of every object, with a flush.
  void trim_first_block() {
    for (std::size_t first = 0; first < image_.cells.size(); first += cells_per_object) {
      insist(client::VdiDiscard{image_.name, offset_of(first), limits::block_size});
      for (Cell& cell : std::span(image_.cells).subspan(first, 2)) {
        cell.history.push_back(0);
        cell.on_flushed(0);
      }
    }
    insist(client::VdiFlush{image_.name});
  }

  // The last piece of the first object, where no cell is.
  void trim_unused_piece() {
    insist(client::VdiDiscard{image_.name, limits::object_size - limits::piece_size, limits::piece_size});
    stage_.pass(seconds(15));
  }

  // The first block of every object but the first. Some of the writes must be refused.
  void write_in_vain() {
    std::uint32_t refused = 0;
    for (std::size_t first = cells_per_object; first < image_.cells.size(); first += cells_per_object) {
      const std::string data = bytes_of(image_.cells[first].history.emplace_back(++last_stamp_));
      const std::string write =
          client::encode_request({.tagged = true}, client::VdiWrite{image_.name, offset_of(first), true, {}}, data);
      refused += error_of(stage_.call(stage_.main(), *stage_.main().serving().front(), write)).empty() ? 0 : 1;
    }
    if (refused == 0) stage_.fail("no write is refused");
  }

  void grow_and_await_footprint(std::uint64_t size) {
    insist(client::VdiResize{image_.name, size});
    await_footprint();
  }
  cluster::ObjectRanges await_footprint() {
    begin_reads();
    stage_.await([&] { return vdi().footprint_is == cluster::FootprintIs::complete ? "" : "no survey ends"; });
    return vdi().footprint;
  }
  // Of the VDI's own entry.
  bool has_record() { return loss_of(state(), vdi().vid) != nullptr; }
  bool has_unreadable() { return has_record() && !loss_of(state(), vdi().vid)->ranges.lost.empty(); }
  std::uint64_t recorded_bytes() {
    const cluster::LossRecord* record = loss_of(state(), vdi().vid);
    return record ? record->bytes.unreadable + record->bytes.older : 0;
  }

  void fill_drive(MachineId machine) {
    node(machine).disk.config.capacity = node(machine).disk.used() + (512U << 10);
    if (node(machine).running()) node(machine).tell_space();
    stage_.pass(seconds(2));
  }
  void leave_no_space(MachineId machine) { node(machine).disk.config.capacity = node(machine).disk.used(); }
  bool reports(MachineId machine, std::string_view text) {
    return std::ranges::any_of(client::check_cluster(node(machine).node()->state(), status_of(node(machine))).findings,
                               [&](const client::Finding& finding) { return finding.text.contains(text); });
  }
  void free_drive(MachineId machine) {
    node(machine).disk.config.capacity = stage_.plan.cluster.disk.capacity;
    node(machine).tell_space();
  }
  void kill(const Nodes& nodes) {
    for (const MachineId each : nodes) node(each).die(false);
    stage_.pass(seconds(4));
  }
  void start(const Nodes& nodes) {
    for (const MachineId each : nodes) node(each).start();
    stage_.pass(seconds(4));
  }
  void replace(MachineId machine) {
    node(machine).wipe();
    start({machine});
  }
  void declare(const Nodes& nodes) {
    client::DeclareLoss loss;
    for (const MachineId each : nodes) loss.nodes.push_back(ids_[each]);
    insist(loss);
    stage_.pass(seconds(4));
  }
  // Recovery is off, so that the history still has the time before.
  void lose_drives(const Nodes& nodes, std::uint8_t number = 1) {
    switch_recovery(false);
    for (const MachineId each : nodes) node(each).disconnect_drive(number);
    stage_.pass(seconds(4));
  }
  void switch_recovery(bool on) {
    stage_.main().serving().front()->order(cluster::SwitchRecovery{on});
    stage_.pass(seconds(1));
  }
  void take_back(MachineId machine, std::uint8_t number) {
    kill({machine});
    node(machine).take_drive_back(number);
    start({machine});
  }
  // Returns as soon as the node has opened its drives.
  void begin_take_back(MachineId machine, std::uint8_t number) {
    kill({machine});
    node(machine).take_drive_back(number);
    node(machine).start();
    while (!status_of(node(machine)).open) stage_.pass(microseconds(100));
  }
  void cut_power(MachineId machine) { node(machine).die(true); }
  bool has_lost_writes(MachineId machine) { return status_of(node(machine)).lost_writes; }
  void disconnect(MachineId machine, std::uint8_t number) {
    node(machine).disconnect_drive(number);
    stage_.pass(seconds(4));
  }
  void declare_drives(bool damaged = false) {
    insist(client::DeclareLoss{.drives = client::missing_drives(state()), .damaged = damaged});
  }
  void snapshot() { insist(client::VdiSnapshot{image_.name, "s"}); }
  // The VDI's next entry takes the number of the snapshot, which is deleted first.
  void replace_snapshot() {
    const Vid number = state().find(image_.name + "@s")->vid;
    insist(client::VdiDelete{image_.name + "@s", false, 0});
    stage_.await([&] { return state().find(number) ? "the snapshot stays" : ""; });
    snapshot();
    if (vdi().vid != number) stage_.fail("the number is not used again");
  }
  void destroy_log(MachineId machine) {
    for (const FileId file : node(machine).disk.files())
      if (file.kind == FileKind::raft) node(machine).disk.lose(file);
  }
  // The VDI's entry becomes a hidden one, whose owner frees what no child reads.
  void hide_entry() {
    insist(client::VdiSnapshot{image_.name, "gone"});
    insist(client::VdiDelete{image_.name + "@gone", false, 0});
    stage_.pass(seconds(10));
  }
  Nodes index_holders() {
    return holders([this](Oid oid) { return oid == Oid::index_object(vdi().vid, 0); });
  }
  MachineId index_holder() { return index_holders().front(); }
  void drain(const Nodes& nodes) {
    for (const MachineId each : nodes) insist(client::NodeDrain{ids_[each], true});
    stage_.pass(seconds(10));
  }
  void replace_log(MachineId founder) {
    expect_done(stage_.call(stage_.main(), node(founder), client::RecoverForce{true}));
    stage_.pass(seconds(4));
  }
  void salvage(MachineId dead, MachineId host) {
    const client::NodeDiskChange change{NodeMachine::drive_path(dead, 0), client::DiskChange::plug, {.salvage = true}};
    expect_done(stage_.call(stage_.main(), node(host), change));
    stage_.await([&] {
      const DiskStatus drive = status_of(node(host)).disks.back();
      return drive.state == DiskStatus::State::gone ? "" : "the salvage does not end: " + drive.why;
    });
  }
  void begin_salvage(MachineId machine, std::uint8_t number) {
    const client::NodeDiskChange change{
        NodeMachine::drive_path(machine, number), client::DiskChange::plug, {.salvage = true}};
    expect_done(stage_.call(stage_.main(), node(machine), change));
    stage_.pass(seconds(10));
  }
  DiskStatus last_drive(MachineId machine) { return status_of(node(machine)).disks.back(); }
  std::string refusal_of_salvage(MachineId dead, MachineId host) {
    const client::NodeDiskChange change{NodeMachine::drive_path(dead, 0), client::DiskChange::plug, {.salvage = true}};
    if (std::string error = error_of(stage_.call(stage_.main(), node(host), change)); !error.empty()) return error;
    stage_.until([&] { return status_of(node(host)).disks.back().state >= DiskStatus::State::refused; }, seconds(20));
    stage_.pass(seconds(1));
    return status_of(node(host)).disks.back().why;
  }
  // Until recovery and the audits have ended.
  void rest() {
    stage_.pass(seconds(2));
    stage_.await([&] {
      const auto is_due = [&](const auto& each) {
        return is_audit_due(state(), *state().find(each.first), each.second);
      };
      return state().epochs.size() == 1 && std::ranges::none_of(state().losses, is_due) ? "" : "recovery does not end";
    });
  }

  // Of every object. Some may wait for a long time.
  void begin_reads() {
    for (std::size_t cell = 0; cell < image_.cells.size(); cell += cells_per_object)
      stage_.main().send(*stage_.main().serving().front(), client::VdiRead{image_.name, offset_of(cell), cell_bytes},
                         [](const Reply&) {});
    stage_.pass(seconds(2));
  }

  // Of the last block, likewise.
  void begin_writes() {
    for (std::size_t cell = cells_per_object - 2; cell < image_.cells.size(); cell += cells_per_object) {
      std::string data;
      for (Cell& each : std::span(image_.cells).subspan(cell, 2))
        data += bytes_of(each.history.emplace_back(++last_stamp_));
      stage_.main().send(
          *stage_.main().serving().front(), client::VdiWrite{image_.name, offset_of(cell), true, {}},
          [](const Reply&) {}, data);
    }
    stage_.pass(seconds(10));
  }

  // Never empty.
  Nodes holders(const std::function<bool(Oid)>& is_wanted) {
    Nodes nodes;
    for (const auto& machine : world().nodes) {
      bool found = false;
      if (machine->running())
        NodeInvariants::each_store(*machine->node(), [&](std::uint8_t, const Store& store) {
          found = found || std::ranges::any_of(store.objects(), is_wanted);
        });
      if (found) nodes.push_back(machine->id());
    }
    if (!nodes.empty()) return nodes;
    stage_.fail("no node has such an object");
    return {0};
  }
  MachineId first_holder(const std::function<bool(Oid)>& is_wanted) { return holders(is_wanted).front(); }

  std::size_t count_objects(const std::function<bool(Oid)>& is_wanted) {
    std::size_t count = 0;
    for (const auto& machine : world().nodes)
      if (machine->running())
        NodeInvariants::each_store(*machine->node(), [&](std::uint8_t, const Store& store) {
          count += static_cast<std::size_t>(std::ranges::count_if(store.objects(), is_wanted));
        });
    return count;
  }

  void await_removal_of_data() {
    stage_.await([&] { return count_objects(&Oid::is_data) == 0 ? "" : "trimmed objects stay"; });
  }

  // These also fail on a loss that is not recorded.
  void expect_right(std::initializer_list<std::size_t> blocks, std::size_t first_object = 0) {
    const Readings readings = read_and_check(stage_, image_);
    for (std::size_t cell = first_object * cells_per_object; cell < readings.size(); ++cell)
      if (std::ranges::count(blocks, cell % cells_per_object / 2) > 0 &&
          (readings[cell].kind != Reading::Kind::data || is_wrong(image_.cells[cell], readings[cell])))
        return stage_.fail(describe(image_, cell, readings[cell]));
  }
  Readings read() { return read_and_check(stage_, image_); }
  void expect_nothing_undone(const Readings& before) { check_nothing_is_undone(stage_, image_, before, read()); }
  void expect_wrong(std::size_t block) {
    const Readings readings = read_and_check(stage_, image_);
    for (std::size_t cell = 2 * block; cell < readings.size(); cell += cells_per_object)
      if (is_wrong(image_.cells[cell], readings[cell])) return;
    stage_.fail("nothing is lost of block " + std::to_string(block));
  }

  std::string result() { return stage_.violation ? stage_.violation->what : world().what(); }

 private:
  World& world() { return stage_.main().world; }
  NodeMachine& node(MachineId machine) { return *world().nodes[machine]; }
  const cluster::State& state() { return stage_.main().state(); }
  const cluster::Vdi& vdi() { return *state().find(image_.name); }
  void expect_done(const Reply& reply) {
    if (const std::string error = error_of(reply); !error.empty()) stage_.fail(error);
  }
  void insist(const client::SdRequest& request, std::string_view data = {}) {
    const std::string encoded = client::encode_request({.tagged = true}, request, data);
    const auto attempt = [&]() -> std::string {
      const std::vector<NodeMachine*> serving = stage_.main().serving();
      return serving.empty() ? "no node serves" : error_of(stage_.call(stage_.main(), *serving.front(), encoded));
    };
    stage_.await(attempt, seconds(30));
  }

  Stage stage_;
  Image image_;
  std::vector<NodeId> ids_;
  Stamp last_stamp_ = 0;
};

}  // namespace drills_test
}  // namespace sd::sim::disasters
