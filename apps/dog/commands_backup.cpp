// dog vdi backup, restore.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <random>
#include <sstream>

#include "apps/dog/commands.hpp"
#include "apps/dog/progress.hpp"
#include "core/base/crc32c.hpp"
#include "core/client/printable_text.hpp"
#include "core/client/size_text.hpp"
#include "runtime/backup/backup_header.hpp"
#include "runtime/backup/backup_stream.hpp"
#include "runtime/backup/changes.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/snapshot_digests.hpp"
#include "runtime/backup/transfer.hpp"

namespace sd::dog {

namespace {

struct BackupArguments {
  std::string name, file = "-";
  std::string tag, since;
  int level = 1;
  unsigned copies = 0;
  std::string policy;
  bool check = false, resume = false, read_all = false;
};

// Standard input or output, or a file that is closed in the end.
class File {
 public:
  File(const std::string& path, int flags) : owned_(path != "-") {
    const bool writes = (flags & O_ACCMODE) != O_RDONLY;
    fd_ = owned_ ? ::open(path.c_str(), flags | O_CLOEXEC, 0600) : writes ? STDOUT_FILENO : STDIN_FILENO;
    if (fd_ < 0)
      throw CommandError(errno == EEXIST ? exit_code::exists : exit_code::system,
                         fmt::format("cannot open {}: {}", path, std::strerror(errno)));
    if (::isatty(fd_) == 1)
      throw CommandError(exit_code::usage,
                         writes ? "refusing to write a backup to a terminal; give a file name or redirect the output"
                                : "give the backup as a file name or on standard input");
  }
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  ~File() {
    if (owned_ && fd_ >= 0) ::close(fd_);
  }
  int fd() const { return fd_; }

