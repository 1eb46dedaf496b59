#include "runtime/backup/write_run.hpp"

#include <fmt/format.h>

namespace sd::backup {

WriteRun::WriteRun(VdiClient& client, std::string vdi) : vdi_(std::move(vdi)), losses_before_(losses(client)) {}

// A VDI that is gone fails the writes and the flush.
std::uint64_t WriteRun::losses(VdiClient& client) const {
  const auto page = client.report_until_done<client::VdiPage>(client::VdiList{0, vdi_});
  return page.vdis.empty() ? 0 : page.vdis.front().write_losses;
}

void WriteRun::flush(VdiClient& client) const {
  client.call_until_done(client::VdiFlush{vdi_});
  if (losses(client) != losses_before_)
    throw CommandError(
        exit_code::failed,
        fmt::format("writes to '{}' may have been lost in a power failure; run the command again", vdi_));
}

}  // namespace sd::backup
