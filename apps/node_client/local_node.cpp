#include "apps/node_client/local_node.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <expected>
#include <map>
#include <ranges>

#include "apps/options/config_file.hpp"
#include "apps/options/value_rule.hpp"
#include "runtime/net/address.hpp"

namespace sd::node_client {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view main_file = "sheep.conf";
constexpr std::size_t max_files = 256, max_remarks = 4;

struct NodeFile {
  fs::path path;
  LocalNode node;
  bool sets_address = false;  // bind-addr or port
};

// Folds the spellings that sheep accepts: any case, - or _, the short option, a [sheep] or [default] section.
std::string setting_key(std::string_view name) {
  const auto fold = [](std::string_view text) {
    std::string key = options::lower_case(text);
    std::erase_if(key, [](char c) { return c == '-' || c == '_'; });
    return key;
  };
  if (const std::size_t dot = name.find('.'); dot != std::string_view::npos) {
    const std::string section = fold(name.substr(0, dot));
    if (section == "sheep" || section == "default") name.remove_prefix(dot + 1);
  }
  return name == "b" ? "bindaddr" : name == "p" ? "port" : fold(name);
}

std::optional<std::uint16_t> port_value(const std::string& value) {
  const std::string text = options::normalize({.kind = options::Kind::integer}, value).value_or("");
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (error != std::errc() || end != text.data() + text.size() || port == 0) return std::nullopt;
  return port;
}

// Where a local client reaches a socket that is bound to `value`.
std::optional<std::vector<std::string>> hosts_value(const std::string& value) {
  const auto address = runtime::split_address(value, 1);
  if (!address) return std::nullopt;
  in_addr v4{};
  in6_addr v6{};
  if (::inet_pton(AF_INET, address->host.c_str(), &v4) == 1 && v4.s_addr == INADDR_ANY)
    return std::vector<std::string>{"127.0.0.1"};
  // A socket on :: normally accepts IPv4 too, which matters where loopback has no IPv6 address.
  if (::inet_pton(AF_INET6, address->host.c_str(), &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6))
    return std::vector<std::string>{"::1", "127.0.0.1"};
  return std::vector<std::string>{address->host};
}

// Skips what is no address: sheep reports that.
void add_seeds(const std::vector<std::string>& values, std::vector<std::string>& seeds) {
  for (const std::string& value : values)
    for (const auto word : std::views::split(value, ','))
      if (const auto seed = runtime::split_address(std::string_view(word), LocalNode{}.port))
        seeds.push_back(host_port_text(seed->host, seed->port));
}

std::expected<NodeFile, options::ConfigError> read_node_file(const fs::path& path) {
  const auto settings = options::read_config(path);
  if (!settings) return std::unexpected(settings.error());
  NodeFile file{path, {}};
  std::map<std::string, std::string> seen;
  for (const options::Setting& setting : *settings) {
    const std::string key = setting_key(setting.name);
    const auto take = [&](auto parse, auto& field) {
      if (setting.values.size() != 1) return false;
      const std::string& text = setting.values.front();
      const auto value = parse(text);
      if (value) field = *value;
      return value.has_value() && seen.try_emplace(key, text).first->second == text;
    };
    bool valid = true;
    if (key == "bindaddr") valid = take(hosts_value, file.node.hosts);
    if (key == "port") valid = take(port_value, file.node.port);
    if (key == "nbdport") valid = take(port_value, file.node.nbd_port);
    if (key == "nbdbind") valid = take(hosts_value, file.node.nbd_hosts);
    if (key == "clusterkey" && setting.values.size() == 1) file.node.cluster_key = setting.values.front();
    if (key == "nbdsocket" && setting.values.size() == 1) file.node.nbd_socket = setting.values.front();
    if (key == "seed") add_seeds(setting.values, file.node.seeds);
    if (!valid)
      return std::unexpected(
          options::ConfigError{setting.line, fmt::format("'{}' is invalid or set twice", setting.name)});
  }
  if (!seen.contains("nbdbind")) file.node.nbd_hosts = file.node.hosts;
  file.sets_address = seen.contains("bindaddr") || seen.contains("port");
  return file;
}

// Regular files only: opening a FIFO would block.
std::vector<fs::path> node_files_in(const fs::path& directory, std::vector<std::string>& remarks) {
  std::vector<fs::path> paths;
  std::error_code error, ignored;
  if (fs::is_regular_file(directory / main_file, ignored)) paths.push_back(directory / main_file);
  fs::directory_iterator entry(directory, error);
  for (; !error && entry != fs::directory_iterator() && paths.size() < max_files; entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (name.starts_with("sheep-") && name.ends_with(".conf") && entry->is_regular_file(ignored))
      paths.push_back(entry->path());
  }
  if (error && error != std::errc::no_such_file_or_directory)
    remarks.push_back(fmt::format("cannot list {}: {}", directory.string(), error.message()));
  std::ranges::sort(paths);
  return paths;
}

const NodeFile* choose_file(const std::vector<NodeFile>& files, std::optional<std::uint16_t> port, bool only_file) {
  const NodeFile* main = nullptr;
  std::vector<const NodeFile*> instances;
  for (const NodeFile& file : files) {
    if (file.path.filename() == main_file) {
      if (!port || file.node.port == *port) main = &file;
    } else if (file.node.port == port.value_or(LocalNode{}.port) || (only_file && !port)) {
      instances.push_back(&file);
    }
  }
  // The packages install a sheep.conf without an address, also on machines that run only instances.
  if (main && (main->sets_address || instances.empty())) return main;
  return instances.size() == 1 ? instances.front() : nullptr;
}

}  // namespace

std::string host_port_text(const std::string& host, std::uint16_t port) {
  return fmt::format("{}:{}", host.contains(':') ? "[" + host + "]" : host, port);
}

std::vector<fs::path> system_config_directories() {
  std::vector<fs::path> directories;
  std::error_code error;
  const fs::path prefix = fs::read_symlink("/proc/self/exe", error).parent_path().parent_path();
  if (!error && prefix != "/" && prefix != "/usr") directories.push_back(prefix / "etc/sheepdog");
  directories.emplace_back("/etc/sheepdog");
  return directories;
}

LocalNode find_local_node(std::optional<std::uint16_t> port) {
  std::vector<std::string> remarks;
  std::vector<fs::path> paths;
  for (const fs::path& directory : system_config_directories())
    if (paths.empty()) paths = node_files_in(directory, remarks);

  std::vector<NodeFile> files;
  for (const fs::path& path : paths) {
    auto file = read_node_file(path);
    if (file) {
      files.push_back(std::move(*file));
    } else {
      const auto& [line, message] = file.error();
      remarks.push_back(
          fmt::format("skipped {}{}: {:.200}", path.string(), line == 0 ? "" : fmt::format(":{}", line), message));
    }
  }

  const NodeFile* chosen = choose_file(files, port, paths.size() == 1);
  LocalNode node = chosen ? chosen->node : LocalNode{};
  if (port) node.port = *port;
  for (const NodeFile& file : files) {
    if (&file == chosen || !file.sets_address) continue;
    remarks.push_back(
        fmt::format("for {} pass -a {} -p {}", file.path.string(), file.node.hosts.front(), file.node.port));
  }
  node.origin = chosen ? "address from " + chosen->path.string() : "default address";
  for (std::size_t i = 0; i < std::min(remarks.size(), max_remarks); ++i) node.origin += "; " + remarks[i];
  return node;
}

}  // namespace sd::node_client