 private:
  bool owned_;
  int fd_ = -1;
};

// What is said goes to standard error when the backup itself goes to standard output.
void say(const Options& options, bool aside, const json& answer, const std::string& text) {
  std::FILE* to = aside ? stderr : stdout;
  if (options.json)
    fmt::print(to, "{}\n", answer.dump(2));
  else
    fmt::print(to, "{}\n", text);
}

// --- Saving

json as_json(const SnapshotMark& mark) { return {{"tag", mark.tag}, {"id", mark.id}}; }

SnapshotMark mark_of(Client& client, const client::VdiEntry& snapshot) {
  return {snapshot.name.substr(snapshot.name.find('@') + 1), snapshot_id(client, snapshot)};
}

// Writes the records for one object. Returns their bytes of data.
std::uint64_t save_object(BackupWriter& writer, const ChangeReader::Object& object, bool only_changes) {
  if (!only_changes) {
    if (is_zero(object.now)) return 0;
    writer.data(object.offset, object.now);
    return object.now.size();
  }
  std::uint64_t bytes = 0;
  for (const Change& change : changes_of(object.now, object.before, limits::block_size)) {
    if (change.zeros) {
      writer.zeros(object.offset + change.begin, change.length);
      continue;
    }
    writer.data(object.offset + change.begin, std::string_view(object.now).substr(change.begin, change.length));
    bytes += change.length;
  }
  return bytes;
}

struct Saved {
  std::uint64_t bytes = 0;   // of data, in this run
  ContentDigest difference;  // between the two sides; of a full backup that is the content digest
};

Saved save_from(const Options& options, BackupWriter& writer, const Side& now, const Side& since,
                const BackupPlace& from) {
  ChangeReader reader(options, now, since, "Saving", from.offset / limits::object_size);
  Saved saved{0, from.digest};
  while (const auto object = reader.next()) {
    saved.bytes += save_object(writer, *object, !since.name.empty());
    saved.difference ^= object->difference;
    writer.end_of_object(saved.difference);
  }
  return saved;
}

// The content digest for an incremental backup. It is derived from that of the base, if the VDI remembers it.
ContentDigest digest_after_changes(const Options& options, Client& client, const client::VdiEntry& vdi,
                                   const client::VdiEntry& base, const ContentDigest& difference, bool read_all) {
  if (const auto known = read_all ? std::nullopt : remembered_digest(client, base)) return *known ^ difference;
  const ContentDigest digest = read_digest(options, {vdi.name, vdi.size});
  if (read_all && (read_digest(options, {base.name, base.size}) ^ difference) != digest)
    throw CommandError(exit_code::failed,
                       fmt::format("the changes found since '{}' are incomplete; make a full backup", base.name));
  return digest;
}

void cut_to(const File& file, const std::string& path, std::uint64_t bytes) {
  const auto size = static_cast<off_t>(bytes);
  if (::ftruncate(file.fd(), size) != 0 || ::lseek(file.fd(), size, SEEK_SET) < 0)
    throw CommandError(exit_code::system, fmt::format("cannot write {}: {}", path, std::strerror(errno)));
}

// Cuts a backup that was begun back to what is good of it. Nothing: it is complete. Any other file is left alone.
std::optional<BackupPlace> cut_back(const File& file, const std::string& path, const std::string& about) {
  struct stat status{};
  if (::fstat(file.fd(), &status) != 0 || !S_ISREG(status.st_mode))
    throw CommandError(exit_code::usage, fmt::format("--resume needs a regular file, and {} is not one", path));
  if (status.st_size == 0) return BackupPlace{};
  BackupReader reader(file.fd());
  if (!same_subject(parse_backup_header(reader.about()), parse_backup_header(about)))
    throw CommandError(exit_code::exists, fmt::format("{} is a different backup; choose another file name", path));
  try {
    while (reader.next()) {
    }
    return std::nullopt;
  } catch (const CommandError& error) {
    if (error.code != exit_code::failed) throw;  // a file that cannot be read need not be damaged
  }
  const BackupPlace good = reader.has_digest() ? reader.verified() : BackupPlace{};  // version 1 starts over
  cut_to(file, path, good.bytes);
  return good;
}

void backup(const Options& options, Client& client, const BackupArguments& arguments) {
  const auto vdi = find_vdi(client, arguments.name + (arguments.tag.empty() ? "" : "@" + arguments.tag));
  const std::string disk = vdi.name.substr(0, vdi.name.find('@'));
  json about = {{"name", disk}, {"size", vdi.size}, {"copies", vdi.copies}, {"policy", vdi.policy}};
  if (vdi.snapshot) about["snapshot"] = as_json(mark_of(client, vdi));
  Side since;
  std::vector<client::VdiEntry> sources{vdi};
  if (!arguments.since.empty()) {
    if (!vdi.snapshot)
      throw CommandError(exit_code::usage,
                         fmt::format("an incremental backup needs a snapshot: dog vdi backup {}@TAG --since {}", disk,
                                     arguments.since));
    const auto before = find_vdi(client, disk + "@" + arguments.since);
    about["since"] = as_json(mark_of(client, before));
    since = {before.name, before.size};
    sources.push_back(before);
  }
  const bool only_changes = !since.name.empty();
  if (arguments.resume && (!vdi.snapshot || arguments.file == "-"))
    throw CommandError(exit_code::usage, "--resume needs a snapshot and a file: dog vdi backup NAME@TAG FILE --resume");
  const File file(arguments.file, O_CREAT | (arguments.resume ? O_RDWR : O_WRONLY | O_EXCL));
  if (arguments.file != "-" && ::flock(file.fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    throw CommandError(exit_code::in_use,
                       fmt::format("another dog process is writing {}; wait for it to finish", arguments.file));
  const auto from = arguments.resume ? cut_back(file, arguments.file, about.dump()) : BackupPlace{};
  const Interruptible interruptible;
  Saved saved;
  std::optional<ContentDigest> digest;
  std::uint64_t written = 0;
  try {
    if (from) {
      BackupWriter writer(file.fd(), arguments.level, about.dump(), *from);
      saved = save_from(options, writer, {vdi.name, vdi.size}, since, *from);
      digest = only_changes
                   ? digest_after_changes(options, client, vdi, sources.back(), saved.difference, arguments.read_all)
                   : saved.difference;
      // Without its end record nobody takes a mix for a backup. Nor may --resume go on from one.
      if (arguments.resume &&
          !std::ranges::all_of(sources, [&](const auto& each) { return is_still_there(client, each); }))
        cut_to(file, arguments.file, from->bytes);
      for (const auto& each : sources) expect_still_there(client, each);
      writer.finish(*digest);
      written = writer.written() - from->bytes;
    }
    if (arguments.file != "-" && ::fsync(file.fd()) != 0)
      throw CommandError(exit_code::system, fmt::format("cannot write {}: {}", arguments.file, std::strerror(errno)));
  } catch (const CommandError& error) {
    if (arguments.resume)
      throw CommandError(error.code, fmt::format("{}; run the same command again to resume", error.what()));
    if (arguments.file != "-") ::unlink(arguments.file.c_str());
    throw;
  }
  if (digest && only_changes) remember_digest(client, sources.back(), *digest ^ saved.difference);
  if (digest && vdi.snapshot) remember_digest(client, vdi, *digest);
  say(options, arguments.file == "-",
      {{"name", vdi.name},
       {"since", only_changes ? json(since.name) : json()},
       {"size", vdi.size},
       {"data", saved.bytes},
       {"compressed", written},
       {"digest", digest ? json(digest->hex()) : json()}},
      fmt::format("Saved {} '{}': {} of data in {}.",
                  !from || from->records > 0 ? "the rest of"
                  : only_changes             ? "the changes up to"
                                             : "VDI",
                  client::printable(vdi.name), client::format_size(saved.bytes), client::format_size(written)));
}

// --- Restoring

// Reads all of it, and hands each record on.
template <typename F>
std::uint64_t read_records(BackupReader& reader, const BackupHeader& about, const char* what, F&& use) {
  Progress progress(what, about.size);
  std::uint64_t bytes = 0, at = 0;
  while (auto record = reader.next()) {
    if (record->offset + record->length > about.size)
      throw CommandError(exit_code::failed, "the backup cannot be used: it has data beyond the end of the VDI");
    progress.add(record->offset + record->length - at);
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
void verify_restored(const Options& options, Client& client, const BackupReader& reader, const Side& restored,
                     const std::optional<client::VdiEntry>& base = {}) {
  if (!reader.has_digest()) return;
  const auto known = base ? remembered_digest(client, *base) : std::nullopt;
  expect_digest(reader, known ? *known ^ read_digest(options, restored, {base->name, base->size})
                              : read_digest(options, restored));
}

// A tag may be given anew, so it does not say what a snapshot holds. A restored disk remembers which of its snapshots
// was restored from which: a word ID=TAKEN for each, the latest first, as many as one attribute holds.
constexpr const char* restored_key = "restored";
std::string origin_word(const SnapshotMark& source, const client::VdiEntry& snapshot) {
  return fmt::format("{}={}", source.id, snapshot.taken);
}

std::vector<std::string> origins_of(Client& client, const std::string& name) {
  std::istringstream text(attributes_of(client, name)[restored_key]);
  std::vector<std::string> words;
  for (std::string word; text >> word;)
    if (word.contains('=')) words.push_back(word);
  return words;
}

std::optional<client::VdiEntry> look_for(Client& client, const std::string& name) {
  const auto page = client.report<client::VdiPage>(client::VdiList{0, name});
  return page.vdis.empty() ? std::nullopt : std::optional(page.vdis.front());
}

void keep_as_snapshot(Client& client, const std::string& name, const SnapshotMark& mark, const BackupReader& reader) {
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

std::uint64_t write_records(const Options& options, BackupReader& reader, const BackupHeader& about,
                            const std::string& name) {
  DiskWriter writer(options, name);
  const std::uint64_t bytes = read_records(reader, about, "Restoring", [&](BackupRecord&& record) {
    if (!record.data.empty())
      writer.write(record.offset, std::move(record.data));
    else if (about.since)
      writer.zeros(record.offset, record.length);
  });
  writer.finish();
  return bytes;
}

client::VdiEntry create_for(Client& client, const BackupHeader& about, const std::string& name,
                            const BackupArguments& arguments) {
  RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  if (wish.copies == 0 && wish.policy == 0) wish = {about.policy == 0 ? about.copies : std::uint8_t{0}, about.policy};
  client.call(client::VdiCreate{name, about.size, wish.copies, wish.policy});
  return find_changed(client, name, "the VDI was created");
}

std::uint64_t restore_whole(const Options& options, Client& client, BackupReader& reader, const BackupHeader& about,
                            const std::string& name, const BackupArguments& arguments) {
  const auto vdi = create_for(client, about, name, arguments);
  try {
    const std::uint64_t bytes = write_records(options, reader, about, name);
    verify_restored(options, client, reader, {name, about.size});
    expect_still_there(client, vdi);
    if (about.snapshot) keep_as_snapshot(client, name, *about.snapshot, reader);
    return bytes;
  } catch (const CommandError& error) {
    if (is_still_there(client, vdi)) client.call(client::VdiDelete{name, true});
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

Unfinished take_unfinished(Client& client, const BackupHeader& about, const std::string& name,
                           const BackupArguments& arguments) {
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
    create_for(client, about, taken.disk, arguments);
    return taken;
  }
  const std::string note = attributes_of(client, earlier->name)[restored_key], ours = unfinished_text(about);
  if (earlier->size != about.size || (!note.empty() && !note.starts_with(ours)))
    throw CommandError(exit_code::exists,
                       fmt::format("another backup is partly restored as '{}'; to discard it: dog vdi delete {}", name,
                                   earlier->name));
  if (!note.empty()) std::from_chars(note.data() + ours.size(), note.data() + note.size(), taken.offset);
  client.call(client::VdiRename{earlier->name, taken.disk});
  return taken;
}

std::uint64_t write_rest(const Options& options, Client& client, BackupReader& reader, const BackupHeader& about,
                         const Unfinished& from) {
  using Clock = std::chrono::steady_clock;
  constexpr auto note_interval = std::chrono::seconds(10);
  DiskWriter writer(options, from.disk);
  // What lies behind may have come from a damaged frame.
  Contents contents(options, from.disk, about.size);
  for (std::uint64_t i = from.offset / limits::object_size; (i = contents.next_data(i)) != Contents::none; ++i)
    writer.zeros(i * limits::object_size, step(i * limits::object_size, about.size));
  writer.finish();
  std::uint64_t bytes = 0, noted = from.offset;
  auto next_note = Clock::now();
  read_records(reader, about, "Restoring", [&](BackupRecord&& record) {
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

std::uint64_t restore_rest(const Options& options, Client& client, BackupReader& reader, const BackupHeader& about,
                           const std::string& name, const BackupArguments& arguments) {
  if (!about.snapshot)
    throw CommandError(exit_code::usage,
                       "--resume needs the backup of a snapshot; restore this backup without --resume");
  const Unfinished unfinished = take_unfinished(client, about, name, arguments);
  std::uint64_t bytes = 0;
  ContentDigest digest;
  try {
    bytes = write_rest(options, client, reader, about, unfinished);
    if (reader.has_digest()) digest = read_digest(options, {unfinished.disk, about.size});
  } catch (const CommandError& error) {
    throw CommandError(error.code,
                       fmt::format("{}; the partial restore is kept for --resume. To discard it: dog vdi delete {}",
                                   error.what(), unfinished.disk));
  }
  try {
    if (reader.has_digest()) expect_digest(reader, digest);
  } catch (const CommandError& error) {
    client.call(client::VdiDelete{unfinished.disk, true});  // resuming again would keep the wrong data
    throw CommandError(error.code, fmt::format("{}; nothing was restored", error.what()));
  }
  client.call(client::VdiRename{unfinished.disk, name});
  keep_as_snapshot(client, name, *about.snapshot, reader);
  return bytes;
}

// The disk must be what the changes begin with; and is that again if anything goes wrong. Returns the base snapshot.
client::VdiEntry expect_base(const Options& options, Client& client, const BackupHeader& about,
                             const client::VdiEntry& vdi) {
  const std::string& name = vdi.name;
  const SnapshotMark& since = *about.since;
  const auto snapshot = look_for(client, name + "@" + since.tag);
  if (!snapshot || std::ranges::count(origins_of(client, name), origin_word(since, *snapshot)) == 0)
    throw CommandError(exit_code::failed,
                       fmt::format("this is an incremental backup since '{}@{}', and VDI '{}' has no snapshot restored "
                                   "from that; restore the earlier backups first",
                                   about.name, since.tag, name));
  if (!same_contents(options, {name, vdi.size}, {snapshot->name, snapshot->size}))
    throw CommandError(exit_code::failed,
                       fmt::format("VDI '{}' was modified after it was restored; nothing was changed. To discard the "
                                   "modifications: dog vdi rollback {} -s {}",
                                   name, name, since.tag));
  if (const auto users = users_of_disks(options, client, name).users; !users.empty())
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' is in use: {}; nothing was changed", name, user_text(users.front())));
  if (vdi.lock != 0)
    throw CommandError(exit_code::in_use, fmt::format("VDI '{}' is locked; nothing was changed", name));
  return *snapshot;
}

std::uint64_t restore_changes(const Options& options, Client& client, BackupReader& reader, const BackupHeader& about,
                              const std::string& name, bool read_all) {
  if (!look_for(client, name))
    throw CommandError(
        exit_code::missing,
        fmt::format("VDI '{}' not found, and this backup is incremental: restore the full backup first", name));
  const auto vdi = find_vdi(client, name);
  const auto base = expect_base(options, client, about, vdi);
  try {
    if (about.size > vdi.size) client.call(client::VdiResize{name, about.size});
    if (about.size < vdi.size) client.call(client::VdiShrink{name, about.size});
    const std::uint64_t bytes = write_records(options, reader, about, name);
    verify_restored(options, client, reader, {name, about.size}, read_all ? std::nullopt : std::optional(base));
    expect_still_there(client, vdi);
    keep_as_snapshot(client, name, *about.snapshot, reader);
    return bytes;
  } catch (const CommandError& error) {
    if (!is_still_there(client, vdi)) throw;  // another disk is not ours to roll back
    client.call_until_done(client::VdiRollback{name, about.since->tag});
    throw CommandError(error.code, fmt::format("{}; VDI '{}' is unchanged", error.what(), name));
  }
}

json digest_json(const BackupReader& reader) { return reader.has_digest() ? json(reader.digest().hex()) : json(); }

void restore(const Options& options, Client& client, const BackupArguments& arguments) {
  const File file(arguments.file, O_RDONLY);
  BackupReader reader(file.fd());
  const BackupHeader about = parse_backup_header(reader.about());
  if (arguments.check) {
    const bool has_all_data = reader.has_digest() && !about.since;
    ContentDigest digest;
    const std::uint64_t bytes = read_records(reader, about, "Checking", [&](BackupRecord&& record) {
      if (has_all_data) digest ^= ContentDigest::of_object(record.offset, record.data);
    });
    if (has_all_data) expect_digest(reader, digest);
    return say(options, false,
               {{"name", about.name},
                {"snapshot", about.snapshot ? json(about.snapshot->tag) : json()},
                {"since", about.since ? json(about.since->tag) : json()},
                {"size", about.size},
                {"data", bytes},
                {"good", true},
                {"digest", digest_json(reader)}},
               fmt::format("The backup of VDI '{}' ({}{}) is intact: {} of data.", client::printable(about.name),
                           client::format_size(about.size),
                           about.since ? ", changes since " + client::printable(about.since->tag) : "",
                           client::format_size(bytes)));
  }
  const std::string name = arguments.name.empty() ? about.name : arguments.name;
  expect_name(name);
  if (about.since && (arguments.copies != 0 || !arguments.policy.empty()))
    throw CommandError(exit_code::usage,
                       "an incremental backup cannot change the redundancy; use `dog vdi alter-copy`");
  if (about.snapshot && look_for(client, name + "@" + about.snapshot->tag))
    throw CommandError(exit_code::exists, fmt::format("the snapshot '{}@{}' already exists; nothing was changed", name,
                                                      about.snapshot->tag));
  const Interruptible interruptible;
  const std::uint64_t bytes = about.since ? restore_changes(options, client, reader, about, name, arguments.read_all)
                              : arguments.resume ? restore_rest(options, client, reader, about, name, arguments)
                                                 : restore_whole(options, client, reader, about, name, arguments);
  say(options, false, {{"name", name}, {"size", about.size}, {"data", bytes}, {"digest", digest_json(reader)}},
      fmt::format("Restored VDI '{}' ({}): {} of data.", client::printable(name), client::format_size(about.size),
                  client::format_size(bytes)));
}

}  // namespace

void add_backup_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<BackupArguments>();
  auto* sub = vdi->add_subcommand("backup", "Back up a VDI to a compressed, checksummed stream");
  sub->footer(examples({{"dog vdi backup vm1 vm1.backup", "to a file; verify it with `dog vdi restore --check`"},
                        {"dog vdi backup vm1 | ssh vault 'cat > vm1.backup'", "to a pipe"},
                        {"dog vdi backup vm1@tuesday tuesday.backup --since monday",
                         "incremental: the changes between two snapshots"}}));
  sub->add_option("name", arguments->name, "Name of the VDI")->required()->type_name("NAME");
  sub->add_option("file", arguments->file, "File to create; default: standard output")->type_name("FILE");
  sub->add_option("-s,--snapshot", arguments->tag, "Snapshot tag; same as NAME@TAG")->type_name("TAG");
  sub->add_option("-F,--since", arguments->since, "Back up only the changes since this snapshot")->type_name("TAG");
  sub->add_flag("--resume", arguments->resume, "Continue an interrupted backup, and keep the file on failure");
  sub->add_flag("--read-all", arguments->read_all, "With --since: read both snapshots in full to confirm the changes");
  sub->add_option("--level", arguments->level, "zstd compression level: 1 is fastest, 19 smallest")
      ->capture_default_str()
      ->check(CLI::Range(1, 19))
      ->type_name("N");
  sub->callback([&options, &client, arguments] { backup(options, client, *arguments); });

  sub = vdi->add_subcommand("restore", "Restore a VDI from a full or incremental backup");
  sub->footer(examples({{"dog vdi restore vm1.backup", "under its original name; a damaged backup changes nothing"},
                        {"dog vdi restore vm1.backup copy -c 2", "under another name, with two copies"},
                        {"dog vdi restore tuesday.backup", "apply an incremental backup to the restored VDI"},
                        {"dog vdi restore --check vm1.backup", "only verify the backup"}}));
  sub->add_option("file", arguments->file, "Backup file, or - for standard input")->required()->type_name("FILE");
  sub->add_option("name", arguments->name, "Name of the VDI; default: the name in the backup")->type_name("NAME");
  sub->add_flag("--check", arguments->check, "Only verify the backup");
  sub->add_flag("--resume", arguments->resume,
                "Continue an interrupted full restore, and keep partial data on failure");
  sub->add_flag("--read-all", arguments->read_all,
                "After an incremental backup, verify the whole VDI, not only changes");
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: as saved");
  sub->callback([&options, &client, arguments] { restore(options, client, *arguments); });
}

}  // namespace sd::dog
