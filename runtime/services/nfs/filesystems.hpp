// Which file systems there are, as the cluster's list of VDIs and their labels say (core/services/nfs/label.hpp).
#pragma once
#include <map>
#include <optional>
#include <string>

#include "core/services/nfs/label.hpp"
#include "runtime/services/env/environment.hpp"

namespace sd::nfs {

// File systems and snapshots of all catalogs, by name. No value: the label is unreadable, or not written yet.
using Labels = std::map<std::string, std::optional<Blocks>>;

// A snapshot gets the settings and the catalog of its origin.
services::Cluster::Result<Labels> find_filesystems(services::Fiber& fiber, services::Cluster& cluster);
// Fails with io_error if the label is damaged, and with not_found if it is not written yet.
services::Cluster::Result<Label> read_label(services::Fiber& fiber, services::Cluster& cluster,
                                            const std::string& name);

}  // namespace sd::nfs
