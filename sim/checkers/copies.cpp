// Compares the copies of every object, at rest, through stores opened on the simulated disks.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>

#include "core/base/crc32c.hpp"
#include "core/cluster/placement.hpp"
#include "core/ec/geometry.hpp"
#include "sim/checkers/checkers.hpp"
#include "sim/checkers/copy_reader.hpp"
#include "sim/checkers/pool_checker.hpp"
#include "sim/checkers/usage_checker.hpp"
#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// What a chunk holds, as one number; zeros for blocks that are not allocated.
std::uint64_t digest(const StoreDone& chunk) {
  std::uint32_t crc = 0;
  for (const Slice& slice : chunk.data) crc = crc32c(slice.bytes(), crc);
  return crc ^ chunk.chunks << 32;
}

// Whether this store has the object, and no block of it. Erasure-coded zeros may be stored in its note alone.
bool is_empty_at(CopyReader& reader, Oid oid) {
  const auto strips = reader.strips(oid);
  return !strips.empty() && std::ranges::all_of(strips, [&](std::uint8_t strip) {
    const StoreDone found = reader.query({oid, strip});
    return found.info.exists && !found.info.incomplete && found.info.allocated_blocks == 0 && found.pending.empty() &&
           found.note.empty();
  });
}

// A chunk of a strip as bytes; zeros where nothing is allocated.
std::string bytes_of(const StoreDone& chunk) {
  std::string bytes(limits::chunk_size, '\0');
  std::string good;
  for (const Slice& slice : chunk.data) good.append(slice.text());
  std::size_t at = 0;
  for (std::uint32_t block = 0; block < limits::blocks_per_chunk; ++block) {
    if ((chunk.chunks >> block & 1) == 0) continue;
    bytes.replace(std::size_t{block} * limits::block_size, limits::block_size, good, at, limits::block_size);
    at += limits::block_size;
  }
  return bytes;
}

// What the configuration alone says of where copies may be: on nodes that store anything, each in a zone of its own, as
// many as wanted if there are so many zones. `waits`: the share of a member that is down is kept for it, so some may be
// missing. Empty if these are.
std::string misplaced(const Config& config, const std::vector<std::uint32_t>& holders, std::uint32_t copies, bool waits,
                      const std::set<std::uint32_t>& drained) {
  const std::uint32_t storing = config.nodes - config.gateways;
  std::set<std::uint32_t> all_zones, zones;
  for (std::uint32_t i = 0; i < storing; ++i)
    if (!drained.contains(i)) all_zones.insert(i % config.zones);
  for (const std::uint32_t i : holders) {
    if (i >= storing) return "a node that stores nothing";
    if (!zones.insert(i % config.zones).second) return "two nodes of one zone";
  }
  const std::size_t wanted = std::min<std::size_t>(copies, all_zones.size());
  return waits || holders.size() == wanted ? "" : std::to_string(holders.size()) + " nodes";
}

// Judges the nodes whose drives hold the object, without the ring. The drives of node `doubtful` do not count.
std::string misplaced_on_drives(const PoolChecker& pools, const std::vector<std::unique_ptr<CopyReader>>& readers,
                                Oid oid, std::uint32_t doubtful) {
  std::vector<MachineId> holders;
  for (MachineId node = 0; node < readers.size(); ++node) {
    const auto is_written = [&](std::uint8_t strip) {
      const StoreDone found = readers[node]->query({oid, strip});
      return (found.info.exists && found.info.version != Version{}) || !found.pending.empty();
    };
    if (node != doubtful && std::ranges::any_of(readers[node]->strips(oid), is_written)) holders.push_back(node);
  }
  return holders.empty() ? "" : pools.misplaced(oid, holders, doubtful < readers.size() ? 1 : 0);
}

bool lacks_only_lost_blocks(const World& world, Oid oid, std::uint32_t chunk, std::uint16_t damaged) {
  const std::uint64_t base =
      std::uint64_t{oid.index()} * limits::object_size + std::uint64_t{chunk} * limits::chunk_size;
  for (std::uint64_t block = 0; block < limits::blocks_per_chunk; ++block)
    if ((damaged >> block & 1) != 0 &&
        !world.circumstances.damage.may_be_lost((base + block * limits::block_size) / limits::sector_size, 1))
      return false;
  return oid.is_data() && damaged != 0;
}

// One member's strip of an object.
struct Strip {
  CopyReader* reader = nullptr;
  std::string who;
  ObjectKey key;
  StoreDone found;
  Version newest() const { return found.pending.empty() ? found.info.version : found.pending.back().version; }
};

