// A VDI that is mapped to a block device of this host. See docs/host-devices.md.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sd::map {

struct Mapping {
  // Fixed when the VDI is mapped.
  std::string name{};
  std::uint64_t cluster = 0;   // client::ClusterReport::uuid
  std::uint64_t identity = 0;  // client::VdiEntry::taken
  std::string holder{};        // empty: no lock, and then it is read-only
  bool read_only = false;
  std::string socket{};                       // a node's NBD socket, tried first; may be empty
  std::string cluster_key{}, certificates{};  // absolute paths; may be empty
  std::uint64_t lock = 0;                     // client::VdiEntry::lock; 0 before the first connection
  std::uint32_t index = 0;                    // N of /dev/nbdN
  std::uint64_t position = 0;                 // nbd::ServedExport::position; 0: no node has sent one

  // Kept up to date by the supervisor.
  std::string vdi{};                       // differs from `name` after a rename
  std::uint64_t size = 0;                  // of the device
  std::vector<std::string> nodes{};        // client addresses, in order of preference
  std::string endpoint{};                  // `socket` or a node's address; empty while reconnecting
  std::vector<std::string> connections{};  // of the holder, on which this host may have sent writes
  bool failed = false;                     // for good
  std::string problem{};                   // why it is reconnecting, has failed, or finds no node that serves

  std::string device() const;
  // "sheepdog/NAME", escaped as udev does: the link below /dev, and the kernel's backend identifier.
  std::string label() const;
  std::string export_name() const;
  friend bool operator==(const Mapping&, const Mapping&) = default;
};

// A valid holder name that differs between hosts and is the same after a reboot.
std::string default_holder(std::string_view host_name, std::string_view machine_id);

}  // namespace sd::map
