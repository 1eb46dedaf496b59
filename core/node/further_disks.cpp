#include "core/node/further_disks.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/base/shell_command.hpp"
#include "core/base/sim_bug.hpp"
#include "core/health/drive_findings.hpp"
#include "core/node/drive_label.hpp"

namespace sd {

namespace {

enum Step : std::uint64_t { read, written, spare_written, synced, linked };
constexpr std::uint8_t max_tries = 3;  // a disk may read the next time what it could not
constexpr const char* unreadable_drive = "it cannot be read";

std::uint32_t short_drive_id(std::uint64_t id) { return static_cast<std::uint32_t>(id); }

DiskOp operation(DiskOp::Kind kind, std::uint8_t number, Step step) {
  DiskOp op;
  op.kind = kind;
  op.file = {FileKind::identity, 0, 0, number};
  op.tag = FurtherDisks::disk_tag | step;
  return op;
}

}  // namespace

FurtherDisks::Entry* FurtherDisks::find(std::uint8_t number) {
  const auto at = std::ranges::find(entries_, number, &Entry::number);
  return at == entries_.end() ? nullptr : &*at;
}

const FurtherDisks::Entry* FurtherDisks::find(std::uint8_t number) const {
  const auto at = std::ranges::find(entries_, number, &Entry::number);
  return at == entries_.end() ? nullptr : &*at;
}

void FurtherDisks::start(std::vector<Entry> offered, bool forget, bool take_back, std::vector<DiskOp>& disk) {
  take_back_ = take_back;
  forget_ = forget;
  entries_ = std::move(offered);
  starting_ = !entries_.empty() || !identity_.disks().empty();
  // An unplugged or dismissed drive matters only while the configuration names it.
  forget_former([&](const control::FormerDrive& drive) {
    return !drive.failed && std::ranges::find(entries_, drive.path, &Entry::path) == entries_.end();
  });
  for (Entry& entry : entries_) {
    entry.expected = true;
    if (entry.why.empty())
      read_label(entry, disk);
    else
      entry.state = State::refused;
  }
  advance(disk);
}

void FurtherDisks::add(Entry offered, std::vector<DiskOp>& disk) {
  // What is said of a disk that was refused, or is gone, ends when it is offered again.
  const auto replaced = [&](const Entry& entry) { return entry.path == offered.path && entry.state >= State::refused; };
  offered.expected = std::ranges::any_of(entries_, [&](const Entry& e) { return replaced(e) && e.expected; });
  std::erase_if(entries_, replaced);
  Entry& entry = entries_.emplace_back(std::move(offered));
  if (entry.why.empty())
    read_label(entry, disk);
  else
    entry.state = State::refused;
}

void FurtherDisks::read_label(const Entry& entry, std::vector<DiskOp>& disk) {
  DiskOp op = operation(DiskOp::Kind::read, entry.number, read);
  op.offset = entry.invalid_label ? limits::block_size : 0;
  op.length = limits::block_size;
  disk.push_back(std::move(op));
}

void FurtherDisks::refuse(Entry& entry, std::string why) {
  entry.state = State::refused;
  entry.why = std::move(why);
}

void FurtherDisks::judge(Entry& entry, const DiskDone& done) {
  if (done.status != Status::ok && done.status != Status::not_found) return refuse(entry, unreadable_drive);
  entry.state = State::labelling;
  const auto bytes = done.data.bytes();
  const auto make_new = [&] {
    if (entry.too_small) return refuse(entry, "it is too small for a journal (--journal-size) and the reserved space");
    entry.fresh = true;
    do entry.id = random_.next();
    while (entry.id == 0);
  };
  if (std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{0}; })) return make_new();
  const auto label = DriveLabel::decode(bytes);
  const std::string reuse = entry.has_extents ? "run `dog node md plug --wipe`" : "empty it and run `dog node md plug`";
  if (!label)
    return refuse(entry, "it has no valid drive label and may be a node's data directory: choose another directory");
  entry.is_foreign = label->node != identity_.id();
  if (entry.is_foreign)
    return refuse(entry, "it belongs to node " + id_text(label->node) +
                             ". If that node has lost its data directory, start with an empty one and "
                             "--rebuild-directory. To reuse the drive here instead, wait until `dog cluster check` "
                             "reports no other problem, then " +
                             reuse);
  const auto same = [&](const Entry& other) {
    return &other != &entry && other.id == label->id && other.state < State::refused;
  };
  if (const auto other = std::ranges::find_if(entries_, same); other != entries_.end())
    return refuse(entry, "it is a copy of " + other->path + "; to use it as a separate drive, " + reuse);
  const auto known = std::ranges::find(identity_.disks(), label->id, &control::DiskRecord::id);
  if (known == identity_.disks().end() && !label->used) return make_new();  // it was being added when the node died
  entry.is_stale = known == identity_.disks().end();
  if (known == identity_.disks().end())
    return refuse(entry,
                  "its data is stale: the node has continued without it. To reuse it, wait until `dog cluster check` "
                  "reports no other problem, then " +
                      reuse);
  if (known->lost && !(take_back_ && starting_))
    return refuse(entry,
                  "its data is stale: the node has continued without it. If objects wait for a complete copy, restart "
                  "the node once with --take-back-disks. Otherwise keep it until `dog cluster check` reports no other "
                  "problem, then " +
                      reuse);
  if (known->stamp != label->stamp && known->stamp != label->previous)
    return refuse(entry,
                  "its data is stale, as if it had been restored from an image. To reuse it, wait until `dog cluster "
                  "check` reports no other problem, then " +
                      reuse);
  entry.id = label->id;
  if (label->used) entry.store = Entry::Store::recorded;
  entry.previous = known->stamp;
  if (!known->lost) entry.use = known->use;
}

