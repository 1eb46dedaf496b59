#include "runtime/backup/vdi_restore.hpp"

#include <fmt/format.h>
#include <algorithm>
#include <charconv>
#include <chrono>
#include <random>
#include <set>
#include <sstream>
#include "core/base/crc32c.hpp"
#include "core/base/shell_command.hpp"
#include "runtime/backup/changes.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/snapshot_digests.hpp"

namespace sd::backup {

namespace {

// Reads all of it, and hands each record on.
template <typename F>
std::uint64_t read_records(const Context& context, BackupReader& reader, const BackupHeader& about, const char* what,
                           F&& use) {
  const ProgressMeter progress = context.progress(what, about.size);
  std::uint64_t bytes = 0, at = 0;
  while (auto record = reader.next()) {
    if (record->offset + record->length > about.size)
      throw CommandError(exit_code::failed, "the backup cannot be used: it has data beyond the end of the VDI");
    progress(record->offset + record->length - at);
    at = record->offset + record->length;
    bytes += record->data.size();
    use(std::move(*record));
  }
  reader.expect_end();
  return bytes;
}

void expect_digest(const BackupReader& reader, const ContentDigest& found) {
  if (found != reader.digest())
    throw CommandError(exit_code::failed,
                       fmt::format("the data do not match the content digest of the backup ({} instead of {})",
                                   found.hex(), reader.digest().hex()));
}

// Reads a restored VDI back and compares it with the digest of the backup. If the digest of `base` is remembered, only
// the objects that may differ from `base` are read.
void verify_restored(const Context& context, VdiClient& client, const BackupReader& reader, const Side& restored,
                     const std::optional<client::VdiEntry>& base = {}) {
  if (!reader.has_digest()) return;
  const auto known = base ? remembered_digest(client, *base) : std::nullopt;
  expect_digest(reader, known ? *known ^ read_digest(context, restored, {base->name, base->size})
                              : read_digest(context, restored));
}

// A tag may be given anew, so it does not say what a snapshot holds. A restored disk remembers which of its snapshots
// was restored from which: a word ID=TAKEN for each, the latest first, as many as one attribute holds.
constexpr const char* restored_key = "restored";
std::string origin_word(const SnapshotMark& source, const client::VdiEntry& snapshot) {
  return fmt::format("{}={}", source.id, snapshot.taken);
}

std::vector<std::string> origins_of(VdiClient& client, const std::string& name) {
  std::istringstream text(attributes_of(client, name)[restored_key]);
  std::vector<std::string> words;
  for (std::string word; text >> word;)
    if (word.contains('=')) words.push_back(word);
  return words;
}

std::optional<client::VdiEntry> look_for(VdiClient& client, const std::string& name) {
  const auto page = client.report<client::VdiPage>(client::VdiList{0, name});
  return page.vdis.empty() ? std::nullopt : std::optional(page.vdis.front());
}

void keep_as_snapshot(VdiClient& client, const std::string& name, const SnapshotMark& mark,
                      const BackupReader& reader) {
  std::set<std::string> there;  // the TAKEN of the disk's snapshots
  for (const auto& vdi : all_vdis(client))
    if (vdi.name.starts_with(name + "@")) there.insert(std::to_string(vdi.taken));
  const auto earlier = origins_of(client, name);
  const auto snapshot = take_snapshot(client, name, mark.tag);
  std::string text = origin_word(mark, snapshot);
  for (const std::string& word : earlier)
    if (there.contains(word.substr(word.rfind('=') + 1)) &&
        text.size() + 1 + word.size() <= limits::max_attribute_value)
      text += " " + word;
  try {
    client.call_until_done(client::VdiSetAttribute{name, restored_key, text, false, false});
  } catch (const CommandError&) {
    client.call(client::VdiDelete{snapshot.name, true});  // its tag would be in the way of the next attempt
    throw;
  }
  if (reader.has_digest()) remember_digest(client, snapshot, reader.digest());
}

std::uint64_t write_records(const Context& context, BackupReader& reader, const BackupHeader& about,
                            const std::string& name) {
  DiskWriter writer(context, name);
  const std::uint64_t bytes = read_records(context, reader, about, "Restoring", [&](BackupRecord&& record) {
    if (!record.data.empty())
      writer.write(record.offset, std::move(record.data));
    else if (about.since)
      writer.zeros(record.offset, record.length);
  });
  writer.finish();
  return bytes;
}

void expect_same_pool(VdiClient& client, const std::string& vdi, const RestoreOptions& arguments) {
  if (!arguments.pool.empty() && settings_of(client, vdi).pool != arguments.pool)
    throw CommandError(
        exit_code::usage,
        "an incremental or resumed restore cannot change the pool; omit --pool, and then use `dog vdi move --pool`");
}

client::VdiEntry create_for(const Context& context, VdiClient& client, const BackupHeader& about,
                            const std::string& name, const RestoreOptions& arguments) {
  RedundancyWish wish = arguments.redundancy;
  const bool moves = !arguments.pool.empty() && arguments.pool != about.settings.pool;
  if (wish.copies == 0 && wish.policy == 0 && !moves)
    wish = {about.policy == 0 ? about.copies : std::uint8_t{0}, about.policy};
  create_in_pool(client, name, about.size,
                 moves ? arguments.pool : pool_or_default(context, client, about.settings.pool), wish);
  return find_changed(client, name, "the VDI was created");
}

std::uint64_t restore_whole(const Context& context, VdiClient& client, BackupReader& reader, const BackupHeader& about,
                            const std::string& name, const RestoreOptions& arguments) {
  const auto vdi = create_for(context, client, about, name, arguments);
  try {
    const std::uint64_t bytes = write_records(context, reader, about, name);
    verify_restored(context, client, reader, {name, about.size});
    expect_still_there(client, vdi);
    restore_settings(context, client, name, about.settings);
    if (about.snapshot) keep_as_snapshot(client, name, *about.snapshot, reader);
    return bytes;
  } catch (const CommandError& error) {
    if (is_still_there(client, vdi)) delete_permanently(client, name);
    throw CommandError(error.code, fmt::format("{}; nothing was restored", error.what()));
  }
}

// A restore that can be resumed fills the disk .restore-XXXXXXXX-NAME, so that nobody takes half of it for the whole.
// Each run gives it other digits: an earlier run that still lives loses the disk. The attribute says "ID until OFFSET".
struct Unfinished {
  std::string disk;
  std::uint64_t offset = 0;  // what lies before it is right and durable
};
std::string unfinished_text(const BackupHeader& about) { return about.snapshot->id + " until "; }

Unfinished take_unfinished(const Context& context, VdiClient& client, const BackupHeader& about,
                           const std::string& name, const RestoreOptions& arguments) {
  const std::string front = fmt::format(".restore-{:08x}-", std::random_device()());
  // A name that does not fit behind that is known by its checksum.
  const std::string back = front.size() + name.size() <= limits::max_vdi_name
                               ? name
                               : fmt::format("long-name-{:08x}", crc32c(std::as_bytes(std::span(name))));
  Unfinished taken{front + back};
  std::optional<client::VdiEntry> earlier;
  for (const auto& vdi : all_vdis(client)) {
    if (vdi.deleting) continue;
    if (vdi.name == name) throw CommandError(exit_code::exists, fmt::format("VDI '{}' already exists", vdi.name));
    if (vdi.name.size() == taken.disk.size() && vdi.name.starts_with(".restore-") && vdi.name.ends_with(back))
      earlier = vdi;
  }
  if (!earlier) {
    create_for(context, client, about, taken.disk, arguments);
    return taken;
  }
  const std::string note = attributes_of(client, earlier->name)[restored_key], ours = unfinished_text(about);
  if (earlier->size != about.size || (!note.empty() && !note.starts_with(ours)))
    throw CommandError(exit_code::exists, fmt::format("another backup is partly restored as '{}'; to discard it: {}",
                                                      name, shell_command("dog vdi delete", {earlier->name})));
  expect_same_pool(client, earlier->name, arguments);
  if (!note.empty()) std::from_chars(note.data() + ours.size(), note.data() + note.size(), taken.offset);
  client.call(client::VdiRename{earlier->name, taken.disk});
  return taken;
}

std::uint64_t write_rest(const Context& context, VdiClient& client, BackupReader& reader, const BackupHeader& about,
                         const Unfinished& from) {
  using Clock = std::chrono::steady_clock;
  constexpr auto note_interval = std::chrono::seconds(10);
  DiskWriter writer(context, from.disk);
  // What lies behind may have come from a damaged frame.
  Contents contents(context, from.disk, about.size);
  for (std::uint64_t i = from.offset / limits::object_size; (i = contents.next_data(i)) != Contents::none; ++i)
    writer.zeros(i * limits::object_size, step(i * limits::object_size, about.size));
  writer.finish();
  std::uint64_t bytes = 0, noted = from.offset;
  auto next_note = Clock::now();
  read_records(context, reader, about, "Restoring", [&](BackupRecord&& record) {
    if (reader.verified().offset > noted && Clock::now() >= next_note) {
      noted = reader.verified().offset;
      writer.finish();
      client.call_until_done(client::VdiSetAttribute{from.disk, restored_key,
                                                     unfinished_text(about) + std::to_string(noted), false, false});
      next_note = Clock::now() + note_interval;
    }
    if (record.offset < from.offset) return;
    bytes += record.data.size();
    writer.write(record.offset, std::move(record.data));
  });
  writer.finish();
  return bytes;
}

std::uint64_t restore_rest(const Context& context, VdiClient& client, BackupReader& reader, const BackupHeader& about,
                           const std::string& name, const RestoreOptions& arguments) {
  if (!about.snapshot)
    throw CommandError(exit_code::usage,
                       "--resume needs the backup of a snapshot; restore this backup without --resume");
  const Unfinished unfinished = take_unfinished(context, client, about, name, arguments);
  std::uint64_t bytes = 0;
  ContentDigest digest;
  try {
    bytes = write_rest(context, client, reader, about, unfinished);
    if (reader.has_digest()) digest = read_digest(context, {unfinished.disk, about.size});
  } catch (const CommandError& error) {
    throw CommandError(error.code, fmt::format("{}; the partial restore is kept for --resume. To discard it: {}",
                                               error.what(), shell_command("dog vdi delete", {unfinished.disk})));
  }
  try {
    if (reader.has_digest()) expect_digest(reader, digest);
  } catch (const CommandError& error) {
    delete_permanently(client, unfinished.disk);  // resuming again would keep the wrong data
    throw CommandError(error.code, fmt::format("{}; nothing was restored", error.what()));
  }
  restore_settings(context, client, unfinished.disk, about.settings);
  client.call(client::VdiRename{unfinished.disk, name});
  keep_as_snapshot(client, name, *about.snapshot, reader);
  return bytes;
}

// The disk must be what the changes begin with; and is that again if anything goes wrong. Returns the base snapshot.
client::VdiEntry expect_base(const Context& context, VdiClient& client, const BackupHeader& about,
                             const client::VdiEntry& vdi) {
  const std::string& name = vdi.name;
  const SnapshotMark& since = *about.since;
  const auto snapshot = look_for(client, name + "@" + since.tag);
  if (!snapshot || std::ranges::count(origins_of(client, name), origin_word(since, *snapshot)) == 0)
    throw CommandError(exit_code::failed,
                       fmt::format("this is an incremental backup since '{}@{}', and VDI '{}' has no snapshot restored "
                                   "from that; restore the earlier backups first",
                                   about.name, since.tag, name));
  if (!same_contents(context, {name, vdi.size}, {snapshot->name, snapshot->size}))
    throw CommandError(exit_code::failed,
                       fmt::format("VDI '{}' was modified after it was restored; nothing was changed. To discard the "
                                   "modifications: {}",
                                   name, shell_command("dog vdi rollback", {name}, {"-s", since.tag})));
  for (const Attachment& attached : context.attachments())
    if (attached.vdi == name)
      throw CommandError(exit_code::in_use,
                         fmt::format("VDI '{}' is in use: {}; nothing was changed", name, attached.user));
  if (vdi.lock != 0)
    throw CommandError(exit_code::in_use, fmt::format("VDI '{}' is locked; nothing was changed", name));
  return *snapshot;
}

std::uint64_t restore_changes(const Context& context, VdiClient& client, BackupReader& reader,
                              const BackupHeader& about, const std::string& name, bool read_all) {
  if (!look_for(client, name))
    throw CommandError(
        exit_code::missing,
        fmt::format("VDI '{}' not found, and this backup is incremental: restore the full backup first", name));
  const auto vdi = find_vdi(client, name);
  const auto base = expect_base(context, client, about, vdi);
  try {
    if (about.size > vdi.size) client.call(client::VdiResize{name, about.size});
    if (about.size < vdi.size) client.call(client::VdiShrink{name, about.size});
    const std::uint64_t bytes = write_records(context, reader, about, name);
    verify_restored(context, client, reader, {name, about.size}, read_all ? std::nullopt : std::optional(base));
    expect_still_there(client, vdi);
    keep_as_snapshot(client, name, *about.snapshot, reader);
    return bytes;
  } catch (const CommandError& error) {
    if (!is_still_there(client, vdi)) throw;  // another disk is not ours to roll back
    roll_back_permanently(client, name, about.since->tag);
    throw CommandError(error.code, fmt::format("{}; VDI '{}' is unchanged", error.what(), name));
  }
}

}  // namespace

std::uint64_t check_backup(const Context& context, BackupReader& reader, const BackupHeader& about) {
  const bool has_all_data = reader.has_digest() && !about.since;
  ContentDigest digest;
  const std::uint64_t bytes = read_records(context, reader, about, "Checking", [&](BackupRecord&& record) {
    if (has_all_data) digest ^= ContentDigest::of_object(record.offset, record.data);
  });
  if (has_all_data) expect_digest(reader, digest);
  return bytes;
}

std::uint64_t restore_vdi(const Context& context, VdiClient& client, BackupReader& reader, const BackupHeader& about,
                          const std::string& name, const RestoreOptions& arguments) {
  if (about.since && (arguments.redundancy.copies != 0 || arguments.redundancy.policy != 0))
    throw CommandError(exit_code::usage,
                       "an incremental backup cannot change the redundancy; use `dog vdi alter-copy`");
  if (!arguments.pool.empty()) require_pool(client, arguments.pool);
  if (about.since && look_for(client, name)) expect_same_pool(client, name, arguments);
  if (about.snapshot && look_for(client, name + "@" + about.snapshot->tag))
    throw CommandError(exit_code::exists, fmt::format("the snapshot '{}@{}' already exists; nothing was changed", name,
                                                      about.snapshot->tag));
  if (!about.since) warn_if_protected(context, name, about.settings);
  if (!about.since && about.had_access_list)
    context.warn("the original VDI had an access list, which a backup does not include; see `dog vdi acl --help`");
  const Interruptible interruptible;
  return about.since        ? restore_changes(context, client, reader, about, name, arguments.read_all)
         : arguments.resume ? restore_rest(context, client, reader, about, name, arguments)
                            : restore_whole(context, client, reader, about, name, arguments);
}

}  // namespace sd::backup
