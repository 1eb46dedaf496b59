#include "core/services/monitor/exposition.hpp"

namespace sd::monitor {

namespace {

void add_label(const Label& label, std::string& out) {
  out += label.name;
  out += "=\"";
  for (const char c : label.value) {
    if (c == '\\' || c == '"') out += '\\';
    if (c == '\n')
      out += "\\n";
    else
      out += c;
  }
  out += '"';
}

// Without floating point, so that the text is the same everywhere.
std::string seconds_text(std::uint64_t microseconds) {
  std::string fraction = std::to_string(1'000'000 + microseconds % 1'000'000).substr(1);
  fraction.resize(fraction.find_last_not_of('0') + 1);
  return std::to_string(microseconds / 1'000'000) + (fraction.empty() ? "" : "." + fraction);
}

}  // namespace

std::string_view to_string(MetricKind kind) {
  switch (kind) {
    case MetricKind::counter: return "counter";
    case MetricKind::gauge: return "gauge";
    case MetricKind::histogram: break;
  }
  return "histogram";
}

void Samples::line(std::string_view suffix, Labels labels, Label last, std::string_view value) {
  out_ += name_;
  out_ += suffix;
  char before = '{';
  const auto add = [&](const Label& label) {
    out_ += before;
    add_label(label, out_);
    before = ',';
  };
  for (const Label& label : labels) add(label);
  if (!last.name.empty()) add(last);
  if (before == ',') out_ += '}';
  out_ += ' ';
  out_ += value;
  out_ += '\n';
}

void Samples::add_us(std::uint64_t microseconds, Labels labels) { line("", labels, {}, seconds_text(microseconds)); }

void Samples::add(const Latencies& latencies, Labels labels) {
  std::uint64_t so_far = 0;
  for (std::size_t i = 0; i <= Latencies::bounded; ++i) {
    so_far += latencies.counts[i];
    const std::string bound = i < Latencies::bounded ? seconds_text(Latencies::bound_us(i)) : "+Inf";
    line("_bucket", labels, {"le", bound}, std::to_string(so_far));
  }
  line("_sum", labels, {}, seconds_text(latencies.sum_us));
  line("_count", labels, {}, std::to_string(so_far));
}

void add_head(std::string_view name, MetricKind kind, std::string_view help, std::string& out) {
  out.append("# HELP ").append(name).append(" ").append(help).append("\n# TYPE ");
  out.append(name).append(" ").append(to_string(kind)).append("\n");
}

}  // namespace sd::monitor