// All that was offered at the start has been looked at.
void FurtherDisks::judge_missing() {
  starting_ = false;
  std::vector<control::DiskRecord> records = identity_.disks();
  bool missing = false;
  for (control::DiskRecord& record : records) {
    const auto is = [&](const Entry& entry) { return entry.id == record.id && entry.state < State::refused; };
    if (record.lost || std::ranges::any_of(entries_, is)) continue;
    record.lost = missing = true;
    // Old levels record no paths. One failure must not be reported twice: by its number, and as an unreadable drive.
    const auto unreadable = std::ranges::find_if(entries_, [&](const Entry& entry) {
      return entry.why == unreadable_drive && !former_at(entry.path) &&
             std::ranges::count(records, entry.path, &control::DiskRecord::path) == 0;
    });
    if (record.path.empty() && unreadable != entries_.end() && !SD_BUG(lost_drive_warns_twice))
      record.path = unreadable->path;
    remember({short_drive_id(record.id), record.path, record.use != control::DiskUse::leaving});
  }
  if (missing && identity_.level() < ranges_level && identity_.has_only_copies() && !forget_) {
    fatal_ =
        "a drive of this node is missing and may hold the only copy of some VDIs' data: mount or repair it. To accept "
        "the permanent loss of that data, start once with --forget-missing-disks";
    for (const Entry& entry : entries_)
      if (!entry.why.empty()) fatal_ += ". " + entry.path + ": " + entry.why;
    return;
  }
  // An empty mount point must not pass for the replacement of a failed drive, at this start or a later one.
  for (Entry& entry : entries_) {
    const control::FormerDrive* former = former_at(entry.path);
    if (entry.fresh && entry.state == State::labelling && (missing || (former && former->failed)))
      refuse(entry,
             "it is empty while a drive of this node is missing: check that the drive is mounted. If it is a "
             "replacement, run `" +
                 shell_command("dog node md plug", {entry.path, id_text(identity_.id())}) + "`");
  }
  // Lost drives stand in the order of their loss.
  std::ranges::stable_partition(records, [&](const control::DiskRecord& record) {
    return std::ranges::find(identity_.disks(), record.id, &control::DiskRecord::id)->lost == record.lost;
  });
  if (missing) pending_records_ = std::move(records);
}

