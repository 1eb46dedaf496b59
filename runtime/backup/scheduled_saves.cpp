#include "runtime/backup/scheduled_saves.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "core/api/printable_text.hpp"
#include "core/cluster/schedules.hpp"
#include "runtime/backup/archive_tasks.hpp"

namespace sd::backup {

namespace {

struct RunInArchive {
  Save header;
  std::string other_name;          // if the tag is taken
  std::vector<std::string> saves;  // that this run has made
};

std::string other_save_name(const std::string& tag, const std::string& cluster, std::uint64_t run) {
  return fmt::format("{}-{:.8}-{}", tag, cluster, run);
}

std::int64_t verify_period_s(const client::BackupJob& job) {
  return job.verify_every_s != 0 ? job.verify_every_s : Scrutiny::default_period_s;
}

// Damage that only a read shows would be forgotten until it is due again.
void recall_damage(Archive& archive, const client::BackupJob& job) {
  for (const client::SavedRun& run : job.saved)
    if (const auto hash = hash_from(run.damage)) archive.distrust(*hash);
}

// Compares runs with the archive. A verdict is empty, the hash of damaged contents, or a word.
class Audit {
 public:
  Audit(Archive& archive, const client::BackupJob& job, std::string cluster)
      : archive_(archive), job_(job), cluster_(std::move(cluster)), listed_(archive.saves()) {
    std::ranges::sort(listed_);
    scrutiny_.from_s = scrutiny_.to_s = static_cast<std::int64_t>(job.time_s);
    scrutiny_.period_s = verify_period_s(job);
    for (const client::SavedRun& run : job.saved) {
      scrutiny_.from_s = static_cast<std::int64_t>(run.time_s);
      if (std::ranges::binary_search(listed_, run.tag)) scrutiny_.saved_at = archive.save_time(run.tag);
    }
  }

  // It reads the files that became due since the previous run, and those that have changed since. That run has not
  // checked all files of a damaged save, or of a later one.
  std::string verdict(const client::SavedRun& run) try {
    for (const std::string& name : {other_save_name(run.tag, cluster_, run.run), run.tag}) {
      if (!std::ranges::binary_search(listed_, name)) continue;
      const Save save = read_save(archive_, name);
      Scrutiny scrutiny = scrutiny_;
      if (!run.damage.empty() || run.run == job_.run) scrutiny.saved_at = archive_.save_time(name);
      if (save.cluster == cluster_ && save.run == fmt::format("{}-{}", job_.schedule_id, run.run))
        return first_damage(save, scrutiny);
    }
    return "missing";
  } catch (const ArchiveDamage&) {
    return "unreadable";
  }

 private:
  std::string first_damage(const Save& save, const Scrutiny& scrutiny) {
    for (const SavedDisk& disk : save.disks)
      for (const auto& [number, page] : disk.pages) {
        const std::pair key(page.hash, scrutiny.saved_at);
        if (!pages_.contains(key)) {
          const std::vector<Content> contents = contents_of(read_page(archive_, disk, number));
          const auto stored = archive_.inspect(contents, scrutiny);
          const auto bad = static_cast<std::size_t>(
              std::ranges::find(stored, false, &std::optional<Content>::has_value) - stored.begin());
          pages_[key] = bad < contents.size() ? hash_text(contents[bad].hash) : "";
        }
        if (!pages_[key].empty()) return pages_[key];
      }
    return {};
  }

  Archive& archive_;
  const client::BackupJob& job_;
  const std::string cluster_;
  std::vector<std::string> listed_;
  Scrutiny scrutiny_;
  std::map<std::pair<Content::Hash, std::int64_t>, std::string> pages_;  // verdicts; saves share most pages
};

std::vector<client::SavedRun> audit_runs(Archive& archive, const client::BackupJob& job, const std::string& cluster) {
  std::vector<client::SavedRun> changed;
  if (job.saved.empty()) return changed;
  Audit audit(archive, job, cluster);
  for (const client::SavedRun& run : job.saved) {
    if (changed.size() == cluster::FinishBackup::max_verdicts) break;
    if (std::string damage = audit.verdict(run); damage != run.damage)
      changed.push_back({.run = run.run, .damage = std::move(damage)});
  }
  return changed;
}

// A save that has lost its description is of no use to anyone. It counts as the run's own if no other one is.
RunInArchive find_run(VdiClient& client, const Archive& archive, const client::BackupJob& job) {
  RunInArchive run;
  run.header.time = static_cast<std::int64_t>(job.time_s);
  run.header.cluster = cluster_id(client);
  run.header.run = fmt::format("{}-{}", job.schedule_id, job.run);
  run.other_name = other_save_name(job.tag, run.header.cluster, job.run);
  for (const std::string& name : {run.other_name, job.tag}) try {
      if (!archive.has(name)) continue;
      const Save save = read_save(archive, name);
      if (save.cluster == run.header.cluster && save.run == run.header.run) run.saves.push_back(name);
    } catch (const ArchiveLoss&) {
      if (run.saves.empty()) run.saves.push_back(name);
    }
  return run;
}

}  // namespace

std::vector<client::SavedRun> save_run(const Context& context, VdiClient& client, Archive& archive,
                                       const client::BackupJob& job) {
  const RunInArchive run = find_run(client, archive, job);
  recall_damage(archive, job);
  if (run.saves.empty() || !Audit(archive, job, run.header.cluster).verdict({job.run, 0, job.tag}).empty()) {
    const Save save = store_snapshots(context, client, archive, run.header, job.vdis, job.tag, verify_period_s(job));
    const Content description = write_save(archive, save);
    for (const std::string& damaged : run.saves) archive.remove(damaged);
    archive.keep(archive.has(job.tag) ? run.other_name : job.tag, description);
  }
  try {
    return audit_runs(archive, job, run.header.cluster);
  } catch (const CommandError& error) {
    context.warn(fmt::format("the earlier backups in {} were not checked: {}", job.destination, error.what()));
    return {};
  }
}

std::string remove_run(VdiClient& client, Archive& archive, const client::BackupJob& job) {
  const RunInArchive run = find_run(client, archive, job);
  try {
    delete_saves(archive, run.saves);
    return {};
  } catch (const ArchiveDamage& damage) {
    for (const std::string& name : run.saves) archive.remove(name);
    return fmt::format("no space was freed: {}", client::printable(damage.what()));
  }
}

JobOutcome outcome_of(const CommandError& error) {
  // An empty text would report success.
  return {.error = *error.what() != 0 ? client::printable(error.what()) : "failed",
          .busy = error.code == exit_code::not_now,
          .unreadable = dynamic_cast<const IoError*>(&error) != nullptr};
}

JobOutcome perform_job(const Context& context, VdiClient& client, Archive& archive, const client::BackupJob& job) try {
  if (!job.removal) return {.verdicts = save_run(context, client, archive, job)};
  const std::string error = remove_run(client, archive, job);
  return {.error = error, .unreadable = !error.empty()};
} catch (const CommandError& error) {
  return outcome_of(error);
}

}  // namespace sd::backup
