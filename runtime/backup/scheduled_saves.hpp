// The saves of schedules. Each records the cluster, schedule and run that made it, and only that run removes it. The
// functions may be repeated after a crash at any point. They install no signal handlers.
#pragma once
#include "core/api/protection_protocol.hpp"
#include "runtime/backup/archive.hpp"
#include "runtime/backup/context.hpp"

namespace sd::backup {

// The save is named as the run's tag, with a suffix if another save has that name.
void save_run(const Context& context, VdiClient& client, Archive& archive, const client::BackupJob& job);
// Also removes all contents that no save uses.
void remove_run(VdiClient& client, Archive& archive, const client::BackupJob& job);
// The earlier runs of the job whose damage in the archive is not what the job says.
std::vector<client::SavedRun> audit_runs(VdiClient& client, Archive& archive, const client::BackupJob& job);

}  // namespace sd::backup
