#include "core/health/drive_findings.hpp"

#include <algorithm>

#include "core/base/name_list.hpp"
#include "core/base/shell_command.hpp"

namespace sd::client {

std::optional<Finding> unused_drive_finding(const DiskStatus& drive, NodeId node, const std::string& address,
                                            bool data_is_lost) {
  const bool refused = drive.state == DiskStatus::State::refused;
  // A dismissal ends the warning, but the drive may have been dismissed before the loss was known.
  const bool may_hold_lost_data =
      data_is_lost && (drive.why.starts_with(DiskStatus::has_failed) || drive.why == DiskStatus::was_not_drained);
  if (!refused && !drive.needs_operator && !may_hold_lost_data) return std::nullopt;
  const std::vector<std::string> operands{drive.path, id_text(node)};
  std::string text;
  if (refused) {
    text = "node " + address + " does not use drive " + drive.path + ": " + drive.why;
  } else if (drive.why == DiskStatus::was_not_drained) {
    text = "drive " + drive.path + " of node " + address + " was unplugged before it was drained";
  } else {
    // Without a path the node names the drive by a number.
    text = "drive " + drive.path + " of node " + address + " has failed or is missing, and is no longer used";
    if (drive.path.starts_with("/dev/"))  // a new device has another name
      text += "; put in a new one, then run `" +
              shell_command("dog drive replace", std::vector<std::string>{drive.path, "NEW", id_text(node)}) +
              "` on that machine";
    else if (drive.path.starts_with('/'))
      text += "; replace it, then run `" + shell_command("dog node md plug", operands) + "`";
  }
  Finding finding{
      drive.needs_operator ? Severity::warning : Severity::note, refused ? "DISK_REFUSED" : "DISK_FAILED", {}, address};
  if (data_is_lost && drive.path.starts_with('/'))
    text += ". It may hold lost data: if it can be read, first run " +
            finding.advise(remedy::salvage_drive, node, drive.path);
  if (drive.needs_operator)
    text += ". To continue without it, run " + finding.advise(remedy::dismiss_drive, node, drive.path);
  finding.text = text.substr(0, wire::max_string);
  return finding;
}

std::string unused_drives_text(const std::vector<DiskStatus>& drives) {
  constexpr std::size_t most = 3, longest = cluster::StorageLoss::max_drives_text / 2 - 16;
  NameList paths(most, longest);
  for (const DiskStatus& drive : drives)
    if (drive.state >= DiskStatus::State::refused)
      paths.add(drive.path.size() <= longest ? drive.path : "number " + std::to_string(drive.number));
  return paths.text();
}

}  // namespace sd::client
