#include "sim/disasters/remnants.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/index_entry.hpp"
#include "core/base/loss_note.hpp"
#include "core/store/store.hpp"

namespace sd::sim::disasters {
namespace remnants {

// Opens the store of one drive, and waits for each call.
class OfflineStore {
 public:
  OfflineStore(SimDisk& disk, std::uint8_t number, const NodeOptions& node, BufferPool& pool)
      : disk_(disk), store_(options_of(disk.extents(number), number, node), pool, 1) {
    store_.open(0, effects_);
    answer();
  }

  [[nodiscard]] const Store& store() const { return store_; }
  StoreDone query(ObjectKey key) { return store_.query(0, 1, key, effects_), answer(); }
  StoreDone read(ObjectKey key) {
    return store_.read(0, 1, key, 0, key.oid.original().is_data() ? used_bytes : limits::block_size, effects_),
           answer();
  }
  StoreDone read_chunk(ObjectKey key, std::uint32_t chunk) {
    return store_.read_chunk(0, 1, key, chunk, effects_), answer();
  }

 private:
  static StoreOptions options_of(ExtentDrive extents, std::uint8_t number, const NodeOptions& node) {
    StoreOptions options;
    options.disk = number;
    options.must_exist = true;
    options.journal_bytes = node.journal_bytes;
    options.extent_bytes = extents.extent_bytes;
    options.replay_window_bytes = 32U << 10;
    options.probe_bytes = 0;
    return options;
  }

  StoreDone answer() {
    store_.flush_batch(0, effects_);
    while (!effects_.disk.empty())
      for (DiskOp& op : std::exchange(effects_.disk, {}))
        store_.on_disk(0, disk_.finish(disk_.start(0, std::move(op)).slot), effects_);
    std::vector<StoreDone> done = std::exchange(effects_.done, {});
    return done.empty() ? StoreDone{} : std::move(done.back());
  }

