#include "proptests/services/batch.hpp"

#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "proptests/services/run.hpp"

namespace sd::servicesim {

namespace {

constexpr itimerval cpu_time_per_seed{{0, 0}, {120, 0}};

// What a child process leaves for its parent.
struct JobSlot {
  std::uint64_t seed;
  std::uint64_t hash;  // of a failed seed; 0: unknown
  std::array<char, 4096> reason;
  std::array<char, 256> check;
  int errors;  // a file in memory that is its standard error
};

struct SharedMemory {
  std::atomic<std::uint64_t> next_seed, hash;
  std::array<JobSlot, 256> jobs;
  std::array<std::atomic<std::uint64_t>, 256> reached, seeds_reaching;  // by goal
};

JobSlot* own_slot = nullptr;  // in a child

void leave_hash(int = 0) { own_slot->hash = Scheduler::latest_hash(); }

void leave_failure(const std::string& reason, const std::string& check) {
  leave_hash();
  reason.copy(own_slot->reason.data(), own_slot->reason.size() - 1);
  check.copy(own_slot->check.data(), own_slot->check.size() - 1);
}

// Reads and closes the file.
std::string take_errors(int file) {
  std::string text(static_cast<std::size_t>(std::max<off_t>(::lseek(file, 0, SEEK_END), 0)), '\0');
  if (::pread(file, text.data(), text.size(), 0) < 0) text = "its standard error cannot be read";
  ::close(file);
  while (text.ends_with('\n')) text.pop_back();
  return text;
}

runs::Result failure_of(const JobSlot& slot, int status, const std::string& errors) {
  runs::Result failure{slot.seed, "check", 1, slot.reason.data(), slot.check.data()};
  if (slot.hash != 0) failure.hash = slot.hash;
  if (WIFEXITED(status) && WEXITSTATUS(status) == Scheduler::exit_failed) return failure;
  failure.outcome = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT ? "assertion" : "crash";
  failure.what = WIFSIGNALED(status)
                     ? std::string(::strsignal(WTERMSIG(status)))
                     : fmt::format("exit status {}; a leak may be that of an earlier seed", WEXITSTATUS(status));
  failure.checker = failure.outcome == "assertion" ? errors : failure.what;
  if (!errors.empty()) failure.what += ": " + errors;
  return failure;
}

[[noreturn]] void run_child(const Subject& subject, const Batch& batch, SharedMemory& shared, unsigned job) {
  own_slot = &shared.jobs[job];
  ::dup2(own_slot->errors, STDERR_FILENO);
  std::signal(SIGABRT, leave_hash);
  Scheduler::on_failure = leave_failure;
  const auto goals = goals_of(subject);
  for (std::uint64_t seed = shared.next_seed++; seed <= batch.last; seed = shared.next_seed++) {
    own_slot->seed = seed;
    ::setitimer(ITIMER_PROF, &cpu_time_per_seed, nullptr);
    const Report report = run_seed(subject, seed, batch.settings, false);
    if (batch.twice && run_seed(subject, seed, batch.settings, false).hash != report.hash) {
      leave_failure("two runs have different traces", "determinism");
      std::exit(Scheduler::exit_failed);
    }
    shared.hash += report.hash;
    for (const auto& [goal, count] : report.reached) {
      const auto at = std::ranges::find(goals, goal);
      SD_ASSERT(at != goals.end(), "every goal is listed");
      const auto index = static_cast<std::size_t>(at - goals.begin());
      shared.reached.at(index) += count;
      ++shared.seeds_reaching.at(index);
    }
  }
  std::exit(0);  // runs the leak check of a sanitized build
}

}  // namespace

BatchResult run_batch(const Subject& subject, const Batch& batch) {
  void* memory = ::mmap(nullptr, sizeof(SharedMemory), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  SD_ASSERT(memory != MAP_FAILED, "there is memory for the results");
  SharedMemory& shared = *new (memory) SharedMemory{};
  shared.next_seed = batch.first;
  std::map<pid_t, unsigned> children;
  const auto start = [&](unsigned job) {
    shared.jobs[job] = {};
    shared.jobs[job].errors = ::memfd_create("errors", 0);
    SD_ASSERT(shared.jobs[job].errors >= 0, "there is memory for a child's messages");
    const pid_t child = ::fork();
    SD_ASSERT(child >= 0, "a process can be started");
    if (child == 0) run_child(subject, batch, shared, job);
    children.emplace(child, job);
  };
  for (unsigned job = 0; job < batch.jobs && job < shared.jobs.size(); ++job) start(job);

  BatchResult result;
  while (!children.empty()) {
    int status = 0;
    const auto ended = children.extract(::wait(&status));
    if (!ended) continue;
    const JobSlot& slot = shared.jobs[ended.mapped()];
    const std::string errors = take_errors(slot.errors);
    if (status == 0) {
      if (!errors.empty()) fmt::print(stderr, "{}\n", errors);
      continue;
    }
    const runs::Result& failure = result.failed[slot.seed] = failure_of(slot, status, errors);
    if (!batch.quiet) fmt::print("seed {}{}{}\n", slot.seed, failure.outcome == "check" ? " " : ": ", failure.what);
    if (batch.until_failure) shared.next_seed = batch.last + 1;
    if (shared.next_seed <= batch.last) start(ended.mapped());
  }
  const auto goals = goals_of(subject);
  for (std::size_t i = 0; i < goals.size(); ++i) {
    result.reached[goals[i]] = shared.reached.at(i);
    result.seeds_reaching[goals[i]] = shared.seeds_reaching.at(i);
  }
  result.hash = shared.hash;
  ::munmap(memory, sizeof(SharedMemory));
  return result;
}

}  // namespace sd::servicesim
