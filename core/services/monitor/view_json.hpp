// Conversions that the views share. Null stands for an unknown value.
#pragma once
#include <nlohmann/json.hpp>
#include <optional>

#include "core/services/monitor/cluster_story.hpp"

namespace sd::monitor {

using json = nlohmann::ordered_json;

json if_known(bool known, const auto& value) { return known ? json(value) : json(); }

inline json io_json(const std::optional<ClusterStory::Rates>& rates) {
  if (!rates) return {};
  return {{"read", rates->read}, {"written", rates->write}, {"requests", rates->requests}};
}

}  // namespace sd::monitor