// The writes that a drive has missed left newer copies or markers on other drives. One that failed later may have them.
void FurtherDisks::judge_taken_back(std::vector<DiskOp>& disk) {
  bool hides_writes = false, is_all_back = true;
  for (const control::DiskRecord& record : pending_records_ ? *pending_records_ : identity_.disks()) {
    if (!record.lost) continue;
    const bool is_back = std::ranges::any_of(
        entries_, [&](const Entry& entry) { return entry.id == record.id && entry.state < State::refused; });
    hides_writes = hides_writes || (has_taken_back_ && !is_back);
    has_taken_back_ = has_taken_back_ || is_back;
    is_all_back = is_all_back && is_back;
  }
  has_taken_back_all_ = has_taken_back_ && is_all_back;
  const bool was_taking_back = identity_.is_taking_back();
  if (!(has_taken_back_ || was_taking_back) || identity_.level() < disasters_level) return;
  const bool has_lost_writes = was_taking_back ? pending_records_.has_value() : identity_.lost_writes() != 0;
  if (hides_writes || has_lost_writes)
    identity_.note_lost_writes(true, pool_, disk);
  else if (!SD_BUG(trust_taken_back_drive))
    identity_.note_take_back(pool_, disk);
}

void FurtherDisks::write_label(const Entry& entry, bool spare, std::vector<DiskOp>& disk) {
  const DriveLabel label{identity_.id(), entry.id, identity_.incarnation(), entry.previous,
                         entry.store != Entry::Store::none};
  DiskOp op = operation(DiskOp::Kind::write, entry.number, spare ? spare_written : written);
  op.offset = spare ? limits::block_size : 0;
  op.length = limits::block_size;
  op.slices.push_back(label.encode(pool_));
  disk.push_back(std::move(op));
}

// The disks that are used or about to be, and those that are lost.
void FurtherDisks::note(std::vector<DiskOp>& disk) {
  std::vector<control::DiskRecord> records = pending_records_ ? std::move(*pending_records_) : identity_.disks();
  pending_records_.reset();
  for (Entry& entry : entries_) {
    if (entry.state != State::noting) continue;
    std::erase_if(records, [&](const control::DiskRecord& record) { return record.id == entry.id; });
    records.push_back({entry.id, identity_.incarnation(), false, false, entry.use, entry.path});
    note_return_or_replacement(entry);
  }
  while (records.size() > control::max_disk_records) records.erase(records.begin());
  identity_.set_disks(std::move(records), pool_, disk);
}

void FurtherDisks::advance(std::vector<DiskOp>& disk) {
  if (!starting_ || std::ranges::any_of(entries_, [](const Entry& e) { return e.state == State::looking; })) return;
  judge_missing();
  if (!fatal_.empty()) return;
  judge_taken_back(disk);
  for (const Entry& entry : entries_)
    if (entry.state == State::labelling) write_label(entry, false, disk);
  if (pending_records_) note(disk);
}

void FurtherDisks::on_read(Entry& entry, DiskDone&& done, std::vector<DiskOp>& disk) {
  if (done.status == Status::io_error && ++entry.tries < max_tries) return read_label(entry, disk);
  const bool valid = DriveLabel::decode(done.data.bytes()).has_value();
  if (!valid && !entry.invalid_label && done.status != Status::not_found) {
    entry.invalid_label = std::move(done);
    entry.tries = 0;
    return read_label(entry, disk);
  }
  const std::optional<DiskDone> first = std::exchange(entry.invalid_label, {});
  judge(entry, first && !valid ? *first : done);
  if (starting_)
    advance(disk);
  else if (entry.state == State::labelling)
    write_label(entry, false, disk);
}

