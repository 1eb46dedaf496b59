#include "runtime/services/monitor/history_file.hpp"

#include <algorithm>

namespace sd::monitor {

namespace {

// Rows are in the order of their rowid: the clock may be set back.
constexpr const char* schema =
    "CREATE TABLE IF NOT EXISTS points (time_ms, read_rate, write_rate, requests, latency_us, used, size);"
    "CREATE TABLE IF NOT EXISTS events (time_ms, severity, text);"
    "CREATE TABLE IF NOT EXISTS findings (severity, code, text, node, since_ms, alerted)";

client::Severity severity_of(std::int64_t number) {
  return static_cast<client::Severity>(
      std::clamp<std::int64_t>(number, 0, std::to_underlying(client::Severity::error)));
}

}  // namespace

std::expected<HistoryFile, std::string> HistoryFile::open(const std::string& path) {
  auto db = catalog::Database::open_file(path);
  if (!db) return std::unexpected(std::move(db.error()));
  (*db)->script(schema);
  if ((*db)->failed()) return std::unexpected((*db)->failure_text());
  return HistoryFile(std::move(*db));
}

std::expected<Past, std::string> HistoryFile::read() {
  Past past;
  for (auto row = db_->query("SELECT * FROM points ORDER BY rowid DESC LIMIT ?", ClusterStory::points); row.next();) {
    const auto at = [&](int column) { return static_cast<std::uint64_t>(row.integer(column)); };
    past.points.push_front({row.integer(0), at(1), at(2), at(3), at(4), at(5), at(6)});
  }
  for (auto row = db_->query("SELECT * FROM events ORDER BY rowid DESC LIMIT ?", ClusterStory::events); row.next();)
    past.events.push_front({row.integer(0), severity_of(row.integer(1)), std::string(row.text(2))});
  for (auto row = db_->query("SELECT * FROM findings"); row.next();) {
    const client::Finding finding{severity_of(row.integer(0)), std::string(row.text(1)), std::string(row.text(2)),
                                  std::string(row.text(3))};
    past.open[key_of(finding)] = {finding, row.integer(4), row.integer(5) != 0};
  }
  if (db_->failed()) return std::unexpected(db_->failure_text());
  return past;
}

std::expected<void, std::string> HistoryFile::append(const ClusterStory& story) {
  const Past& past = story.past();
  const std::int64_t now_ms = story.last().time_ms;
  db_->script("BEGIN");
  if (!past.points.empty() && past.points.back().time_ms == now_ms) {
    const Point& p = past.points.back();
    db_->run("INSERT INTO points VALUES (?, ?, ?, ?, ?, ?, ?)", p.time_ms, p.read_rate, p.write_rate, p.requests,
             p.latency_us, p.used, p.size);
  }
  for (const Event& event : past.events)
    if (event.time_ms == now_ms)
      db_->run("INSERT INTO events VALUES (?, ?, ?)", now_ms, std::to_underlying(event.severity), event.text);
  db_->run("DELETE FROM points WHERE rowid <= (SELECT max(rowid) FROM points) - ?", ClusterStory::points);
  db_->run("DELETE FROM events WHERE rowid <= (SELECT max(rowid) FROM events) - ?", ClusterStory::events);
  db_->script("DELETE FROM findings");
  for (const auto& [key, one] : past.open)
    db_->run("INSERT INTO findings VALUES (?, ?, ?, ?, ?, ?)", std::to_underlying(one.finding.severity),
             one.finding.code, one.finding.text, one.finding.node, one.since_ms, one.alerted);
  db_->script("COMMIT");
  if (!db_->failed()) return {};
  std::string why = db_->failure_text();
  db_->forgive();
  if (db_->in_transaction()) db_->script("ROLLBACK");
  return std::unexpected(std::move(why));
}

}  // namespace sd::monitor
