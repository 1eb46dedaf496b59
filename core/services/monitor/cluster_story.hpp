// What a monitor has seen of a cluster: how it is now, since when something is wrong, and how it was before. It is told
// of each look at the cluster, and says in JSON what a page and other programs show. Its memory is bounded.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/services/monitor/exposition.hpp"
#include "core/services/monitor/grace_watch.hpp"
#include "core/services/monitor/look.hpp"

namespace sd::monitor {

struct Point {
  std::int64_t time_ms = 0;
  std::uint64_t read_rate = 0, write_rate = 0;  // bytes per second
  std::uint64_t requests = 0, latency_us = 0;   // per second; of reads and writes, on average
  std::uint64_t used = 0, size = 0;             // bytes
};
struct Event {
  std::int64_t time_ms = 0;
  client::Severity severity = client::Severity::note;
  std::string text;
};
// A finding that was seen, and is not known to be over.
struct OpenFinding {
  client::Finding finding;
  std::int64_t since_ms = 0;
  bool alerted = false;
};
// What a finding is known by from look to look. Its text may change.
std::string key_of(const client::Finding& finding);

// What outlasts a monitor's process.
struct Past {
  std::deque<Point> points;  // the oldest first
  std::deque<Event> events;
  std::map<std::string, OpenFinding> open;  // by key_of
};

struct Alert {
  client::Finding finding;
  std::int64_t since_ms = 0;
  bool resolved = false;
};
// One line for people.
std::string to_string(const Alert& alert);
// What a receiver of alerts gets (docs/monitoring.md).
nlohmann::ordered_json alert_message(std::span<const Alert> alerts, std::int64_t time_ms);

class ClusterStory {
 public:
  static constexpr std::size_t points = 720, events = 200, disks_at_once = 100;
  static constexpr std::int64_t reminder_ms = 4 * 3'600'000;

  struct Rates {
    std::uint64_t read = 0, write = 0, requests = 0;
  };

  explicit ClusterStory(std::int64_t failure_timeout_ms = 0, Past past = {})
      : failure_timeout_ms_(failure_timeout_ms), past_(std::move(past)) {}

  // Returns what people are to be told: warnings and errors that have lasted for the failure timeout, and their end.
  // An alert may get lost. So one that stands is repeated after `reminder_ms`, and by a story that is made anew.
  std::vector<Alert> add(Look look);

  // How the cluster is: sent to each page after each look, so it does not grow with the number of disks.
  nlohmann::ordered_json overview() const;
  // What was: a point for each look, and what happened.
  nlohmann::ordered_json history() const;
  // Disks whose names hold `search`, from the `first` of them on.
  nlohmann::ordered_json disks(const std::string& search, std::size_t first) const;
  // Empty if nothing is wrong; else a line for each error. Warnings and notes are no trouble.
  std::string trouble() const;
  const Look& last() const { return look_; }
  const Past& past() const { return past_; }
  const GraceWatch& grace() const { return grace_; }
  // Per second, between the last two looks. Nothing if either lacks the figures.
  std::optional<Rates> rates_of(const Look::Node& node) const;
  std::optional<Rates> rates_of(const client::VdiEntry& vdi) const;

 private:
  static nlohmann::ordered_json as_json(const Event& event);
  void open_findings(const Look& next, std::vector<Alert>& alerts);
  void close_findings(const Look& next, std::vector<Alert>& alerts);
  void note_epoch(const Look& next);
  void measure(const Look& next);
  void measure_disks(const Look::Node& now, const Look::Node& before, std::int64_t ms);
  void tell(const Look& at, client::Severity severity, std::string text);

  std::int64_t failure_timeout_ms_;
  Look look_;
  Past past_;
  GraceWatch grace_;
  std::map<std::string, std::int64_t> alerted_ms_;  // when last, by key_of
  std::map<std::string, Rates> node_rates_, disk_rates_;
  std::uint64_t answered_ = 0, taken_us_ = 0;  // reads and writes between the last two looks
  std::uint64_t recovery_rate_ = 0;
  std::optional<std::uint64_t> recovery_left_s_;
};

// What a monitor shows to Prometheus; the nodes themselves show more (node_metrics.hpp).
std::span<const Metric<Look>> cluster_metrics();

}  // namespace sd::monitor