void FurtherDisks::on_disk(DiskDone&& done, std::vector<DiskOp>& disk) {
  Entry* entry = find(done.disk);
  if (!entry || entry->state >= State::refused) return;
  const auto step = done.tag & ~disk_tag;
  if (step == read) return on_read(*entry, std::move(done), disk);
  // A full drive may have no space for the spare.
  const bool ok = done.status == Status::ok || step == spare_written;
  if (ok && step == written && entry->store != Entry::Store::none) return write_label(*entry, true, disk);
  if (ok && step < synced) return disk.push_back(operation(DiskOp::Kind::sync, entry->number, synced));
  if (ok && step == synced) return disk.push_back(operation(DiskOp::Kind::sync_directory, entry->number, linked));
  if (entry->store == Entry::Store::recording) {
    entry->store = ok ? Entry::Store::recorded : Entry::Store::failed;
  } else if (ok) {
    entry->state = State::noting;
    note(disk);
  } else {
    refuse(*entry, "it cannot be written: " + std::string(to_string(done.status)));
    if (entry->store == Entry::Store::none) return;
    judge_missing();  // its objects are lost to the node
    if (pending_records_) note(disk);
  }
}

void FurtherDisks::record_store(Entry& entry, std::vector<DiskOp>& disk) {
  entry.store = Entry::Store::recording;
  write_label(entry, false, disk);
}

void FurtherDisks::on_noted() {
  if (identity_.noting()) return;
  for (Entry& entry : entries_) {
    if (entry.state != State::noting) continue;
    entry.state = State::used;
    ready_.push_back(entry);
  }
}

bool FurtherDisks::settled() const {
  return fatal_.empty() && !starting_ && !identity_.noting() &&
         std::ranges::all_of(entries_, [](const Entry& entry) { return entry.state >= State::used; });
}

void FurtherDisks::gone(std::uint8_t number, Departure how, bool lost, std::string why, std::vector<DiskOp>& disk,
                        std::uint64_t applied, bool redundant) {
  const bool joined = applied != 0;
  Entry* entry = find(number);
  if (!entry) return;
  has_taken_back_all_ = has_taken_back_all_ && !lost;
  entry->state = State::gone;
  entry->why = std::move(why);
  std::vector<control::DiskRecord> records = identity_.disks();
  const auto record = std::ranges::find(records, entry->id, &control::DiskRecord::id);
  if (record == records.end()) return;
  if (how != Departure::unusable || entry->expected)
    remember({short_drive_id(entry->id), entry->path, how != Departure::unplugged});
  record->lost = true;
  record->was_redundant = joined && redundant;
  if (!joined) record->stamp = entry->previous;
  std::rotate(record, record + 1, records.end());
  if (!lost) records.pop_back();
  identity_.set_disks(std::move(records), pool_, disk, applied);
}

void FurtherDisks::note_uses(std::vector<DiskOp>& disk) {
  std::vector<control::DiskRecord> records = identity_.disks();
  for (control::DiskRecord& record : records)
    for (const Entry& entry : entries_)
      if (entry.id == record.id && entry.state == State::used) record.use = entry.use;
  if (records != identity_.disks()) identity_.set_disks(std::move(records), pool_, disk);
}

Incarnation FurtherDisks::missed_alone() const {
  Incarnation last = 0;
  for (const control::DiskRecord& record : identity_.disks())
    if (record.lost && !record.was_redundant && starts_of(record.stamp) > starts_of(last)) last = record.stamp;
  return last;
}

bool FurtherDisks::misses_some() const {
  return std::ranges::any_of(identity_.disks(), [](const control::DiskRecord& record) { return record.lost; });
}

void FurtherDisks::miss_nothing(std::vector<DiskOp>& disk) {
  if (SD_BUG(forget_failed_drive)) identity_.set_former_drives({});
  std::vector<control::DiskRecord> records = identity_.disks();
  if (std::erase_if(records, [](const control::DiskRecord& record) { return record.lost; }) > 0)
    identity_.set_disks(std::move(records), pool_, disk);
}

