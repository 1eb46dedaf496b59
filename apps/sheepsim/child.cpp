#include "child.hpp"

#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#ifdef SD_MIMALLOC
#include <mimalloc.h>
#endif

#include <algorithm>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>

#include "runtime/os/stall_watchdog.hpp"

namespace sd::sim {

namespace children {

constexpr unsigned most_jobs = 512;  // of one process, since a failed run may leak its buffers
constexpr std::size_t most_error_bytes = 64u << 10;

// Memory that a child shares with its parent, so that it outlasts a crash. The hits follow it.
struct Shared {
  std::uint64_t hash = 0;         // of the trace up to a failed assertion
  std::uint64_t branch_step = 0;  // where the job's branch was taken; 0: nowhere
  double cpu_s = 0;               // of the process so far
  coverage::BugsMet bugs_met{};
  std::size_t hit_count = 0;

  coverage::Hit* hits() { return reinterpret_cast<coverage::Hit*>(this + 1); }
  static std::size_t bytes() { return sizeof(Shared) + coverage::points() * sizeof(coverage::Hit); }
};

void require(bool succeeded, const char* call) {
  if (succeeded) return;
  std::perror(call);
  std::exit(1);
}

// A reader notices when the other process has ended, so errors are ignored.
void send_line(int socket, std::string line) {
  line += '\n';
  for (ssize_t sent = 0; !line.empty() && (sent = ::send(socket, line.data(), line.size(), MSG_NOSIGNAL)) > 0;)
    line.erase(0, static_cast<std::size_t>(sent));
}

// Nothing at the end of the stream. The other process sends one line at a time.
std::optional<std::string> receive_line(int socket) {
  std::string line;
  while (!line.ends_with('\n')) {
    char buffer[4096];
    const ssize_t count = ::read(socket, buffer, sizeof buffer);
    if (count <= 0) return std::nullopt;
    line.append(buffer, static_cast<std::size_t>(count));
  }
  line.pop_back();
  return line;
}

// What one seed frees the next one takes, and huge pages spare the CPU its walks through page tables.
void keep_heap() {
#ifdef SD_MIMALLOC
  ::mi_option_enable(mi_option_large_os_pages);
#if MI_MALLOC_VERSION < 212
  ::mi_option_disable(mi_option_allow_decommit);
#else
  ::mi_option_set(mi_option_purge_delay, -1);
#endif
#elif !defined(SD_SANITIZES_ADDRESS)  // which has a heap of its own
  constexpr std::size_t most = 512u << 20, page = 4096;
  ::mallopt(M_MMAP_MAX, 0);
  ::mallopt(M_TRIM_THRESHOLD, INT_MAX);
  void* const heap = std::aligned_alloc(page, most);
  if (heap) ::madvise(heap, most, MADV_HUGEPAGE);
  std::free(heap);
#endif
}

Branching::Trigger trigger_of(const Job& job, Shared& shared) {
  if (!job.branch) return {};
  return [branch = *job.branch, &shared](std::uint64_t step) -> std::optional<std::uint64_t> {
    if (coverage::count_of(branch.at.point) < branch.at.count) return std::nullopt;
    shared.branch_step = step;
    return branch.seed;
  };
}

// Slow builds get a longer limit for the run, and so for a step.
Report run_watched(const Job& job, Shared& shared) {
  const std::chrono::seconds limit(std::max(5U, job.options.seconds_per_seed / 24));
  const runtime::StallWatchdog watchdog(Branching::steps(), limit);
  return run_here(job.seed, job.options, nullptr, false, trigger_of(job, shared));
}

[[noreturn]] void serve(int socket, Shared& shared) {
  static std::uint64_t* const hash = &shared.hash;
  ::signal(SIGABRT, [](int) { *hash = World::latest_hash(); });
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  keep_heap();
  while (const auto line = receive_line(socket)) {
    const Job job = job_in(*line);
    const itimerval limit{{}, {job.options.seconds_per_seed, 0}};
    ::setitimer(ITIMER_PROF, &limit, nullptr);
    plant(job.options.bug);
    coverage::reset();
    const Report report = run_watched(job, shared);
    const itimerval no_limit{};
    ::setitimer(ITIMER_PROF, &no_limit, nullptr);
    shared.hit_count = coverage::collect(shared.hits());
    shared.bugs_met = coverage::bugs_met();
    shared.cpu_s = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
    send_line(socket, to_line(report));
  }
  std::_Exit(0);
}

class Child {
 public:
  Child() : errors_(::memfd_create("errors", 0)) {
    int ends[2];
    require(errors_ >= 0, "memfd_create");
    require(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0, "socketpair");
    void* const memory = ::mmap(nullptr, Shared::bytes(), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(memory != MAP_FAILED, "mmap");
    shared_ = new (memory) Shared;
    std::fflush(nullptr);
    pid_ = ::fork();
    require(pid_ >= 0, "fork");
    ::close(ends[pid_ == 0 ? 0 : 1]);
    socket_ = ends[0];
    if (pid_ != 0) return;
    ::dup2(errors_, STDERR_FILENO);
    serve(ends[1], *shared_);
  }
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  ~Child() {
    if (pid_ != 0 && ::kill(pid_, SIGKILL) == 0) ::waitpid(pid_, nullptr, 0);
    ::close(socket_);
    ::close(errors_);
    ::munmap(shared_, Shared::bytes());
  }

  int socket() const { return socket_; }
  bool takes_more() const { return pid_ != 0 && jobs_ < most_jobs; }

  void begin(Job job) {
    ++jobs_;
    job_ = std::move(job);
    *shared_ = {};
    send_line(socket_, to_line(job_));
  }

  // Waits for the end of the run.
  SeedResult finish() {
    SeedResult result{job_.seed, job_.options};
    if (const auto line = receive_line(socket_))
      result.report = report_in(*line);
    else
      explain_exit(result);
    result.cpu_s = shared_->cpu_s - std::exchange(cpu_s_, shared_->cpu_s);
    result.hits.assign(shared_->hits(), shared_->hits() + shared_->hit_count);
    result.bugs_met = shared_->bugs_met;
    if (const std::uint64_t step = shared_->branch_step; step != 0) {
      std::erase_if(result.options.branches, [&](const Branch& planned) { return planned.step >= step; });
      result.options.branches.push_back({step, job_.branch->seed});
    }
    return result;
  }

 private:
  void explain_exit(SeedResult& result) {
    int status = 0;
    rusage usage{};
    ::wait4(std::exchange(pid_, 0), &status, 0, &usage);
    shared_->cpu_s = static_cast<double>(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                     static_cast<double>(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
    std::string text(most_error_bytes, '\0');
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(::pread(errors_, text.data(), text.size(), 0), 0)));
    while (text.ends_with('\n')) text.pop_back();
    if (text.empty() && WIFSIGNALED(status)) text = std::string("killed by ") + ::strsignal(WTERMSIG(status));
    result.out_of_time = WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF;
    result.report.outcome = result.out_of_time ? Outcome::liveness : Outcome::assertion;
    result.report.what = result.out_of_time ? "takes too much processor time" : text;
    result.report.hash = shared_->hash;
  }

  pid_t pid_ = 0;  // 0: it has ended
  int socket_ = -1, errors_;
  Shared* shared_ = nullptr;
  Job job_;
  unsigned jobs_ = 0;
  double cpu_s_ = 0;  // before the current job
};

}  // namespace children

void run_jobs(unsigned processes, const std::function<std::optional<Job>(unsigned)>& next,
              const std::function<bool(unsigned, const SeedResult&)>& each) {
  std::vector<std::optional<children::Child>> all(processes);
  std::vector<pollfd> busy(processes);
  const auto feed = [&](unsigned i) {
    auto job = next(i);
    if (job && (!all[i] || !all[i]->takes_more())) all[i].emplace();
    busy[i] = {job ? all[i]->socket() : -1, POLLIN, 0};
    if (job) all[i]->begin(std::move(*job));
  };
  for (unsigned i = 0; i < processes; ++i) feed(i);
  while (std::ranges::any_of(busy, [](const pollfd& child) { return child.fd >= 0; })) {
    ::poll(busy.data(), busy.size(), -1);
    for (unsigned i = 0; i < processes; ++i) {
      if (busy[i].revents == 0) continue;
      const SeedResult result = all[i]->finish();
      coverage::add(result.hits);
      if (!each(i, result)) return;
      feed(i);
    }
  }
}

void run_seeds(std::uint64_t first, std::uint64_t last, const BatchOptions& options,
               const std::function<bool(const SeedResult&)>& each) {
  const RunOptions& each_run = options;
  std::uint64_t begun = 0;
  run_jobs(
      options.jobs,
      [&](unsigned) { return begun > last - first ? std::nullopt : std::optional(Job{first + begun++, each_run}); },
      [&](unsigned, const SeedResult& result) { return each(result); });
}

SeedResult run_one(std::uint64_t seed, const RunOptions& options) {
  children::Child child;
  child.begin({seed, options});
  return child.finish();
}

}  // namespace sd::sim
