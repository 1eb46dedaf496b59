// What a finding advises, as data. Its text, `dog --json` and the simulated operator all take it from here.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sd::client {

namespace remedy {
// Text, so that older programs can show later actions.
inline constexpr std::string_view start_node = "start-node";
inline constexpr std::string_view take_back_drives = "take-back-drives";  // restart the node with --take-back-disks
inline constexpr std::string_view salvage_drive = "salvage-drive";
inline constexpr std::string_view add_drive = "add-drive";
inline constexpr std::string_view dismiss_drive = "dismiss-drive";
inline constexpr std::string_view drain_node = "drain-node";
inline constexpr std::string_view enable_recovery = "enable-recovery";
inline constexpr std::string_view list_loss = "list-loss";
// These give up data:
inline constexpr std::string_view replace_log = "replace-log";
inline constexpr std::string_view declare_lost = "declare-lost";  // the node, or its missing drives if it is up
inline constexpr std::string_view accept_damage = "accept-damage";
inline constexpr std::string_view acknowledge_loss = "acknowledge-loss";
}  // namespace remedy

struct Remedy {
  std::string action;
  std::uint64_t node = 0;    // 0: none, or all that the finding names
  std::string subject = {};  // a drive or a VDI; empty: likewise

  [[nodiscard]] bool gives_up_data() const;
  // Empty if it is done at the node's machine instead of with `dog`.
  [[nodiscard]] std::string command() const;
  friend bool operator==(const Remedy&, const Remedy&) = default;
  static void fields(auto& s, auto&& f) { f(s.action, s.node, s.subject); }
};

}  // namespace sd::client
