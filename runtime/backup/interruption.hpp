// Ctrl-C while something is under way that has to be put in order before the program ends.
#pragma once
#include <signal.h>

#include <array>

namespace sd::backup {

// As long as one exists, the first SIGINT, SIGTERM or SIGHUP only makes `stop_if_interrupted` throw. The second one
// ends the program at once. There is one at a time.
class Interruptible {
 public:
  Interruptible();
  ~Interruptible();
  Interruptible(const Interruptible&) = delete;
  Interruptible& operator=(const Interruptible&) = delete;

 private:
  std::array<struct sigaction, 3> before_{};
};

// Throws a CommandError whose exit code is 128 and the signal's number.
void stop_if_interrupted();

}  // namespace sd::backup
