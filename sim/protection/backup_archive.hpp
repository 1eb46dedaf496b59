// An archive in memory, and the code that saves to it. That code is in runtime/, so the program provides both.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "core/backup/job_queue.hpp"
#include "sim/protection/caller.hpp"

namespace sd::sim::protection {

// One attempt at a job. Destroying it is a crash: the archive keeps what was written so far.
class BackupProcess {
 public:
  struct Step {
    std::optional<backup::JobOutcome> outcome = {};  // the job has ended
    std::string request = {};                        // encoded; empty: it is before or after a change of the archive
    bool may_repeat = false;
  };
  virtual ~BackupProcess() = default;
  // Runs until the next step. `reply` is that to the previous one, which has failed if there is none.
  virtual Step resume(const Reply& reply) = 0;
};

class BackupArchive {
 public:
  enum class Damage : std::uint8_t { deleted, truncated, overwritten, rotten };  // only rot keeps size and time

  virtual ~BackupArchive() = default;
  virtual std::unique_ptr<BackupProcess> start(const client::BackupJob& job) = 0;
  // By run, because a clock that goes back can repeat a tag.
  virtual bool has(std::uint64_t run) = 0;
  // The contents of each VDI, by name; nothing if any are damaged.
  virtual std::map<std::string, std::string> restore(std::uint64_t run) = 0;
  // Of the file that `choice` selects. Returns its name, or nothing if there are no files.
  virtual std::string damage(Damage kind, std::uint64_t choice) = 0;
};

using MakeArchive = std::function<std::unique_ptr<BackupArchive>()>;

}  // namespace sd::sim::protection
