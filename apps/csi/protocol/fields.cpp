#include "apps/csi/protocol/fields.hpp"

#include "core/api/printable_text.hpp"
#include "core/base/limits.hpp"

namespace sd::csi {

Access access_of(const v1::VolumeCapability& capability, Code unsupported) {
  using C = v1::VolumeCapability;
  const C::Mode mode = capability.access_mode().mode();
  require(capability.has_block() || capability.has_mount(), "volume capability");
  require(mode != C::UNKNOWN, "access mode");
  if (!C::Mode_IsValid(mode) || mode == C::MULTI_NODE_SINGLE_WRITER)
    refuse(unsupported, "this access mode is not supported; use ReadWriteOnce, ReadOnlyMany or ReadWriteMany");
  Access access{.block = capability.has_block(),
                .read_only = mode == C::SINGLE_NODE_READER_ONLY || mode == C::MULTI_NODE_READER_ONLY,
                .many_nodes = mode == C::MULTI_NODE_READER_ONLY || mode == C::MULTI_NODE_MULTI_WRITER,
                .one_pod = mode == C::SINGLE_NODE_SINGLE_WRITER,
                .file_system = capability.mount().fs_type()};
  if (!access.file_system.empty() && access.file_system != "ext4" && access.file_system != "xfs")
    refuse(unsupported, "the file system '{}' is not supported; use ext4 or xfs", access.file_system);
  if (!access.block && access.many_nodes && !access.read_only)
    refuse(unsupported, "writers on two nodes would destroy the file system; use ReadWriteOnce, or volumeMode: Block");
  access.mount_options = fmt::format("{}", fmt::join(capability.mount().mount_flags(), ","));
  return access;
}

std::optional<std::string> unsupported_among(const google::protobuf::RepeatedPtrField<v1::VolumeCapability>& all) try {
  for (const auto& each : all)
    if (each.access_mode().mode() != v1::VolumeCapability::UNKNOWN) access_of(each, Code::FAILED_PRECONDITION);
  return std::nullopt;
} catch (const Refusal& refusal) {
  if (refusal.code != Code::FAILED_PRECONDITION) throw;
  return refusal.what();
}

bool is_in(const v1::CapacityRange& range, std::uint64_t size) {
  return std::cmp_greater_equal(size, range.required_bytes()) &&
         (range.limit_bytes() == 0 || std::cmp_less_equal(size, range.limit_bytes()));
}

std::uint64_t size_in(const v1::CapacityRange& range, std::uint64_t least) {
  if (range.required_bytes() < 0 || range.limit_bytes() < 0) refuse(Code::INVALID_ARGUMENT, "a size is negative");
  const auto required = static_cast<std::uint64_t>(range.required_bytes());
  if (required > limits::max_vdi_size) refuse(Code::OUT_OF_RANGE, "a volume has at most 16 PiB; request less");
  std::uint64_t size = least;
  for (const std::uint64_t unit : {std::uint64_t{1} << 20, std::uint64_t{limits::sector_size}}) {
    if (required > least) size = (required + unit - 1) / unit * unit;
    if (is_in(range, size)) return size;
  }
  refuse(Code::OUT_OF_RANGE, "the volume cannot be smaller than {} bytes; raise or remove the size limit", size);
}

v1::VolumeCondition condition_of(const std::optional<Problem>& problem) {
  v1::VolumeCondition condition;
  condition.set_abnormal(problem.has_value());
  condition.set_message(problem ? client::printable(problem->message) : "the volume is healthy");
  return condition;
}

v1::HealthResponse health_of(const std::string& volume, const std::optional<Problem>& problem) {
  v1::HealthResponse reply;
  reply.mutable_volume_health()->set_volume_id(volume);
  if (!problem) return reply;
  auto& entry = *reply.mutable_volume_health()->add_health_statuses();
  entry.set_status(problem->type);
  entry.set_reason(problem->reason);
  entry.set_message(client::printable(problem->message));
  return reply;
}

}  // namespace sd::csi
