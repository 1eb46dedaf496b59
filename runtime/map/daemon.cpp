#include "runtime/map/daemon.hpp"

#include <sys/mman.h>
#include <sys/wait.h>
#include <syslog.h>

#include <csignal>

#include "runtime/map/host_process.hpp"
#include "runtime/map/kernel_device.hpp"
#include "runtime/map/remote_cluster.hpp"
#include "runtime/os/clock.hpp"

namespace sd::map {

namespace {

constexpr int quiet_interval_ms = 1000, busy_interval_ms = 200;
constexpr unsigned restart_delay_s = 2;

void log_state(const Mapping& mapping) {
  const std::string state =
      mapping.failed ? "failed: " + mapping.problem
      : mapping.endpoint.empty()
          ? "reconnecting: " + mapping.problem
          : "connected to " + mapping.endpoint + (mapping.problem.empty() ? "" : ", but " + mapping.problem);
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

}  // namespace

void start_supervisor(const Mapping& mapping, int socket) {
  const pid_t child = ::fork();
  if (child < 0) throw_errno("cannot start the supervisor");
  if (child > 0) return;
  become_host_process("sheepdog-map", mapping, {&socket, socket < 0 ? 0U : 1U});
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
