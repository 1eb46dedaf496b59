// Keeps the past of a monitor in a file of SQLite. It holds as many points and events as a ClusterStory, and no more.
// For one thread at a time. Errors are SQLite's words.
#pragma once
#include <expected>
#include <memory>
#include <string>

#include "core/services/monitor/cluster_story.hpp"
#include "runtime/services/catalog/database.hpp"

namespace sd::monitor {

class HistoryFile {
 public:
  // Creates the file if it is missing.
  static std::expected<HistoryFile, std::string> open(const std::string& path);

  std::expected<Past, std::string> read();
  // Adds what the story's last look has brought, or after an error nothing. The next look may be tried all the same.
  std::expected<void, std::string> append(const ClusterStory& story);

 private:
  explicit HistoryFile(std::unique_ptr<catalog::Database> db) : db_(std::move(db)) {}
  std::unique_ptr<catalog::Database> db_;
};

}  // namespace sd::monitor
