// The saves of schedules. Each records the cluster, schedule and run that made it, and only that run removes it. The
// functions may be repeated after a crash at any point. They install no signal handlers.
#pragma once
#include "core/backup/job_queue.hpp"
#include "runtime/backup/archive.hpp"
#include "runtime/backup/context.hpp"

namespace sd::backup {

// The save is named as the run's tag, with a suffix if another save has that name. Returns the earlier runs whose
// damage in the archive is not what the job says.
std::vector<client::SavedRun> save_run(const Context& context, VdiClient& client, Archive& archive,
                                       const client::BackupJob& job);
// Also removes all contents that no save uses. If another save cannot be read, it returns that error instead.
std::string remove_run(VdiClient& client, Archive& archive, const client::BackupJob& job);

// One of the two, with a CommandError as its outcome.
JobOutcome perform_job(const Context& context, VdiClient& client, Archive& archive, const client::BackupJob& job);
JobOutcome outcome_of(const CommandError& error);

}  // namespace sd::backup
