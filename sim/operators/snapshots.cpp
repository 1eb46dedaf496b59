#include "sim/operators/snapshots.hpp"

#include <algorithm>
#include <utility>

#include "sim/machines/node_machine.hpp"
#include "sim/operators/pool_operator.hpp"
#include "sim/world.hpp"

namespace sd::sim {

Snapshots::Snapshots(World& world, MachineId viewer) : world_(world), viewer_id_(viewer) {
  if (!world.config.chains) return;
  flattener_id_ = world.network.add_machine();
  flattener_ = std::make_unique<Admin>(world, flattener_id_);
}
Snapshots::~Snapshots() = default;

std::uint64_t Snapshots::choose(std::uint64_t bound) { return world_.decisions.choose(Site::snapshots, bound); }

bool Snapshots::on_timer(MachineId machine) {
  if (flattener_ && machine == flattener_id_) {
    flattener_->on_timer();
    return true;
  }
  if (machine != viewer_id_) return false;
  viewer_->on_timer();
  return true;
}

void Snapshots::enter(Step step, Time length) {
  step_ = step;
  until_ = world_.now + world_.operator_pause(length);
}

void Snapshots::begin() {
  if (flattener_) flattener_->join();
  enter(Step::resting, choose(seconds(2)));
}

void Snapshots::finish() { finishing_ = true; }

std::string Snapshots::waiting_for() const {
  static constexpr std::string_view names[] = {"off", "resting", "taking", "looking at", "deleting"};
  std::string text = "snapshots: " + std::string(names[static_cast<std::size_t>(step_)]) + " " + name_;
  if (viewer_) text += "; its " + viewer_->waiting_for();
  return text;
}

const cluster::State* Snapshots::state() const {
  const auto any = std::ranges::find_if(world_.nodes, [](const auto& node) {
    return node->running() && node->node()->status(node->local_time()).serving;
  });
  return any == world_.nodes.end() ? nullptr : &(*any)->node()->state();
}

void Snapshots::order(cluster::CommandBody body) {
  again_ = world_.now + seconds(2);
  world_.nodes[choose(world_.nodes.size())]->order(std::move(body));
}

// In the end everything that was kept is read once more.
void Snapshots::go_on() {
  constexpr std::size_t most_kept = 6;
  if (finishing_) return kept_.empty() ? enter(Step::off, 0) : revisit();
  if (flattener_ && flattener_->done() && choose(6) == 0) flatten();
  if (!kept_.empty() && choose(most_kept) < kept_.size()) return revisit();
  take();
}

void Snapshots::revisit() {
  const auto at = kept_.begin() + static_cast<std::ptrdiff_t>(choose(kept_.size()));
  name_ = at->name;
  clone_ = at->clone;
  model_ = at->model;
  kept_.erase(at);
  begin_looking();
}

// One step, which covers part of the VDI or all of it. It may be refused.
void Snapshots::flatten() {
  std::string name = "vol" + std::to_string(choose(world_.config.vdis));
  for (const Kept& kept : kept_)
    if (kept.clone && choose(2) == 0) name = kept.name;
  const auto objects = static_cast<std::uint32_t>(choose(2) == 0 ? 1 + choose(4) : client::max_flattened_objects);
  flattener_->order(client::VdiFlatten{name, objects}, {});
}

void Snapshots::begin_looking() {
  if (viewer_) {
    viewer_->attach(name_, *model_);
    viewer_->pin(static_cast<MachineId>(choose(world_.gateways())));
  }
  if (deleted_) std::exchange(deleted_, nullptr)->retire();
  looks_ = 0;
  look();
  enter(Step::looking, 0);
}

void Snapshots::take() {
  disk_ = static_cast<std::uint32_t>(choose(world_.config.vdis));
  clone_ = choose(3) == 0;
  tag_ = "s" + std::to_string(++taken_);
  name_ = clone_ ? "clone" + std::to_string(taken_) : "vol" + std::to_string(disk_) + "@" + tag_;
  world_.models.push_back(world_.models[disk_]->begin_cut());
  model_ = world_.models.back().get();
  ask_for_it();
  enter(Step::taking, 0);
}

void Snapshots::ask_for_it() {
  const cluster::State* now = state();
  const cluster::Vdi* disk = now ? now->find(std::string_view("vol" + std::to_string(disk_))) : nullptr;
  again_ = world_.now + milliseconds(200);
  if (!disk) return;
  if (world_.tracing()) world_.trace("snapshots", "wants " + name_);
  if (clone_ && world_.pool_operator && world_.all_up() && now->level >= pools_level)
    order(cluster::CloneVdi{disk->disk(), name_, world_.pool_operator->any_pool()});
  else if (clone_)
    order(cluster::CloneVdi{disk->disk(), name_});
  else
    order(cluster::SnapshotVdi{disk->disk(), tag_});
}

// A few places where guests write, and where they hardly do.
void Snapshots::look() {
  if (!viewer_) {
    viewer_ = std::make_unique<Guest>(world_, viewer_id_, static_cast<std::uint32_t>(world_.guests.size()) + 1, 0,
                                      *model_, Site::snapshots);
    viewer_->attach(name_, *model_);
    viewer_->start_at(static_cast<MachineId>(choose(world_.gateways())));
  }
  asked_.clear();
  const auto& regions = world_.config.workload.regions;
  for (std::uint32_t i = 0; i < 12; ++i) {
    const Region& region = regions[choose(regions.size())];
    const std::uint64_t first = region.first + choose(region.sectors);
    const auto count =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(1 + choose(32), region.first + region.sectors - first));
    const bool write = clone_ && !finishing_ && choose(3) == 0;
    asked_.push_back(viewer_->ask(write ? OpClass::write : OpClass::read, first, count));
  }
}

