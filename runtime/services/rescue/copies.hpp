// Builds catalog VDIs that share no blocks with any other VDI.
#pragma once
#include "runtime/services/catalog/copy.hpp"
#include "runtime/services/rescue/service.hpp"

namespace sd::rescue {

// Creates an empty VDI with the size, pool and redundancy of `model`.
void create_like(backup::VdiClient& cluster, const client::VdiEntry& model, const std::string& name);

// Creates `target`. False, and no target, if the source is damaged.
bool copy_catalog_vdi(backup::VdiClient& cluster, const std::string& source, const std::string& target,
                      catalog::CopyOf state);
// Lets a new catalog be served even if the cluster fills before its first holder starts.
void take_reserve(backup::VdiClient& cluster, const std::string& vdi);

// See catalog/retire_ids.hpp.
void retire_ids(backup::VdiClient& cluster, const std::string& vdi);

}  // namespace sd::rescue