// Every member holds one strip, each another, all at one version; and the parities are those of the data.
std::string compare_strips(const std::vector<Strip>& strips, Redundancy code, bool some_left_out) {
  const std::string name = "object " + to_string(strips.front().key.oid);
  std::uint32_t seen = 0;
  bool pending = false;
  for (const Strip& strip : strips) {
    if (strip.newest() != strips.front().newest())
      return name + " has version " + text_of(strips.front().newest()) + " at " + strips.front().who + " and " +
             text_of(strip.newest()) + " at " + strip.who;
    if (strip.newest() == Version{}) continue;
    if (strip.found.info.incomplete) return name + " is incomplete at " + strip.who;
    if (strip.key.strip == 0 || (seen >> strip.key.strip & 1) != 0)
      return name + ": " + strip.who + " holds strip " + std::to_string(strip.key.strip);
    seen |= 1u << strip.key.strip;
    pending = pending || !strip.found.pending.empty();
  }
  if (strips.front().newest() == Version{} || pending || some_left_out || strips.size() < code.size()) return "";
  const ec::Codec codec(ec::policy_of(code));
  const std::uint32_t size = ec::Geometry(code).strip_size();
  for (std::uint32_t chunk = 0; chunk * limits::chunk_size < size; ++chunk) {
    std::vector<std::string> bytes(code.size());
    bool any = false;
    for (const Strip& strip : strips) {
      const StoreDone read = strip.reader->read_chunk(strip.key, chunk);
      if (read.status != Status::ok) return name + " cannot be read at rest at " + strip.who;
      any = any || read.chunks != 0;
    }
    if (!any) continue;
    for (const Strip& strip : strips)
      bytes[strip.key.strip - 1u] = bytes_of(strip.reader->read_chunk(strip.key, chunk));
    std::vector<const std::byte*> data;
    std::vector<std::string> made(code.parity, std::string(limits::chunk_size, '\0'));
    std::vector<std::byte*> parity;
    for (std::size_t i = 0; i < code.data; ++i) data.push_back(reinterpret_cast<const std::byte*>(bytes[i].data()));
    for (std::string& each : made) parity.push_back(reinterpret_cast<std::byte*>(each.data()));
    codec.encode(data, parity, limits::chunk_size);
    for (std::size_t i = 0; i < code.parity; ++i)
      if (made[i] != bytes[code.data + i])
        return name + ", chunk " + std::to_string(chunk) + ": parity " + std::to_string(i + 1) +
               " is not that of the data";
  }
  return "";
}

}  // namespace

