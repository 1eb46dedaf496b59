#include "runtime/services/rescue/copies.hpp"

#include <fmt/format.h>

#include <chrono>

#include "runtime/backup/vdi_settings.hpp"
#include "runtime/services/catalog/retire_ids.hpp"
#include "runtime/services/rescue/vdi_device.hpp"

namespace sd::rescue {

namespace {
void require_written(const VdiDevice& device, const std::string& vdi, Status status) {
  device.rethrow();
  if (status != Status::ok)
    throw CommandError(exit_code::failed, fmt::format("cannot write the catalog copy {}: {}", vdi, to_string(status)));
}
}  // namespace

void create_like(backup::VdiClient& cluster, const client::VdiEntry& model, const std::string& name) {
  backup::create_in_pool(cluster, name, model.size, backup::settings_of(cluster, model.name).pool,
                         {model.copies, model.policy});
}

bool copy_catalog_vdi(backup::VdiClient& cluster, const std::string& source, const std::string& target,
                      catalog::CopyOf state) {
  create_like(cluster, backup::find_vdi(cluster, source), target);
  VdiDevice from(cluster, source), to(cluster, target);
  const Status status = catalog::copy_catalog(from, to, state);
  from.rethrow();
  if (status == Status::damaged) {
    delete_if_present(cluster, target);
    return false;
  }
  require_written(to, target, status);
  return true;
}

void take_reserve(backup::VdiClient& cluster, const std::string& vdi) {
  VdiDevice device(cluster, vdi);
  require_written(device, vdi, catalog::take_reserve(device));
}

void retire_ids(backup::VdiClient& cluster, const std::string& vdi) {
  VdiDevice device(cluster, vdi);
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  const Status status = catalog::retire_ids(device, static_cast<Time>(now.count()));
  require_written(device, vdi, status == Status::damaged ? Status::ok : status);  // left to the salvage
}

}  // namespace sd::rescue
