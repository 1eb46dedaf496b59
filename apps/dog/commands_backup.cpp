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

#include "apps/dog/backup_stream.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/interruption.hpp"
#include "apps/dog/progress.hpp"
#include "apps/dog/transfer.hpp"
#include "core/base/crc32c.hpp"
#include "core/client/printable_text.hpp"
#include "core/client/size_text.hpp"

namespace sd::dog {

namespace {

struct BackupArguments {
  std::string name, file = "-";
  std::string tag, since;
  int level = 1;
  unsigned copies = 0;
  std::string policy;
  bool check = false, resume = false;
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
      throw CommandError(exit_code::usage, writes ? "a terminal is no place for a backup: name a file, or > FILE"
                                                  : "name the backup, or give it by standard input");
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

// What a snapshot is called, and by what it is known from every other, also of other clusters.
struct SnapshotMark {
  std::string tag, id;
};
json as_json(const SnapshotMark& mark) { return {{"tag", mark.tag}, {"id", mark.id}}; }

SnapshotMark mark_of(Client& client, const client::VdiEntry& snapshot) {
  return {snapshot.name.substr(snapshot.name.find('@') + 1),
          fmt::format("{}-{}", id_text(cluster_report(client).uuid), snapshot.taken)};
}

std::uint64_t save_changes(BackupWriter& writer, const DiskReader::Piece& piece) {
  std::uint64_t bytes = 0;
  for (const Change& change : changes_of(piece.data, piece.before, limits::block_size)) {
    if (change.zeros) {
      writer.zeros(piece.offset + change.begin, change.length);
      continue;
    }
    writer.data(piece.offset + change.begin, std::string_view(piece.data).substr(change.begin, change.length));
    bytes += change.length;
  }
  return bytes;
}

// Returns how many bytes of data that are.
std::uint64_t save(BackupWriter& writer, const DiskReader::Piece& piece, bool only_changes) {
  if (piece.same || (!only_changes && is_zero(piece.data))) return 0;
  if (piece.data.empty()) {
    writer.zeros(piece.offset, piece.length);
    return 0;
  }
  if (only_changes) return save_changes(writer, piece);
  writer.data(piece.offset, piece.data);
  return piece.length;
}

std::uint64_t save_from(const Options& options, BackupWriter& writer, const client::VdiEntry& vdi, std::uint64_t begin,
                        const Baseline& since) {
  Progress progress("Saving", vdi.size - begin);
  DiskReader reader(options, vdi.name, begin, vdi.size, since);
  std::uint64_t bytes = 0;
  while (const auto piece = reader.next()) {
    bytes += save(writer, *piece, !since.disk.empty());
    writer.end_of_object();
    progress.add(piece->length);
  }
  return bytes;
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
    throw CommandError(exit_code::usage, fmt::format("--resume needs a regular file, and {} is none", path));
  if (status.st_size == 0) return BackupPlace{};
  BackupReader reader(file.fd());
  if (reader.about() != about)
    throw CommandError(exit_code::exists, fmt::format("{} is a backup of something else; name another file", path));
  try {
    while (reader.next()) {
    }
    return std::nullopt;
  } catch (const CommandError& error) {
    if (error.code != exit_code::failed) throw;  // a file that cannot be read need not be damaged
  }
  cut_to(file, path, reader.verified().bytes);
  return reader.verified();
}

void backup(const Options& options, Client& client, const BackupArguments& arguments) {
  const auto vdi = find_vdi(client, arguments.name + (arguments.tag.empty() ? "" : "@" + arguments.tag));
  const std::string disk = vdi.name.substr(0, vdi.name.find('@'));
  json about = {{"name", disk}, {"size", vdi.size}, {"copies", vdi.copies}, {"policy", vdi.policy}};
  if (vdi.snapshot) about["snapshot"] = as_json(mark_of(client, vdi));
  Baseline since;
  std::vector<client::VdiEntry> sources{vdi};
  if (!arguments.since.empty()) {
    if (!vdi.snapshot)
      throw CommandError(exit_code::usage, fmt::format("changes are saved up to a snapshot, as in: dog vdi backup "
                                                       "{}@TAG --since {}",
                                                       disk, arguments.since));
    const auto before = find_vdi(client, disk + "@" + arguments.since);
    about["since"] = as_json(mark_of(client, before));
    since = {before.name, before.size};
    sources.push_back(before);
  }
  const bool only_changes = !since.disk.empty();
  if (arguments.resume && (!vdi.snapshot || arguments.file == "-"))
    throw CommandError(exit_code::usage, "--resume needs a snapshot and a file: dog vdi backup NAME@TAG FILE --resume");
  const File file(arguments.file, O_CREAT | (arguments.resume ? O_RDWR : O_WRONLY | O_EXCL));
  if (arguments.file != "-" && ::flock(file.fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    throw CommandError(exit_code::in_use, fmt::format("another dog writes {}; wait until it ends", arguments.file));
  const auto from = arguments.resume ? cut_back(file, arguments.file, about.dump()) : BackupPlace{};
  const Interruptible interruptible;
  std::uint64_t bytes = 0, written = 0;
  try {
    if (from) {
      BackupWriter writer(file.fd(), arguments.level, about.dump(), *from);
      bytes = save_from(options, writer, vdi, std::min(from->offset, vdi.size), since);
      // Without its end record nobody takes a mix for a backup. Nor may --resume go on from one.
      if (arguments.resume &&
          !std::ranges::all_of(sources, [&](const auto& each) { return is_still_there(client, each); }))
        cut_to(file, arguments.file, from->bytes);
      for (const auto& each : sources) expect_still_there(client, each);
      writer.finish();
      written = writer.written() - from->bytes;
    }
    if (arguments.file != "-" && ::fsync(file.fd()) != 0)
      throw CommandError(exit_code::system, fmt::format("cannot write {}: {}", arguments.file, std::strerror(errno)));
  } catch (const CommandError& error) {
    if (arguments.resume)
      throw CommandError(error.code, fmt::format("{}; the same command goes on from there", error.what()));
    if (arguments.file != "-") ::unlink(arguments.file.c_str());
    throw;
  }
  say(options, arguments.file == "-",
      {{"name", vdi.name},
       {"since", only_changes ? json(since.disk) : json()},
       {"size", vdi.size},
       {"data", bytes},
       {"compressed", written}},
      fmt::format("Saved {} '{}': {} of data in {}.",
                  !from || from->records > 0 ? "the rest of"
                  : only_changes             ? "what has changed until"
                                             : "VDI",
                  client::printable(vdi.name), client::format_size(bytes), client::format_size(written)));
}

// --- Restoring

struct About {
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0, policy = 0;
  std::optional<SnapshotMark> snapshot;  // that it is of
  std::optional<SnapshotMark> since;     // it holds only what has changed since then
};
About read_about(const std::string& line) {
  const json about = json::parse(line, nullptr, false);
  const auto senseless = [] {
    return CommandError(exit_code::failed, "the backup cannot be used: it does not say what it is of");
  };
  const auto number = [&](const char* key, std::uint64_t most) {
    if (!about.is_object() || !about.contains(key) || !about[key].is_number_unsigned() ||
        about[key].get<std::uint64_t>() > most)
      throw senseless();
    return about[key].get<std::uint64_t>();
  };
  const auto text = [&](const json& in, const char* key) {
    if (!in.is_object() || !in.contains(key) || !in[key].is_string()) throw senseless();
    return in[key].get<std::string>();
  };
  const auto mark = [&](const char* key) -> std::optional<SnapshotMark> {
    if (!about.contains(key)) return std::nullopt;
    return SnapshotMark{text(about[key], "tag"), text(about[key], "id")};
  };
  About result;
  result.size = number("size", limits::max_vdi_size);
  result.copies = static_cast<std::uint8_t>(number("copies", limits::max_copies));
  result.policy = static_cast<std::uint8_t>(number("policy", 255));
  result.name = text(about, "name");
  result.snapshot = mark("snapshot");
  result.since = mark("since");
  if (result.since && !result.snapshot) throw senseless();
  return result;
}

// Reads all of it, and hands each record on.
template <typename F>
std::uint64_t read_records(BackupReader& reader, const About& about, const char* what, F&& use) {
  Progress progress(what, about.size);
  std::uint64_t bytes = 0, at = 0;
  while (auto record = reader.next()) {
    if (record->offset + record->length > about.size)
      throw CommandError(exit_code::failed, "the backup cannot be used: it has data behind the end of the disk");
    progress.add(record->offset + record->length - at);
    at = record->offset + record->length;
    bytes += record->data.size();
    use(std::move(*record));
  }
  reader.expect_end();
  return bytes;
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

void keep_as_snapshot(Client& client, const std::string& name, const SnapshotMark& mark) {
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
}

std::uint64_t write_records(const Options& options, BackupReader& reader, const About& about, const std::string& name) {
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

client::VdiEntry create_for(Client& client, const About& about, const std::string& name,
                            const BackupArguments& arguments) {
  RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  if (wish.copies == 0 && wish.policy == 0) wish = {about.policy == 0 ? about.copies : std::uint8_t{0}, about.policy};
  client.call(client::VdiCreate{name, about.size, wish.copies, wish.policy});
  return find_changed(client, name, "the VDI was created");
}

std::uint64_t restore_whole(const Options& options, Client& client, BackupReader& reader, const About& about,
                            const std::string& name, const BackupArguments& arguments) {
  const auto vdi = create_for(client, about, name, arguments);
  try {
    const std::uint64_t bytes = write_records(options, reader, about, name);
    expect_still_there(client, vdi);
    if (about.snapshot) keep_as_snapshot(client, name, *about.snapshot);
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
std::string unfinished_text(const About& about) { return about.snapshot->id + " until "; }

Unfinished take_unfinished(Client& client, const About& about, const std::string& name,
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
    if (vdi.name == name)
      throw CommandError(exit_code::exists, fmt::format("a VDI called '{}' exists already", vdi.name));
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
                       fmt::format("another backup is half restored as '{}'; to give that up: dog vdi delete {}", name,
                                   earlier->name));
  if (!note.empty()) std::from_chars(note.data() + ours.size(), note.data() + note.size(), taken.offset);
  client.call(client::VdiRename{earlier->name, taken.disk});
  return taken;
}

std::uint64_t write_rest(const Options& options, Client& client, BackupReader& reader, const About& about,
                         const Unfinished& from) {
  using Clock = std::chrono::steady_clock;
  constexpr auto note_interval = std::chrono::seconds(10);
  DiskWriter writer(options, from.disk);
  // What lies behind may have come from a damaged frame.
  Contents contents(options, from.disk, about.size);
  for (std::uint64_t at = from.offset; at < about.size; at += step(at, about.size))
    if (contents.of(at / limits::object_size) == Contents::Kind::data) writer.zeros(at, step(at, about.size));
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

std::uint64_t restore_rest(const Options& options, Client& client, BackupReader& reader, const About& about,
                           const std::string& name, const BackupArguments& arguments) {
  if (!about.snapshot)
    throw CommandError(exit_code::usage, "--resume needs the backup of a snapshot; restore this one without");
  const Unfinished unfinished = take_unfinished(client, about, name, arguments);
  std::uint64_t bytes = 0;
  try {
    bytes = write_rest(options, client, reader, about, unfinished);
  } catch (const CommandError& error) {
    throw CommandError(error.code,
                       fmt::format("{}; what was restored is kept for --resume. To give it up: dog vdi delete {}",
                                   error.what(), unfinished.disk));
  }
  client.call(client::VdiRename{unfinished.disk, name});
  keep_as_snapshot(client, name, *about.snapshot);
  return bytes;
}

// The disk must be what the changes begin with; and is that again if anything goes wrong.
void expect_base(const Options& options, Client& client, const About& about, const client::VdiEntry& vdi) {
  const std::string& name = vdi.name;
  const SnapshotMark& since = *about.since;
  const auto snapshot = look_for(client, name + "@" + since.tag);
  if (!snapshot || std::ranges::count(origins_of(client, name), origin_word(since, *snapshot)) == 0)
    throw CommandError(
        exit_code::failed,
        fmt::format("the backup has only what changed since '{}@{}', and VDI '{}' has no snapshot that is "
                    "known to be restored from that; nothing was done",
                    about.name, since.tag, name));
  Contents contents(options, name, vdi.size, snapshot->name, snapshot->size);
  bool same = vdi.size == snapshot->size;
  for (std::uint64_t i = 0; same && i * limits::object_size < vdi.size; ++i)
    same = contents.of(i) == Contents::Kind::same;
  if (!same)
    throw CommandError(
        exit_code::failed,
        fmt::format("VDI '{}' was changed since it was restored; nothing was done. To lose these changes: "
                    "dog vdi rollback {} -s {}",
                    name, name, since.tag));
  if (const auto users = users_of_disks(options, client, name).users; !users.empty())
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' is in use: {}; nothing was done", name, user_text(users.front())));
  if (vdi.lock != 0) throw CommandError(exit_code::in_use, fmt::format("VDI '{}' is locked; nothing was done", name));
}

std::uint64_t restore_changes(const Options& options, Client& client, BackupReader& reader, const About& about,
                              const std::string& name) {
  const auto vdi = find_vdi(client, name);
  expect_base(options, client, about, vdi);
  try {
    if (about.size > vdi.size) client.call(client::VdiResize{name, about.size});
    if (about.size < vdi.size) client.call(client::VdiShrink{name, about.size});
    const std::uint64_t bytes = write_records(options, reader, about, name);
    expect_still_there(client, vdi);
    keep_as_snapshot(client, name, *about.snapshot);
    return bytes;
  } catch (const CommandError& error) {
    if (!is_still_there(client, vdi)) throw;  // another disk is not ours to roll back
    client.call_until_done(client::VdiRollback{name, about.since->tag});
    throw CommandError(error.code, fmt::format("{}; VDI '{}' is as it was", error.what(), name));
  }
}

void restore(const Options& options, Client& client, const BackupArguments& arguments) {
  const File file(arguments.file, O_RDONLY);
  BackupReader reader(file.fd());
  const About about = read_about(reader.about());
  if (arguments.check) {
    const std::uint64_t bytes = read_records(reader, about, "Checking", [](BackupRecord&&) {});
    return say(options, false,
               {{"name", about.name},
                {"snapshot", about.snapshot ? json(about.snapshot->tag) : json()},
                {"since", about.since ? json(about.since->tag) : json()},
                {"size", about.size},
                {"data", bytes},
                {"good", true}},
               fmt::format("The backup of VDI '{}' ({}{}) is whole: {} of data.", client::printable(about.name),
                           client::format_size(about.size),
                           about.since ? ", changes since " + client::printable(about.since->tag) : "",
                           client::format_size(bytes)));
  }
  const std::string name = arguments.name.empty() ? about.name : arguments.name;
  expect_name(name);
  if (about.since && (arguments.copies != 0 || !arguments.policy.empty()))
    throw CommandError(exit_code::usage,
                       "a backup of changes leaves the VDI its redundancy; to change that: dog vdi alter-copy");
  if (about.snapshot && look_for(client, name + "@" + about.snapshot->tag))
    throw CommandError(exit_code::exists,
                       fmt::format("there is a snapshot '{}@{}' already; nothing was done", name, about.snapshot->tag));
  const Interruptible interruptible;
  const std::uint64_t bytes = about.since        ? restore_changes(options, client, reader, about, name)
                              : arguments.resume ? restore_rest(options, client, reader, about, name, arguments)
                                                 : restore_whole(options, client, reader, about, name, arguments);
  say(options, false, {{"name", name}, {"size", about.size}, {"data", bytes}},
      fmt::format("Restored VDI '{}' ({}): {} of data.", client::printable(name), client::format_size(about.size),
                  client::format_size(bytes)));
}

}  // namespace

void add_backup_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<BackupArguments>();
  auto* sub = vdi->add_subcommand("backup", "Save a VDI as a compressed stream with checksums");
  sub->footer(examples(
      {{"dog vdi backup disk disk.backup", "to a file; `zstd -t` or `dog vdi restore --check` tests it"},
       {"dog vdi backup disk | ssh vault 'cat > disk.backup'", "to a program"},
       {"dog vdi backup disk@tuesday tuesday.backup --since monday", "what has changed between two snapshots"}}));
  sub->add_option("name", arguments->name, "Name of the VDI")->required()->type_name("NAME");
  sub->add_option("file", arguments->file, "A new file; default: standard output")->type_name("FILE");
  sub->add_option("-s,--snapshot", arguments->tag, "The same as NAME@TAG")->type_name("TAG");
  sub->add_option("-F,--since", arguments->since, "Only what has changed since this snapshot")->type_name("TAG");
  sub->add_flag("--resume", arguments->resume, "Go on with a file that was begun; keep it if this fails");
  sub->add_option("--level", arguments->level, "Of zstd: 1 is quick, 19 small")
      ->capture_default_str()
      ->check(CLI::Range(1, 19))
      ->type_name("N");
  sub->callback([&options, &client, arguments] { backup(options, client, *arguments); });

  sub = vdi->add_subcommand("restore",
                            "Make a VDI of a backup, or bring it on by one of changes; a damaged one changes nothing");
  sub->footer(examples({{"dog vdi restore disk.backup", "under the name that it had"},
                        {"dog vdi restore disk.backup copy -c 2", "under another name, with two copies"},
                        {"dog vdi restore tuesday.backup", "applies changes to what was restored before"},
                        {"dog vdi restore --check disk.backup", "only reads it, and says whether it is whole"}}));
  sub->add_option("file", arguments->file, "The backup; - is standard input")->required()->type_name("FILE");
  sub->add_option("name", arguments->name, "Name of the VDI to make; default: that of the backup")->type_name("NAME");
  sub->add_flag("--check", arguments->check, "Change nothing, and say whether the backup is whole");
  sub->add_flag("--resume", arguments->resume, "Of a full backup: keep what is done if this fails; go on with that");
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: as it was");
  sub->callback([&options, &client, arguments] { restore(options, client, *arguments); });
}

}  // namespace sd::dog
