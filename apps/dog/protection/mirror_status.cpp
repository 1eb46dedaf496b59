#include "apps/dog/protection/mirror_status.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>

#include "apps/dog/output/progress.hpp"
#include "apps/dog/protection/protection.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::dog {

using client::MirrorEntry;

namespace {

Table::Cell mirror_state_cell(const MirrorEntry& mirror) {
  if (mirror.split || !mirror.error.empty()) return {mirror.state, Tone::bad};
  if (mirror.paused || mirror.state == "no-remote") return {mirror.state, Tone::warning};
  if (mirror.total_objects == 0) return {mirror.state, Tone::good};
  return {fmt::format("{} {}%", mirror.state, 100 * mirror.done_objects / mirror.total_objects), Tone::good,
          mirror.state};
}

// Empty if there is none.
std::string mirror_problem(const MirrorEntry& mirror) {
  if (mirror.split) return "both clusters were promoted; run `dog mirror failback` on the one whose changes may go";
  if (mirror.state == "no-remote") return "name the other cluster with `dog mirror set --remote REMOTE --to ADDR`";
  if (mirror.state == "paused") return "transfers are paused until `dog mirror resume`";
  return mirror.error;
}

}  // namespace

MirrorEntry read_mirror(Client& client, const std::string& name) {
  const auto page = client.report_until_done<client::MirrorPage>(client::MirrorList{name});
  if (page.mirrors.size() != 1) throw client.invalid_reply();
  return page.mirrors.front();
}

