// Numbers as Prometheus reads them (text format 0.0.4): https://prometheus.io/docs/instrumenting/exposition_formats/
//
// A metric is one row of a table: its name, what it is, and how its samples are got from what was measured. Each scrape
// is written from the table, and the documentation is compared with it.
#pragma once
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "core/base/latencies.hpp"

namespace sd::monitor {

enum class MetricKind : std::uint8_t { counter, gauge, histogram };
std::string_view to_string(MetricKind kind);

struct Label {
  std::string_view name, value;
};
using Labels = std::initializer_list<Label>;

// Takes the samples of one metric.
class Samples {
 public:
  Samples(std::string_view name, std::string& out) : name_(name), out_(out) {}
  void add(std::uint64_t value, Labels labels = {}) { line("", labels, {}, std::to_string(value)); }
  // A time, which is written in seconds.
  void add_us(std::uint64_t microseconds, Labels labels = {});
  void add(const Latencies& latencies, Labels labels = {});  // of a histogram

 private:
  void line(std::string_view suffix, Labels labels, Label last, std::string_view value);

  std::string_view name_;
  std::string& out_;
};

template <typename Measured>
struct Metric {
  std::string_view name;
  MetricKind kind;
  std::string_view help;  // a phrase
  void (*take)(const Measured& measured, Samples& samples);
};

// The two lines before a metric's samples.
void add_head(std::string_view name, MetricKind kind, std::string_view help, std::string& out);

template <typename Measured>
std::string exposition(std::span<const Metric<Measured>> metrics, const Measured& measured) {
  std::string out;
  for (const Metric<Measured>& metric : metrics) {
    add_head(metric.name, metric.kind, metric.help, out);
    Samples samples(metric.name, out);
    metric.take(measured, samples);
  }
  return out;
}

}  // namespace sd::monitor
