// Change detection against a model: random writes, resizes, snapshots, clones, rollbacks, deletions and changes of
// redundancy run on the real cluster state. Whenever same_view() calls an object unchanged, the model must agree.
//
// The model has the contents of each entry in quarters of objects, and the objects that each entry owns. It does not
// move data; scripts/tests/protection/test-backup-model.py does that with real nodes.
#include <gtest/gtest.h>

#include <rapidcheck/gtest.h>

#include <array>
#include <map>
#include <set>
#include <vector>

#include "core/cluster/some_members.hpp"
#include "core/cluster/sources.hpp"

namespace {

using namespace sd;
using namespace sd::cluster;

constexpr std::uint64_t objects = 3, quarter = limits::object_size / 4, quarters = 4 * objects;
using Contents = std::array<int, quarters>;  // 0: zeros, else the number of a write

class World {
 public:
  World() {
    run(Format{1, 1});
    run(CreateVdi{"a", quarters * quarter});
    disks_.push_back("a");
    shown_["a"] = {};
  }

  void step(unsigned what, unsigned argument) {
    const std::string name = disks_[argument / 16 % disks_.size()];
    const std::uint64_t position = argument % quarters;
    switch (what % 10) {
      case 0:
      case 1: return write(name, position);
      case 2:
      case 3: return resize(name, position + 1);
      case 4:
      case 5: return snapshot(name);
      case 6: return roll_back(argument);
      case 7: return clone(name);
      case 8: return delete_snapshot(argument);
      default: return convert(name);
    }
  }

  void check() const {
    std::map<std::string, std::vector<Vid>> sources;
    for (const auto& [name, bytes] : shown_) sources[name] = sources_of(name);
    for (const auto& [a, bytes_a] : shown_)
      for (const auto& [b, bytes_b] : shown_)
        for (std::uint64_t i = 0; i < objects; ++i)
          if (same_view({sources[a][i], entry(a).size}, {sources[b][i], entry(b).size}, i) &&
              !std::equal(&bytes_a[4 * i], &bytes_a[4 * i] + 4, &bytes_b[4 * i]))
            RC_FAIL("object " + std::to_string(i) + " differs between " + a + " and " + b);
  }

  // A snapshot that was just taken must cost nothing to compare, whatever came before.
  void check_fresh_snapshot() {
    const std::string name = disks_.back();
    if (entry(name).successor != 0) convert(name);
    snapshot(name);
    RC_ASSERT(sources_of(name) == sources_of(snapshots_.back()));
  }

 private:
  bool run(CommandBody body) {
    return state_.apply(state_.applied + 1, {0, 1, 0, std::move(body)}).status == Status::ok;
  }
  const Vdi& entry(const std::string& name) const { return *state_.find(name); }
  bool owns(const Vdi& vdi, std::uint64_t index) const { return owned_.contains({vdi.created_index, index}); }
  void take_ownership(const std::string& name) { run(TakeOwnership{entry(name).vid, 1, 1, 0}); }

  // As the index resolves it.
  const Vdi* owner_of(const Vdi* vdi, std::uint64_t index) const {
    while (vdi && !owns(*vdi, index))
      vdi = index * limits::object_size < vdi->inherited ? state_.find(vdi->parent) : nullptr;
    return vdi;
  }
  std::vector<Vid> sources_of(const std::string& name) const {
    std::vector<Vid> sources;
    for (std::uint64_t i = 0; i < entry(name).objects(); ++i) {
      const Vdi* owner = owner_of(&entry(name), i);
      sources.push_back(owner ? owner->vid : 0);
    }
    correct_sources(state_, entry(name).vid, 0, sources);
    sources.resize(objects);
    return sources;
  }

  void write(const std::string& name, std::uint64_t position) {
    const Vdi& vdi = entry(name);
    if (position * quarter >= vdi.size) return;
    take_ownership(name);
    if (vdi.successor == 0) owned_.emplace(vdi.created_index, position / 4);  // else it goes to the successor
    shown_[name][position] = ++counter_;
  }
  void resize(const std::string& name, std::uint64_t size) {
    const DiskId id = entry(name).disk();
    if (size * quarter >= entry(name).size)
      run(ResizeVdi{id, size * quarter});
    else if (run(ShrinkVdi{id, size * quarter}))
      std::fill(shown_[name].begin() + size, shown_[name].end(), 0);
  }
  void snapshot(const std::string& name) {
    const std::string tag = std::to_string(++counter_);
    if (!run(SnapshotVdi{entry(name).disk(), tag})) return;
    snapshots_.push_back(name + "@" + tag);
    shown_[snapshots_.back()] = shown_[name];
  }
  void roll_back(unsigned which) {
    if (snapshots_.empty()) return;
    const std::string snapshot = snapshots_[which % snapshots_.size()], name = entry(snapshot).name;
    if (run(RollbackVdi{entry(name).disk(), entry(snapshot).disk()})) shown_[name] = shown_[snapshot];
  }
  void clone(const std::string& name) {
    const std::string copy = "c" + std::to_string(++counter_);
    if (disks_.size() == 3 || !run(CloneVdi{entry(name).disk(), copy})) return;
    disks_.push_back(copy);
    shown_[copy] = shown_[name];
  }
  // Also releases hidden entries that own nothing, and frees the vids of deleted ones.
  void delete_snapshot(unsigned which) {
    if (!snapshots_.empty()) {
      const auto at = snapshots_.begin() + which % snapshots_.size();
      RC_ASSERT(run(DeleteVdi{entry(*at).disk()}));
      shown_.erase(*at);
      snapshots_.erase(at);
    }
    for (const auto& [vid, vdi] : std::map(state_.vdis)) {
      bool has_data = false;
      for (std::uint64_t i = 0; i < objects; ++i) has_data = has_data || owns(vdi, i);
      if (vdi.hidden && !has_data) run(ReleaseVdi{vdi.disk()});
      if (vdi.deleting) run(PurgeVdi{vdi.disk()});
    }
  }
  // Starts a change of redundancy, or finishes it.
  void convert(const std::string& name) {
    take_ownership(name);
    const Vdi vdi = entry(name);
    if (vdi.successor == 0) {
      RC_ASSERT(run(AlterVdi{vdi.disk(), static_cast<std::uint8_t>(3 - vdi.copies)}));
      return;
    }
    MoveOn move;
    move.disk = vdi.disk();
    move.generation = state_.generation(vdi.vid);
    move.to = vdi.objects();
    move.finish = true;
    RC_ASSERT(run(move));
    for (std::uint64_t i = 0; i < quarters; ++i)
      if (shown_[name][i] != 0) owned_.emplace(entry(name).created_index, i / 4);
  }

  State state_ = cluster::testing::some_members(2);
  std::vector<std::string> disks_, snapshots_;
  std::map<std::string, Contents> shown_;                    // by name; zeros past the end
  std::set<std::pair<std::uint64_t, std::uint64_t>> owned_;  // created_index of the entry, object
  int counter_ = 0;
};

RC_GTEST_PROP(Sources, TheSameViewMeansTheSameBytes, ()) {
  const auto number = rc::gen::resize(rc::kNominalSize, rc::gen::inRange(0u, 960u));
  World world;
  for (const auto& [what, argument] :
       *rc::gen::container<std::vector<std::pair<unsigned, unsigned>>>(rc::gen::pair(number, number))) {
    world.step(what, argument);
    world.check();
  }
  world.check_fresh_snapshot();
}

}  // namespace