MirrorEntry read_mirror_expecting(const Options& options, Client& client, const std::string& name, bool split) {
  constexpr int max_wait_s = 15;  // above the agent's heartbeat and backoff
  const auto deadline =
      std::chrono::steady_clock::now() + std::chrono::seconds(std::min(options.timeout_s, max_wait_s));
  for (bool first = true;; first = false) {
    MirrorEntry mirror = read_mirror(client, name);
    if (mirror.split == split || mirror.role == "secondary" || (mirror.remote.empty() && !split) ||
        std::chrono::steady_clock::now() >= deadline)
      return mirror;
    if (first && !options.json) fmt::print(stderr, "Checking the role of the other cluster ...\n");
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

json mirror_json(const MirrorEntry& mirror) {
  const auto or_null = [](const std::string& text) { return text.empty() ? json() : json(text); };
  return {{"name", mirror.name},
          {"role", mirror.role},
          {"state", mirror.state},
          {"vdis", mirror.vdis},
          {"group", or_null(mirror.group)},
          {"remote", or_null(mirror.remote)},
          {"to", mirror.addresses},
          {"every_seconds", mirror.every_s},
          {"rate", mirror.rate},
          {"paused", mirror.paused},
          {"promotable", mirror.promotable},
          {"snapshot", or_null(mirror.tag)},
          {"snapshot_time", time_json(mirror.snapshot_s)},
          {"lag_seconds", mirror.lag_s},
          {"max_lag_seconds", mirror.max_lag_s},
          {"lagging", mirror.lagging},
          {"done_objects", mirror.done_objects},
          {"total_objects", mirror.total_objects},
          {"transfers", mirror.transfers},
          {"changed_bytes", mirror.changed_bytes},
          {"sent_bytes", mirror.sent_bytes},
          {"verify_every_seconds", mirror.verify_every_s},
          {"verified_time", time_json(mirror.verified_s)},
          {"damaged_vdis", mirror.damaged},
          {"error", or_null(mirror.error)}};
}

void list_mirrors(const Options& options, Client& client) {
  const auto mirrors = client.report<client::MirrorPage>(client::MirrorList{}).mirrors;
  Table table(
      {{"NAME"}, {"ROLE"}, {"STATE"}, {"VDIS", Table::Align::right}, {"REMOTE"}, {"EVERY"}, {"SNAPSHOT"}, {"LAG"}});
  json out = json::array();
  for (const MirrorEntry& mirror : mirrors) {
    out.push_back(mirror_json(mirror));
    table.add({{mirror.name},
               {mirror.role},
               mirror_state_cell(mirror),
               {std::to_string(mirror.vdis.size())},
               {mirror.remote.empty() ? "-" : mirror.remote},
               {cluster::duration_text(mirror.every_s), Tone::plain, std::to_string(mirror.every_s)},
               {cluster::time_text(mirror.snapshot_s)},
               {cluster::age_text(mirror.lag_s), mirror.lagging ? Tone::warning : Tone::plain,
                std::to_string(mirror.lag_s)}});
  }
  if (options.json || (out.empty() && options.output.empty()))
    return print_result(options, out, "There are no mirrors. See `dog mirror create --help`.");
  print(options, table);
  for (const MirrorEntry& mirror : mirrors)
    if (const std::string problem = mirror_problem(mirror); !problem.empty() && options.output != "plain")
      fmt::print("{}: {}\n", client::printable(mirror.name), client::printable(problem));
}

void show_mirror(const Options& options, Client& client, const std::string& name) {
  const MirrorEntry mirror = read_mirror(client, name);
  if (options.json) return print_result(options, mirror_json(mirror), {});
  const auto line = [](const char* title, const std::string& text, Tone tone = Tone::plain) {
    if (!text.empty()) fmt::print("{:<15}{}\n", title, toned(tone, text));
  };
  const Table::Cell state = mirror_state_cell(mirror);
  line("Mirror", mirror.name);
  line("Role", mirror.role + (mirror.role == "primary" ? "" : " (read-only)"));
  line("State", state.text, state.tone);
  line("Problem", mirror_problem(mirror), state.tone);
  line("Damaged here", fmt::format("{}", fmt::join(mirror.damaged, ", ")), Tone::warning);
  line("Group", mirror.group);
  line("VDIs", fmt::format("{}", fmt::join(mirror.vdis, ", ")));
  if (!mirror.remote.empty()) line("Remote", fmt::format("{} at {}", mirror.remote, fmt::join(mirror.addresses, ", ")));
  line("Every", cluster::duration_text(mirror.every_s));
  line("Rate limit", mirror.rate == 0 ? "none" : client::format_size(mirror.rate) + "/s");
  line("Snapshot",
       mirror.serial == 0 ? "none is complete yet" : mirror.tag + ", taken " + cluster::time_text(mirror.snapshot_s));
  line("Lag", fmt::format("{} (limit {})", cluster::age_text(mirror.lag_s), cluster::duration_text(mirror.max_lag_s)),
       mirror.lagging ? Tone::warning : Tone::plain);
  if (mirror.verify_every_s != 0 && mirror.role != "secondary")
    line("Verified",
         fmt::format("{} (every {})", mirror.verified_s == 0 ? "not yet" : cluster::time_text(mirror.verified_s),
                     cluster::duration_text(mirror.verify_every_s)));
  if (mirror.transfers > 0)
    line("Last transfer", fmt::format("{} changed, {} sent", client::format_size(mirror.changed_bytes),
                                      client::format_size(mirror.sent_bytes)));
}

MirrorEntry await_mirror(const Options& options, Client& client, const std::string& name, const char* advice,
                         const std::function<bool(const MirrorEntry&)>& done) {
  using std::chrono::steady_clock;
  std::optional<Progress> progress;
  MirrorEntry before;
  for (auto healthy = steady_clock::now();; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    MirrorEntry mirror = read_mirror(client, name);
    if (done(mirror)) return mirror;
    const std::string problem = mirror.role == "secondary" ? "this cluster was demoted" : mirror_problem(mirror);
    if (problem.empty() || mirror.done_objects > before.done_objects) healthy = steady_clock::now();
    // An error may date from before its cause was fixed, so the retries get some time.
    if (!problem.empty() &&
        (mirror.state != "error" || steady_clock::now() - healthy >= std::chrono::seconds(options.timeout_s)))
      throw CommandError(exit_code::failed,
                         fmt::format("mirror '{}' makes no progress: {}\n{}", name, problem, advice));
    if (mirror.done_objects < before.done_objects || !problem.empty()) progress.reset();
    if (!problem.empty() && problem != before.error && !options.json)
      fmt::print(stderr, "Retrying: {}\n", client::printable(problem));
    if (mirror.done_objects > before.done_objects) {
      const std::uint64_t shown = progress ? before.done_objects : 0;
      if (!progress) progress.emplace("Syncing " + client::printable(name), mirror.total_objects * limits::object_size);
      progress->add((mirror.done_objects - shown) * limits::object_size);
    }
    before = std::move(mirror);
  }
}

}  // namespace sd::dog
