#include "core/api/internal_vdis.hpp"

#include <algorithm>

#include "core/cluster/name_prefix.hpp"
#include "core/services/nfs/label.hpp"

namespace sd::client {

bool is_save_vdi(std::string_view name) { return name.starts_with(".save.s3.") || name.starts_with(".save.nfs."); }

bool is_internal_name(std::string_view name) {
  return name.starts_with(nfs::disk_prefix) || name.starts_with(services::s3_prefix) || is_save_vdi(name);
}

std::string filesystem_of_vdi(std::string_view name) {
  if (const auto labelled = nfs::filesystem_on(name)) return *labelled;
  const std::string data_prefix = nfs::data_disk_of("");
  if (!name.starts_with(data_prefix) || name.contains("@.")) return {};
  return std::string(name.substr(data_prefix.size()));
}

// The catalog whose bodies this VDI holds; empty for any other VDI.
static std::string catalog_of_s3_data(std::string_view name) {
  if (!name.starts_with(services::s3_prefix) || name.contains('@')) return {};
  for (services::CatalogId catalog = 0; catalog < services::max_catalogs; ++catalog)
    if (const std::string data = services::vdi_name(services::s3_prefix, catalog, "data");
        name == data || name.starts_with(data + "."))
      return services::catalog_vdi(services::s3_prefix, catalog);
  return {};
}

bool is_s3_data_vdi(std::string_view name) { return !catalog_of_s3_data(name).empty(); }

std::optional<services::CatalogId> catalog_of_vdi(std::string_view prefix, std::string_view name) {
  for (services::CatalogId catalog = 0; name.starts_with(prefix) && catalog < services::max_catalogs; ++catalog)
    if (name == services::catalog_vdi(prefix, catalog)) return catalog;
  return std::nullopt;
}

bool follows_pool(std::string_view name) {
  if (name.contains('@')) return false;
  return catalog_of_vdi(services::s3_prefix, name) || catalog_of_vdi(services::nfs_prefix, name) ||
         nfs::filesystem_on(name) || (is_s3_data_vdi(name) && name.ends_with(".data"));
}

std::string required_vdi(std::string_view name) {
  if (is_s3_data_vdi(name)) return catalog_of_s3_data(name);
  if (is_save_vdi(name) && name.contains('+')) return std::string(name.substr(0, name.find('+')));
  const std::string filesystem = filesystem_of_vdi(name);
  if (filesystem.empty()) return {};
  if (const std::string label = nfs::disk_of(filesystem); name != label) return label;
  // The label of a snapshot exists before its data do.
  return nfs::is_snapshot(filesystem) ? nfs::disk_of(nfs::origin_of(filesystem)) : nfs::data_disk_of(filesystem);
}

std::vector<std::string> orphaned_vdis(const cluster::State& state) {
  std::vector<std::string> orphans;
  for (const auto* names : {&state.live_disks(), &state.snapshots()})
    for (const auto& [name, vid] : cluster::names_with_prefix(*names, ".")) {
      const std::string required = is_internal_name(state.find(vid)->name) ? required_vdi(name) : "";
      if (!required.empty() && !state.find(std::string_view(required))) orphans.push_back(name);
    }
  std::ranges::sort(orphans);
  return orphans;
}

}  // namespace sd::client
