#include "sim/incidents/stage.hpp"

#include <algorithm>

#include "core/health/cluster_check.hpp"

namespace sd::sim::incidents {

constexpr std::array round_of_requests{OpClass::write, OpClass::flush, OpClass::read};

Nodes Stage::all_but(const Nodes& nodes) {
  Nodes others;
  for (std::uint32_t node = 0; node < shape.nodes; ++node)
    if (std::ranges::count(nodes, node) == 0) others.insert(others.begin() + below(others.size() + 1), node);
  return others;
}

std::uint32_t Stage::any_victim() { return any_of({leader(), owner(0), owner(1), below(shape.nodes)}) % shape.nodes; }

void Stage::expect(bool holds, const std::string& otherwise, Violation::Class kind) {
  if (!holds && !failed()) world().fail(kind, otherwise + troubles());
}

void Stage::await(const std::function<bool()>& condition, Time limit, const std::string& otherwise) {
  const Time end = now() + limit;
  while (!failed() && now() < end && !condition()) run(milliseconds(20));
  expect(failed() || condition(), otherwise);
}

Time Stage::request(OpClass kind, std::uint32_t node, std::uint32_t vdi, Time limit) {
  const Time began = now();
  const bool flushes = kind == OpClass::flush;
  const Answer answer = wait(ask(kind, node, flushes ? 0 : below(shape.objects) * object, flushes ? 0 : 8, vdi), limit);
  expect(answer != Answer::error, "a request through node" + std::to_string(node) + " fails");
  return answer == Answer::ok ? now() - began : never;
}

void Stage::expect_service(const Nodes& nodes, Time limit) {
  for (const std::uint32_t node : nodes)
    for (std::uint32_t vdi = 0; vdi < shape.vdis; ++vdi) {
      const Time end = now() + limit;
      for (const OpClass kind : round_of_requests)
        while (!failed() && request(kind, node, vdi, end - std::min(end, now())) == never)
          expect(now() < end, "a guest at node" + std::to_string(node) + " is not served in time");
    }
}

void Stage::keep_guests_busy() {
  for (std::uint32_t vdi = 0; vdi < workers_.size(); ++vdi) {
    Worker& worker = workers_[vdi];
    const std::uint32_t at = owner(vdi);
    if (at == shape.nodes || (worker.asked && answer(*worker.asked) == Answer::pending)) continue;
    const OpClass kind = round_of_requests[worker.count++ % round_of_requests.size()];
    const bool flushes = kind == OpClass::flush;
    worker.asked = ask(kind, at, flushes ? 0 : below(shape.objects) * object, flushes ? 0 : 8, vdi);
  }
}

void Stage::check_blame(const Nodes& healthy) {
  for (const std::uint32_t node : healthy) {
    const std::string name = "the healthy node" + std::to_string(node);
    expect(member(node).up, name + " is removed");
    expect(!member(node).sidelined, name + " is sidelined");
  }
}

// An owner with a bad link may have only its own drive to compare a replica with. A report outlasts its incident.
bool Stage::work_until(const std::function<bool()>& condition, Time limit, const Nodes& suspects) {
  const Nodes healthy = all_but(suspects), earlier = reported_as_slow(healthy);
  for (const Time end = now() + limit; now() < end && !failed(); run(milliseconds(50))) {
    check_blame(healthy);
    if (condition()) break;
    keep_guests_busy();
  }
  for (const std::uint32_t node : reported_as_slow(healthy))
    expect(std::ranges::count(healthy, node) == 0 || std::ranges::count(earlier, node) > 0,
           "the healthy node" + std::to_string(node) + " is reported as slow");
  return !failed() && condition();
}

void Stage::work(Time length, const Nodes& suspects) {
  work_until([] { return false; }, length, suspects);
}

void Stage::write_everything() {
  for (std::uint32_t vdi = 0; vdi < shape.vdis; ++vdi) {
    const std::uint32_t node = owner(vdi) < shape.nodes ? owner(vdi) : below(shape.nodes);
    const auto objects = static_cast<std::uint32_t>(shape.objects);
    // The first attempt may use a connection to an earlier process.
    const auto succeeds = [&] { return write_all(node, objects, vdi) && flush(node, vdi) == Answer::ok; };
    if (!succeeds()) expect(succeeds(), "a healthy cluster refuses writes");
  }
}

void Stage::reconnect_all() {
  for (std::uint32_t node = 0; node < shape.nodes; ++node)
    for (std::uint32_t vdi = 0; vdi < shape.vdis; ++vdi) reconnect(node, vdi);
}

void Stage::take_snapshot(const std::string& vdi, const std::string& tag) {
  const std::uint32_t node = leader() % shape.nodes;
  expect(order(client::VdiSnapshot{vdi, tag}, node).empty(), "a snapshot is refused");
  await([&] { return state(node).unsealed().empty(); }, seconds(30), "a snapshot is not completed");
}

void Stage::damage(std::uint32_t node, std::uint64_t sector) {
  for (const SimDisk::GuestPage& page : disk(node).guest_pages())
    if (page.sector == sector && page.file.kind != FileKind::journal) disk(node).damage(page, false);
}

void Stage::await_write_back() {
  const auto is_empty = [&](std::uint32_t node) { return !machine(node).running() || status(node).journal_used == 0; };
  const Nodes nodes = all_but({});
  await([&] { return std::ranges::all_of(nodes, is_empty); }, seconds(60), "a journal is not written back");
}

void Stage::crash_at_starts(std::uint32_t node, std::uint32_t starts) {
  for (; starts > 0; --starts) {
    start({node});
    until([&] { return !machine(node).running() || log_of(node) != nullptr; });
    kill({node});
  }
}

const raft::Raft* Stage::log_of(std::uint32_t node) const {
  return machine(node).running() ? NodeInvariants::log_of(*machine(node).node()) : nullptr;
}

const cluster::Vdi& Stage::entry(std::uint32_t vdi) const {
  return *world().newest_state().find("vol" + std::to_string(vdi));
}

const cluster::Member& Stage::member(std::uint32_t node) const {
  static const cluster::Member unknown;
  for (const auto& [id, each] : world().newest_state().members)
    if (each.zone == machine(node).options().zone) return each;
  return unknown;
}

Nodes Stage::reported_as_slow(const Nodes& reporters) const {
  Nodes slow;
  for (const std::uint32_t at : reporters)
    for (const client::Finding& finding : client::check_cluster(state(at), status(at)).findings)
      for (std::uint32_t node = 0; node < shape.nodes; ++node)
        if (finding.code == "NODE_SLOW" && finding.node == to_string(member(node).address)) slow.push_back(node);
  return slow;
}

void Stage::restore() {
  heal_network();
  for (std::uint32_t node = 0; node < shape.nodes; ++node) {
    disk(node).config = world().config.disk;
    disk(node).queue = {};
    machine(node).start();
  }
  const auto is_idle = [&](const Worker& each) { return !each.asked || answer(*each.asked) != Answer::pending; };
  await(
      [&] {
        return redundant() && state(0).converting().empty() && leader() < shape.nodes &&
               std::ranges::all_of(workers_, is_idle);
      },
      seconds(120), "the cluster does not recover");
}

}  // namespace sd::sim::incidents
