// The names of a service's internal VDIs. Catalog 0 has no number in them: `.http.catalog`, `.http.2.catalog`.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/level.hpp"

namespace sd::services {

// Brings catalogs other than the first, and the rows and settings that earlier releases would ignore.
inline constexpr Level services_level = 4;

using CatalogId = std::uint32_t;
inline constexpr CatalogId first_catalog = 0;
inline constexpr CatalogId max_catalogs = 16;  // of one service: one node may have to hold them all

inline constexpr std::string_view s3_prefix = ".http.", nfs_prefix = ".fs..";

inline std::string vdi_name(std::string_view prefix, CatalogId catalog, std::string_view rest) {
  return std::string(prefix) + (catalog == first_catalog ? "" : std::to_string(catalog) + ".") + std::string(rest);
}
inline std::string catalog_vdi(std::string_view prefix, CatalogId catalog) {
  return vdi_name(prefix, catalog, "catalog");
}
inline bool is_catalog_vdi(std::string_view name) {
  if (!name.starts_with(s3_prefix) && !name.starts_with(nfs_prefix)) return false;
  for (CatalogId catalog = first_catalog; catalog < max_catalogs; ++catalog)
    if (name == catalog_vdi(s3_prefix, catalog) || name == catalog_vdi(nfs_prefix, catalog)) return true;
  return false;
}
// While this VDI exists, no node holds a catalog of the service.
inline std::string offline_vdi(std::string_view prefix) { return std::string(prefix) + "offline"; }

inline constexpr std::uint64_t catalog_vdi_size = 16ull << 40, data_vdi_size = 1ull << 50;

}  // namespace sd::services
