#include "runtime/services/monitor/node_server.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

namespace sd::monitor {

namespace {
constexpr auto node_patience = std::chrono::seconds(3);
constexpr std::string_view exposition_type = "text/plain; version=0.0.4; charset=utf-8";
constexpr std::string_view plain_text = "text/plain; charset=utf-8";
}  // namespace

std::optional<NodeMetrics> NodeServer::ask(http::Exchange& exchange) {
  struct Asked {
    std::atomic_flag over;  // whoever sets it goes on
    std::optional<NodeMetrics> metrics;
  };
  const auto asked = std::make_shared<Asked>();
  boost::asio::steady_timer timer(io_, node_patience);
  exchange.await([&](const http::Exchange::Resume& resume) {
    timer.async_wait([asked, resume](const boost::system::error_code&) {
      if (!asked->over.test_and_set()) resume();
    });
    node_->ask([asked, resume](NodeMetrics metrics) {
      if (asked->over.test_and_set()) return;
      asked->metrics = std::move(metrics);
      resume();
    });
  });
  return std::move(asked->metrics);
}

void NodeServer::handle(http::Exchange& exchange) {
  const http::Request& request = exchange.request;
  if (request.method != "GET" && request.method != "HEAD")
    return respond_text(exchange, 405, plain_text, "Only GET and HEAD are supported.\n");
  const bool metrics = request.path == "/metrics";
  if (!metrics && request.path != "/healthz")
    return respond_text(exchange, 404, plain_text, "Not found. This port serves /metrics and /healthz.\n");
  auto node = ask(exchange);
  if (!node) return respond_text(exchange, 503, plain_text, "The node does not respond; a drive may be hanging.\n");
  if (metrics) {
    const NodeMeasured measured{std::move(*node), own_process(), s3 ? s3->counts() : ServiceCounts{},
                                nfs ? nfs->counts() : ServiceCounts{}};
    return respond_text(exchange, 200, exposition_type, exposition(node_metrics(), measured));
  }
  const std::string& trouble = node->status.trouble;
  respond_text(exchange, trouble.empty() ? 200 : 503, plain_text, (trouble.empty() ? "ok" : trouble) + "\n");
}

// proc(5): /proc/self/stat has the name of the program in parentheses; what follows begins with field 3.
ProcessMetrics own_process() {
  ProcessMetrics m;
  std::ifstream in("/proc/self/stat");
  std::string text(std::istreambuf_iterator<char>(in), {});
  std::istringstream fields(text.substr(std::min(text.rfind(')') + 1, text.size())));
  const std::vector<std::string> words{std::istream_iterator<std::string>(fields), {}};
  const auto field = [&](std::size_t number) {
    return number - 3 < words.size() ? std::strtoull(words[number - 3].c_str(), nullptr, 10) : 0;
  };
  const auto ticks = static_cast<std::uint64_t>(::sysconf(_SC_CLK_TCK));
  m.cpu_us = (field(14) + field(15)) * 1'000'000 / ticks;
  m.resident_bytes = field(24) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  std::ifstream stat("/proc/stat");
  for (std::string word; stat >> word;)
    if (std::uint64_t boot = 0; word == "btime" && stat >> boot) m.started_s = boot + field(22) / ticks;
  std::error_code ignored;
  for (std::filesystem::directory_iterator at("/proc/self/fd", ignored), end; at != end; at.increment(ignored))
    ++m.open_files;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) m.max_open_files = limit.rlim_cur;
  return m;
}

}  // namespace sd::monitor