  SimDisk& disk_;
  StoreEffects effects_;
  Store store_;
};

std::set<Stamp> stamps_in(const StoreDone& read) {
  std::set<Stamp> stamps;
  for (const Slice& slice : read.data) {
    SD_ASSERT(slice.size() % cell_bytes == 0, "a store reads whole blocks");
    for (std::size_t at = 0; at < slice.size(); at += cell_bytes)
      if (slice.text()[at] != 0)  // no stamp begins with a zero
        if (const auto stamp = stamp_in(slice.text().substr(at, cell_bytes))) stamps.insert(*stamp);
  }
  return stamps;
}

// Chunks above the version are of a copy that was cut off, and need not be durable.
std::set<Stamp> stamps_of_partial(OfflineStore& drive, ObjectKey key, Version version) {
  std::set<Stamp> stamps;
  for (std::uint32_t chunk = 0; chunk * limits::chunk_size < used_bytes; ++chunk)
    if (const StoreDone read = drive.read_chunk(key, chunk); read.chunk_version <= version)
      stamps.merge(stamps_in(read));
  return stamps;
}

// The objects that the beginning of an index names as its own.
std::set<Oid> named_in(const StoreDone& read, Vid vid) {
  std::string bytes;
  for (const Slice& slice : read.data) bytes += slice.text();
  Reader reader(bytes);
  std::set<Oid> named;
  for (std::uint32_t index = 0; index < bytes.size() / limits::index_entry_size; ++index)
    if (IndexEntry::decode(reader, vid).kind == IndexEntry::Kind::own) named.insert(Oid::data(vid, index));
  return named;
}

std::string describe(ObjectKey key, const StoreDone& copy) {
  const auto text_of = [](Version version) {
    return std::to_string(version.log_index()) + "." + std::to_string(version.sequence);
  };
  std::string text = to_string(key) + " at " + text_of(copy.info.version);
  for (const PendingVersion& each : copy.pending) text += " + " + text_of(each.version);
  const LossNote note = key.oid.is_remains() ? RemainsNote::decode(copy.note).own : LossNote::decode(copy.note);
  if (!note.empty())
    text += ", since " + std::to_string(note.since) + " unreadable " + std::to_string(note.unreadable.count()) +
            ", older " + std::to_string(note.older.count()) + ", fillable " + std::to_string(note.fillable.count());
  return text + (copy.info.incomplete ? ", incomplete" : "");
}

}  // namespace remnants

void Remnants::add_copies(const NodeMachine& machine, Copies& copies) {
  BufferPool& pool = stage_.main().world.pool;
  Decisions decisions(1);
  SimDisk disk(pool, decisions, {});
  disk.restore(*machine.disk.image());
  for (std::uint8_t number = 0; number < machine.drives(); ++number) {
    remnants::OfflineStore drive(disk, number, machine.options(), pool);
    if (!drive.store().ready()) continue;
    for (const Oid oid : drive.store().objects())
      for (const std::uint8_t strip : drive.store().strips(oid)) {
        const StoreDone found = drive.query({oid, strip});
        const Version version = found.pending.empty() ? found.info.version : found.pending.back().version;
        if (stage_.sink)
          stage_.trace("checker", machine.name() + " drive " + std::to_string(number) + " has " +
                                      remnants::describe({oid, strip}, found));
        const auto own_strip = static_cast<std::uint8_t>(strip % ObjectKey::strips_per_version);
        if (found.info.incomplete || (oid.is_remains() && RemainsNote::decode(found.note).partial)) {
          if (oid.is_data())
            copies[oid.original()].push_back(
                {{machine.id(), number}, own_strip, {}, remnants::stamps_of_partial(drive, {oid, strip}, version)});
          continue;
        }
        if (oid == Oid::index_object(oid.vid(), 0))
          named_.merge(remnants::named_in(drive.read({oid, strip}), oid.vid()));
        if (!oid.is_remains()) {
          Version& newest = (oid.is_data() && LossNote::decode(found.note).fillable.any() ? noted_ : newest_)[oid];
          newest = std::max(newest, version);
          if (!oid.is_data() && LossNote::decode(found.note).fillable.none())
            before_rebuild_[oid] = std::max(before_rebuild_[oid], version);
        }
        copies[oid.original()].push_back(
            {{machine.id(), number},
             own_strip,
             version,
             oid.is_data() ? remnants::stamps_in(drive.read({oid, strip})) : std::set<Stamp>{}});
      }
  }
}

// An object that waits to be filled needs its version from before the loss too.
bool Remnants::is_intact(const cluster::Vdi& entry, Oid oid, const Copies& copies,
                         const std::set<Drive>& without) const {
  const auto has = [&](Version version) {
    std::set<std::uint8_t> strips;
    if (copies.contains(oid))
      for (const Copy& copy : copies.at(oid))
        if (copy.version == version && !without.contains(copy.drive)) strips.insert(copy.strip);
    return strips.size() >= entry.redundancy(oid).data;
  };
  const Version whole = newest_.contains(oid) ? newest_.at(oid) : Version{};
  return (!newest_.contains(oid) || has(whole)) &&
         (!noted_.contains(oid) || noted_.at(oid) < whole || has(noted_.at(oid)));
}

// The last copy of an index from before its rebuild is destroyed now, and only that copy knew the holes.
bool Remnants::loses_witness(const cluster::Vdi& entry, const Copies& copies, const std::set<Drive>& destroyed) const {
  const Oid oid = Oid::index_object(entry.vid, 0);
  const auto old = before_rebuild_.find(oid);
  if (old == before_rebuild_.end() || old->second == newest_.at(oid) || !copies.contains(oid)) return false;
  bool exists = false;
  for (const Copy& copy : copies.at(oid)) {
    if (copy.version != old->second) continue;
    if (!destroyed.contains(copy.drive)) return false;
    exists = true;
  }
  return exists;
}

void Remnants::assess(const cluster::State& state, const std::set<Drive>& destroyed, const std::set<Drive>& away) {
  Copies copies;
  named_.clear();
  for (const auto& machine : stage_.main().world.nodes)
    if (machine->options().vnodes > 0) add_copies(*machine, copies);
  for (const auto& [node, number] : destroyed)
    stage_.trace("checker", NodeMachine::drive_path(node, number) + " is destroyed");
  std::set<Drive> absent = destroyed;
  absent.insert(away.begin(), away.end());
  for (Image& image : images_) {
    const cluster::Vdi* vdi = state.find(image.name);
    // The log may still put a new entry, which has no index, before the loss.
    const bool gets_entry = vdi && image.being_frozen == vdi->created_index;
    for (std::size_t number = 0; vdi && number < image.cells.size(); ++number) {
      Cell& cell = image.cells[number];
      cell.may_be_lost = cell.may_be_lost || (gets_entry && !destroyed.empty());
      cell.needs_witness = cell.needs_witness || (gets_entry && !absent.empty());
      const auto index = static_cast<std::uint32_t>(number / cells_per_object);
      const auto has_stamp = [&](const Copy& copy) {
        // A parity equals a block whose neighbours are zeros, but nobody can know that without them.
        const bool is_parity = copy.strip > vdi->redundancy(Oid::data(vdi->vid, index)).data;
        return !is_parity && !destroyed.contains(copy.drive) && copy.stamps.contains(cell.history[cell.flushed]);
      };
      // Without an index, nothing shows that an object was never written.
      const auto can_be_read = [&](const std::set<Drive>& without) {
        return std::ranges::all_of(entries_read_by(state, *vdi), [&](const cluster::Vdi* entry) {
          const Oid of_index = Oid::index_object(entry->vid, 0);
          return (newest_.contains(of_index) || without.empty()) && is_intact(*entry, of_index, copies, without) &&
                 is_intact(*entry, Oid::data(entry->vid, index), copies, without);
        });
      };
      // A merge that passes on only holes stores nothing, as a trim does.
      const auto names_unwritten = [&](const cluster::Vdi* entry) {
        return named_.contains(Oid::data(entry->vid, index)) && !newest_.contains(Oid::data(entry->vid, index));
      };
      cell.may_be_hidden = cell.may_be_hidden || std::ranges::any_of(entries_read_by(state, *vdi), names_unwritten);
      cell.has_lost_base = cell.has_lost_base || !can_be_read(absent);
      const auto own = copies.find(Oid::data(vdi->vid, index));
      // A later trim has made it a hole, which only the index tells from a snapshot's block.
      const bool is_trimmed =
          cell.is_hole || std::ranges::count(std::span(cell.history).subspan(cell.flushed + 1), 0) > 0;
      // Zeros have no stamp by which a part of an object could be recognized.
      if (!is_trimmed && cell.flushed_in == vdi->created_index && vdi->successor == 0 && own != copies.end() &&
          (cell.history[cell.flushed] == 0 ? is_intact(*vdi, own->first, copies, absent)
                                           : std::ranges::any_of(own->second, has_stamp)))
        continue;
      const auto has_no_witness = [&](const cluster::Vdi* entry) { return loses_witness(*entry, copies, destroyed); };
      cell.may_be_lost = cell.may_be_lost || !can_be_read(destroyed) ||
                         (cell.needs_witness && std::ranges::any_of(entries_read_by(state, *vdi), has_no_witness));
      cell.needs_witness = cell.needs_witness || !can_be_read(absent);
    }
  }
}

void Remnants::on_lost_entry() {
  for (Image& image : images_)
    for (Cell& cell : image.cells) cell.may_be_lost = true;
}

}  // namespace sd::sim::disasters
