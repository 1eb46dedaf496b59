// shepherd: the monitor. It follows a cluster as a client that only asks, shows it to people and programs, and sends
// alerts. With --witness it also joins, and holds a vote in the cluster log: then two storing nodes survive the loss of
// one.
#include <fmt/format.h>

#include <cmath>
#include <csignal>

#include "apps/daemon/daemon.hpp"
#include "apps/shepherd/legacy_witness.hpp"
#include "core/base/program_version.hpp"
#include "runtime/net/address.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/os/service_manager.hpp"
#include "runtime/services/monitor/cluster_server.hpp"

namespace {

using sd::monitor::ClusterServer;
using sd::monitor::MonitorOptions;
using sd::options::Empty;
using sd::options::Unit;

constexpr const char* default_directory = "/var/lib/shepherd";
constexpr const char* witness_only[] = {
    "--listen",   "--advertise",  "--zone", "--name", "--location", "--heartbeat-timeout", "--witness-heartbeat",
    "--disk-key", "--allow-plain"};

struct Arguments : sd::daemon::Arguments {
  std::string bind, listen, webhook, command;
  std::uint16_t port = 7100, witness_port = 7102;
  double interval_s = 5;
  std::uint32_t failure_timeout_s = 30;
  bool witness = false;
};

void define(sd::options::CommandLine& app, Arguments& a) {
  a.directory = default_directory;
  app.version(sd::version_line("shepherd"));
  app.configuration(a.check_only);
  app.footer(
      "Examples:\n"
      "  shepherd --seed 10.0.0.1:7000      # the page is at http://127.0.0.1:7100/\n"
      "  shepherd --seed 10.0.0.1:7000 --alert-command 'logger -p daemon.crit \"$SHEEPDOG_ALERT\"'\n"
      "  shepherd --witness -l 10.0.0.3 --seed 10.0.0.1:7000 --seed 10.0.0.2:7000      # third vote for two nodes\n"
      "shepherd needs a few MiB of storage and never stores VDI data.\n"
      "--seed with -l, -y, -z or --heartbeat-timeout, but without --witness or --config, also starts a witness: its "
      "port\n"
      "defaults to 7100, --heartbeat-interval means --witness-heartbeat, and the web page is off unless --port is "
      "given.\n" +
      std::string(sd::daemon::exit_codes));
  app.option("DIR,--directory", a.directory,
             "Directory for the history and a witness's copy of the cluster log; created if missing")
      .show_default()
      .may_be_empty(Empty::nowhere);
  app.option("-b,--bind-addr,--http-bind", a.bind,
             "Address to listen on for the web page, which needs no authentication (default: 127.0.0.1)")
      .may_be_empty(Empty::anywhere);
  app.option("-p,--port,--http-port", a.port, "Port of the web page, /metrics and /healthz; 0: off")
      .show_default()
      .range(0, 65535);
  app.option("--heartbeat-interval", a.interval_s, "Seconds between polls of the nodes")
      .show_default()
      .range(0.1, 60.0)
      .unit(Unit::seconds);
  app.option("--failure-timeout", a.failure_timeout_s,
             "Send an alert when a warning or error has lasted this many seconds")
      .show_default()
      .range(0, 86400)
      .unit(Unit::seconds);
  app.option("--alert-webhook", a.webhook, "POST alerts to this URL as JSON; requires curl")
      .value_name("URL")
      .may_be_empty(Empty::if_quoted);
  app.option("--alert-command", a.command,
             "Run this shell command for alerts, with JSON on standard input and the text in $SHEEPDOG_ALERT")
      .may_be_empty(Empty::if_quoted);
  app.flag("--witness", a.witness, "Also join the cluster as a witness, which votes but stores no data");
  app.option("-l,--listen", a.listen,
             "ADDR[:PORT] of the witness for dog; other nodes connect to the next port (default: --bind-addr if given, "
             "otherwise 0.0.0.0; port 7102)")
      .may_be_empty(Empty::anywhere);
  app.option("--log-level", a.log_level, "Lowest severity that is logged")
      .show_default()
      .one_of({"debug", "info", "warning", "error"});
  sd::daemon::define(app, a, "--witness-heartbeat")
      .describe("HOST:PORT of a node of the cluster; may be repeated (default without --witness: 127.0.0.1:7000)");
  app.find("--cluster-key")
      .describe("File with a monitor key (`dog security issue monitor`); a witness needs the cluster key");
  app.find("--tls-certificates")
      .describe(
          "Directory with a monitor certificate and the trusted CA certificates; a witness needs a node certificate");
  for (const char* name : witness_only) app.find(name).under("With --witness");
}

void check(const sd::options::CommandLine& app, const Arguments& a) {
  if (std::isnan(a.interval_s)) throw sd::options::Misuse("--heartbeat-interval must be a number");
  if (!a.webhook.empty() && !a.webhook.starts_with("http://") && !a.webhook.starts_with("https://"))
    throw sd::options::Misuse("--alert-webhook must begin with http:// or https://");
  if (a.witness) {
    if (a.seeds.empty()) throw sd::options::Misuse("--witness needs --seed");
    return;
  }
  // The cluster counts on that vote. A monitor in its place would run, and look well.
  if (sd::runtime::has_identity(a.directory))
    throw sd::options::Misuse(a.directory +
                              " belongs to a cluster member, or cannot be read: add --witness if it is a witness's "
                              "directory, or give the monitor another directory");
  for (const char* name : witness_only)
    if (app.given(name))
      throw sd::options::Misuse(std::string(name) + " needs --witness" + (a.seeds.empty() ? " and --seed" : ""));
}

std::expected<MonitorOptions, std::string> monitor_options(const Arguments& a) {
  using Kind = sd::monitor::Receiver::Kind;
  MonitorOptions o;
  for (const std::string& text : a.seeds) {
    const auto seed = sd::runtime::parse_address(text, 7000);
    if (!seed) return std::unexpected(seed.error());
    o.first.push_back(*seed);
  }
  if (o.first.empty()) o.first.push_back(sd::Endpoint::v4(127, 0, 0, 1, 7000));
  o.keys = {a.cluster_key, a.certificates};
  if (!o.keys.empty())
    if (const auto keys = sd::secure::Keys::load(o.keys); !keys) return std::unexpected(keys.error());
  o.interval = std::chrono::milliseconds(std::lround(a.interval_s * 1000));
  o.failure_timeout = std::chrono::seconds(a.failure_timeout_s);
  o.history_path = a.directory + "/history.db";
  o.cluster_path =
      a.directory + "/.cluster";  // older releases refuse a directory with a visible file that they do not know
  if (!a.webhook.empty()) o.receivers.push_back({Kind::webhook, a.webhook});
  if (!a.command.empty()) o.receivers.push_back({Kind::command, a.command});
  return o;
}

int cannot_start(const std::string& why) { return sd::daemon::refuse_start("shepherd", why); }

// Options are also checked beside a service that runs, and has the port.
std::expected<void, std::string> listen(const Arguments& a, const sd::Endpoint& page, ClusterServer& server) {
  if (page.port == 0 || a.check_only) return {};
  return server.listen(page);
}

std::string describe_page(const sd::Endpoint& page) {
  return page.port == 0 ? "the web page is off" : fmt::format("the web page is at http://{}/", sd::to_string(page));
}

int run_witness(const Arguments& a, const sd::Endpoint& page, MonitorOptions monitor) {
  const auto at = sd::runtime::parse_address(!a.listen.empty() ? a.listen
                                             : !a.bind.empty() ? a.bind
                                                               : "0.0.0.0",
                                             a.witness_port);
  if (!at) return cannot_start(at.error());
  if (page.port == at->port || page.port == at->port + 1)
    return cannot_start(fmt::format(
        "the witness uses ports {} and {}: choose another port for the web page with --port", at->port, at->port + 1));
  auto o = sd::daemon::loop_options(a, *at);
  if (!o) return cannot_start(o.error());
  if (const auto ok = sd::daemon::use_keys(a, "", *o); !ok) return cannot_start(ok.error());
  o->node.vnodes = 0;
  o->node.witness = true;
  o->node.journal_bytes = 4u << 20;
  o->node.apply_bytes = 1u << 20;
  o->node.max_dirty_bytes = 2u << 20;

  ClusterServer server;
  if (const auto ok = listen(a, page, server); !ok) return cannot_start(ok.error());
  monitor.first.insert(monitor.first.begin(), o->node.address);
  o->started = [&](const sd::runtime::Log& log, const auto&) { server.follow(monitor, log); };
  return sd::daemon::run("shepherd", a, std::move(o), [&](const sd::NodeOptions& node, const std::string& directory) {
    return fmt::format("shepherd {} is a witness and keeps the cluster log in {} (zone {}); {}",
                       sd::to_string(node.address), directory, node.zone, describe_page(page));
  });
}

// Until SIGTERM or SIGINT.
void follow(ClusterServer& server, const MonitorOptions& options, const sd::runtime::Log& log) {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) ::sigaddset(&signals, signal);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);  // before there are threads: they inherit it
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) std::signal(signal, SIG_DFL);  // an ignored one may get lost
  server.follow(options, log);
  sd::runtime::ServiceManager manager;
  for (int signal = 0; signal != SIGTERM && signal != SIGINT;) {
    manager.ready(server.status());
    manager.alive();
    log.tell_left_out();
    constexpr timespec second{1, 0};
    signal = ::sigtimedwait(&signals, nullptr, &second);
    if (signal == SIGHUP) log.on_sighup();
  }
  manager.stopping();
  log.info("the monitor is stopping");
  log.tell_left_out(true);
}

