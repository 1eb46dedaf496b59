#include "runtime/services/monitor/alert_sender.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iomanip>
#include <sstream>

namespace sd::monitor {

namespace {

constexpr std::size_t max_waiting = 100;
constexpr int attempts = 20;
constexpr std::chrono::seconds alert_patience(30), first_pause(1), longest_pause(60);

// The URL is on curl's input, since everybody can read its arguments. A redirection is a failure: nothing has arrived.
Program post(const std::string& url, const std::string& json) {
  std::ostringstream options;
  options << "url = " << std::quoted(url) << "\njson = " << std::quoted(json) << "\n";
  return {{"curl", "--disable", "--silent", "--show-error", "--fail", "--globoff", "--location", "--max-redirs", "0",
           "--config", "-"},
          options.str()};
}

}  // namespace

AlertSender::AlertSender(Receiver receiver, runtime::Log log)
    : receiver_(std::move(receiver)), log_(std::move(log)), thread_([this](std::stop_token stop) { work(stop); }) {}

const char* AlertSender::name() const { return receiver_.kind == Receiver::Kind::webhook ? "webhook" : "command"; }

void AlertSender::send(const std::string& json, const std::string& text) {
  const std::lock_guard lock(mutex_);
  if (waiting_.size() == max_waiting) {
    log_.error(fmt::format("too many alerts are queued for the {}; dropping the oldest", name()));
    waiting_.pop_front();
  }
  if (receiver_.kind == Receiver::Kind::webhook)
    waiting_.push_back(post(receiver_.target, json));
  else
    waiting_.push_back({{"env", "SHEEPDOG_ALERT=" + text, "sh", "-c", receiver_.target}, json + "\n"});
  changed_.notify_one();
}

void AlertSender::work(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [this] { return !waiting_.empty(); }) && !stop.stop_requested()) {
    const Program program = std::move(waiting_.front());
    waiting_.pop_front();
    auto pause = first_pause;
    for (int attempt = 1; attempt <= attempts && !stop.stop_requested(); ++attempt) {
      lock.unlock();
      const auto ran = run_program(program, alert_patience, stop);
      lock.lock();
      if (ran) break;
      log_.warning(
          fmt::format("an alert did not reach the {} (attempt {} of {}): {}", name(), attempt, attempts, ran.error()));
      changed_.wait_for(lock, stop, pause, [] { return false; });
      pause = std::min(2 * pause, longest_pause);
    }
  }
}

}  // namespace sd::monitor