void Snapshots::remove() {
  const cluster::State* now = state();
  const cluster::Vdi* vdi = now ? now->find(std::string_view(name_)) : nullptr;
  if (vdi) order(cluster::DeleteVdi{vdi->disk()});
}

void Snapshots::poll() {
  const cluster::State* now = state();
  switch (step_) {
    case Step::off: return;
    case Step::resting:
      if (world_.now < until_) return;
      return go_on();
    case Step::taking: {
      const cluster::Vdi* made = now ? now->find(std::string_view(name_)) : nullptr;
      const Vid frozen = !made ? 0 : clone_ ? made->parent : made->vid;
      if (!made || now->unsealed().contains(frozen)) {
        if (!made && world_.now >= again_) ask_for_it();
        return;
      }
      model_->end_cut(*world_.models[disk_], 1000 + taken_);
      return begin_looking();
    }
    case Step::looking: {
      if (world_.now < until_) return;
      const auto is = [&](Guest::Answer answer) {
        return [this, answer](std::size_t asked) { return viewer_->answer(asked) == answer; };
      };
      if (std::ranges::any_of(asked_, is(Guest::Answer::pending))) return;
      // A liar may have spoilt the snapshot, which is then deleted (Evil::restore_disks).
      const bool all = world_.evil || std::ranges::all_of(asked_, is(Guest::Answer::ok));
      looks_ += all || !finishing_;
      if (looks_ < (world_.config.chains ? 1 : 4) || (finishing_ && !all)) {
        look();
        until_ = world_.now + (finishing_ ? 0 : choose(seconds(1)));
        return;
      }
      if (finishing_ && choose(2) == 0) return enter(kept_.empty() ? Step::off : Step::resting, 0);  // it stays
      if (world_.config.chains && !finishing_ && choose(3) != 0) {
        kept_.push_back({name_, clone_, model_});
        return enter(Step::resting, choose(milliseconds(400)));
      }
      remove();
      deleted_ = model_;
      return enter(Step::deleting, 0);
    }
    case Step::deleting:
      if (now && !now->find(std::string_view(name_)))
        return enter(Step::resting, choose(world_.config.chains ? milliseconds(400) : seconds(2)));
      if (world_.now >= again_) remove();
      return;
  }
}

}  // namespace sd::sim
