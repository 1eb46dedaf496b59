#include "runtime/node/block_devices.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>

#include "runtime/node/extent_image.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::runtime {

namespace block_devices {

// "MAJOR:MINOR"; empty if the path does not exist.
std::string number_of(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) return {};
  const dev_t device = S_ISBLK(status.st_mode) ? status.st_rdev : status.st_dev;
  return fmt::format("{}:{}", major(device), minor(device));
}

std::string first_line(const std::filesystem::path& path) {
  std::string line;
  std::ifstream file(path);
  std::getline(file, line);
  return std::string(secure::trimmed(line));
}

// Sorted.
std::vector<std::filesystem::path> entries_of(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> all;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    all.push_back(at->path());
  std::ranges::sort(all);
  return all;
}

}  // namespace block_devices

std::string udev_property(const std::string& device, const std::string& key) {
  std::ifstream file("/run/udev/data/b" + block_devices::number_of(device));
  const std::string prefix = "E:" + key + "=";
  for (std::string line; std::getline(file, line);)
    if (line.starts_with(prefix)) return line.substr(prefix.size());
  return {};
}

std::string serial_of(const std::string& path) {
  constexpr std::size_t max_serial = 128;
  std::string serial = udev_property(path, "ID_SERIAL_SHORT");
  // A partition has the serial number of its drive.
  for (const char* file : {"device/serial", "serial", "../device/serial", "../serial"})
    if (serial.empty())
      serial = block_devices::first_line("/sys/dev/block/" + block_devices::number_of(path) + "/" + file);
  std::ranges::replace_if(serial, [](char c) { return c < ' ' || c > '~'; }, '?');
  return serial.substr(0, max_serial);
}

// It bypasses the page cache, as the store does.
std::uint64_t extent_label_id(const std::string& device) {
  OpenFile file;
  file.fd = ::open(device.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_DIRECT);
  alignas(extent_label_bytes) std::array<char, extent_label_bytes> bytes{};
  for (const std::uint64_t offset : extent_label_offsets) {
    if (file.fd < 0 || ::pread(file.fd, bytes.data(), bytes.size(), static_cast<off_t>(offset)) != std::ssize(bytes))
      continue;
    if (const auto label = decode_label({bytes.data(), bytes.size()})) return label->id;
  }
  return 0;
}

std::vector<std::string> free_block_devices() {
  using namespace block_devices;
  std::vector<std::string> found;
  for (const std::filesystem::path& entry : entries_of("/sys/class/block")) {
    std::string name = entry.filename();
    std::ranges::replace(name, '!', '/');
    if (first_line(entry / "size") != "0" && entries_of(entry / "holders").empty()) found.push_back("/dev/" + name);
  }
  return found;
}

std::string stable_device_name(const std::string& device) {
  if (device.starts_with("/dev/disk/") || device.starts_with("/dev/mapper/")) return device;
  for (const std::filesystem::path& link : block_devices::entries_of("/dev/disk/by-id"))
    if (is_block_device(link) && block_devices::number_of(link) == block_devices::number_of(device)) return link;
  return device;
}

}  // namespace sd::runtime
