// Brings alerts to one receiver, in order. It has a thread of its own, so a receiver that hangs holds up nobody else.
// What fails is tried again for about a quarter of an hour. What waits when the sender ends is lost.
#pragma once
#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>
#include <thread>

#include "runtime/os/log.hpp"
#include "runtime/services/monitor/program.hpp"

namespace sd::monitor {

struct Receiver {
  enum class Kind { webhook, command } kind;
  std::string target;  // a URL, or a line for the shell
};

class AlertSender {
 public:
  AlertSender(Receiver receiver, runtime::Log log);
  // Does not block. `text` is what `json` says, for people.
  void send(const std::string& json, const std::string& text);

 private:
  void work(const std::stop_token& stop);
  const char* name() const;  // for the log; the target may hold a secret

  const Receiver receiver_;
  const runtime::Log log_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Program> waiting_;
  std::jthread thread_;  // last: it ends first
};

}  // namespace sd::monitor
