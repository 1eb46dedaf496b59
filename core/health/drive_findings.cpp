#include "core/health/drive_findings.hpp"

#include <algorithm>

namespace sd::client {

std::string as_shell_word(const std::string& text) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("/._-+:,@=").contains(c);
  };
  if (std::ranges::all_of(text, is_plain)) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return word + "'";
}

std::optional<Finding> unused_drive_finding(const DiskStatus& drive, NodeId node, const std::string& address) {
  const bool refused = drive.state == DiskStatus::State::refused;
  if (!refused && !drive.needs_operator) return std::nullopt;
  const std::string arguments = as_shell_word(drive.path) + " " + id_text(node);
  std::string text;
  if (refused) {
    text = "node " + address + " does not use drive " + drive.path + ": " + drive.why;
  } else {
    // Without a path the node names the drive by a number.
    const bool has_path = drive.path.starts_with('/');
    text = "drive " + drive.path + " of node " + address + " has failed or is missing, and is no longer used" +
           (has_path ? "; replace it, then run `dog node md plug " + arguments + "`" : "");
  }
  if (drive.needs_operator) text += ". To continue without it, run `dog node md dismiss " + arguments + "`";
  text.resize(std::min(text.size(), wire::max_string));
  return Finding{drive.needs_operator ? Severity::warning : Severity::note, refused ? "DISK_REFUSED" : "DISK_FAILED",
                 std::move(text), address};
}

}  // namespace sd::client
