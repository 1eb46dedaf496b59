// What a node says of itself or the cluster, read by a program that may be of another release.
#pragma once
#include <optional>
#include <string_view>

#include "core/api/bincode.hpp"

namespace sd::client {

// Reports grow at their end only. What an older node leaves out keeps its default; what a newer one adds is ignored.
// Nothing if a field that is there is cut off or out of range.
template <typename Report>
std::optional<Report> report_from_bytes(std::string_view bytes) {
  if constexpr (requires(Report& r) { Report::fields(r, [](auto&...) {}); }) {
    Reader in(bytes);
    Report report{};
    const auto read = [&](auto& field) {
      if (in.remaining() > 0) bincode::decode(in, field);
    };
    Report::fields(report, [&](auto&... field) { (read(field), ...); });
    if (in.failed() || bytes.empty()) return std::nullopt;
    return report;
  } else {
    return bincode::from_bytes<Report>(bytes);
  }
}

}  // namespace sd::client
