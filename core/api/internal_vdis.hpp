// The VDIs in which the NFS server (.fs.*) and the S3 gateway (.http.*) keep their data, recognised by name.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/base/service_names.hpp"
#include "core/cluster/state.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::client {

using cluster::is_hidden_name;
bool is_internal_name(std::string_view name);
bool is_save_vdi(std::string_view name);  // made by `dog catalog save`

// The file system (NAME or NAME@TAG) whose label or data this VDI holds; empty for any other VDI.
std::string filesystem_of_vdi(std::string_view name);
bool is_s3_data_vdi(std::string_view name);
// The number of the catalog that this VDI is, for the service with that prefix.
std::optional<services::CatalogId> catalog_of_vdi(std::string_view prefix, std::string_view name);

// A catalog, the label of a file system, or the data of buckets without a redundancy of their own.
bool follows_pool(std::string_view name);

// The VDI without which this one is an orphan; empty if it needs none.
std::string required_vdi(std::string_view name);
// Sorted by name.
std::vector<std::string> orphaned_vdis(const cluster::State& state);

}  // namespace sd::client
