// Makes this machine a part of a cluster. All checks come before the first change, and every step can be repeated.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "apps/dog/commands.hpp"
#include "apps/dog/setup/machine.hpp"
#include "apps/dog/setup/new_drive.hpp"

namespace sd::dog {

struct SetupArguments {
  std::vector<std::string> drives;
  std::string address, name;
  bool wipe = false, dry_run = false;
};

class Setup {
 public:
  using AskToConnect = std::function<void(const Endpoint& own)>;

  // `cluster`: its id and nodes, and the role of this machine. The id is 0 for a new cluster. Throws if this machine
  // cannot take that role.
  Setup(const Options& options, const SetupArguments& arguments, client::Admission cluster,
        const AskToConnect& ask_to_connect = {});

  void print_plan() const;
  // Writes the files, and starts the service. An empty `key_file` keeps the key that is there, or makes one.
  void install(const std::string& key_file);
  // For the installed service. It lives as long as this object.
  Client& client() { return client_; }
  // Returns when the node or witness is a member, and with a formatted cluster serves.
  client::ClusterReport await_member();
  // From here on, the machine is refused as a member.
  void finish();
  [[nodiscard]] std::string key_path() const;

 private:
  [[nodiscard]] bool is_member_role() const;
  [[nodiscard]] std::string marker_text() const;
  void check_history();
  void choose_address();
  void check_name() const;
  void check_ports(const AskToConnect& ask_to_connect) const;
  void examine_drives();
  void plan_settings();
  void install_drives() const;

  const SetupArguments& arguments_;
  const client::Admission cluster_;
  const Machine machine_ = Machine::find();
  const std::string unit_;  // empty: a client has no service
  ConfigFile service_, dog_;
  std::string directory_;
  bool has_started_ = false;  // in an earlier attempt
  Endpoint address_;
  std::vector<NewDrive> drives_;
  Options options_;
  Client client_{options_};
};

}  // namespace sd::dog
