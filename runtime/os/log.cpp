#include "runtime/os/log.hpp"

#include <fmt/format.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/null_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iterator>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>

#include "runtime/os/log_limit.hpp"

namespace sd::runtime {

namespace {
spdlog::level::level_enum spdlog_level(Log::Level level) {
  switch (level) {
    case Log::Level::debug: return spdlog::level::debug;
    case Log::Level::info: return spdlog::level::info;
    case Log::Level::warning: return spdlog::level::warn;
    case Log::Level::error: return spdlog::level::err;
    case Log::Level::audit: break;
  }
  return spdlog::level::critical;
}

// The library has no level for what is neither good nor bad, and always written.
std::string_view level_of(const spdlog::details::log_msg& message) {
  const auto name = spdlog::level::to_string_view(message.level);
  return message.level == spdlog::level::critical ? "audit" : std::string_view(name.data(), name.size());
}

class LevelName final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm&, spdlog::memory_buf_t& out) override {
    fmt::format_to(std::back_inserter(out), "{:<7}", level_of(message));
  }
  std::unique_ptr<custom_flag_formatter> clone() const override { return std::make_unique<LevelName>(); }
};

// A message may quote any bytes that a client sent.
class JsonFields final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm&, spdlog::memory_buf_t& out) override {
    const nlohmann::json text = std::string(message.payload.data(), message.payload.size());
    fmt::format_to(std::back_inserter(out), "\"level\":\"{}\",\"message\":{}", level_of(message),
                   text.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  }
  std::unique_ptr<custom_flag_formatter> clone() const override { return std::make_unique<JsonFields>(); }
};

std::unique_ptr<spdlog::formatter> line_formatter(Log::Format format) {
  auto formatter = std::make_unique<spdlog::pattern_formatter>();
  if (format == Log::Format::json)
    formatter->add_flag<JsonFields>('*').set_pattern("{\"time\":\"%Y-%m-%dT%H:%M:%S.%e%z\",%*}");
  else
    formatter->add_flag<LevelName>('*').set_pattern("%Y-%m-%d %H:%M:%S.%e%z %* %v");
  return formatter;
}
}  // namespace

// A file that can be changed for a new one of the same name. A line that does not fit onto the disk is lost.
class Log::FileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit FileSink(std::string path) : path_(std::move(path)) {}
  ~FileSink() override {
    if (file_) std::fclose(file_);
  }

  std::expected<void, std::string> open() {
    std::FILE* opened = std::fopen(path_.c_str(), "ae");
    if (!opened)
      return std::unexpected(fmt::format("cannot open the log file {}: {}{}", path_, std::strerror(errno),
                                         errno == ENOENT ? "; create its directory first" : ""));
    const std::lock_guard lock(mutex_);
    if (file_) std::fclose(file_);
    file_ = opened;
    return {};
  }

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    std::fwrite(line.data(), 1, line.size(), file_);
  }
  void flush_() override { std::fflush(file_); }

  const std::string path_;
  std::FILE* file_ = nullptr;
};

struct Log::Limited {
  std::mutex mutex;
  LogLimit limit;
};

Log::Log(std::shared_ptr<spdlog::logger> logger, std::shared_ptr<FileSink> file)
    : logger_(std::move(logger)), file_(std::move(file)), limited_(std::make_shared<Limited>()) {}

std::expected<Log, std::string> Log::open(Level level, const std::string& file, Format format) {
  spdlog::sink_ptr sink;
  std::shared_ptr<FileSink> file_sink;
  if (file.empty()) {
    sink = std::make_shared<spdlog::sinks::stderr_sink_mt>();
  } else {
    sink = file_sink = std::make_shared<FileSink>(file);
    if (auto opened = file_sink->open(); !opened) return std::unexpected(std::move(opened.error()));
  }
  auto logger = std::make_shared<spdlog::logger>("sheep", std::move(sink));
  logger->set_formatter(line_formatter(format));
  logger->set_level(spdlog_level(level));
  logger->flush_on(spdlog::level::info);
  return Log(std::move(logger), std::move(file_sink));
}

std::expected<void, std::string> Log::reopen() const {
  if (!file_) return {};
  return file_->open();
}

void Log::on_sighup() const {
  if (const auto opened = reopen(); !opened)
    write(Level::error, fmt::format("received SIGHUP: {}; logging continues in the old file", opened.error()));
  else
    info(to_file() ? "received SIGHUP: the log file was reopened"
                   : "received SIGHUP: the log goes to the terminal, so there is no file to reopen");
}

Log Log::terminal() { return std::move(*open(Level::info, "")); }

Log Log::none() {
  return Log(std::make_shared<spdlog::logger>("none", std::make_shared<spdlog::sinks::null_sink_mt>()));
}

void Log::set_level(Level level) const { logger_->set_level(spdlog_level(level)); }

void Log::write(Level level, std::string_view text) const {
  if (!logger_->should_log(spdlog_level(level))) return;
  if (level > Level::debug && level != Level::audit) {
    bool admitted = false;
    {
      const std::lock_guard lock(limited_->mutex);
      admitted = limited_->limit.admit(LogLimit::Clock::now(), level, text);
    }
    tell_left_out();  // what came before this line
    if (!admitted) return;
  }
  logger_->log(spdlog_level(level), "{}", text);
}

void Log::tell_left_out(bool all) const {
  std::vector<LogLine> lines;
  {
    const std::lock_guard lock(limited_->mutex);
    lines = limited_->limit.left_out(LogLimit::Clock::now(), all);
  }
  for (const LogLine& line : lines) logger_->log(spdlog_level(line.level), "{}", line.text);
}

void Log::flush() const { logger_->flush(); }

}  // namespace sd::runtime
