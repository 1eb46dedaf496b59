#include "apps/child_process/child_process.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "runtime/backup/error.hpp"
#include "runtime/backup/file_io.hpp"

namespace sd {

using namespace backup;

namespace {

// A longer line is passed on in parts.
void read_lines(int fd, const std::function<void(std::string_view)>& on_line) {
  constexpr std::size_t longest_line = 1u << 20;
  std::string line;
  char buffer[4096];
  while (const std::size_t n = read_fully(fd, buffer, sizeof buffer))
    for (const char c : std::string_view(buffer, n)) {
      line += c;
      if (c == '\n' || line.size() == longest_line) on_line(std::exchange(line, {}));
    }
  if (!line.empty()) on_line(line);
}

}  // namespace

int run_child(const std::vector<std::string>& words, const ChildOutput& output) {
  std::vector<char*> argv;
  for (const std::string& word : words) argv.push_back(const_cast<char*>(word.c_str()));
  argv.push_back(nullptr);
  int ends[2] = {-1, -1};
  if (output.on_line && ::pipe2(ends, O_CLOEXEC) != 0)
    throw CommandError(exit_code::system, fmt::format("cannot create a pipe: {}", std::strerror(errno)));
  const FileDescriptor from(ends[0]);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  if (output.on_line) ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  if (output.hide_errors) ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  if (output.merge_errors) ::posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO);
  pid_t child = 0;
  const int error = ::posix_spawnp(&child, argv.front(), &actions, nullptr, argv.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (output.on_line) ::close(ends[1]);
  if (error != 0)
    throw CommandError(exit_code::system, fmt::format("cannot run {}: {}{}", words.front(), std::strerror(error),
                                                      error == ENOENT && words.front().starts_with("qemu")
                                                          ? "; install qemu-utils, or use a raw image"
                                                          : ""));
  if (output.on_line) read_lines(from.fd, output.on_line);
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

}  // namespace sd
