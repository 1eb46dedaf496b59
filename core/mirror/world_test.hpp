// Two sites, their agents and the network between them. Mirror "m" has VDIs "x" and "y", and starts at site `a`.
#pragma once
#include <gmock/gmock.h>

#include <list>

#include "core/compat/frames.hpp"
#include "core/health/mirror_findings.hpp"
#include "core/mirror/agent.hpp"
#include "core/mirror/site_test.hpp"

namespace sd::mirror::world_test {

using site_test::Site;
inline constexpr std::uint64_t block = limits::block_size, object = limits::object_size;

struct World {
  enum class Fate : std::uint8_t { served, refused, reply_lost, delayed };
  struct Runner {
    explicit Runner(Site& site, const Options& options = {}) : home(site), agent(options) {}
    Site& home;
    Agent agent;
    Effects effects;
  };

  explicit World(std::uint64_t size = 16 * block, Level of_a = newest_level, Level of_b = newest_level)
      : a(1, 3, of_a), b(2, 2, of_b) {
    restart_agents();
    for (const char* name : {"x", "y"}) EXPECT_EQ(a.ask(client::VdiCreate{name, size}), "");
    EXPECT_EQ(a.ask(client::MirrorSet{"m", true, {"x", "y"}, {}, "dr", {"b"}, 3600}), "");
  }

  void restart_agents(const Options& options = {}) {
    delayed.clear();
    runners.clear();
    for (Site* site : {&a, &b}) runners.emplace_back(*site, options);
  }

  // Addresses other than "a" and "b" never reply.
  void deliver(Runner& runner, const Request& request) {
    const bool local = request.to.is_local();
    if (!local && request.to.address != "a" && request.to.address != "b") return;
    const std::uint32_t number = Reader(std::string_view(request.frame).substr(4 + client::header_size)).u32();
    const Fate fate = network && (!local || local_faults) ? network(number) : Fate::served;
    if (fate == Fate::delayed) return delayed.push_back([this, &runner, request] { deliver(runner, request); });
    if (fate == Fate::refused) return runner.agent.on_failure(now, request.to, "connection refused", runner.effects);
    Site& site = local ? runner.home : request.to.address == "a" ? a : b;
    ++requests;
    std::string frame = request.frame;
    if (tamper && !local) tamper(number, frame);
    auto reply = site.serve(frame, local ? access::Role::admin : access::Role::mirror, key);
    if (!local) wire_bytes += request.frame.size() + 4 + encode_response(reply).size();
    if (fate == Fate::reply_lost) return runner.agent.on_failure(now, request.to, "connection reset", runner.effects);
    runner.agent.on_reply(now, request.to, std::move(reply), runner.effects);
  }

  void step() {
    now += milliseconds(250);
    for (Site* site : {&a, &b}) site->apply(cluster::Tick{1'900'000'000 + now / seconds(1), 250});
    for (Runner& runner : runners) {
      if (runner.agent.next_deadline() <= now) runner.agent.on_time(now, runner.effects);
      while (!runner.effects.requests.empty())
        for (const Request& request : std::exchange(runner.effects, {}).requests) deliver(runner, request);
      runner.agent.check_invariants();
      EXPECT_GT(runner.agent.next_deadline(), now);
    }
  }
  void run(std::uint64_t span_s = 12) {
    for (const Time end = now + seconds(span_s); now < end;) step();
  }
  void sync(Site& site) {
    EXPECT_EQ(site.ask(client::MirrorSync{"m"}), "");
    run(2);
  }
  // Completes the first transfer, and lets `b` send.
  void pair() {
    run(2);
    EXPECT_EQ(b.ask(client::MirrorSet{.name = "m", .remote = "home", .addresses = {"a"}}), "");
  }
  void cut_link() {
    network = [](std::uint32_t) { return Fate::refused; };
  }

  std::string write(Site& site, const std::string& vdi, std::uint64_t offset, std::size_t length = block) {
    std::string data = std::to_string(++writes);
    data.resize(length, 'w');
    return site.ask(client::VdiWrite{vdi, offset, false, {}}, data);
  }
  static auto images(Site& site, const std::string& suffix = {}) {
    return std::pair(site.image("x" + suffix), site.image("y" + suffix));
  }
  bool in_sync() { return images(a) == images(b); }
  static client::MirrorEntry status(const Site& site, const std::string& name = "m") {
    return client::mirror_status(site.log, site.log.mirrors.by_name.at(name), site.wall_s());
  }
  static std::string findings(const Site& site) {
    std::vector<client::Finding> all;
    client::add_mirror_findings(site.log, all);
    std::string codes;
    for (const client::Finding& finding : all) codes += finding.code;
    return codes;
  }

  Site a, b;
  std::list<Runner> runners;
  std::function<Fate(std::uint32_t)> network;               // by the number of the request
  std::function<void(std::uint32_t, std::string&)> tamper;  // likewise, with its frame
  bool local_faults = false;
  std::vector<std::function<void()>> delayed;
  std::string key = "peer";
  Time now = 0;
  std::uint64_t wire_bytes = 0, requests = 0, writes = 0;
};

}  // namespace sd::mirror::world_test
