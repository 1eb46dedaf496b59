// The one question behind every command that takes a node or a drive away: docs/design/safety.md.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "apps/dog/commands.hpp"

namespace sd::dog {

inline constexpr std::uint32_t stop_reservation_s = 120;

struct SafetyQuestion {
  client::Intent intent = client::Intent::stop;
  std::vector<NodeId> nodes;
  std::uint32_t reserve_s = 0;  // 0: only ask
  bool force = false;           // reserve also after a no
};

// Nothing if the contacted node runs a release that cannot tell.
std::optional<client::SafetyReport> ask_safety(const Options& options, Client& client, const SafetyQuestion& question);
// The risks, and the nodes that are away. Empty if it is safe.
std::string risks_text(const client::SafetyReport& report);
// Throws if `action` ("stopping node2") is not safe. With `force` it only warns.
void expect_safe(const std::optional<client::SafetyReport>& report, const std::string& action, bool force);
CLI::Option* add_force_flag(CLI::App* command, bool& force);

}  // namespace sd::dog
