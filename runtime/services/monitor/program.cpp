#include "runtime/services/monitor/program.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <thread>

namespace sd::monitor {

namespace {

constexpr std::size_t quoted_bytes = 300, pipe_bytes = 64u << 10;
constexpr auto look_interval = std::chrono::milliseconds(10);

struct File {
  explicit File(int descriptor) : fd(descriptor) {}
  File(const File&) = delete;
  ~File() {
    if (fd >= 0) ::close(fd);
  }
  const int fd;
};

// Returns 0 or an errno value. Signals that this process blocks or ignores are as usual in the new one.
int spawn(std::vector<std::string>& words, int input, int output, pid_t& pid) {
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t signals;
  ::sigemptyset(&signals);
  ::posix_spawnattr_setsigmask(&attributes, &signals);
  ::sigfillset(&signals);
  ::posix_spawnattr_setsigdefault(&attributes, &signals);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  const int error = ::posix_spawnp(&pid, argv[0], &files, &attributes, argv.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  return error;
}

std::string failure_of(int status, std::string said) {
  std::ranges::replace_if(said, [](unsigned char c) { return c < ' '; }, ' ');
  while (said.ends_with(' ')) said.pop_back();
  const std::string end = WIFEXITED(status) ? "exit code " + std::to_string(WEXITSTATUS(status))
                                            : "signal " + std::to_string(WTERMSIG(status));
  return said.empty() ? end : end + ": " + said;
}

}  // namespace

std::expected<void, std::string> run_program(Program program, std::chrono::milliseconds patience,
                                             const std::stop_token& stop) {
  const auto cannot_run = [&](int error) {
    return std::unexpected("cannot run " + program.words[0] + ": " + std::strerror(error));
  };
  const File input(::memfd_create("input", MFD_CLOEXEC));  // not a pipe: the program need not read it
  int ends[2];
  if (input.fd < 0 || ::pwrite(input.fd, program.input.data(), program.input.size(), 0) != std::ssize(program.input) ||
      ::pipe2(ends, O_CLOEXEC) != 0)
    return cannot_run(errno);
  const File from(ends[0]), to(ends[1]);
  ::fcntl(from.fd, F_SETFL, O_NONBLOCK);
  pid_t pid = 0;
  if (const int error = spawn(program.words, input.fd, to.fd, pid)) return cannot_run(error);

  std::string said, buffer(pipe_bytes, '\0');
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (!stop.stop_requested() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(look_interval);
    int status = 0;
    const pid_t ended = ::waitpid(pid, &status, WNOHANG);
    if (ended < 0) return cannot_run(errno);
    if (const ssize_t n = ::read(from.fd, buffer.data(), buffer.size()); n > 0)
      said.append(buffer, 0, std::min(static_cast<std::size_t>(n), quoted_bytes - said.size()));
    if (ended == 0) continue;
    if (status == 0) return {};
    return std::unexpected(failure_of(status, std::move(said)));
  }
  ::kill(-pid, SIGKILL);
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  return std::unexpected("timed out");
}

}  // namespace sd::monitor
