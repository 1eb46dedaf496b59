// What `dog drive` and `dog node md` share.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "apps/dog/commands.hpp"

namespace sd::dog {

inline constexpr const char* node_of_drive_help =
    "Node name, address or ID; default: the node, if only one is given with -a";

struct DrivesOfNode {
  std::string address;
  std::vector<client::NodeDrive> drives;
  NodeId id = 0;
};
// Of the node that `name` means, else of `all` that are up, else of the contacted one.
std::vector<DrivesOfNode> list_drives(const Options& options, Client& client, const std::string& name, bool all);
Table::Cell drive_state_cell(client::DiskState state);
json drive_json(const client::NodeDisk& disk);
std::string whole_path(const std::string& path);  // throws unless it is absolute

struct DriveOrder {
  std::string path;
  client::DiskChange change = client::DiskChange::plug;
  bool wait = false;
  bool force = false;
  client::DriveSetup setup = {};
};

// The node whose drives a command changes.
class DriveNode {
 public:
  // Without a name it is the contacted node. Throws if that could be one of several.
  DriveNode(const Options& options, Client& client, const std::string& name);

  Client& client() { return other_ ? *other_ : cluster_; }
  [[nodiscard]] const std::string& text() const { return text_; }
  [[nodiscard]] bool is_on_this_machine() const;
  std::optional<client::NodeDisk> find(const std::string& path);  // the newest of that name
  // The drive as soon as it is `done`, or after the timeout.
  client::NodeDisk await(const std::string& path, const std::function<bool(const client::NodeDisk&)>& done,
                         std::chrono::seconds timeout = std::chrono::years(1));
  client::NodeDisk change(const DriveOrder& order);
  // Prints the outcome of a change, and throws if it has failed.
  void report(const client::NodeDisk& disk, client::DiskChange change) const;

 private:
  const Options& options_;
  Client& cluster_;
  std::optional<Client> other_;
  NodeId id_ = 0;
  std::string address_, text_;
};

}  // namespace sd::dog