void FurtherDisks::inherit(const control::StorageFacts& facts, std::vector<DiskOp>& disk) {
  std::vector<control::DiskRecord> records = identity_.disks();
  for (const std::uint64_t id : facts.drives)
    if (std::ranges::count(records, id, &control::DiskRecord::id) == 0)
      records.push_back({.id = id, .stamp = facts.incarnation, .lost = true});
  if (facts.is_on_drives)
    std::erase_if(records,
                  [&](const auto& each) { return each.lost && std::ranges::count(facts.drives, each.id) == 0; });
  if (records != identity_.disks() && records.size() <= control::max_disk_records)
    identity_.set_disks(std::move(records), pool_, disk);
}

// --- Former drives

const control::FormerDrive* FurtherDisks::former_at(const std::string& name) const {
  const auto at = std::ranges::find(identity_.former_drives(), name, &control::FormerDrive::name);
  return at == identity_.former_drives().end() ? nullptr : &*at;
}

// Replaces what is known of the same name. If the list is full, a drive that has not failed goes first.
void FurtherDisks::remember(control::FormerDrive drive) {
  std::vector<control::FormerDrive> drives = identity_.former_drives();
  std::erase_if(drives, [&](const control::FormerDrive& other) { return other.name() == drive.name(); });
  drives.push_back(std::move(drive));
  if (drives.size() > control::max_former_drives)
    drives.erase(std::ranges::min_element(drives, {}, &control::FormerDrive::failed));
  identity_.set_former_drives(std::move(drives));
}

void FurtherDisks::forget_former(const std::function<bool(const control::FormerDrive&)>& which) {
  std::vector<control::FormerDrive> drives = identity_.former_drives();
  std::erase_if(drives, which);
  identity_.set_former_drives(std::move(drives));
}

// A new drive replaces the failed one at its path, or else one whose path is not known. This happens once per entry.
void FurtherDisks::note_return_or_replacement(Entry& entry) {
  const auto& drives = identity_.former_drives();
  const control::FormerDrive* replaced = entry.fresh ? former_at(entry.path) : nullptr;
  if (const auto unnamed = std::ranges::find(drives, "", &control::FormerDrive::path);
      entry.fresh && !replaced && unnamed != drives.end())
    replaced = &*unnamed;
  const std::string name = replaced && !std::exchange(entry.has_replaced, true) ? replaced->name() : "";
  entry.expected = entry.expected || (replaced && replaced->failed);
  forget_former([&](const control::FormerDrive& drive) {
    return drive.name() == name || drive.short_id == short_drive_id(entry.id) ||
           (drive.path == entry.path && !drive.failed);
  });
}

// A refused `dog node md plug` has told the operator itself.
bool FurtherDisks::needs_operator(const Entry& entry) const {
  if (entry.state < State::refused) return false;
  const control::FormerDrive* former = former_at(entry.path);
  return former ? former->failed : entry.expected;
}

std::vector<std::string> FurtherDisks::failed_without_entry() const {
  std::vector<std::string> names;
  for (const control::FormerDrive& drive : identity_.former_drives()) {
    const auto stands_for = [&](const Entry& entry) {
      // While the node starts it has not looked at the drive yet.
      return entry.path == drive.path && (entry.state >= State::refused || starting_);
    };
    if (drive.failed && std::ranges::none_of(entries_, stands_for)) names.push_back(drive.name());
  }
  return names;
}

bool FurtherDisks::dismiss(const std::string& name, std::vector<DiskOp>& disk) {
  const auto is_unused = [&](const Entry& entry) { return entry.path == name && entry.state >= State::refused; };
  const control::FormerDrive* former = former_at(name);
  if (!former && std::ranges::none_of(entries_, is_unused)) return false;
  control::FormerDrive drive = former ? *former : control::FormerDrive{0, name};
  drive.failed = false;
  remember(std::move(drive));
  identity_.set_disks(identity_.disks(), pool_, disk);
  return true;
}

}  // namespace sd
