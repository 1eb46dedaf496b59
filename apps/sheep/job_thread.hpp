// A thread that exists only while the node has work for it.
#pragma once
#include <atomic>
#include <functional>
#include <stop_token>
#include <thread>
#include <utility>

#include "runtime/os/log.hpp"

namespace sd::daemon {

// The destructor stops the job and waits for it.
class JobThread {
 public:
  using Job = std::function<void(const std::stop_token&)>;

  JobThread(const char* name, runtime::Log log, Job job) : name_(name), log_(std::move(log)), job_(std::move(job)) {}

  // Call it periodically. It never waits: a job that is still stopping is restarted by a later call.
  void set_wanted(bool wanted);

 private:
  void log_exceptions(const std::function<void()>& body) const;

  const char* name_;
  const runtime::Log log_;
  const Job job_;
  std::atomic<bool> finished_ = false;
  std::jthread thread_;
};

}  // namespace sd::daemon
