// dog's end of the admin channel of S3 and NFS (runtime/services/host/service.hpp).
#pragma once
#include "apps/dog/commands.hpp"
#include "core/base/service_names.hpp"
#include "core/services/host/holder.hpp"

namespace sd::dog {

struct ServiceName {
  std::string_view prefix;  // of its VDIs
  std::string_view title, option;
};
inline constexpr ServiceName s3_service{services::s3_prefix, "S3 gateway", "--http-port"};
inline constexpr ServiceName nfs_service{services::nfs_prefix, "NFS server", "--nfs"};

// The last node that held the catalog, which may be down. Its address is empty if there never was one.
services::Holder find_holder(Client& client, const ServiceName& service,
                             services::CatalogId catalog = services::first_catalog);

// Sends the request once, to the holder of the first catalog, which routes it by its "catalog". A failure is thrown as
// a CommandError; exit_code::system means that no holder carried it out, or that the reply was lost.
json ask_service(const Options& options, Client& client, const ServiceName& service, const json& request);

}  // namespace sd::dog
