#include "runtime/backup_job/backup_runner.hpp"

#include <fmt/format.h>

#include <chrono>
#include <condition_variable>
#include <future>
#include <list>
#include <mutex>

#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/backup/job_queue.hpp"
#include "runtime/backup/scheduled_saves.hpp"
#include "runtime/bucket/archive_bucket.hpp"

namespace sd::backup {

namespace {

using namespace std::chrono_literals;

constexpr const char* default_credentials = "s3";

Time runner_time() { return static_cast<Time>(std::chrono::steady_clock::now().time_since_epoch() / 1ns); }

void throw_if_stopped(const std::stop_token& stop) {
  if (stop.stop_requested()) throw CommandError(exit_code::system, "stopped");
}

void sleep_unless_stopped(const std::stop_token& stop, std::chrono::milliseconds duration) {
  std::mutex mutex;
  std::unique_lock guard(mutex);
  std::condition_variable_any().wait_for(guard, stop, duration, [] { return false; });
}

class JobClient final : public VdiClient {
 public:
  JobClient(runtime::ClusterClientOptions options, std::stop_token stop)
      : cluster_(std::move(options)), stop_(std::move(stop)) {}
  CommandError invalid_reply() const override { return {exit_code::system, cluster_.invalid_reply().message}; }

 private:
  client::ResponseResult send(const client::SdRequest& request, std::string_view data, bool retry) override {
    for (const Time deadline = runner_time() + seconds(30);; sleep_unless_stopped(stop_, 200ms)) {
      throw_if_stopped(stop_);
      auto reply = cluster_.call(request, data);
      if (reply) return std::move(*reply);
      const runtime::ClusterError& error = reply.error();
      if (error.code && error.code != client::SdError::again) throw_rejection(*error.code, error.message);
      if (!retry || runner_time() >= deadline) throw CommandError(exit_code::system, error.message);
    }
  }

  runtime::ClusterClient cluster_;
  const std::stop_token stop_;
};

class JobLoop {
 public:
  JobLoop(const BackupRunnerOptions& options, std::stop_token stop) : options_(options), stop_(std::move(stop)) {}

  void run() {
    while (!stop_.stop_requested()) {
      start_jobs();
      if (running_.empty())
        sleep_unless_stopped(stop_, 500ms);
      else
        running_.back().outcome.wait_for(500ms);
      report_finished();
    }
  }

 private:
  struct Running {
    client::BackupJob job;
    std::future<JobOutcome> outcome;
  };

  void start_jobs();
  void report_finished();
  std::vector<client::BackupJob> offered_jobs();
  // These run on the job's own thread.
  JobOutcome attempt(const client::BackupJob& job) const;
  JobOutcome perform(const client::BackupJob& job) const;
  Context job_context() const;

  const BackupRunnerOptions& options_;
  const std::stop_token stop_;
  JobClient client_{options_.cluster, stop_};
  JobQueue queue_;
  std::list<Running> running_;  // last: its destructor waits for the jobs
};

Context JobLoop::job_context() const {
  Context context;
  context.connect = [this] { return std::make_unique<JobClient>(options_.cluster, stop_); };
  context.connect_to = [this](const client::NodeEntry& node) {
    runtime::ClusterClientOptions other = options_.cluster;
    other.nodes = {runtime::split_address(node.address, {}).value()};
    other.reply_timeout_ms = other.connect_timeout_ms;
    return std::make_unique<JobClient>(other, stop_);
  };
  context.progress = [](const char*, std::uint64_t) { return [](std::uint64_t) {}; };
  context.warn = [this](const std::string& text) { options_.log.info(text); };
  return context;
}

std::vector<client::BackupJob> JobLoop::offered_jobs() {
  std::vector<client::BackupJob> jobs;
  for (client::NextBackupJobs request;;) {
    const auto page = client_.report<client::BackupJobPage>(request);
    jobs.insert(jobs.end(), page.entries.begin(), page.entries.end());
    if (page.next <= request.first) return jobs;
    request.first = page.next;
  }
}

JobOutcome JobLoop::perform(const client::BackupJob& job) const {
  const Context context = job_context();
  JobClient client(options_.cluster, stop_);
  const S3Url url = parse_s3_url(job.destination);
  const auto keys = [&] {
    return read_s3_credentials(options_.remote_keys /
                               (job.credentials.empty() ? default_credentials : job.credentials));
  };
  // A removal also creates the archive if need be: its run may never have been saved.
  Archive archive(open_archive_bucket({url, keys(), [this] { throw_if_stopped(stop_); }, context.warn, {}, keys},
                                      ArchivePurpose::saving));
  JobOutcome outcome = perform_job(context, client, archive, job);
  if (!outcome.error.empty()) return outcome;
  options_.log.info(job.removal ? fmt::format("removed backup '{}' from {}", job.tag, url.text())
                                : fmt::format("saved backup '{}' to {}: {} uploaded", job.tag, url.text(),
                                              client::format_size(archive.added())));
  return outcome;
}

JobOutcome JobLoop::attempt(const client::BackupJob& job) const try {
  return perform(job);
} catch (const CommandError& error) {
  return outcome_of(error);
} catch (const std::exception& error) {
  return {"internal error: " + client::printable(error.what())};
}

void JobLoop::start_jobs() try {
  const std::vector<client::BackupJob> offered = offered_jobs();
  while (const auto job = queue_.next(offered, runner_time())) {
    // If no thread can be started, report_finished performs the job.
    const auto policy = std::launch::async | std::launch::deferred;
    running_.push_back({*job, std::async(policy, &JobLoop::attempt, this, *job)});
  }
} catch (const std::exception& error) {
  options_.log.debug(fmt::format("backup jobs are delayed: {}", error.what()));
}

void JobLoop::report_finished() try {
  for (auto at = running_.begin(); at != running_.end();) {
    if (at->outcome.wait_for(0ms) == std::future_status::timeout) {
      ++at;
      continue;
    }
    const client::BackupJob job = std::move(at->job);
    const JobOutcome outcome = at->outcome.get();
    at = running_.erase(at);
    const auto report = queue_.on_finished(job, outcome, runner_time());
    throw_if_stopped(stop_);
    if (!report) continue;
    if (!outcome.error.empty())
      options_.log.warning(fmt::format("backup '{}' could not be {}, and will be retried: {}", job.tag,
                                       job.removal ? "removed" : "saved", outcome.error));
    client_.call_until_done(*report);
  }
} catch (const std::exception& error) {
  // A job whose report was lost is offered again.
  options_.log.debug(fmt::format("backup jobs are delayed: {}", error.what()));
}

}  // namespace

void run_backup_jobs(const BackupRunnerOptions& options, const std::stop_token& stop) { JobLoop(options, stop).run(); }

}  // namespace sd::backup
