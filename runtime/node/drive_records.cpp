#include "runtime/node/drive_records.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <ctime>
#include <nlohmann/json.hpp>
#include <thread>

#include "runtime/node/block_devices.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/os/threads.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::runtime {

std::expected<std::vector<DriveRecord>, std::string> read_drive_records(const std::string& directory) {
  constexpr std::size_t max_bytes = 1U << 20;
  const std::string path = directory + "/drives";
  OpenFile file;
  file.fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file.fd < 0 && (errno == ENOENT || errno == ENOTDIR || ::access(directory.c_str(), X_OK) != 0)) return {};
  std::string text(max_bytes, '\0');
  const ssize_t size = file.fd < 0 ? -1 : ::read(file.fd, text.data(), text.size());
  if (size < 0) return std::unexpected(fmt::format("cannot read {}: {}", path, std::strerror(errno)));
  text.resize(static_cast<std::size_t>(size));
  const auto list = nlohmann::json::parse(text, nullptr, false);
  const auto is_valid = [](const nlohmann::json& each) {
    return each.contains("path") && each["path"].is_string() && each.contains("label") &&
           each["label"].is_number_unsigned();
  };
  if (!list.is_array() || !std::ranges::all_of(list, is_valid))
    return std::unexpected(path + " is damaged: delete it, and name the node's data drives with --disk");
  std::vector<DriveRecord> records;
  for (const auto& each : list)
    records.push_back({each["path"].get<std::string>(), each["label"].get<std::uint64_t>()});
  return records;
}

std::expected<void, std::string> write_drive_records(const std::string& directory,
                                                     const std::vector<DriveRecord>& records) {
  auto list = nlohmann::json::array();
  for (const DriveRecord& record : records) list.push_back({{"path", record.path}, {"label", record.label}});
  const std::string text = list.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
  if (auto ok = secure::write_file(directory + "/drives", text, 0600, true); !ok) return ok;
  OpenFile entries;
  entries.fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (entries.fd >= 0 && ::fsync(entries.fd) == 0) return {};
  return std::unexpected(fmt::format("cannot sync {}: {}", directory, std::strerror(errno)));
}

std::optional<std::string> locate_drive(const DriveRecord& record, unsigned timeout_s) {
  const auto has_label = [&](const std::string& device, unsigned within_s) {
    return call_unless_hung(within_s, [device] { return extent_label_id(device); }) == record.label;
  };
  if (record.label == 0 || has_label(record.path, timeout_s)) return record.path;
  for (const std::string& device : free_block_devices())
    if (has_label(device, std::min(timeout_s, 2U))) return stable_device_name(device);
  return std::nullopt;
}

static bool has_just_booted() {
  constexpr time_t boot_s = 60;
  timespec uptime{};
  return ::clock_gettime(CLOCK_BOOTTIME, &uptime) == 0 && uptime.tv_sec < boot_s;
}

std::optional<std::string> await_drive(const DriveRecord& record, unsigned timeout_s,
                                       const std::function<void()>& on_wait) {
  auto found = locate_drive(record, timeout_s);
  if (!found && has_just_booted()) on_wait();
  while (!found && has_just_booted()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
    found = locate_drive(record, timeout_s);
  }
  return found;
}

}  // namespace sd::runtime