int run_monitor(const Arguments& a, const sd::Endpoint& page, MonitorOptions options) {
  if (a.check_only) return sd::daemon::report_checked("shepherd", a);
  std::signal(SIGPIPE, SIG_IGN);
  const auto log = sd::daemon::open_log(a);
  if (!log) return cannot_start(log.error());
  const auto directory = sd::runtime::DataDirectory::open(a.directory, "", *log);
  if (!directory) {
    // Any user may have a look at a cluster, without making a place for that first.
    if (a.directory != default_directory) return cannot_start(directory.error());
    log->warning("history is disabled: " + directory.error());
    options.history_path.clear();
    options.cluster_path.clear();
  }
  ClusterServer server;
  if (const auto ok = listen(a, page, server); !ok) return cannot_start(ok.error());
  log->info(fmt::format("shepherd monitors the cluster of {} and does not vote; {}", sd::to_string(options.first[0]),
                        describe_page(page)));
  follow(server, options, *log);
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  sd::options::CommandLine app(
      "shepherd: the monitor of a Sheepdog cluster. Serves a status page, sends alerts, and can be a witness.",
      "shepherd");
  Arguments a;
  define(app, a);
  std::vector<std::string> words(argv, argv + argc);
  if (sd::daemon::rewrite_legacy_witness(words)) {
    a.witness_port = sd::daemon::legacy_witness_port;
    a.port = 0;  // no page, unless --port asks for one
  }
  std::vector<char*> rewritten;
  for (std::string& word : words) rewritten.push_back(word.data());
  const auto count = static_cast<int>(rewritten.size());
  if (const auto code = sd::daemon::parse(app, count, rewritten.data(), a, [&] { check(app, a); })) return *code;
  sd::runtime::ignore_harmless_signals();
  auto options = monitor_options(a);
  if (!options) return cannot_start(options.error());
  const auto page = sd::runtime::parse_address(a.bind.empty() ? "127.0.0.1" : a.bind, a.port);
  if (!page) return cannot_start(page.error());
  return (a.witness ? run_witness : run_monitor)(a, *page, std::move(*options));
}
