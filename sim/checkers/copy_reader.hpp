// Opens the stores of one machine on a disk that no process uses. Each call runs to its end; time stands still.
#pragma once
#include <algorithm>
#include <bit>
#include <cstring>

#include "core/drives/disks.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

class CopyReader {
 public:
  CopyReader(World& world, const NodeMachine& machine, SimDisk& disk)
      : world_(world), disk_(disk), store_(options_of(machine), 1, world.pool, 1) {
    store_.add(world_.now, 0, 1, effects_, Disks::Past::unknown, {}, disk.extents(0));
    for (const std::uint8_t number : machine.disks_in_use())
      if (number != 0)
        store_.add(world_.now, number, 1u + number, effects_, Disks::Past::unknown, {}, disk.extents(number));
    run();
    end_moves();
  }

  bool ready() const { return store_.ready() && !store_.failed(); }
  std::string_view space_error() const {
    std::string_view broken;
    store_.each([&](std::uint8_t, const Store& store) {
      if (broken.empty()) broken = check_space(store);
    });
    return broken;
  }
  std::vector<Oid> objects() const { return store_.objects(); }
  std::vector<std::uint8_t> strips(Oid oid) const { return store_.strips(oid); }
  StoreDone query(ObjectKey key) {
    store_.query(world_.now, 1, key, effects_);
    return answer();
  }
  StoreDone read_chunk(ObjectKey key, std::uint32_t chunk) {
    store_.read_chunk(world_.now, 1, key, chunk, effects_);
    return answer();
  }

  // A data object's entry in the index, as this store has it: the vid, and above it the pieces that are missing.
  std::uint64_t entry_of(Oid oid) {
    const std::uint64_t at = std::uint64_t{oid.index() % limits::index_entries_per_object} * limits::index_entry_size;
    const StoreDone chunk = read_chunk(Oid::index_object(oid.vid(), oid.index() / limits::index_entries_per_object),
                                       static_cast<std::uint32_t>(at / limits::chunk_size));
    const auto block = static_cast<unsigned>(at % limits::chunk_size / limits::block_size);
    if (chunk.status != Status::ok || (chunk.chunks >> block & 1) == 0) return 0;
    std::size_t skip =
        static_cast<std::size_t>(std::popcount(chunk.chunks & ((1ull << block) - 1))) * limits::block_size +
        at % limits::block_size;
    for (const Slice& slice : chunk.data) {
      if (skip < slice.size()) {
        std::uint64_t entry = 0;
        std::memcpy(&entry, slice.data() + skip, sizeof entry);
        return entry;
      }
      skip -= slice.size();
    }
    return 0;
  }

 private:
  static StoreOptions options_of(const NodeMachine& machine) {
    StoreOptions options;
    options.journal_bytes = machine.options().journal_bytes;
    options.apply_bytes = machine.options().apply_bytes;
    options.max_dirty_bytes = machine.options().max_dirty_bytes;
    options.meta_cache = static_cast<std::uint32_t>(machine.options().meta_cache);
    options.memory_bytes = machine.options().store_memory;
    options.replay_window_bytes = 32u << 10;
    options.probe_bytes = 0;  // nobody reads its notices
    return options;
  }
  void run() {
    store_.flush_batch(world_.now, effects_);
    std::vector<SimDisk::Started> pending;
    while (!effects_.disk.empty() || !pending.empty()) {
      for (DiskOp& op : std::exchange(effects_.disk, {})) pending.push_back(disk_.start(world_.now, std::move(op)));
      const auto next = std::ranges::min_element(pending, {}, &SimDisk::Started::done_at);
      const std::uint32_t slot = next->slot;
      pending.erase(next);
      store_.on_disk(world_.now, disk_.finish(slot), effects_);
    }
  }
  // An object that was on its way to another disk when the process ended may be on both.
  void end_moves() {
    while (const auto oid = store_.mover().next_to_move([&](Oid each) { return store_.holds_back(each); })) {
      store_.mover().move(world_.now, *oid, 1, effects_);
      Time later = world_.now;  // a store may want to write back first
      while (store_.mover().moving()) {
        StoreDone done = answer();
        if (done.ticket == 1)
          store_.mover().on_moving(world_.now, std::move(done), effects_);
        else
          store_.tick(later += seconds(1), effects_);
      }
    }
  }
  StoreDone answer() {
    run();
    StoreDone done;
    for (StoreDone& each : std::exchange(effects_.done, {}))
      if (each.ticket == 1) done = std::move(each);
    return done;
  }

  World& world_;
  SimDisk& disk_;
  StoreEffects effects_;
  Disks store_;
};

inline std::string text_of(const Version& v) {
  return std::to_string(v.log_index()) + "." + std::to_string(v.round()) + "." + std::to_string(v.sequence);
}

}  // namespace sd::sim
