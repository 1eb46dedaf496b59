// What a node says of itself or the cluster, read by a program that may be of another release.
#pragma once
#include <optional>
#include <string_view>

#include "core/api/protocol.hpp"
#include "core/compat/bincode.hpp"
#include "core/compat/finding_subject.hpp"
#include "core/wire/record.hpp"

namespace sd::client {

// Positional reports grew at their end. What an older node leaves out keeps its default; further bytes are ignored.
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
    if constexpr (std::is_same_v<Report, CheckReport>)
      for (Finding& finding : report.findings) finding.subject = subject_in_text(finding);
    return report;
  } else {
    return bincode::from_bytes<Report>(bytes);
  }
}

template <typename Report>
std::optional<Report> report_from(const Data& data) {
  if constexpr (bincode::Record<Report>) {
    Report report{};
    if (data.tagged && wire::read(data.bytes, report, {.ignores_unknown = true}) == wire::Problem::none) return report;
  }
  return data.tagged ? std::nullopt : report_from_bytes<Report>(data.bytes);
}

// In the encoding of the request.
Data report_for(const RequestHeader& request, const auto& report) {
  return {request.tagged ? wire::to_bytes(report) : bincode::to_bytes(report), request.tagged};
}

}  // namespace sd::client
