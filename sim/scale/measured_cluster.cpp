#include "sim/scale/measured_cluster.hpp"

#include <malloc.h>

#include <algorithm>

#include "core/compat/report.hpp"
#include "core/node/metrics.hpp"
#include "sim/operators/admin.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {

namespace measuring {

constexpr Time patience = seconds(3600);
constexpr Time until_idle = seconds(30);  // longer than a VDI keeps its machines
constexpr std::uint64_t sector = 512;

// Without the contents of the simulated drives.
std::uint64_t heap_bytes(const World& world) {
  const struct mallinfo2 heap = mallinfo2();
  std::uint64_t bytes = heap.uordblks + heap.hblkhd;
  for (const auto& machine : world.nodes) bytes -= std::min(bytes, machine->disk.heap_bytes());
  return bytes;
}

Shape shape_of(const Size& size) {
  return {.nodes = size.nodes + 1,
          .copies = 3,
          .disks = 3,
          .objects = size.objects,
          .lease = seconds(3),
          .lease_margin = milliseconds(500),
          .large_stores = true,
          .follow_delay = NodeOptions{}.follow_delay,
          .limits = {.attached_idle_ms = 20'000},  // some nodes have a read cache
          .spares = 1,
          .tune = [](Config& config) {
            config.measures = true;
            config.crowds_drives = false;
            config.guests_per_vdi = 0;
          }};
}

std::string name_of(std::uint32_t vdi) { return "idle" + std::to_string(vdi); }

}  // namespace measuring

MeasuredCluster::MeasuredCluster(const Size& size, Clock cpu_time)
    : size_(size), cpu_time_(cpu_time), scenario_(std::make_unique<Scenario>(measuring::shape_of(size))) {
  order(client::GraceTime{600'000}, 0);
  const std::uint64_t before = measuring::heap_bytes(scenario_->world());
  populate();
  come_to_rest();
  idle(measuring::until_idle);
  const std::uint64_t after = measuring::heap_bytes(scenario_->world());
  memory_ = after - std::min(before, after);
}

MeasuredCluster::~MeasuredCluster() = default;

std::string MeasuredCluster::trouble() const { return trouble_.empty() ? scenario_->trouble() : trouble_; }

void MeasuredCluster::populate() {
  for (std::uint32_t index = 0; index < size_.objects; ++index) write("vol0", index, 0);
  for (std::uint32_t vdi = 0; vdi < size_.vdis; ++vdi) {
    const std::uint32_t node = vdi % size_.nodes;
    client::VdiCreate create;
    create.name = measuring::name_of(vdi);
    create.size = std::uint64_t{100} << 30;
    order(create, node);
    order(client::VdiRead{create.name, 0, measuring::sector}, node);
    for (std::uint32_t index = 0; index < size_.vdi_objects; ++index) write(create.name, index, node);
    for (std::uint32_t tag = 0; tag < size_.snapshots; ++tag)
      order(client::VdiSnapshot{create.name, "s" + std::to_string(tag)}, node);
    // Otherwise thousands would be in use at once, and each of those sees every log entry.
    if (size_.vdis > 1000) idle(milliseconds(100));
  }
}

void MeasuredCluster::order(const client::SdRequest& request, std::uint32_t node) {
  if (!trouble().empty()) return;
  Admin& admin = *scenario_->world().admin;
  admin.order(request, node);
  run_until([&] { return admin.done(); });
  if (!trouble().empty()) return;
  if (const auto* failure = std::get_if<client::Failure>(&admin.reply()->result)) trouble_ = failure->message;
  if (std::holds_alternative<client::Error>(admin.reply()->result)) trouble_ = "a request has failed";
}

void MeasuredCluster::write(const std::string& vdi, std::uint32_t index, std::uint32_t node) {
  const Slice data = scenario_->world().pool.copy_of(std::string(measuring::sector, 'x'));
  order(client::VdiWrite{vdi, std::uint64_t{index} * limits::object_size, true, {data}}, node);
}

Time MeasuredCluster::timed(const std::function<void()>& step) {
  const Time began = cpu_time_();
  step();
  const Time taken = cpu_time_() - began;
  longest_step_ = std::max(longest_step_, taken);
  return taken;
}

void MeasuredCluster::run_until(const std::function<bool()>& condition) {
  const Time limit = scenario_->now() + measuring::patience;
  while (trouble().empty() && !condition()) {
    if (scenario_->now() >= limit) trouble_ = "the cluster does not come to rest" + scenario_->troubles();
    ended_.cpu += timed([&] { scenario_->world().step(); });
  }
}

void MeasuredCluster::come_to_rest() {
  Time look_at = scenario_->now() + milliseconds(200);
  run_until([&] {
    if (scenario_->now() < look_at) return false;
    look_at = scenario_->now() + milliseconds(100);
    const cluster::State& state = scenario_->state(0);
    if (!scenario_->redundant() || !state.lookup.deleting.empty() || !state.unsealed().empty()) return false;
    return std::ranges::all_of(scenario_->world().nodes, [](const auto& machine) {
      return !machine->running() || machine->node()->status(machine->local_time()).recovery.collected;
    });
  });
}

Costs MeasuredCluster::totals() const {
  Costs all = ended_;
  for (std::uint32_t node = 0; node <= size_.nodes; ++node) {
    const NodeMachine& machine = scenario_->machine(node);
    all.syncs += machine.disk.stats().syncs;
    if (!machine.running()) continue;
    const peer::SentMessages sent = NodeInvariants::sent(*machine.node());
    all.messages += sent.all;
    all.recovery_messages += sent.of_owners + sent.of_recovery;
  }
  all.bytes = scenario_->world().network.stats().bytes;
  all.log_entries = scenario_->state(0).applied;
  all.took = scenario_->now();
  return all;
}

Costs MeasuredCluster::measure(const std::function<void()>& event) {
  const Costs before = totals();
  longest_step_ = 0;
  event();
  const Costs after = totals();
  return {after.messages - before.messages,
          after.recovery_messages - before.recovery_messages,
          after.bytes - before.bytes,
          after.syncs - before.syncs,
          after.log_entries - before.log_entries,
          after.cpu - before.cpu,
          longest_step_,
          after.took - before.took};
}

Costs MeasuredCluster::idle(Time length) {
  const Time end = scenario_->now() + length;
  return measure([&] { run_until([&] { return scenario_->now() >= end; }); });
}

Costs MeasuredCluster::request() {
  const client::VdiRead read{"vol0", 0, measuring::sector};
  order(read, 0);  // the first one peers
  return measure([&] { order(read, 0); });
}

// The node stays away until the others have recovered without it.
Costs MeasuredCluster::restart() {
  const std::uint32_t node = scenario_->leader() == 1 ? 2 : 1;
  NodeMachine& machine = scenario_->machine(node);
  return measure([&] {
    peer::SentMessages sent;
    machine.stop();
    run_until([&] {
      if (machine.running()) sent = NodeInvariants::sent(*machine.node());
      return !machine.running();
    });
    ended_.messages += sent.all;
    ended_.recovery_messages += sent.of_owners + sent.of_recovery;
    run_until([&] { return scenario_->state(0).epochs.size() == 1; });
    machine.start();
    come_to_rest();
  });
}

Costs MeasuredCluster::lose_drive() {
  return measure([&] {
    const Epoch before = scenario_->state(0).epoch();
    scenario_->machine(1).lose_disk(1);
    run_until([&] { return scenario_->state(0).epoch() != before; });
    come_to_rest();
  });
}

Costs MeasuredCluster::add_node() {
  return measure([&] {
    scenario_->machine(size_.nodes).start();
    come_to_rest();
  });
}

Costs MeasuredCluster::delete_vdi() {
  return measure([&] {
    client::VdiDelete remove;
    remove.name = "vol0";
    order(remove, 0);
    come_to_rest();
  });
}

Costs MeasuredCluster::list_vdis() {
  return measure([&] {
    client::VdiList list;
    list.with_status = true;
    do {
      order(list, 0);
      const auto* data =
          trouble().empty() ? std::get_if<client::Data>(&scenario_->world().admin->reply()->result) : nullptr;
      const auto page = data ? client::report_from<client::VdiPage>(*data) : std::nullopt;
      list.first_vid = page ? page->next_vid : 0;
    } while (list.first_vid != 0);
  });
}

Costs MeasuredCluster::scrape_metrics() {
  const NodeMachine& machine = scenario_->machine(0);
  return measure([&] { ended_.cpu += timed([&] { machine.node()->metrics(machine.local_time()); }); });
}

std::uint64_t MeasuredCluster::volumes() const {
  std::uint64_t count = 0;
  for (const auto& machine : scenario_->world().nodes)
    if (machine->running()) count += NodeInvariants::volumes(*machine->node());
  return count;
}

}  // namespace sd::sim
