#include "runtime/services/monitor/cluster_server.hpp"

#include <boost/asio/post.hpp>
#include <future>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/services/http/text.hpp"
#include "core/services/monitor/views.hpp"
#include "runtime/services/monitor/page_files.hpp"

namespace sd::monitor {

namespace {

constexpr std::size_t alerts_in_a_message = 20;

// Names of disks may hold anything that is text.
std::string text_of(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

const PageFile* page_file_at(std::string_view path) {
  constexpr std::string_view folder = "/page/";
  for (const PageFile& file : page_files())
    if (file.name == "index.html" ? path == "/" : path.starts_with(folder) && path.substr(folder.size()) == file.name)
      return &file;
  return nullptr;
}

void respond_file(http::Exchange& exchange, const PageFile& file) {
  const http::Headers headers{
      {"content-type", std::string(file.content_type)},
      {"cache-control", "no-store"},
      {"x-content-type-options", "nosniff"},
      {"content-security-policy",
       "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
       "form-action 'none'; require-trusted-types-for 'script'"}};
  exchange.respond(200, headers, file.text);
}

}  // namespace

Past ClusterServer::read_history(const std::string& path) {
  if (path.empty()) return {};
  auto file = HistoryFile::open(path);
  auto past = file ? file->read() : std::unexpected(file.error());
  if (!past) {
    log_.warning("history is disabled: " + path + ": " + past.error() +
                 "; if the file is damaged, remove it and restart shepherd");
    return {};
  }
  history_ = std::move(*file);
  return std::move(*past);
}

std::string ClusterServer::status() {
  std::promise<std::string> promise;
  auto answer = promise.get_future();
  boost::asio::post(io_, [this, to = std::move(promise)]() mutable { to.set_value(story_.trouble()); });
  const std::string trouble = answer.get();
  return trouble.empty() ? "the cluster reports no errors" : trouble.substr(0, trouble.find('\n'));
}

void ClusterServer::follow(const MonitorOptions& options, const runtime::Log& log) {
  log_ = log;
  interval_ = options.interval;
  story_ = ClusterStory(options.failure_timeout.count(), read_history(options.history_path));
  for (const Receiver& receiver : options.receivers) senders_.emplace_back(receiver, log);
  start();
  follower_ = std::make_unique<Follower>(
      options.first, options.keys, [log](const std::string& text) { log.warning(text); },
      KnownCluster(options.cluster_path));
  looking_ = std::thread([this, interval = options.interval] {
    std::unique_lock lock(mutex_);
    while (!end_) {
      lock.unlock();
      Look look = follower_->look();
      lock.lock();
      if (end_) break;  // the look was cut short, and would say that nodes are silent
      boost::asio::post(io_, [this, seen = std::move(look)]() mutable { add(std::move(seen)); });
      ended_.wait_for(lock, interval, [this] { return end_; });
    }
  });
}

ClusterServer::~ClusterServer() {
  {
    const std::lock_guard lock(mutex_);
    end_ = true;
  }
  if (follower_) follower_->end();
  ended_.notify_one();
  if (looking_.joinable()) looking_.join();
  stop();
}

void ClusterServer::send_alerts(std::span<const Alert> alerts) {
  for (const Alert& alert : alerts) log_.info("alert: " + to_string(alert));
  while (!alerts.empty()) {
    const auto some = alerts.first(std::min(alerts.size(), alerts_in_a_message));
    const auto message = alert_message(some, story_.last().time_ms);
    for (AlertSender& sender : senders_) sender.send(text_of(message), message["text"].get<std::string>());
    alerts = alerts.subspan(some.size());
  }
}

void ClusterServer::add(Look look) {
  send_alerts(story_.add(std::move(look)));
  if (history_)
    if (const auto kept = history_->append(story_); !kept) log_.warning("cannot write the history: " + kept.error());
  overview_ = text_of(story_.overview());
  ++looks_;
  looked_ = std::chrono::steady_clock::now();
  for (const auto& resume : std::exchange(waiting_, {})) resume();
}

void ClusterServer::send_events(http::Exchange& exchange) {
  exchange.begin(200, {{"content-type", "text/event-stream"}, {"cache-control", "no-store"}}, std::nullopt);
  exchange.send("retry: 2000\nevent: history\ndata: " + text_of(story_.history()) + "\n\n");
  for (std::uint64_t seen = 0;;) {
    if (seen == looks_)
      exchange.await([this](http::Exchange::Resume resume) { waiting_.push_back(std::move(resume)); });
    seen = looks_;
    exchange.send("event: overview\ndata: " + overview_ + "\n\n");
  }
}

std::optional<nlohmann::ordered_json> ClusterServer::api_reply(const http::Request& request) const {
  const std::string_view path = request.path;
  const auto query = http::Query::parse(request.query);
  const std::size_t first = http::parse_number(query.get("first")).value_or(0);
  if (path == "/api/status")
    return status_view(story_.last(), (std::chrono::steady_clock::now() - looked_) / std::chrono::milliseconds(1),
                       interval_.count());
  if (path == "/api/overview") return story_.overview();
  if (path == "/api/history") return story_.history();
  if (path == "/api/disks") return story_.disks(std::string(query.get("search")), first);
  if (path == "/api/operations") return operations_view(story_.last());
  if (path == "/api/nodes") return nodes_view(story_);
  if (path == "/api/node") return node_view(story_, query.get("id"));
  if (path == "/api/pools") return pools_view(story_.last());
  if (path == "/api/pool") return pool_view(story_.last(), query.get("name"));
  if (path == "/api/vdi") return vdi_view(story_, query.get("name"));
  if (path == "/api/vdis")
    return vdis_view(story_, {.search = query.get("search"),
                              .pool = query.get("pool"),
                              .node = query.get("node"),
                              .sort = query.get("sort"),
                              .degraded = query.has("degraded"),
                              .all = query.has("all"),
                              .first = first,
                              .count = http::parse_number(query.get("count")).value_or(VdiQuery::max_count)});
  return std::nullopt;
}

void ClusterServer::handle(http::Exchange& exchange) {
  const http::Request& request = exchange.request;
  constexpr std::string_view plain_text = "text/plain; charset=utf-8";
  if (request.method != "GET" && request.method != "HEAD")
    return respond_text(exchange, 405, plain_text, "Only GET and HEAD are supported.\n");
  if (const PageFile* file = page_file_at(request.path)) return respond_file(exchange, *file);
  if (request.path == "/api/events") return send_events(exchange);
  if (const auto reply = api_reply(request)) return respond_text(exchange, 200, "application/json", text_of(*reply));
  if (request.path == "/metrics")
    return respond_text(exchange, 200, "text/plain; version=0.0.4; charset=utf-8",
                        exposition(cluster_metrics(), story_.last()));
  if (request.path == "/healthz") {
    const std::string trouble = story_.trouble();
    return respond_text(exchange, trouble.empty() ? 200 : 503, plain_text, trouble.empty() ? "ok\n" : trouble);
  }
  respond_text(exchange, 404, plain_text, "Not found.\n");
}

}  // namespace sd::monitor
