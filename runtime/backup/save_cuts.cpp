#include "runtime/backup/save_cuts.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/cluster/groups.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

Cuts::~Cuts() {
  try {
    while (!vdis_.empty()) remove(std::string(vdis_.back()));
  } catch (const CommandError& error) {
    context_.warn(fmt::format("{}; {} {} named ...@{} remain. The next save to this archive deletes them", error.what(),
                              vdis_.size(), vdis_.size() == 1 ? "snapshot" : "snapshots", tag_));
  }
}

// False: a VDI is gone.
bool Cuts::request_cut(const client::SdRequest& request) try {
  stop_if_interrupted();
  client_.call_until_done(request);
  return true;
} catch (const CommandError& error) {
  if (error.code != exit_code::missing && error.code != exit_code::exists) throw;
  return error.code == exit_code::exists;  // the request was retried
}

void Cuts::take_group(std::vector<std::string> vdis) {
  vdis_.insert(vdis_.end(), vdis.begin(), vdis.end());
  const auto is_gone = [&](const std::string& vdi) {
    return client_.report_until_done<client::VdiPage>(client::VdiList{0, vdi}).vdis.empty();
  };
  try {
    while (!vdis.empty() && !request_cut(client::GroupSnapshot{vdis, tag_}))
      if (std::erase_if(vdis, is_gone) == 0)
        throw CommandError(exit_code::not_now, "a VDI was replaced while the save began; nothing was saved");
  } catch (const NotSupported&) {
    for (const std::string& vdi : vdis) request_cut(client::VdiSnapshot{vdi, tag_});
  }
}

void Cuts::take(std::span<const std::string> vdis) {
  while (!vdis.empty()) {
    const auto group = vdis.first(std::min(vdis.size(), cluster::max_group_members));
    take_group({group.begin(), group.end()});
    vdis = vdis.subspan(group.size());
  }
}

void Cuts::remove(const std::string& vdi) {
  try {
    client_.call_until_done(client::VdiDelete{of(vdi), true});
  } catch (const CommandError& error) {
    if (error.code != exit_code::missing) throw;
  }
  std::erase(vdis_, vdi);
}

}  // namespace sd::backup
