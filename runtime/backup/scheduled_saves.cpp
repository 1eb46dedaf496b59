#include "runtime/backup/scheduled_saves.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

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

// Compares earlier runs with the archive. A verdict is empty, the hash of damaged contents, or a word.
class Audit {
 public:
  Audit(VdiClient& client, Archive& archive, const client::BackupJob& job)
      : archive_(archive), job_(job), cluster_(cluster_id(client)), listed_(archive.saves()) {
    std::ranges::sort(listed_);
  }

  std::string verdict(const client::SavedRun& run) try {
    for (const std::string& name : {other_save_name(run.tag, cluster_, run.run), run.tag}) {
      if (!std::ranges::binary_search(listed_, name)) continue;
      const Save save = read_save(archive_, name);
      if (save.cluster == cluster_ && save.run == fmt::format("{}-{}", job_.schedule_id, run.run))
        return first_damage(save);
    }
    return "missing";
  } catch (const ArchiveDamage&) {
    return "unreadable";
  }

 private:
  std::string first_damage(const Save& save) {
    // Files that have changed since the previous run, and those that became due since.
    const client::SavedRun& previous = job_.saved.back();
    const bool has_time = std::ranges::binary_search(listed_, previous.tag);
    const Scrutiny scrutiny{has_time ? archive_.save_time(previous.tag) : INT64_MAX,
                            static_cast<std::int64_t>(previous.time_s), static_cast<std::int64_t>(job_.time_s),
                            verify_period_s(job_)};
    for (const SavedDisk& disk : save.disks)
      for (const auto& [number, page] : disk.pages) {
        if (!pages_.contains(page.hash)) {
          const std::vector<Content> contents = contents_of(read_page(archive_, disk, number));
          const auto stored = archive_.inspect(contents, scrutiny);
          const auto bad = static_cast<std::size_t>(
              std::ranges::find(stored, false, &std::optional<Content>::has_value) - stored.begin());
          pages_[page.hash] = bad < contents.size() ? hash_text(contents[bad].hash) : "";
        }
        if (!pages_[page.hash].empty()) return pages_[page.hash];
      }
    return {};
  }

  Archive& archive_;
  const client::BackupJob& job_;
  const std::string cluster_;
  std::vector<std::string> listed_;
  std::map<Content::Hash, std::string> pages_;  // verdicts; saves share most pages
};

RunInArchive find_run(VdiClient& client, const Archive& archive, const client::BackupJob& job) {
  RunInArchive run;
  run.header.time = static_cast<std::int64_t>(job.time_s);
  run.header.cluster = cluster_id(client);
  run.header.run = fmt::format("{}-{}", job.schedule_id, job.run);
  run.other_name = other_save_name(job.tag, run.header.cluster, job.run);
  for (const std::string& name : {job.tag, run.other_name}) {
    if (!archive.has(name)) continue;
    const Save save = read_save(archive, name);
    if (save.cluster == run.header.cluster && save.run == run.header.run) run.saves.push_back(name);
  }
  return run;
}

}  // namespace

void save_run(const Context& context, VdiClient& client, Archive& archive, const client::BackupJob& job) {
  const RunInArchive run = find_run(client, archive, job);
  if (!run.saves.empty()) return;
  recall_damage(archive, job);
  const Save save = store_snapshots(context, client, archive, run.header, job.vdis, job.tag, verify_period_s(job));
  archive.keep(archive.has(job.tag) ? run.other_name : job.tag, write_save(archive, save));
}

std::vector<client::SavedRun> audit_runs(VdiClient& client, Archive& archive, const client::BackupJob& job) {
  std::vector<client::SavedRun> changed;
  if (job.saved.empty()) return changed;
  recall_damage(archive, job);
  Audit audit(client, archive, job);
  for (const client::SavedRun& run : job.saved) {
    if (changed.size() == cluster::FinishBackup::max_verdicts) break;
    if (std::string damage = audit.verdict(run); damage != run.damage)
      changed.push_back({.run = run.run, .damage = std::move(damage)});
  }
  return changed;
}

void remove_run(VdiClient& client, Archive& archive, const client::BackupJob& job) {
  delete_saves(archive, find_run(client, archive, job).saves);
}

}  // namespace sd::backup
