// Creates, checks and grows the file system of a volume.
//
// A device without a signature may be damaged or unreadable rather than new. So it is formatted only if the cluster's
// index shows that it holds no data. An attribute of the VDI keeps that proof while mkfs runs, in case mkfs is killed.
#pragma once
#include "apps/csi/node/mounts.hpp"
#include "apps/csi/protocol/fields.hpp"
#include "apps/csi/session.hpp"
#include "runtime/map/mapping.hpp"

namespace sd::csi {

// Afterwards the device is ready for `access`. Returns the type of its file system; empty for raw access.
std::string prepare_device(Session& session, const map::Mapping& mapping, const Access& access);
void grow_file_system(const Mount& writable);

// Throws unless the program exits with at most `worst_code`. It is killed if the plugin is.
void run_tool(std::vector<std::string> words, int worst_code = 0);

}  // namespace sd::csi
