#include "core/control/identity.hpp"

#include <algorithm>
#include <cstring>
#include <tuple>
#include <utility>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/rejoin_advice.hpp"
#include "core/base/sim_bug.hpp"
#include "core/peer/message.hpp"

namespace sd::control {

namespace {

// The identity file: two slots of one block. Each change is written to one and then to the other, so a torn write or a
// damaged block leaves one that is current. Little-endian: magic, level, the starts since a store lost writes (0 if
// none did), size without the CRC; node id, incarnation, how often it was written since that began, the LogState,
// whether some virtual disk has but one copy, number of earlier incarnations, these (newest first),
// number of data drives, these (id, stamp, whether it is lost); from lost_disk_level on, a byte of Flags, the rest of
// each DiskRecord and, with `dated_loss`, drives_lost_by; from former_drives_level on, DrivePaths, unless the node
// never had a data drive; CRC-32C of what stands before. The first eight bytes and the CRC are the same at every level.
constexpr std::uint32_t identity_magic = 0x31445348;
constexpr std::size_t prefix_size = 8;
constexpr std::uint8_t reads_of_both = 3;  // then each slot is read alone
// All but the first: from disasters_level on.
enum Flags : std::uint8_t { first_emptied = 1, taking_back = 2, dated_loss = 4 };
enum Step : std::uint64_t { read, written, synced, linked, noted, note_synced, evicted };

struct Stored {
  Level level = 0;
  std::uint8_t starts_since_loss = 0;
  NodeId id = 0;
  Incarnation incarnation = 0;
  std::uint32_t notes = 0;
  LogState log = LogState::none;
  bool has_only_copies = false, first_is_emptied = false, is_taking_back = false;
  std::vector<Incarnation> earlier;
  std::vector<DiskRecord> disks;
  std::uint64_t drives_lost_by = 0;
  std::vector<FormerDrive> former_drives;
  std::uint8_t slot = 0;
};

// The level of a slot that is whole; 0: it is none.
Level level_of(std::span<const std::byte> slot) {
  Reader r(slot);
  if (r.u32() != identity_magic) return 0;
  const Level level = r.u8();
  r.u8();
  const std::size_t size = r.u16();
  if (r.failed() || size + 4 > slot.size() || Reader(slot.subspan(size)).u32() != crc32c(slot.first(size))) return 0;
  return level;
}

std::optional<Stored> decode(std::span<const std::byte> slot) {
  Stored stored;
  stored.level = level_of(slot);
  if (stored.level == 0) return {};
  stored.starts_since_loss = Reader(slot.subspan(prefix_size - 3)).u8();
  Reader r(slot.subspan(prefix_size));
  stored.id = r.u64();
  stored.incarnation = r.u64();
  stored.notes = r.u32();
  stored.log = static_cast<LogState>(r.u8());
  stored.has_only_copies = r.boolean();
  for (auto n = r.count(max_kept_incarnations); n > 0 && !r.failed(); --n) stored.earlier.push_back(r.u64());
  for (auto n = r.count(max_disk_records); n > 0 && !r.failed(); --n) {
    DiskRecord& disk = stored.disks.emplace_back();
    disk.id = r.u64();
    disk.stamp = r.u64();
    disk.lost = r.boolean();
  }
  if (stored.level >= lost_disk_level) {
    const std::uint8_t flags = r.u8();
    if ((flags & ~(first_emptied | taking_back | dated_loss)) != 0) return {};
    stored.first_is_emptied = (flags & first_emptied) != 0;
    stored.is_taking_back = (flags & taking_back) != 0;
    for (DiskRecord& disk : stored.disks) {
      disk.was_redundant = r.boolean();
      disk.use = std::min(static_cast<DiskUse>(r.u8()), DiskUse::leaving);
    }
    if ((flags & dated_loss) != 0) stored.drives_lost_by = r.u64();
  }
  const std::size_t size = Reader(slot.subspan(prefix_size - 2)).u16();
  if (stored.level >= former_drives_level && slot.size() - r.remaining() < size) {
    DrivePaths paths = decode_drive_paths(r, stored.disks.size());
    stored.former_drives = std::move(paths.former);
    for (std::size_t i = 0; i < stored.disks.size(); ++i) stored.disks[i].path = std::move(paths.used[i]);
  }
  if (r.failed() || stored.id == 0 || stored.log > LogState::lost) return {};
  return stored;
}

std::optional<Stored> newest(std::span<const std::byte> file) {
  if (!file.empty() && file.size() < limits::block_size) return decode(file);
  std::optional<Stored> best;
  for (std::size_t at = 0; at + limits::block_size <= file.size(); at += limits::block_size) {
    auto slot = decode(file.subspan(at, limits::block_size));
    if (!slot) continue;
    slot->slot = at == 0 ? 0 : 1;
    const auto age = [](const Stored& s) {
      return std::tuple(starts_of(s.incarnation), s.notes, s.log == LogState::stored);
    };
    if (!best || age(*slot) > age(*best)) best = std::move(slot);
  }
  return best;
}

// Of a release before this one, or of one beyond it: nothing there is looked at.
std::string why_unreadable(std::span<const std::byte> file, const Levels& can) {
  for (std::size_t at = 0; at + limits::block_size <= file.size(); at += limits::block_size) {
    const auto slot = file.subspan(at, limits::block_size);
    if (Reader(slot).u32() == disk_label_magic)
      return "this directory is a data drive of a node, not its data directory: name the data directory first, and "
             "this one with --disk";
    if (const Level level = level_of(slot); level != 0)
      if (std::string why = misfit(can, level, "this program"); !why.empty()) return why;
  }
  return {};
}

// The old identity may have recorded failed drives and lost writes, so this one assumes the worst. Its list of
// incarnations is full, which stands for any older ones in earlier releases.
Stored inherit(const Heritage& heritage) {
  Stored stored;
  stored.level = first_level;
  stored.id = heritage.id;
  stored.incarnation = heritage.last;
  stored.log = LogState::lost;
  stored.earlier.assign(max_kept_incarnations, heritage.last);
  stored.disks = heritage.drives;
  stored.disks.push_back({.id = heritage.id, .stamp = heritage.last, .lost = true});
  stored.slot = 1;
  return stored;
}

DiskOp operation(DiskOp::Kind kind, Step step) {
  DiskOp op;
  op.kind = kind;
  op.file = {FileKind::identity, 0, 0};
  op.tag = Identity::disk_tag | step;
  return op;
}

}  // namespace

// The newest slot must be durable before the other one is overwritten.
void Identity::start(std::vector<DiskOp>& disk, std::optional<Heritage> heritage) {
  heritage_ = std::move(heritage);
  disk.push_back(sync_and_evict({FileKind::identity, 0, 0}, disk_tag | evicted));
  if (SD_BUG(cached_identity)) disk.back().uncached = false;
}

Slice Identity::encoded(BufferPool& pool) const {
  Slice block = pool.zeros(limits::block_size);
  std::string bytes;
  Writer w(bytes);
  w.u32(identity_magic);
  w.u8(level_);
  w.u8(starts_since_loss_);
  w.u16(0);  // size, below
  w.u64(id_);
  w.u64(incarnation_);
  w.u32(notes_);
  w.u8(static_cast<std::uint8_t>(log_));
  w.boolean(has_only_copies_);
  w.u32(static_cast<std::uint32_t>(earlier_.size()));
  for (const Incarnation incarnation : earlier_) w.u64(incarnation);
  w.u32(static_cast<std::uint32_t>(disks_.size()));
  for (const DiskRecord& disk : disks_) {
    w.u64(disk.id);
    w.u64(disk.stamp);
    w.boolean(disk.lost);
  }
  if (level_ >= lost_disk_level) {
    w.u8((first_is_emptied_ ? first_emptied : 0) | (is_taking_back_ ? taking_back : 0) |
         (drives_lost_by_ != 0 ? dated_loss : 0));
    for (const DiskRecord& disk : disks_) {
      w.boolean(disk.was_redundant);
      w.u8(static_cast<std::uint8_t>(disk.use));
    }
    if (drives_lost_by_ != 0) w.u64(drives_lost_by_);
  }
  if (level_ >= former_drives_level && !(disks_.empty() && former_drives_.empty())) {
    DrivePaths paths{former_drives_, {}};
    for (const DiskRecord& disk : disks_) paths.used.push_back(disk.lost ? "" : disk.path);
    encode_drive_paths(paths, limits::block_size - 4 - bytes.size(), bytes);
  }
  const auto size = static_cast<std::uint16_t>(bytes.size());
  std::memcpy(bytes.data() + prefix_size - 2, &size, 2);
  w.u32(crc32c(bytes.data(), bytes.size()));
  std::memcpy(block.mutable_data(), bytes.data(), bytes.size());
  return block;
}

void Identity::write(BufferPool& pool, std::vector<DiskOp>& disk) {
  Slice block = encoded(pool);
  DiskOp op = operation(DiskOp::Kind::write, written);
  op.offset = (slot_ ^= 1) * limits::block_size;
  op.slices.push_back(std::move(block));
  op.length = limits::block_size;
  disk.push_back(std::move(op));
  progress_ = Progress::writing;
}

void Identity::read_slots(std::vector<DiskOp>& disk) const {
  const bool both = failed_reads_ < reads_of_both;
  DiskOp& op = disk.emplace_back(operation(DiskOp::Kind::read, read));
  op.offset = both ? 0 : (failed_reads_ - reads_of_both) * limits::block_size;
  op.length = (both ? 2 : 1) * limits::block_size;
}

void Identity::on_read(const DiskDone& done, BufferPool& pool, Random& random, std::vector<DiskOp>& disk) {
  if (done.status == Status::io_error && ++failed_reads_ < reads_of_both + 2) return read_slots(disk);
  if (done.status != Status::ok && done.status != Status::not_found)
    return fail("the identity file cannot be read: " + std::string(to_string(done.status)));
  if (std::string why = why_unreadable(done.data.bytes(), can_); !why.empty()) return fail(std::move(why));
  auto best = newest(done.data.bytes());
  if (done.status == Status::ok && !best && !done.data.empty()) {
    // Even a write that was torn leaves the other slot; and an identity made up anew would make this node's data a
    // stranger's. Only a first start that was interrupted leaves a file of one slot.
    const bool blank = std::ranges::all_of(done.data.bytes(), [](std::byte b) { return b == std::byte{0}; });
    if ((!blank && done.data.size() > limits::block_size) || failed_reads_ >= reads_of_both)
      return fail(
          "the identity file (`node` in the data directory) is damaged; restore it from a backup made since the node "
          "last started" +
          rejoin_advice());
  }
  const bool is_first_start = !best;
  if (!best && heritage_) {
    if (!heritage_->refusal.empty()) return fail(heritage_->refusal);
    best = inherit(*heritage_);
    rebuilt_from_ = heritage_->last;
    if (!SD_BUG(trust_inherited_drives)) starts_since_loss_ = 1;
  }
  id_ = best ? best->id : only_;
  if (only_ != 0 && id_ != only_)
    return fail("the certificate of this node is for " + id_text(only_) + ", but its data directory belongs to node " +
                id_text(id_) + ". To keep the directory, run `dog security issue node NAME --ca DIR` with --id " +
                id_text(id_) + ". After --new-id, start with an empty data directory instead");
  while (id_ == 0) id_ = random.next();
  writes_left_ = 1;  // both slots, one after the other
  if (best) {
    level_ = best->level;
    log_ = best->log;
    has_only_copies_ = best->has_only_copies;
    first_is_emptied_ = best->first_is_emptied;
    is_taking_back_ = best->is_taking_back;
    disks_ = std::move(best->disks);
    drives_lost_by_ = best->drives_lost_by;
    former_drives_ = std::move(best->former_drives);
    slot_ = failed_reads_ < reads_of_both ? best->slot : failed_reads_ - reads_of_both;
    if (best->starts_since_loss != 0)
      starts_since_loss_ = static_cast<std::uint8_t>(std::min(best->starts_since_loss + 1, UINT8_MAX));
    earlier_ = std::move(best->earlier);
    // The first starts after an admission tell an image from its original, and lost_writes needs the newest ones.
    if (earlier_.size() == max_kept_incarnations)
      earlier_.erase(SD_BUG(forget_oldest_start) ? earlier_.end() - 1 : earlier_.begin() + UINT8_MAX);
    earlier_.insert(earlier_.begin(), best->incarnation);
  }
  if (is_first_start) slot_ = 1;
  incarnation_ = incarnation_of(best ? starts_of(best->incarnation) + 1 : 1, SD_BUG(repeat_incarnation) ? 0 : drawn_);
  write(pool, disk);
}

void Identity::on_disk(DiskDone&& done, BufferPool& pool, Random& random, std::vector<DiskOp>& disk) {
  const auto step = done.tag & ~disk_tag;
  if (step == evicted) {
    if (done.status != Status::ok && done.status != Status::not_found)
      return fail("the identity file cannot be read: " + std::string(to_string(done.status)));
    return read_slots(disk);
  }
  if (step == read) return on_read(done, pool, random, disk);
  if (step == noted || step == note_synced) {
    if (done.status != Status::ok)
      return fail("the identity file cannot be written: " + std::string(to_string(done.status)));
    if (step == noted) return disk.push_back(operation(DiskOp::Kind::sync, note_synced));
    noting_ = writes_left_ > 0;
    if (noting_) write_note(pool, disk);
    return;
  }
  if (done.status != Status::ok)
    return fail("the identity file cannot be written: " + std::string(to_string(done.status)));
  if (step == written)
    disk.push_back(operation(DiskOp::Kind::sync, synced));
  else if (step == synced && std::exchange(writes_left_, 0) > 0)
    write(pool, disk);
  else if (step == synced)
    disk.push_back(operation(DiskOp::Kind::sync_directory, linked));
  else
    progress_ = Progress::ready;
}

void Identity::fail(std::string reason) {
  progress_ = Progress::failed;
  reason_ = std::move(reason);
}

void Identity::note_log(BufferPool& pool, std::vector<DiskOp>& disk) {
  if (had_log() || progress_ != Progress::ready) return;
  log_ = LogState::stored;
  note(pool, disk);
}

void Identity::note_admitted(BufferPool& pool, std::vector<DiskOp>& disk) {
  if (earlier_.size() <= 2 * peer::max_earlier_incarnations || starts_since_loss_ != 0) return;
  earlier_.resize(peer::max_earlier_incarnations);
  note(pool, disk);
}

void Identity::note_only_copies(bool some, BufferPool& pool, std::vector<DiskOp>& disk) {
  if (std::exchange(has_only_copies_, some) != some) note(pool, disk);
}

void Identity::note_first_emptied(bool emptied, BufferPool& pool, std::vector<DiskOp>& disk) {
  if (std::exchange(first_is_emptied_, emptied) != emptied) note(pool, disk);
}

void Identity::note_level(Level level, BufferPool& pool, std::vector<DiskOp>& disk) {
  if (level <= level_ || progress_ != Progress::ready) return;
  level_ = level;
  note(pool, disk);
}

void Identity::set_disks(std::vector<DiskRecord> disks, BufferPool& pool, std::vector<DiskOp>& disk,
                         std::uint64_t lost_by) {
  const auto is_new_loss = [&](const DiskRecord& drive) {
    const auto before = std::ranges::find(disks_, drive.id, &DiskRecord::id);
    return drive.lost && (before == disks_.end() || !before->lost);
  };
  if (std::ranges::none_of(disks, &DiskRecord::lost))
    drives_lost_by_ = 0;
  else if (std::ranges::any_of(disks, is_new_loss) && (lost_by != 0 || !SD_BUG(loss_date_covers_later_drive)))
    drives_lost_by_ = level_ >= disasters_level ? lost_by : 0;
  disks_ = std::move(disks);
  note(pool, disk);
}

Incarnation Identity::lost_writes() const {
  return starts_since_loss_ == 0 ? 0 : earlier_[std::min<std::size_t>(starts_since_loss_, earlier_.size()) - 1];
}

void Identity::note_lost_writes(bool lost, BufferPool& pool, std::vector<DiskOp>& disk) {
  const std::uint8_t starts = lost && !earlier_.empty();
  const bool was_taking_back = std::exchange(is_taking_back_, false);
  if (std::exchange(starts_since_loss_, starts) != starts || was_taking_back) note(pool, disk);
}

void Identity::note_take_back(BufferPool& pool, std::vector<DiskOp>& disk) {
  starts_since_loss_ = 1;
  is_taking_back_ = true;
  note(pool, disk);
}

void Identity::note(BufferPool& pool, std::vector<DiskOp>& disk) {
  writes_left_ = 2;
  if (!std::exchange(noting_, true)) write_note(pool, disk);
}

void Identity::write_note(BufferPool& pool, std::vector<DiskOp>& disk) {
  --writes_left_;
  ++notes_;
  DiskOp op = operation(DiskOp::Kind::write, noted);
  op.offset = (slot_ ^= 1) * limits::block_size;
  op.slices.push_back(encoded(pool));
  op.length = limits::block_size;
  disk.push_back(std::move(op));
}

std::vector<Incarnation> Identity::shown(Incarnation asked_for) const {
  if (asked_for == 0) asked_for = asked_for_;
  std::vector<Incarnation> shown(
      earlier_.begin(),
      earlier_.begin() + static_cast<std::ptrdiff_t>(std::min(earlier_.size(), peer::max_earlier_incarnations)));
  if (asked_for != 0 && std::ranges::find(shown, asked_for) == shown.end()) {
    if (shown.size() == peer::max_earlier_incarnations) shown.pop_back();
    shown.push_back(asked_for);
  }
  return shown;
}

bool Identity::has_been(Incarnation incarnation) const {
  const auto same_start = std::ranges::find(earlier_, starts_of(incarnation), starts_of);
  return same_start != earlier_.end() ? *same_start == incarnation : starts_of(incarnation) < starts_of(incarnation_);
}

NodeId node_of_identity(std::span<const std::byte> file) {
  const std::optional<Stored> stored = newest(file);
  return stored ? stored->id : 0;
}

}  // namespace sd::control
