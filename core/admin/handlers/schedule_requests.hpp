// Requests about schedules and their backup jobs.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class ScheduleRequests {
 public:
  explicit ScheduleRequests(Call& call) : call_(call) {}

  void on(ScheduleSet& request);
  void on(ScheduleDelete& request);
  void on(ScheduleRunNow& request);
  void on(ScheduleList& request);
  void on(NextBackupJobs& request);
  void on(ReportBackup& request);

 private:
  Call& call_;
};

}  // namespace sd::client
