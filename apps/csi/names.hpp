// IDs are the cluster's own names, so the driver needs no database. A volume is a VDI, a snapshot is VDI@TAG, a group
// snapshot is a tag, and a node is a registered holder. Kubernetes stores them, so these rules must never change.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace sd::csi {

inline constexpr std::string_view own_prefix = "csi-", group_prefix = "csigroup-", node_prefix = "csi~";
inline constexpr std::string_view draft_mark = ".new-";  // in the name of a volume that is not complete yet
inline constexpr std::size_t max_id = 128;

// At most 63 bytes. A name that is too long, or has more than letters, digits, '-' and '.', gets a digest.
std::string id_for(std::string_view prefix, std::string_view name);
std::uint64_t fingerprint(std::string_view text);  // never 0

// False for what belongs to services, mirrors or the trash.
bool is_volume_id(std::string_view id);
bool is_snapshot_id(std::string_view id);
bool is_node_id(std::string_view id);
inline std::string volume_of(const std::string& snapshot) { return snapshot.substr(0, snapshot.find('@')); }
inline std::string tag_of(const std::string& snapshot) { return snapshot.substr(snapshot.find('@') + 1); }

}  // namespace sd::csi
