// A cache of the content digests of snapshots, so that an incremental backup or restore need not read unchanged data.
//
// It is the attribute "backup-digests" of the VDI: words ID=HEX, most recently used first, as many as fit. An entry
// that is missing or cannot be stored costs one read of all data and nothing else, so neither function reports that.
#pragma once
#include <optional>
#include <string>

#include "runtime/backup/content_digest.hpp"
#include "runtime/backup/vdi_client.hpp"

namespace sd::backup {

// Unique among the snapshots of all clusters. It outlasts renames and changes of redundancy.
std::string snapshot_id(VdiClient& client, const client::VdiEntry& snapshot);

std::optional<ContentDigest> remembered_digest(VdiClient& client, const client::VdiEntry& snapshot);
void remember_digest(VdiClient& client, const client::VdiEntry& snapshot, const ContentDigest& digest);

}  // namespace sd::backup
