#include "runtime/mirror/agent_driver.hpp"

#include <algorithm>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <map>
#include <utility>

#include "core/mirror/agent.hpp"
#include "runtime/mirror/link.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/secure/remote_keys.hpp"

namespace sd::mirror {

namespace {

constexpr std::size_t max_remote_reply_bytes = 2 * limits::piece_size;  // the longest is that to a MirrorRead

class AgentDriver {
 public:
  explicit AgentDriver(const DriverOptions& options) : options_(options) {}
  void run(const std::stop_token& stop);

 private:
  void perform();
  void close(const Destination& to);
  Link& link_to(const Destination& to);
  Link::LoadedKeys keys_for(const Destination& to) const;

  const DriverOptions& options_;
  BufferPool pool_;  // outlives the loop, whose fibers hold slices
  boost::asio::io_context io_{1};
  Agent agent_;
  Effects effects_;
  std::map<Destination, std::shared_ptr<Link>> links_;
};

void AgentDriver::run(const std::stop_token& stop) {
  auto work = boost::asio::make_work_guard(io_);
  const std::stop_callback wake(stop, [this] { boost::asio::post(io_, [] {}); });
  for (Time deadline = 0; !stop.stop_requested(); deadline = agent_.next_deadline()) {
    const Time now = runtime::steady_now();
    if (now < deadline) {
      io_.run_one_for(std::chrono::nanoseconds(std::min(deadline - now, seconds(60))));
      continue;
    }
    agent_.on_time(now, effects_);
    perform();
    io_.poll_one();
  }
  for (const auto& [to, link] : links_) link->close();
  work.reset();
  io_.run();
}

void AgentDriver::perform() {
  Effects effects = std::exchange(effects_, {});
  for (const Destination& to : effects.close) close(to);
  for (Request& request : effects.requests) link_to(request.to).send(std::move(request.frame));
  for (const LogLine& line : effects.log) options_.log.write(line.level, line.text);
}

void AgentDriver::close(const Destination& to) {
  if (const auto entry = links_.extract(to)) entry.mapped()->close();
}

Link::LoadedKeys AgentDriver::keys_for(const Destination& to) const {
  if (to.is_local()) return options_.node_keys();
  auto keys = secure::load_remote_keys(options_.remote_keys, to.remote);
  if (!keys) return std::unexpected("on node " + to_string(options_.node) + ", " + keys.error());
  return keys;
}

Link& AgentDriver::link_to(const Destination& to) {
  if (const auto at = links_.find(to); at != links_.end() && (to.is_local() || !at->second->should_renew()))
    return *at->second;
  close(to);
  const auto on_reply = [this, to](client::SdResponse reply) {
    agent_.on_reply(runtime::steady_now(), to, std::move(reply), effects_);
    perform();
  };
  const auto on_failure = [this, to](const std::string& why) {
    links_.erase(to);
    agent_.on_failure(runtime::steady_now(), to, why, effects_);
    perform();
  };
  Link::Settings settings{.address = to.is_local() ? to_string(options_.node) : to.address,
                          .keys = keys_for(to),
                          .max_reply_bytes = to.is_local() ? limits::max_client_frame : max_remote_reply_bytes,
                          .on_reply = on_reply,
                          .on_failure = on_failure};
  Link& link = *(links_[to] = std::make_shared<Link>(io_, pool_, std::move(settings)));
  link.start();
  return link;
}

}  // namespace

void run_agent(const DriverOptions& options, const std::stop_token& stop) { AgentDriver(options).run(stop); }

}  // namespace sd::mirror
