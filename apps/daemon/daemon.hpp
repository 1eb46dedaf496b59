// What the programs that run a node share (sheep, shepherd): options that mean the same in each, and the way from a
// command line to a running loop.
#pragma once
#include <cstdint>
#include <expected>
#include <functional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "apps/options/command_line.hpp"
#include "core/base/node_labels.hpp"
#include "runtime/node/loop.hpp"

namespace sd::daemon {

using options::CommandLine;
using options::Empty;
using options::Misuse;
using options::Unit;

inline constexpr int exit_cannot_start = 2;
// For --help.
inline constexpr std::string_view exit_codes =
    "Exit codes: 0 clean stop; 1 forced stop; 2 cannot start; 3 fatal error (see the log: a drive failed, the "
    "node's\nfiles are damaged or outdated, or the cluster removed the node); 64 usage error.";

struct Arguments {
  std::string directory, journal, advertise, log_level = "info", log_format = "text", log_file;
  std::vector<std::string> seeds;
  std::vector<std::string> disks;         // besides that of the directory
  std::vector<std::string> absent_disks;  // recorded, and not found
  std::string cluster_key, certificates, disk_key;
  NodeLabels labels;  // canonical after `parse`, which joins the location from the next field
  std::vector<std::string> location;
  bool allow_plain = false;
  std::uint32_t zone = 0, heartbeat_timeout_ms = 3000, heartbeat_interval_ms = 100;
  bool has_zone = false;
  bool check_only = false;
};

// Adds the options that fill `arguments`, except for the directory and the journal. Returns the one named --seed.
// `interval_option` names the time between a node's heartbeats.
options::Option define(CommandLine& app, Arguments& arguments,
                       const std::string& interval_option = "--heartbeat-interval");

// As CommandLine::parse_configured, with the checks of the options that `define` has added.
std::optional<int> parse(CommandLine& app, int argc, char** argv, Arguments& arguments,
                         const std::function<void()>& check);

// The loop's options as far as they follow from `arguments`, for a node whose clients come to `client`. The error is a
// sentence for the user.
std::expected<runtime::LoopOptions, std::string> loop_options(const Arguments& arguments, const Endpoint& client);

// Loads the keys that `arguments` name, if any, and says what the node takes from whom. `nbd_tls`: require, allow, off,
// or empty: as for the other ports.
std::expected<void, std::string> use_keys(const Arguments& arguments, const std::string& nbd_tls,
                                          runtime::LoopOptions& options);

// What a node takes for payload unless told: a quarter of the machine's memory, or half of the address space that it
// may have (ulimit -v); at most 1 GB.
std::size_t default_memory();
inline constexpr std::size_t least_memory = 64u << 20;
// Shares it out between what is received for clients and what waits for the disk. What is left is for other nodes.
void share_memory(runtime::LoopOptions& options, std::size_t bytes);

// A random number from the operating system.
std::uint64_t fresh_seed();

// The error is a sentence for the user.
std::expected<runtime::Log, std::string> open_log(const Arguments& arguments);

// Print under the name `program` why it ends before it has started, and return the exit code.
int refuse_start(const std::string& program, const std::string& why);
int refuse_start(const std::string& program, const std::system_error& error);  // such as a lack of threads
int report_checked(const std::string& program, const Arguments& arguments);    // also checks the directories

// Takes the data directory, shares out this process's open files, runs the loop until it ends; returns the exit code.
// `describe` gives the log's first line. Prints under the name `program` why it cannot start. Does not return when
// operations hang. With `check_only` it starts nothing, and only says that the options are right.
int run(const std::string& program, const Arguments& arguments,
        std::expected<runtime::LoopOptions, std::string> options,
        const std::function<std::string(const NodeOptions& node, const std::string& directory)>& describe);

}  // namespace sd::daemon