std::string compare_copies(World& world, const cluster::State& state, const std::vector<NodeId>& ids,
                           UsageChecker& usage) {
  const FaultSet bad_disks = bit(FaultClass::lost_write) | bit(FaultClass::lying_sync);
  const std::uint32_t left_out = world.config.faults & bad_disks ? world.faults->bad_disk() : world.config.nodes;
  const bool rotten = (world.config.faults & bit(FaultClass::rot)) != 0;
  std::vector<std::unique_ptr<CopyReader>> readers;
  std::set<Oid> objects;
  for (const auto& machine : world.nodes) {
    readers.push_back(std::make_unique<CopyReader>(world, *machine, machine->disk));
    if (const std::string_view broken = readers.back()->space_error(); !broken.empty())
      return machine->name() + ", reopened at the end: " + std::string(broken);
    if (machine->id() == left_out) continue;
    if (!readers.back()->ready()) return "the store of " + machine->name() + " cannot be opened at the end";
    for (const Oid oid : readers.back()->objects()) objects.insert(oid);
  }
  const cluster::Placement placement(state);
  const bool waits =
      std::ranges::any_of(state.members, [](const auto& each) { return each.second.placed && !each.second.up; });
  std::set<std::uint32_t> drained;  // and their operator has thought no better of it
  for (std::uint32_t i = 0; i < world.config.nodes; ++i)
    if (const cluster::Member* member = state.member(ids[i]); member && member->draining) drained.insert(i);
  for (const Oid oid : objects) {
    const cluster::Vdi* vdi = state.find(oid.vid());
    if (!vdi) return "object " + to_string(oid) + " is stored and its disk is gone";
    if (vdi->deleting || oid.is_remains()) continue;  // the simulator of disasters checks that remains are removed
    // Of a former disk of that number, and removed when this one is used for the first time.
    const auto is_void = [&](const auto& reader) {
      return std::ranges::all_of(reader->strips(oid), [&](std::uint8_t strip) {
        const StoreDone found = reader->query({oid, strip});
        return found.info.version.log_index() < vdi->created_index && found.pending.empty();
      });
    };
    if (vdi->owner == 0 && std::ranges::all_of(readers, is_void)) continue;
    // Named by no index: the first write of an object whose entry was lost with all power, unflushed like itself.
    bool shares_nothing = false;
    if (oid.is_data()) {
      bool known = false;
      for (const NodeId member :
           placement.acting(*vdi, Oid::index_object(oid.vid(), oid.index() / limits::index_entries_per_object))) {
        const auto i = static_cast<std::uint32_t>(std::ranges::find(ids, member) - ids.begin());
        const std::uint64_t entry = i == left_out ? 0 : readers[i]->entry_of(oid);
        known = known || i == left_out || static_cast<Vid>(entry) != 0;
        shares_nothing = shares_nothing || entry == oid.vid();
      }
      if (!known) return "object " + to_string(oid) + " is stored and no index names it";
    }
    const std::string name = "object " + to_string(oid);
    const Redundancy code = vdi->redundancy(oid);
    // Former holders keep an object for as long as it lacks a copy.
    if (const PoolChecker* pools = world.pools.get();
        pools && !waits && pools->model().domains(pools->model().entries.at(vdi->vid).pool) >= code.size()) {
      const std::string where = misplaced_on_drives(*pools, readers, oid, rotten ? world.faults->bad_disk() : left_out);
      if (!where.empty()) return name + " is stored on " + where;
    }
    const ActingSet acting = placement.acting(*vdi, oid);
    const auto stores = [&](std::uint32_t i) {
      return std::ranges::any_of(readers[i]->strips(oid), [&](std::uint8_t strip) {
        const StoreDone found = readers[i]->query({oid, strip});
        return found.info.exists || !found.pending.empty();
      });
    };
    std::vector<std::uint32_t> members;
    for (const NodeId member : acting)
      members.push_back(static_cast<std::uint32_t>(std::ranges::find(ids, member) - ids.begin()));
    const auto is_empty = [&](std::uint32_t i) { return i != left_out && is_empty_at(*readers[i], oid); };
    if (shares_nothing && state.level >= trim_level && vdi->successor == 0 && vdi->predecessor == 0 &&
        std::ranges::all_of(members, is_empty))
      return name + " is wholly trimmed and still stored";
    // The second copy of an index whose data have one is kept where there is a node for it.
    const std::size_t wanted = vdi->copies == 1 && !oid.is_data() ? members.size() : code.size();
    const std::string where = world.pools ? world.pools->misplaced(oid, members, waits ? wanted : 0)
                                          : misplaced(world.config, members, wanted, waits, drained);
    if (!where.empty()) return name + " belongs to " + where;
    for (std::uint32_t i = 0; i < world.config.nodes; ++i)
      if (i != left_out && acting.size() == code.size() && std::ranges::find(acting, ids[i]) == acting.end() &&
          stores(i))
        return name + " is still stored by " + world.nodes[i]->name() + ", where it does not belong";
    if (code.coded()) {
      std::vector<Strip> strips;
      for (const NodeId member : acting) {
        const auto i = static_cast<std::uint32_t>(std::ranges::find(ids, member) - ids.begin());
        if (i == left_out || (rotten && i == world.faults->bad_disk())) continue;
        const auto held = readers[i]->strips(oid);
        if (held.size() > 1) return name + ": " + world.nodes[i]->name() + " holds several strips";
        const ObjectKey key{oid, held.empty() ? std::uint8_t{0} : held.front()};
        strips.push_back({readers[i].get(), world.nodes[i]->name(), key, readers[i]->query(key)});
      }
      if (strips.empty()) continue;
      if (std::string wrong = compare_strips(strips, code, strips.size() < acting.size()); !wrong.empty()) return wrong;
      continue;
    }
    std::uint32_t first = world.config.nodes;
    std::vector<std::uint32_t> holders;
    ObjectInfo known;
    for (const NodeId member : acting) {
      const auto i = static_cast<std::uint32_t>(std::ranges::find(ids, member) - ids.begin());
      if (i == left_out) continue;
      const std::string& who = world.nodes[i]->name();
      const ObjectInfo info = readers[i]->query(oid).info;
      // What a node has in memory its scrub does not read again: such a loss shows at the next start.
      if (info.incomplete && (world.config.faults & bit(FaultClass::rot)) != 0 && i == world.faults->bad_disk())
        continue;
      // Never written: nothing has to be there, and what a pull began is void.
      if (info.incomplete && info.version != Version{}) return name + " is incomplete at " + who;
      if (first == world.config.nodes) {
        first = i;
        known = info;
      } else if (info.version != known.version) {
        return name + " has version " + text_of(known.version) + " at " + world.nodes[first]->name() + " and " +
               text_of(info.version) + " at " + who;
      }
      holders.push_back(i);
    }
    if (known.version == Version{}) continue;
    // In runs with checks the scrub rests, and nobody checks snapshots.
    const bool unchecked = world.config.checks && vdi->frozen != 0;
    for (std::uint32_t chunk = 0; chunk < limits::chunks_per_object; ++chunk) {
      std::optional<std::uint64_t> content;
      for (const std::uint32_t i : holders) {
        const StoreDone found = readers[i]->read_chunk(oid, chunk);
        if (found.status == Status::damaged && unchecked && i == world.faults->bad_disk()) continue;
        if (found.status == Status::damaged && lacks_only_lost_blocks(world, oid, chunk, found.damaged_blocks))
          continue;
        if (found.status != Status::ok) return name + " cannot be read at rest at " + world.nodes[i]->name();
        if (content && *content != digest(found))
          return name + ", chunk " + std::to_string(chunk) + ", differs at " + world.nodes[i]->name();
        content = digest(found);
      }
    }
  }
  for (std::uint32_t i = 0; i < world.config.nodes; ++i)
    for (const Oid oid : i == left_out ? std::vector<Oid>{} : readers[i]->objects())
      for (const std::uint8_t strip : readers[i]->strips(oid))
        usage.found(i, {oid, strip}, readers[i]->query({oid, strip}));
  return usage.verdict(state);
}

}  // namespace sd::sim
