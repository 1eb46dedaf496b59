// The parameters of a StorageClass. They are named and spelled as dog's options.
#pragma once
#include <optional>

#include "apps/csi/protocol/fields.hpp"
#include "core/base/redundancy.hpp"
#include "core/cluster/io_limits.hpp"

namespace sd::csi {

using ParameterMap = google::protobuf::Map<std::string, std::string>;

struct Parameters {
  std::string pool = "default";
  std::optional<Redundancy> redundancy;  // nothing: the pool's
  std::uint8_t min_copies = 0;           // 0: the cluster's; may be cluster::auto_min_copies
  bool durable_writes = false;
  cluster::IoLimits limits;

  std::string text() const;  // equal for equal values, in every release
};

Parameters read_parameters(const ParameterMap& given);
void expect_no_parameters(const ParameterMap& given, const char* kind_of_class);

}  // namespace sd::csi
