#include "sim/checkers/usage_checker.hpp"

#include <algorithm>

#include "core/compat/frames.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// The part of a reply to VdiDetails that a survey uses.
auto pools_of_vdis(const cluster::State& state) {
  client::VdiDetailsPage page;
  for (const auto& [vid, vdi] : state.vdis) {
    if (!vdi.is_disk() && !vdi.is_snapshot()) continue;
    client::VdiDetailsEntry& entry = page.entries.emplace_back();
    entry.vid = vid;
    entry.pool_id = vdi.pool;
    if (vdi.successor != 0) entry.next_pool = state.pools.at(state.find(vdi.successor)->pool).name;
  }
  return client::bincode::to_bytes(page);
}

class InstantUsageSource final : public client::UsageSource {
 public:
  explicit InstantUsageSource(World& world) : world_(world) {}
  std::vector<Reply> ask(std::span<const Question> questions) override {
    std::vector<Reply> replies;
    for (const Question& question : questions) {
      NodeMachine& machine = *world_.nodes[question.node];
      const auto* usage = question.request.get_if<client::SpaceUsage>();
      replies.push_back(
          {Reply::Kind::data,
           {usage ? client::bincode::to_bytes(machine.usage(*usage)) : pools_of_vdis(machine.node()->state())}});
    }
    return replies;
  }
  void pause(std::uint32_t) override {}

 private:
  World& world_;
};

client::UsageSurvey::Entry surveyed_entry(const client::UsageSurvey& survey, Vid vid) {
  const auto at = survey.entries.find(vid);
  return at == survey.entries.end() ? client::UsageSurvey::Entry{} : at->second;
}

std::string bytes_differ(const std::string& what, std::uint64_t reported, std::uint64_t real) {
  if (reported == real) return "";
  return what + " are reported as " + std::to_string(reported) + " instead of " + std::to_string(real);
}

}  // namespace

client::UsageSurvey survey_now(World& world, const client::UsageQuery& query, std::optional<std::uint32_t> without) {
  std::vector<client::NodeEntry> nodes(world.nodes.size());  // by machine, then the members that do not run
  for (const auto& machine : world.nodes) {
    if (!machine->running()) continue;
    nodes[machine->id()].id = machine->standing().id;
    nodes[machine->id()].up = machine->id() != without;
  }
  for (const auto& machine : world.nodes) {
    if (!machine->running()) continue;
    for (const auto& [id, member] : machine->node()->state().members)
      if (std::ranges::count(nodes, id, &client::NodeEntry::id) == 0) nodes.emplace_back().id = id;
  }
  InstantUsageSource source(world);
  return client::survey_usage(nodes, query, source);
}

bool census_is_over(World& world) {
  bool over = true;
  for (const auto& machine : world.nodes)
    if (machine->running() && machine->usage({.from = UINT64_MAX}).uncounted > 0) over = false;
  return over;
}

UsageChecker::UsageChecker(World& world, bool has_models)
    : world_(world),
      has_models_(has_models && !world.op && !world.snapshots && !world.evil),
      placement_(world.nodes.front()->node()->state()),
      all_(survey_now(world)) {
  const FaultSet bad_drives =
      bit(FaultClass::read_error) | bit(FaultClass::lost_write) | bit(FaultClass::lying_sync) | bit(FaultClass::rot);
  if ((world.config.faults & bad_drives) != 0) bad_drive_ = world.faults->bad_disk();
  for (std::uint32_t i = 0; i < world.config.nodes; ++i) without_.push_back(survey_now(world, {}, i));
}

void UsageChecker::found(std::uint32_t node, ObjectKey key, const StoreDone& query) {
  if (!key.oid.is_data()) return;
  blocks_[key][all_.nodes[node].entry.id] = query.info.allocated_blocks;
  if (query.pending.empty()) return;
  nodes_with_pending_.insert(node);
  vids_with_pending_.insert(key.oid.vid());
}

std::string UsageChecker::verdict(const cluster::State& state) const {
  std::string wrong = check_nodes();
  if (wrong.empty() && has_models_) wrong = check_models(state);
  for (const auto& [vid, vdi] : state.vdis) {
    const bool at_rest =
        !vdi.deleting && vdi.successor == 0 && vdi.predecessor == 0 && !vids_with_pending_.contains(vid);
    if (wrong.empty() && at_rest && !bad_drive_) wrong = check_entry(vdi);
  }
  return wrong;
}

std::string UsageChecker::check_nodes() const {
  for (std::uint32_t i = 0; i < world_.config.nodes; ++i) {
    const client::UsageSurvey::Node& node = all_.nodes[i];
    if (i == bad_drive_ || nodes_with_pending_.contains(i) || !node.gives_figures()) continue;
    std::uint64_t real = 0;
    for (const auto& [key, replicas] : blocks_)
      if (replicas.contains(node.entry.id)) real += replicas.at(node.entry.id) * limits::block_size;
    if (node.stored != real) return bytes_differ("the stored bytes of " + world_.nodes[i]->name(), node.stored, real);
  }
  return "";
}

std::string UsageChecker::check_entry(const cluster::Vdi& vdi) const {
  const Redundancy redundancy = redundancy_of(vdi.copies, vdi.policy);
  std::uint64_t real = 0;
  for (const auto& [key, replicas] : blocks_) {
    if (key.oid.vid() != vdi.vid || key.strip > redundancy.data) continue;
    for (const NodeId node : placement_.acting(vdi, key.oid)) {
      if (!replicas.contains(node)) continue;
      real += replicas.at(node) * limits::block_size;
      break;
    }
  }
  const std::string whose = " bytes of entry " + std::to_string(vdi.vid);
  const client::UsageSurvey::Entry reported = surveyed_entry(all_, vdi.vid);
  if (!all_.covers(redundancy, vdi.vid) || reported.estimated) return "";
  std::string wrong = bytes_differ("the used" + whose, reported.used, real);
  for (const client::UsageSurvey& survey : without_)
    if (wrong.empty() && !redundancy.coded() && survey.covers(redundancy, vdi.vid))
      wrong = bytes_differ("without one node, the used" + whose, surveyed_entry(survey, vdi.vid).used, real);
  return wrong;
}

std::string UsageChecker::check_models(const cluster::State& state) const {
  for (std::size_t i = 0; i < world_.config.vdis && !bad_drive_ && !world_.faults->exceeded_plan(); ++i) {
    const cluster::Vdi* vdi = state.find("vol" + std::to_string(i));
    if (!vdi || vdi->parent != 0 || !all_.covers(redundancy_of(vdi->copies, vdi->policy), vdi->vid)) continue;
    if (vdi->policy != 0 && surveyed_entry(all_, vdi->vid).estimated) continue;  // a strip is on a node that is down
    const auto [live, touched] = world_.models[i]->live_blocks();
    const std::uint64_t used = surveyed_entry(all_, vdi->vid).used / limits::block_size;
    // A rebuilt strip may have blocks that only other strips of its row had.
    if (used < live || (used > touched && vdi->policy == 0))
      return vdi->name + " uses " + std::to_string(used) + " blocks, but its guests have between " +
             std::to_string(live) + " and " + std::to_string(touched);
  }
  return "";
}

}  // namespace sd::sim
