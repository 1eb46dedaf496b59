#include "runtime/map/host_process.hpp"

#include <fcntl.h>
#include <sched.h>
#include <sys/prctl.h>
#include <syslog.h>

#include <csignal>

#include "runtime/map/registry.hpp"

namespace sd::map {

namespace {

void keep_only(std::span<int> kept) {
  constexpr int first = STDERR_FILENO + 1;
  const int end = first + static_cast<int>(kept.size());
  for (int& fd : kept) fd = ::fcntl(fd, F_DUPFD, end);
  const int null = ::open("/dev/null", O_RDWR);
  if (null < 0) ::_exit(1);
  for (int fd = 0; fd < first; ++fd) ::dup2(null, fd);
  for (int next = first; int& fd : kept)
    if (fd < 0 || (fd = ::dup2(fd, next++)) < 0) ::_exit(1);
  ::closefrom(end);
}

// A private mount namespace lasts as long as a process is in it, and its mounts keep devices busy. The process stays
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

void become_host_process(const char* name, const Mapping& mapping, std::span<int> kept) {
  if (::setsid() < 0 || ::chdir("/") != 0) ::_exit(1);
  ::closelog();
  keep_only(kept);
  std::signal(SIGCHLD, SIG_DFL);
  enter_mount_namespace_of_init(mapping);
  write_setting("/sys/fs/cgroup/cgroup.procs", "0");
  ::prctl(PR_SET_NAME, name);
  ::openlog(name, LOG_PID, LOG_DAEMON);
  // Dirty pages pile up while the device reconnects. Memory reclaim must neither kill this process nor make it wait
  // for them.
  write_setting("/proc/self/oom_score_adj", "-1000");
  ::prctl(PR_SET_IO_FLUSHER, 1L, 0L, 0L, 0L);
}

}  // namespace sd::map
