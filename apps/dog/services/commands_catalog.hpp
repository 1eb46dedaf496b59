// dog catalog: the metadata of the S3 gateway and of the NFS server.
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

void add_catalog_commands(CLI::App& app, const Options& options, Client& client);
// For `dog cluster check`, when blocks are lost: names the first damaged objects and files.
void add_catalog_findings(const Options& options, Client& client, client::CheckReport& report);
// Prints the finding CATALOG_DOMAIN of "s3" or "nfs" on standard error, if there is one.
void note_catalog_domain(Client& client, const std::string& service);

}  // namespace sd::dog
