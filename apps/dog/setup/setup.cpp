#include "apps/dog/setup/setup.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <set>
#include <thread>

#include "apps/dog/setup/ports.hpp"
#include "apps/dog/setup/token.hpp"
#include "core/api/size_text.hpp"
#include "runtime/node/block_devices.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/drive_records.hpp"

namespace sd::dog {

namespace setup_steps {

using client::JoinRole;

constexpr std::uint16_t witness_port = 7102;

std::string unit_of(JoinRole role) {
  if (role == JoinRole::client) return {};
  return role == JoinRole::node ? "sheep" : "shepherd";
}

}  // namespace setup_steps

Setup::Setup(const Options& options, const SetupArguments& arguments, client::Admission cluster,
             const AskToConnect& ask_to_connect)
    : arguments_(arguments),
      cluster_(std::move(cluster)),
      unit_(setup_steps::unit_of(cluster_.invitation.role)),
      service_(machine_.file((unit_.empty() ? "dog" : unit_) + ".conf")),
      dog_(machine_.file("dog.conf")),
      directory_(service_.value("directory").value_or("/var/lib/sheepdog/" + unit_)),
      options_(options) {
  const client::JoinRole role = cluster_.invitation.role;
  if ((role == client::JoinRole::node) == arguments.drives.empty())
    throw CommandError(exit_code::usage,
                       arguments.drives.empty()
                           ? "name the drive for this node's data with --drive DEVICE"
                           : fmt::format("this token is for a {}, which has no --drive", role_name(role)));
  const std::filesystem::path writable = std::filesystem::exists(machine_.config_directory)
                                             ? machine_.config_directory
                                             : machine_.config_directory.parent_path();
  if (::access(writable.c_str(), W_OK) != 0)
    throw CommandError(exit_code::failed, fmt::format("cannot write to {}; run this as root", writable.string()));
  options_.addresses = fmt::format("{}", fmt::join(cluster_.nodes, ","));
  options_.address_origin = "address of this setup";
  options_.cluster_key = key_path();
  options_.certificates.clear();
  if (is_member_role()) {
    check_history();
    choose_address();
    check_name();
    check_ports(ask_to_connect);
    examine_drives();
  }
  plan_settings();
}

bool Setup::is_member_role() const {
  return cluster_.invitation.role == client::JoinRole::node || cluster_.invitation.role == client::JoinRole::witness;
}

std::string Setup::key_path() const {
  if (cluster_.invitation.role == client::JoinRole::client) return machine_.file(cluster_.invitation.name) / "keys.psk";
  return service_.value("cluster-key").value_or(machine_.file(is_member_role() ? "cluster.key" : "monitor.key"));
}

std::string Setup::marker_text() const { return id_text(cluster_.cluster) + "\n"; }

// The marker names the cluster of an attempt that has not finished.
void Setup::check_history() {
  const std::string marker = text_of_file(machine_.file(unit_ + ".setup"));
  has_started_ = runtime::has_identity(directory_);
  if (has_started_ && marker != marker_text())
    throw CommandError(
        exit_code::exists,
        fmt::format("this machine is a member of a cluster already: {} holds a node. Nothing was changed", directory_));
  for (const char* name : {"seed", "disk", "tls-certificates", "existing"})
    if (service_.value(name) && marker != marker_text())
      throw CommandError(exit_code::exists,
                         fmt::format("{} is set up for a cluster already: remove its setting '{}' first",
                                     service_.path().string(), name));
}

void Setup::choose_address() {
  using namespace setup_steps;
  const bool is_node = cluster_.invitation.role == client::JoinRole::node;
  std::uint16_t port = is_node ? options_.port : witness_port;
  if (const auto given = service_.value("port"); given && is_node)
    port = static_cast<std::uint16_t>(must(read_number(*given)));
  std::string text = service_.value(is_node ? "bind-addr" : "listen").value_or(arguments_.address);
  if (text.empty() && !cluster_.nodes.empty())
    if (const auto own = own_address_towards(must(runtime::parse_address(cluster_.nodes.front(), {}))))
      text = address_text(*own);
  const auto guess = runtime::guess_address(runtime::own_addresses(), port, true);
  if (text.empty() && !guess)
    throw CommandError(exit_code::usage,
                       "cannot tell this machine's address on the storage network; give it with --bind-addr");
  address_ = text.empty() ? Endpoint{guess->endpoint.address, port} : must(runtime::parse_address(text, port));
  options_.addresses = to_string(address_);
}

void Setup::check_name() const {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  const std::string given = service_.value("name").value_or(arguments_.name);
  const std::string name = given.empty() ? name_from_host(host.data()) : must(parse_node_name(given));
  // The cluster itself tells equal host names apart.
  if (!has_started_ && !given.empty() && std::ranges::count(cluster_.names, name) > 0)
    throw CommandError(exit_code::exists,
                       fmt::format("a running node is called {} already; choose another --name", name));
}

void Setup::check_ports(const AskToConnect& ask_to_connect) const {
  for (const std::string& node : cluster_.nodes)
    if (const Endpoint other = must(runtime::parse_address(node, {})); other != address_) expect_node_ports_open(other);
  if (has_started_) return;  // the service has the ports, and await_member names one that is closed
  const std::string given = service_.value("advertise").value_or("");
  const Endpoint advertised = given.empty() ? address_ : must(runtime::parse_address(given, address_.port));
  expect_own_ports_open(address_, ask_to_connect ? std::function([&] { ask_to_connect(advertised); }) : nullptr);
}

// Once the node has started, the drives are its own.
void Setup::examine_drives() {
  if (has_started_) return;
  const std::vector<runtime::DriveRecord> earlier = must(runtime::read_drive_records(directory_));
  std::vector<std::string> others{runtime::real_path_of(directory_)};
  for (const std::string& path : arguments_.drives) {
    if (const std::string overlap = runtime::overlap_of(runtime::real_path_of(path), others); !overlap.empty())
      throw CommandError(exit_code::usage, fmt::format("{} cannot be used: {}", path, overlap));
    others.push_back(runtime::real_path_of(path));
    // An earlier attempt may have begun a store in it.
    const bool is_begun =
        std::filesystem::is_directory(path) && std::ranges::count(earlier, path, &runtime::DriveRecord::path) > 0;
    NewDrive drive = is_begun ? NewDrive{path} : examine_new_drive(path, arguments_.wipe);
    if (drive.is_device) drive.path = runtime::stable_device_name(drive.path);
    drives_.push_back(std::move(drive));
  }
}

void Setup::plan_settings() {
  constexpr std::size_t most_seeds = 5;
  using enum client::JoinRole;
  const client::JoinRole role = cluster_.invitation.role;
  const std::vector seeds(cluster_.nodes.begin(), cluster_.nodes.begin() + static_cast<std::ptrdiff_t>(std::min(
                                                                               cluster_.nodes.size(), most_seeds)));
  // On a machine that has a node, dog keeps that node and its key.
  if (role != node && !dog_.value("cluster-key")) dog_.add("address", fmt::format("{}", fmt::join(seeds, ",")));
  dog_.add("cluster-key", key_path());
  if (role == client) return;
  service_.add("directory", directory_);
  service_.add("cluster-key", key_path());
  service_.add_list("seed", seeds);
  if (role == monitor) return;
  if (!arguments_.name.empty()) service_.add("name", arguments_.name);
  if (role == witness) {
    service_.add("witness", "true");
    return service_.add("listen", to_string(address_));
  }
  service_.add("bind-addr", address_text(address_));
  service_.add("port", std::to_string(address_.port));
  for (const auto& [name, value] : {std::pair("store", "extent"),
                                    {"disks-only", "true"},
                                    {"vnodes", "auto"},
                                    {"nbd", "true"},
                                    {"nbd-socket", "/run/sheepdog/nbd.sock"}})
    service_.add(name, value);
}

void Setup::print_plan() const {
  std::vector<std::string> steps{"write the key to " + key_path()};
  for (const NewDrive& drive : drives_)
    steps.push_back(fmt::format("{}use {}{}", drive.needs_wipe ? "DESTROY the contents of and " : "", drive.path,
                                drive.is_device ? " (" + client::format_size(drive.size) + ")" : ""));
  for (const ConfigFile* file : {&service_, &dog_})
    if (!file->added().empty())
      steps.push_back(fmt::format("add to {}:\n{}", file->path().string(), secure::trimmed(file->added())));
  if (!unit_.empty()) steps.push_back("enable and start " + unit_);
  if (options_.json) return fmt::print("{}\n", json({{"dry_run", true}, {"steps", steps}}).dump(2));
  fmt::print("Nothing was changed. Without --dry-run, this command would:\n- {}\n", fmt::join(steps, "\n- "));
}

void Setup::install_drives() const {
  if (drives_.empty()) return;
  machine_.make_directory(directory_);
  std::vector<runtime::DriveRecord> records;
  for (const NewDrive& drive : drives_) {
    if (drive.needs_wipe) wipe_new_drive(drive);
    give_to_service(machine_, drive);
    records.push_back({drive.path});
  }
  must(runtime::write_drive_records(directory_, records));
  machine_.give(directory_ + "/drives");
}

void Setup::install(const std::string& key_file) {
  const std::filesystem::path key = key_path();
  std::filesystem::create_directories(machine_.config_directory);
  std::filesystem::create_directories(key.parent_path());
  const std::string before = text_of_file(key);
  if (!key_file.empty() && !before.empty() && before != key_file && !has_started_)
    throw CommandError(exit_code::exists,
                       fmt::format("{} holds another key; move it away first. Nothing was changed", key.string()));
  if (is_member_role()) write_durably(machine_.file(unit_ + ".setup"), marker_text(), 0644);
  const std::string kept = key_file.empty() ? before : key_file;
  machine_.write_secret(key,
                        kept.empty() ? secure::key_file_text(std::array{must(secure::make_cluster_key(1))}) : kept);
  install_drives();
  service_.save();
  dog_.save();
  if (!unit_.empty()) start_service(unit_);
}

client::ClusterReport Setup::await_member() {
  const auto end = Clock::now() + std::chrono::seconds(options_.timeout_s);
  for (std::string trouble;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    try {
      client::ClusterReport report = cluster_report(client_);
      const auto self = std::ranges::find(report.nodes, report.node, &client::NodeEntry::id);
      const bool is_up = report.leader != 0 && self != report.nodes.end() && self->up;
      if (is_up && (report.formatted ? report.serving : cluster_.cluster == 0)) return report;
      trouble = report.trouble;
    } catch (const Client::Unreachable& error) {
      trouble = error.what();
    }
    if (Clock::now() >= end)
      throw CommandError(exit_code::failed,
                         fmt::format("{} runs, but does not serve: {}. It keeps trying; repeat this command to finish",
                                     unit_, trouble));
  }
}

void Setup::finish() {
  if (cluster_.invitation.role == client::JoinRole::node) service_.add("existing", "true");
  service_.save();
  std::filesystem::remove(machine_.file(unit_ + ".setup"));
}

}  // namespace sd::dog
