// dog vdi backup, restore.
#include <fcntl.h>
#include <fmt/format.h>

#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "runtime/backup/file_io.hpp"
#include "runtime/backup/vdi_backup.hpp"
#include "runtime/backup/vdi_restore.hpp"

namespace sd::dog {

namespace {

struct BackupArguments : BackupOptions {
  unsigned copies = 0;
  std::string policy, pool;
  bool check = false;
};

// What is said goes to standard error when the backup itself goes to standard output.
void say(const Options& options, bool aside, const json& answer, const std::string& text) {
  std::FILE* to = aside ? stderr : stdout;
  if (options.json)
    fmt::print(to, "{}\n", answer.dump(2));
  else
    fmt::print(to, "{}\n", text);
}

json digest_json(const std::optional<ContentDigest>& digest) { return digest ? json(digest->hex()) : json(); }

void back_up(const Options& options, Client& client, const BackupArguments& arguments) {
  const BackupResult saved = back_up_vdi(context_of(options), client, arguments);
  say(options, arguments.file == "-",
      {{"name", saved.name},
       {"since", !saved.since.empty() ? json(saved.since) : json()},
       {"size", saved.size},
       {"data", saved.data_bytes},
       {"compressed", saved.file_bytes},
       {"digest", digest_json(saved.digest)}},
      fmt::format("Saved {} '{}': {} of data in {}.",
                  saved.resumed          ? "the rest of"
                  : !saved.since.empty() ? "the changes up to"
                                         : "VDI",
                  client::printable(saved.name), client::format_size(saved.data_bytes),
                  client::format_size(saved.file_bytes)));
}

json digest_json(const BackupReader& reader) { return reader.has_digest() ? json(reader.digest().hex()) : json(); }

void restore(const Options& options, Client& client, const BackupArguments& arguments) {
  const BackupFile file(arguments.file, O_RDONLY);
  BackupReader reader(file.fd());
  const BackupHeader about = parse_backup_header(reader.about());
  if (arguments.check) {
    const std::uint64_t bytes = check_backup(context_of(options), reader, about);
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
  const RestoreOptions how{redundancy_wish(arguments.copies, arguments.policy), arguments.resume, arguments.read_all,
                           arguments.pool};
  const std::uint64_t bytes = restore_vdi(context_of(options), client, reader, about, name, how);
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
  sub->callback([&options, &client, arguments] { back_up(options, client, *arguments); });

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
  add_pool_option(sub, arguments->pool, "Pool to restore into, with its redundancy; default: as saved");
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: as saved");
  sub->callback([&options, &client, arguments] { restore(options, client, *arguments); });
}

}  // namespace sd::dog
