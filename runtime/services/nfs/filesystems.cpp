#include "runtime/services/nfs/filesystems.hpp"

namespace sd::nfs {

services::Cluster::Result<Labels> find_filesystems(services::Fiber& fiber, services::Cluster& cluster) {
  const auto vdis = cluster.list_vdis(fiber, std::string(disk_prefix));
  if (!vdis) return std::unexpected(vdis.error());
  Labels labels;
  for (const std::string& vdi : *vdis) {
    const auto name = filesystem_on(vdi);
    if (!name) continue;
    auto bytes = cluster.read(fiber, vdi, 0, blocks_size);
    // The damage may be in another block than the label.
    if (!bytes && bytes.error().status == Status::io_error) bytes = cluster.read(fiber, vdi, 0, label_size);
    if (bytes) bytes->resize(blocks_size);
    labels[*name] = bytes ? decode_blocks(std::as_bytes(std::span(*bytes))) : std::nullopt;
  }
  for (auto& [name, blocks] : labels) {
    if (!blocks || !is_snapshot(name)) continue;
    if (const auto origin = labels.find(origin_of(name)); origin != labels.end() && origin->second)
      blocks->label = snapshot_label(origin->second->label, blocks->label.id);
    else
      blocks.reset();
  }
  return labels;
}

services::Cluster::Result<Label> read_label(services::Fiber& fiber, services::Cluster& cluster,
                                            const std::string& name) {
  const auto bytes = cluster.read(fiber, disk_of(name), 0, label_size);
  if (!bytes) return std::unexpected(bytes.error());
  if (auto label = decode_label(std::as_bytes(std::span(*bytes)))) return std::move(*label);
  const bool blank = bytes->find_first_not_of('\0') == std::string::npos;
  return std::unexpected(
      services::Cluster::Failure{blank ? Status::not_found : Status::io_error, "it has no valid label"});
}

}  // namespace sd::nfs
