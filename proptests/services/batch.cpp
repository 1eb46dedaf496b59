#include "proptests/services/batch.hpp"

#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <cstring>

#include "proptests/services/run.hpp"

namespace sd::servicesim {

namespace {

constexpr itimerval cpu_time_per_seed{{0, 0}, {120, 0}};

struct SharedMemory {
  std::atomic<std::uint64_t> next_seed, hash;
  std::array<std::atomic<std::uint64_t>, 256> running;  // by job
  std::array<std::atomic<std::uint64_t>, 256> reached;  // by goal
};

[[noreturn]] void run_child(const Subject& subject, const Batch& batch, SharedMemory& shared, unsigned job) {
  const auto goals = goals_of(subject);
  for (std::uint64_t seed = shared.next_seed++; seed <= batch.last; seed = shared.next_seed++) {
    shared.running[job] = seed;
    ::setitimer(ITIMER_PROF, &cpu_time_per_seed, nullptr);
    const Report report = run_seed(subject, seed, false);
    if (batch.twice && run_seed(subject, seed, false).hash != report.hash) {
      fmt::print("seed {}: two runs have different traces\n", seed);
      std::exit(Scheduler::exit_failed);
    }
    shared.hash += report.hash;
    for (const auto& [goal, count] : report.reached) {
      const auto at = std::ranges::find(goals, goal);
      SD_ASSERT(at != goals.end(), "every goal is listed");
      shared.reached.at(static_cast<std::size_t>(at - goals.begin())) += count;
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
    const pid_t child = ::fork();
    SD_ASSERT(child >= 0, "a process can be started");
    if (child == 0) run_child(subject, batch, shared, job);
    children.emplace(child, job);
  };
  for (unsigned job = 0; job < batch.jobs && job < shared.running.size(); ++job) start(job);

  BatchResult result;
  while (!children.empty()) {
    int status = 0;
    const auto ended = children.extract(::wait(&status));
    if (!ended || status == 0) continue;
    const std::uint64_t seed = shared.running[ended.mapped()];
    result.failed.insert(seed);
    if (WIFSIGNALED(status))
      fmt::print("seed {}: {}\n", seed, ::strsignal(WTERMSIG(status)));
    else if (WEXITSTATUS(status) != Scheduler::exit_failed)
      fmt::print("seed {}: exit status {}; a leak may be that of an earlier seed\n", seed, WEXITSTATUS(status));
    if (batch.until_failure) shared.next_seed = batch.last + 1;
    if (shared.next_seed <= batch.last) start(ended.mapped());
  }
  const auto goals = goals_of(subject);
  for (std::size_t i = 0; i < goals.size(); ++i) result.reached[goals[i]] = shared.reached.at(i);
  result.hash = shared.hash;
  ::munmap(memory, sizeof(SharedMemory));
  return result;
}

}  // namespace sd::servicesim
