#include "core/client/internal_vdis.hpp"

#include <algorithm>

#include "core/services/nfs/label.hpp"

namespace sd::client {

bool is_internal_name(std::string_view name) {
  return name.starts_with(nfs::disk_prefix) || name.starts_with(".http.");
}

std::string filesystem_of_vdi(std::string_view name) {
  if (const auto labelled = nfs::filesystem_on(name)) return *labelled;
  const std::string data_prefix = nfs::data_disk_of("");
  if (!name.starts_with(data_prefix) || name.contains("@.")) return {};
  return std::string(name.substr(data_prefix.size()));
}

bool is_s3_data_vdi(std::string_view name) {
  return (name == ".http.data" || name.starts_with(".http.data.")) && !name.contains('@');
}

std::string required_vdi(std::string_view name) {
  if (is_s3_data_vdi(name)) return std::string(s3_catalog_vdi);
  const std::string filesystem = filesystem_of_vdi(name);
  if (filesystem.empty()) return {};
  if (const std::string label = nfs::disk_of(filesystem); name != label) return label;
  // The label of a snapshot exists before its data do.
  return nfs::is_snapshot(filesystem) ? nfs::disk_of(nfs::origin_of(filesystem)) : nfs::data_disk_of(filesystem);
}

std::vector<std::string> orphaned_vdis(const cluster::State& state) {
  std::vector<std::string> orphans;
  for (const auto& [vid, vdi] : state.vdis) {
    if (!is_internal_name(vdi.name) || (!vdi.is_disk() && !vdi.is_snapshot())) continue;
    const std::string required = required_vdi(vdi.full_name());
    if (!required.empty() && !state.find(std::string_view(required))) orphans.push_back(vdi.full_name());
  }
  std::ranges::sort(orphans);
  return orphans;
}

}  // namespace sd::client
