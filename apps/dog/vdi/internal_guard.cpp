#include "apps/dog/vdi/internal_guard.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "apps/dog/commands.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/services/nfs/label.hpp"

namespace sd::dog {

void expect_not_internal(Client& client, const std::string& vdi, bool force) {
  if (!client::is_internal_name(vdi)) return;
  const auto all = all_vdis(client);
  const auto entry = [&](std::string_view name) { return std::ranges::find(all, name, &client::VdiEntry::name); };
  const std::string required = client::required_vdi(vdi);
  if (entry(vdi) == all.end() || (!required.empty() && entry(required) == all.end())) return;

  if (!force && (client::is_save_vdi(vdi) || vdi == services::offline_vdi(services::s3_prefix) ||
                 vdi == services::offline_vdi(services::nfs_prefix)))
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' is managed by `dog catalog`; to override that, pass --force", vdi));

  const bool is_nfs_catalog = client::catalog_of_vdi(services::nfs_prefix, vdi).has_value();
  std::string filesystem = client::filesystem_of_vdi(vdi);
  if (is_nfs_catalog)
    for (const client::VdiEntry& other : all) filesystem = nfs::filesystem_on(other.name).value_or(filesystem);
  if (!filesystem.empty())
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' is part of the file system '{}'; use `dog fs` to change or delete that",
                                   vdi, filesystem));

  const std::string catalog = client::is_s3_data_vdi(vdi) ? required : vdi;
  if (!is_nfs_catalog && !client::catalog_of_vdi(services::s3_prefix, catalog)) return;
  const char* service = is_nfs_catalog ? "NFS server" : "S3 gateway";
  if (entry(catalog)->lock != 0)
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' is in use by the {}; stop that on all nodes first", vdi, service));
  if (!force)
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' holds the data of the {}; to lose them, pass --force", vdi, service));
}

}  // namespace sd::dog
