#include "core/health/drive_findings.hpp"

#include <gtest/gtest.h>

namespace sd::client {
namespace drive_findings_test {

TEST(DriveFindings, ADismissedOrUndrainedDriveIsOfferedForASalvageWhileDataIsLost) {
  DiskStatus drive{.path = "/disk1", .state = DiskStatus::State::gone, .why = "it has failed, and was dismissed"};
  EXPECT_FALSE(unused_drive_finding(drive, 7, "10.0.0.1:7000", false));

  const Finding finding = unused_drive_finding(drive, 7, "10.0.0.1:7000", true).value_or(Finding{});
  EXPECT_EQ(finding.severity, Severity::note);
  ASSERT_EQ(finding.remedies.size(), 1U);
  EXPECT_EQ(finding.remedies.front().action, remedy::salvage_drive);

  drive.why = DiskStatus::was_not_drained;
  EXPECT_FALSE(unused_drive_finding(drive, 7, "10.0.0.1:7000", false));
  EXPECT_EQ(unused_drive_finding(drive, 7, "10.0.0.1:7000", true).value_or(Finding{}).remedies, finding.remedies);

  drive.why = "it was unplugged";
  EXPECT_FALSE(unused_drive_finding(drive, 7, "10.0.0.1:7000", true));
}

}  // namespace drive_findings_test
}  // namespace sd::client
