// Decides which mirrors have a round, and carries the rounds' requests and replies.
#include "core/mirror/agent.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "core/api/printable_text.hpp"
#include "core/base/assert.hpp"
#include "core/mirror/in_flight.hpp"
#include "core/mirror/round.hpp"

namespace sd::mirror {

namespace {

// Of rounds with a transfer, and likewise of those without. An unreachable remote leaves one for the others.
constexpr std::size_t max_rounds = 4, max_rounds_per_remote = 3;
// No round starts above this. The requests of ended rounds count until they are answered or time out.
constexpr std::size_t max_in_flight = 256;

// Nothing if the request succeeded. The message names the cluster.
std::optional<client::Failure> failure_of(const Destination& from, const client::ResponseResult& result) {
  if (std::holds_alternative<client::Success>(result) || std::holds_alternative<client::Data>(result)) return {};
  client::Failure failure{client::SdError::unknown, "invalid reply"};
  if (const auto* worded = std::get_if<client::Failure>(&result)) failure = *worded;
  if (const auto* bare = std::get_if<client::Error>(&result))
    failure = {bare->error, std::string(to_string(bare->error))};
  std::string who = from.is_local() ? "source cluster" : "remote " + cluster::in_quotes(from.remote);
  if (failure.error == client::SdError::no_space) who += " is full";
  if (failure.error == client::SdError::no_support) who += " must be upgraded";
  return client::Failure{failure.error, who + ": " + failure.message};
}

}  // namespace

class Agent::Impl {
  friend Agent;

  struct Task {
    client::MirrorJob job;
    History history;
    std::size_t address = 0;
    Time due = 0;             // of the next round
    std::uint64_t round = 0;  // key in `rounds_`; 0: none runs
    Destination remote() const {
      return {job.remote.name, job.remote.addresses[address % job.remote.addresses.size()].text};
    }
  };
  struct Running {
    Running(const Options& options, Task& of) : task(of), round(options, of.job, of.history) {}
    Task& task;
    Round round;
  };

  void on_jobs(Time now, client::MirrorJobList list, Effects& effects);
  void fail(Time now, const InFlight::Entry& entry, const std::string& why);
  void fail_all(Time now, const Destination& of, const std::string& why);
  void end_round(Time now, const Running& running, Effects& effects);
  void start_rounds(Time now);
  void run(Time now, Effects& effects);

  const Options options_;
  InFlight in_flight_;
  std::map<std::string, Task> tasks_;  // by mirror
  std::map<std::uint64_t, Running> rounds_;
  std::set<Destination> used_;  // remote ones that may have a connection
  std::uint64_t last_round_ = 0;
  Time next_poll_ = 0;  // never: one is in flight
  Time next_start_ = never;

