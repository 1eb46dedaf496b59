#include "runtime/map/daemon.hpp"

#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <syslog.h>

#include <csignal>

#include "runtime/map/kernel_device.hpp"
#include "runtime/map/remote_cluster.hpp"
#include "runtime/os/clock.hpp"

namespace sd::map {

namespace {

constexpr int quiet_interval_ms = 1000, busy_interval_ms = 200;
constexpr unsigned restart_delay_s = 2;

void log_state(const Mapping& mapping) {
  const std::string state = mapping.failed             ? "failed: " + mapping.problem
                            : mapping.endpoint.empty() ? "reconnecting: " + mapping.problem
                                                       : "connected to " + mapping.endpoint;
  ::syslog(mapping.endpoint.empty() ? LOG_WARNING : LOG_INFO, "%s (%s): %s", mapping.device().c_str(),
           mapping.name.c_str(), state.c_str());
}

// Returns the exit code; any other than 0 causes a restart.
int supervise(const Mapping& which, int socket) try {
  Registry registry;
  if (!registry.try_lock(which, Registry::Role::supervisor)) return 0;
  auto stored = registry.load(which);
  if (!stored) return 0;
  ::mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT);
  Mapping mapping = *stored;
  RemoteCluster cluster{UniqueFd(socket)};
  KernelDevice device(mapping);
  if (socket < 0 && !mapping.failed) device.inherit();
  Supervisor supervisor(mapping, cluster, device);
  while (!mapping.failed) {
    supervisor.step(runtime::steady_now());
    const bool changed = mapping.endpoint != stored->endpoint || mapping.problem != stored->problem;
    if (mapping != *stored) registry.store(stored.emplace(mapping));
    if (changed) log_state(mapping);
    hangs_up(cluster.socket(), changed ? busy_interval_ms : quiet_interval_ms);
  }
  return 0;
} catch (const std::exception& error) {
  ::syslog(LOG_ERR, "%s: the supervisor restarts: %s", which.device().c_str(), error.what());
  return 1;
}

// The device outlives the caller's terminal, pipes, locks and service. Returns the new number of `socket`.
int detach_from_caller(int socket) {
  constexpr int kept = 3;
  if (::setsid() < 0 || ::chdir("/") != 0 || (socket >= 0 && ::dup2(socket, kept) < 0)) ::_exit(1);
  const int null = ::open("/dev/null", O_RDWR);
  if (null < 0) ::_exit(1);
  for (int fd = 0; fd < kept; ++fd) ::dup2(null, fd);
  ::closefrom(socket < 0 ? kept : kept + 1);
  std::signal(SIGCHLD, SIG_DFL);
  write_setting("/sys/fs/cgroup/cgroup.procs", "0");
  return socket < 0 ? -1 : kept;
}

// A private mount namespace lasts as long as a process is in it, and its mounts keep devices busy. The supervisor stays
// only if process 1 does not see the files that it needs, as in a container.
void enter_mount_namespace_of_init(const Mapping& mapping) {
  namespace fs = std::filesystem;
  const fs::path root = "/proc/1/root";
  std::error_code error;
  for (const fs::path& needed : {Registry().directory(), fs::path("/dev"), fs::path(mapping.socket).parent_path(),
                                 fs::path(mapping.cluster_key), fs::path(mapping.certificates)}) {
    const fs::path own = fs::canonical(needed, error);
    if (!error && !fs::equivalent(own, root / own.relative_path(), error)) return;
  }
  const UniqueFd mounts(::open("/proc/1/ns/mnt", O_RDONLY)), top(::open(root.c_str(), O_RDONLY | O_DIRECTORY));
  if (!mounts || !top || ::setns(mounts.get(), CLONE_NEWNS) != 0) return;
  if (::fchdir(top.get()) != 0 || ::chroot(".") != 0) ::_exit(1);
}

}  // namespace

void start_supervisor(const Mapping& mapping, int socket) {
  const pid_t child = ::fork();
  if (child < 0) throw_errno("cannot start the supervisor");
  if (child > 0) return;
  socket = detach_from_caller(socket);
  enter_mount_namespace_of_init(mapping);
  ::prctl(PR_SET_NAME, "sheepdog-map");
  ::openlog("sheepdog-map", LOG_PID, LOG_DAEMON);
  // Dirty pages pile up while the device reconnects. Memory reclaim must neither kill this process nor make it wait
  // for them.
  write_setting("/proc/self/oom_score_adj", "-1000");
  ::prctl(PR_SET_IO_FLUSHER, 1L, 0L, 0L, 0L);
  for (;; ::sleep(restart_delay_s)) {
    const pid_t worker = ::fork();
    if (worker < 0) continue;
    if (worker == 0) ::_exit(supervise(mapping, socket));
    if (socket >= 0) ::close(std::exchange(socket, -1));
    int status = 0;
    if (::waitpid(worker, &status, 0) < 0 || status == 0) ::_exit(0);
  }
}

bool replace_supervisor(Registry& registry, const Mapping& mapping) {
  if (const pid_t pid = registry.supervisor_of(mapping).value_or(0); pid > 0)
    if (const pid_t group = ::getpgid(pid); group > 1) ::killpg(group, SIGKILL);
  return registry.try_lock(mapping, Registry::Role::supervisor);
}

}  // namespace sd::map
