#include "sim/disasters/protection.hpp"

#include <algorithm>

#include "core/compat/frames.hpp"
#include "sim/disasters/reader.hpp"

namespace sd::sim::disasters {

// --- The mirror

void Protection::begin() {
  client::MirrorSet set;
  set.name = "dr";
  set.create = true;
  set.vdis = {images_.front().name};
  set.remote = "second";
  set.addresses = {"0"};
  set.every_s = 3600;
  if (const std::string error = error_of(stage_.call(set)); !error.empty())
    stage_.fail("the mirror cannot be created: " + error);
  received_.resize(images_.front().cells.size());
  tick();
}

void Protection::tick() {
  stage_.after(milliseconds(100), [this] { tick(); });
  for (const auto& machine : stage_.main().world.nodes) {
    Process& process = agents_[machine->id()];
    if (!stage_.main().is_current(*machine)) continue;
    if (std::exchange(process.incarnation, machine->incarnations()) != machine->incarnations()) {
      mirror::Options options;
      options.poll = options.min_backoff = milliseconds(500);
      options.max_backoff = seconds(2);
      options.timeout = seconds(5);
      process.agent = std::make_unique<mirror::Agent>(options);
      process.connections.clear();
    }
    if (stage_.now >= process.agent->next_deadline())
      feed(machine->id(),
           [this](mirror::Agent& agent, mirror::Effects& effects) { agent.on_time(stage_.now, effects); });
  }
}

void Protection::feed(MachineId node, const Input& input) {
  Process& process = agents_[node];
  mirror::Effects effects;
  input(*process.agent, effects);
  for (const LogLine& line : effects.log) stage_.trace("agent" + std::to_string(node), line.text);
  for (const mirror::Destination& to : effects.close) process.connections.erase(to);
  for (const mirror::Request& request : effects.requests) {
    const std::string body = request.frame.substr(4);
    const std::uint32_t id = client::decode_header(std::as_bytes(std::span(body))).id;
    const std::uint64_t connection = process.connections.try_emplace(request.to, ++last_connection_).first->second;
    const auto on_reply = [=, this, to = request.to, &process](const Reply& reply) {
      const auto at = process.connections.find(to);
      const NodeMachine& machine = *stage_.main().world.nodes[node];
      if (at == process.connections.end() || at->second != connection || !machine.running() ||
          machine.incarnations() != process.incarnation)
        return;
      if (!reply) process.connections.erase(at);
      feed(node, [&](mirror::Agent& agent, mirror::Effects& next) {
        reply ? agent.on_reply(stage_.now, to, {.id = id, .result = *reply}, next)
              : agent.on_failure(stage_.now, to, "no reply", next);
      });
    };
    (request.to.is_local() ? stage_.main() : stage_.sites.back())
        .caller.send(request.to.is_local() ? node : 0, body, on_reply);
  }
}

bool Protection::sync(Time limit) {
  const auto transfers = [this] {
    const auto& mirrors = stage_.sites.back().state().mirrors.by_name;
    return mirrors.empty() ? 0 : mirrors.begin()->second.transfers;
  };
  const std::uint64_t before = transfers();
  const std::uint64_t first_held = first_held_cut();
  const bool has_sent = error_of(snapshotter_.freeze(client::MirrorSync{"dr"})).empty() &&
                        stage_.until([&] { return transfers() > before; }, limit);
  const auto& copies = stage_.sites.back().state().mirrors.by_name;
  if (first_held != 0 && first_held_cut() != 0 && !copies.empty() &&
      std::max(copies.begin()->second.current, copies.begin()->second.transfer.manifest.serial) >= first_held)
    stage_.fail("the mirror sends a VDI that may have older data");
  check_secondary();
  return has_sent;
}

std::uint64_t Protection::first_held_cut() {
  const cluster::State& state = stage_.main().state();
  const cluster::Vdi* vdi = state.find(images_.front().name);
  if (!vdi || state.mirrors.empty() || doubt_of(state, *vdi) != cluster::Doubt::older) return 0;
  return state.mirrors.by_name.begin()->second.next_serial;
}

void Protection::check_secondary() {
  const Image& image = images_.front();
  if (!stage_.sites.back().state().find(image.name)) return;
  const Readings readings = read_all(stage_, stage_.sites.back(), image);
  for (std::size_t cell = 0; cell < readings.size() && !is_acknowledged_; ++cell) {
    const Cell& model = image.cells[cell];
    if (readings[cell].kind != Reading::Kind::data || std::ranges::count(model.late, readings[cell].stamp) > 0)
      continue;
    const auto at = std::find(model.history.begin() + static_cast<std::ptrdiff_t>(received_[cell]), model.history.end(),
                              readings[cell].stamp);
    if (at == model.history.end())
      return stage_.fail("the mirror has replaced newer data: " + describe(image, cell, readings[cell]));
    received_[cell] = static_cast<std::size_t>(at - model.history.begin());
  }
}

// --- Backups

bool Protection::save(const std::string& tag) {
  const auto process = archive_->start({.schedule = "nightly",
                                        .schedule_id = 1,
                                        .run = ++runs_,
                                        .tag = tag,
                                        .time_s = runs_,
                                        .destination = {},
                                        .credentials = {},
                                        .vdis = {images_.front().name}});
  protection::BackupProcess::Step step = process->resume({});
  while (!step.outcome) {
    const std::vector<NodeMachine*> serving = stage_.main().serving();
    step = process->resume(step.request.empty() ? Reply{client::Success{}}
                           : serving.empty()    ? Reply{}
                                                : stage_.call(stage_.main(), *serving.front(), step.request));
  }
  stage_.trace("backup", tag + " " + step.outcome->error);
  return step.outcome->error.empty();
}

bool Protection::back_up() {
  const std::string tag = "backup" + std::to_string(runs_);
  const Image snapshot{images_.front().name + "@" + tag, images_.front().cells};
  const auto revision = [&]() -> std::optional<std::uint64_t> {
    const cluster::Vdi* vdi = stage_.main().state().find(snapshot.name);
    return vdi && vdi->sealed ? std::optional(contents_revision(stage_.main().state(), *vdi)) : std::nullopt;
  };
  snapshotter_.freeze(client::VdiSnapshot{images_.front().name, tag});
  if (!stage_.until([&] { return revision().has_value(); }, seconds(3))) return ++runs_, false;
  const std::uint64_t applied = stage_.main().state().revised_at;
  if (!save(tag)) return false;
  const Readings readings = read_all(stage_, stage_.main(), snapshot);
  const std::string bytes = archive_->restore(runs_)[images_.front().name];
  stage_.pass(seconds(1));
  const cluster::State& state = stage_.main().state();
  const auto is_audited = [&](const auto& each) { return !is_audit_due(state, *state.find(each.first), each.second); };
  if (state.revised_at != applied || state.epochs.size() > 1 || !std::ranges::all_of(state.losses, is_audited))
    return true;  // the snapshot may have changed since
  for (std::size_t cell = 0; cell < readings.size(); ++cell)
    if (readings[cell].kind == Reading::Kind::data &&
        (bytes.empty() ||
         stamp_in(std::string_view(bytes).substr(offset_of(cell), cell_bytes)) != readings[cell].stamp))
      stage_.fail("a backup differs from its snapshot: " + describe(snapshot, cell, readings[cell]));
  return true;
}

}  // namespace sd::sim::disasters