 public:
  explicit Impl(const Options& options) : options_(options), in_flight_(options.timeout) {}
};

void Agent::Impl::on_jobs(Time now, client::MirrorJobList list, Effects& effects) {
  next_poll_ = now + options_.poll;
  std::set<std::string> listed;
  std::set<Destination> unused = used_;
  for (client::MirrorJob& job : list.jobs) {
    if (job.remote.addresses.empty()) continue;
    listed.insert(job.view.name);
    for (const auto& [address] : job.remote.addresses) unused.erase({job.remote.name, address});
    Task& task = tasks_[job.view.name];
    const client::MirrorJob& old = task.job;
    if (job.view.id != old.view.id || job.view.term != old.view.term || job.remote != old.remote ||
        job.serial != old.serial) {
      // The end of a transfer needs no further contact.
      if (job.serial != 0 || job.view.term != old.view.term || job.remote != old.remote) task.due = now;
      rounds_.erase(std::exchange(task.round, 0));
      task.history = {task.history.throttle};
    }
    task.job = std::move(job);
  }
  std::erase_if(rounds_, [&](const auto& each) { return !listed.contains(each.second.task.job.view.name); });
  std::erase_if(tasks_, [&](const auto& each) { return !listed.contains(each.first); });
  for (const Destination& destination : unused) {
    in_flight_.take_all(destination);
    used_.erase(destination);
    effects.close.push_back(destination);
  }
}

void Agent::Impl::fail(Time now, const InFlight::Entry& entry, const std::string& why) {
  if (entry.step == Step::poll) next_poll_ = now + options_.poll;
  if (const auto at = rounds_.find(entry.round); at != rounds_.end()) at->second.round.on_failure(entry.step, why);
}

void Agent::Impl::fail_all(Time now, const Destination& of, const std::string& why) {
  const std::string where =
      of.is_local() ? "source node" : "remote " + cluster::in_quotes(of.remote) + " at " + of.address;
  for (const InFlight::Entry& entry : in_flight_.take_all(of)) fail(now, entry, where + ": " + why);
}

void Agent::Impl::end_round(Time now, const Running& running, Effects& effects) {
  Task& task = running.task;
  if (running.round.outcome() == Round::Outcome::failed) {
    if (task.history.failures == 0)
      effects.log.push_back({LogLine::Level::warning, "mirror '" + task.job.view.name + "' failed and is retried: " +
                                                          client::printable(running.round.error())});
    // The wait doubles once all addresses have failed.
    const std::size_t doublings = std::min<std::size_t>(task.history.failures++ / task.job.remote.addresses.size(), 16);
    task.due = now + std::min(options_.min_backoff << doublings, options_.max_backoff);
    ++task.address;
  } else {
    task.history.failures = 0;
    task.due = running.round.outcome() == Round::Outcome::yielded ? now : now + options_.heartbeat;
  }
  rounds_.erase(std::exchange(task.round, 0));
}

void Agent::Impl::start_rounds(Time now) {
  next_start_ = never;
  std::multimap<Time, Task*> due;
  for (auto& [name, task] : tasks_) {
    if (task.round != 0) continue;
    if (task.due <= now) due.emplace(task.due, &task);
    if (task.due > now) next_start_ = std::min(next_start_, task.due);
  }
  for (const auto& [since, task] : due) {
    std::size_t alike = 0, to_remote = 0;
    for (const auto& [number, running] : rounds_) {
      if ((running.task.job.serial != 0) != (task->job.serial != 0)) continue;
      ++alike;
      if (running.task.job.remote.name == task->job.remote.name) ++to_remote;
    }
    if (alike < max_rounds && to_remote < max_rounds_per_remote && in_flight_.size() < max_in_flight) {
      task->round = ++last_round_;
      rounds_.try_emplace(task->round, options_, *task);
    } else if (task->job.serial != 0) {
      for (auto& [number, running] : rounds_) running.round.yield();
    }
  }
}

void Agent::Impl::run(Time now, Effects& effects) {
  for (const Destination& destination : in_flight_.timed_out(now)) {
    effects.close.push_back(destination);
    fail_all(now, destination, "timed out");
  }
  for (auto at = rounds_.begin(); at != rounds_.end();)
    if (const Running& running = at++->second; running.round.outcome() != Round::Outcome::running)
      end_round(now, running, effects);
  start_rounds(now);
  for (auto& [number, running] : rounds_) {
    for (const Query& query : running.round.run(now)) {
      const Destination to = is_remote(query.step) ? *used_.insert(running.task.remote()).first : Destination{};
      effects.requests.push_back(in_flight_.add(now, to, number, query));
    }
  }
  if (now < next_poll_) return;
  next_poll_ = never;
  effects.requests.push_back(in_flight_.add(now, {}, 0, {Step::poll, client::MirrorJobs{}}));
}

Agent::Agent(const Options& options) : impl_(std::make_unique<Impl>(options)) {}

Agent::~Agent() = default;

void Agent::on_time(Time now, Effects& effects) { impl_->run(now, effects); }

void Agent::on_reply(Time now, const Destination& from, client::SdResponse reply, Effects& effects) {
  const auto entry = impl_->in_flight_.take(now, from, reply.id);
  if (!entry) return;
  auto* data = std::get_if<client::Data>(&reply.result);
  std::string bytes = data ? std::move(data->bytes) : std::string();
  const auto failure = failure_of(from, reply.result);
  const auto at = impl_->rounds_.find(entry->round);
  if (at != impl_->rounds_.end() && failure)
    at->second.round.on_refusal(*entry, *failure);
  else if (at != impl_->rounds_.end())
    at->second.round.on_reply(*entry, std::move(bytes));
  else if (failure)
    impl_->fail(now, *entry, failure->message);
  else if (entry->step == Step::poll)
    impl_->on_jobs(now, client::unpack<client::MirrorJobList>(bytes).value_or(client::MirrorJobList{}), effects);
  impl_->run(now, effects);
}

void Agent::on_failure(Time now, const Destination& of, const std::string& why, Effects& effects) {
  impl_->fail_all(now, of, why);
  impl_->run(now, effects);
}

Time Agent::next_deadline() const {
  Time next = std::min({impl_->next_poll_, impl_->next_start_, impl_->in_flight_.next_deadline()});
  for (const auto& [number, running] : impl_->rounds_) next = std::min(next, running.round.next_deadline());
  return next;
}

void Agent::check_invariants() const {
  SD_ASSERT(impl_->rounds_.size() <= 2 * max_rounds, "the number of rounds is bounded");
  SD_ASSERT(impl_->in_flight_.size() <= max_in_flight + 4 * max_rounds * cluster::max_group_members,
            "the number of requests in flight is bounded");
  SD_ASSERT(next_deadline() != never, "the agent always polls again");
  for (const auto& [number, running] : impl_->rounds_)
    SD_ASSERT(running.task.round == number, "a mirror has one round");
}

}  // namespace sd::mirror
