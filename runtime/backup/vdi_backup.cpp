#include "runtime/backup/vdi_backup.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>
#include "core/base/shell_command.hpp"
#include "runtime/backup/backup_header.hpp"
#include "runtime/backup/backup_stream.hpp"
#include "runtime/backup/changes.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/snapshot_digests.hpp"

namespace sd::backup {

namespace {

nlohmann::ordered_json as_json(const SnapshotMark& mark) { return {{"tag", mark.tag}, {"id", mark.id}}; }

SnapshotMark mark_of(VdiClient& client, const client::VdiEntry& snapshot) {
  return {snapshot.name.substr(snapshot.name.find('@') + 1), snapshot_id(client, snapshot)};
}

bool has_access_list(VdiClient& client, const std::string& vdi) try {
  return client.report<client::GrantsReport>(client::VdiGrants{vdi}).listed;
} catch (const CommandError&) {  // the snapshot has outlived its VDI
  return false;
}

// Writes the records for one object. Returns their bytes of data.
std::uint64_t save_object(BackupWriter& writer, const ChangeReader::Object& read, bool only_changes) {
  if (!only_changes) {
    if (is_zero(read.now)) return 0;
    writer.data(read.offset, read.now);
    return read.now.size();
  }
  std::uint64_t bytes = 0;
  for (const Change& change : changes_of(read.now, read.before, limits::block_size)) {
    if (change.zeros) {
      writer.zeros(read.offset + change.begin, change.length);
      continue;
    }
    writer.data(read.offset + change.begin, std::string_view(read.now).substr(change.begin, change.length));
    bytes += change.length;
  }
  return bytes;
}

struct Saved {
  std::uint64_t bytes = 0;   // of data, in this run
  ContentDigest difference;  // between the two sides; of a full backup that is the content digest
};

Saved save_from(const Context& context, BackupWriter& writer, const Side& now, const Side& since,
                const BackupPlace& from) {
  ChangeReader reader(context, now, since, "Saving", from.offset / limits::object_size);
  Saved saved{0, from.digest};
  while (const auto read = reader.next()) {
    saved.bytes += save_object(writer, *read, !since.name.empty());
    saved.difference ^= read->difference;
    writer.end_of_object(saved.difference);
  }
  return saved;
}

// The content digest for an incremental backup. It is derived from that of the base, if the VDI remembers it.
ContentDigest digest_after_changes(const Context& context, VdiClient& client, const client::VdiEntry& vdi,
                                   const client::VdiEntry& base, const ContentDigest& difference, bool read_all) {
  if (const auto known = read_all ? std::nullopt : remembered_digest(client, base)) return *known ^ difference;
  const ContentDigest digest = read_digest(context, {vdi.name, vdi.size});
  if (read_all && (read_digest(context, {base.name, base.size}) ^ difference) != digest)
    throw CommandError(exit_code::failed,
                       fmt::format("the changes found since '{}' are incomplete; make a full backup", base.name));
  return digest;
}

void cut_to(const BackupFile& file, const std::string& path, std::uint64_t bytes) {
  const auto size = static_cast<off_t>(bytes);
  if (::ftruncate(file.fd(), size) != 0 || ::lseek(file.fd(), size, SEEK_SET) < 0)
    throw CommandError(exit_code::system, fmt::format("cannot write {}: {}", path, std::strerror(errno)));
}

// Cuts a backup that was begun back to what is good of it. Nothing: it is complete. Any other file is left alone.
std::optional<BackupPlace> cut_back(const BackupFile& file, const std::string& path, const std::string& about) {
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

}  // namespace

BackupResult back_up_vdi(const Context& context, VdiClient& client, const BackupOptions& arguments) {
  const auto vdi = find_vdi(client, arguments.name + (arguments.tag.empty() ? "" : "@" + arguments.tag));
  const std::string disk = vdi.name.substr(0, vdi.name.find('@'));
  nlohmann::ordered_json about = {{"name", disk}, {"size", vdi.size}, {"copies", vdi.copies}, {"policy", vdi.policy}};
  add_settings(about, settings_of(client, vdi.name));
  // A client key may back up a VDI that is no snapshot, but may not see its list.
  if (vdi.snapshot && has_access_list(client, disk)) about["access_list"] = true;
  if (vdi.snapshot) about["snapshot"] = as_json(mark_of(client, vdi));
  Side since;
  std::vector<client::VdiEntry> sources{vdi};
  if (!arguments.since.empty()) {
    if (!vdi.snapshot)
      throw CommandError(exit_code::usage,
                         fmt::format("an incremental backup needs a snapshot: {}",
                                     shell_command("dog vdi backup", {disk + "@TAG"}, {"--since", arguments.since})));
    const auto before = find_vdi(client, disk + "@" + arguments.since);
    if (before.is_revised)
      throw CommandError(exit_code::failed, "a loss may have changed '" + before.name +
                                                "' since it was backed up; take a full backup of a new snapshot");
    about["since"] = as_json(mark_of(client, before));
    since = {before.name, before.size};
    sources.push_back(before);
  }
  const bool only_changes = !since.name.empty();
  if (arguments.resume && (!vdi.snapshot || arguments.file == "-"))
    throw CommandError(exit_code::usage, "--resume needs a snapshot and a file: dog vdi backup NAME@TAG FILE --resume");
  const BackupFile file(arguments.file, O_CREAT | (arguments.resume ? O_RDWR : O_WRONLY | O_EXCL));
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
      saved = save_from(context, writer, {vdi.name, vdi.size}, since, *from);
      digest = only_changes
                   ? digest_after_changes(context, client, vdi, sources.back(), saved.difference, arguments.read_all)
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
  return {vdi.name, since.name, vdi.size, saved.bytes, written, digest, !from || from->records > 0};
}

}  // namespace sd::backup
