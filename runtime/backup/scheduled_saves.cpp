#include "runtime/backup/scheduled_saves.hpp"

#include <fmt/format.h>

#include "runtime/backup/archive_tasks.hpp"

namespace sd::backup {

namespace {

struct RunInArchive {
  Save header;
  std::string other_name;          // if the tag is taken
  std::vector<std::string> saves;  // that this run has made
};

RunInArchive find_run(VdiClient& client, const Archive& archive, const client::BackupJob& job) {
  RunInArchive run;
  run.header.time = static_cast<std::int64_t>(job.time_s);
  run.header.cluster = cluster_id(client);
  run.header.run = fmt::format("{}-{}", job.schedule_id, job.run);
  run.other_name = fmt::format("{}-{:.8}-{}", job.tag, run.header.cluster, job.run);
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
  const Save save = store_snapshots(context, client, archive, run.header, job.vdis, job.tag);
  archive.keep(archive.has(job.tag) ? run.other_name : job.tag, write_save(archive, save));
}

void remove_run(VdiClient& client, Archive& archive, const client::BackupJob& job) {
  delete_saves(archive, find_run(client, archive, job).saves);
}

}  // namespace sd::backup
