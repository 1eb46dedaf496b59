// Fields that calls of several services have. Invalid ones throw a Refusal.
#pragma once
#include <csi.pb.h>

#include <optional>
#include <string>

#include "apps/csi/protocol/refusal.hpp"

namespace sd::csi {

namespace v1 = ::csi::v1;

// A volume capability that the driver supports.
struct Access {
  bool block = false, read_only = false, many_nodes = false, one_pod = false;
  std::string file_system = {};  // ext4 or xfs; empty: whichever is there, and ext4 for a new one
  std::string mount_options = {};

  static constexpr const char *readers = "readers", *writers = "writers";
  std::string lock_group() const { return !many_nodes ? "" : read_only ? readers : writers; }
  // For a claim with several modes, the attacher and the kubelet may name different ones.
  bool is_safe_in(const std::string& group) const { return group.empty() || (group == readers ? read_only : block); }
};
// `unsupported` is the code that the specification gives to the calling method.
Access access_of(const v1::VolumeCapability& capability, Code unsupported = Code::INVALID_ARGUMENT);
// Why the driver does not support one of them. Skips those without an access mode, which the provisioner sends when it
// asks for the capacity.
std::optional<std::string> unsupported_among(const google::protobuf::RepeatedPtrField<v1::VolumeCapability>& all);

// A size in the range, and not below `least`; in whole MiB if the range allows that.
std::uint64_t size_in(const v1::CapacityRange& range, std::uint64_t least);
bool is_in(const v1::CapacityRange& range, std::uint64_t size);

// What is wrong with a volume.
struct Problem {
  v1::VolumeHealth::Type type;
  std::string reason, message;
};
v1::VolumeCondition condition_of(const std::optional<Problem>& problem);
v1::HealthResponse health_of(const std::string& volume, const std::optional<Problem>& problem);

}  // namespace sd::csi
