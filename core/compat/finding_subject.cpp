#include "core/compat/finding_subject.hpp"

namespace sd::client {

FindingSubject subject_in_text(const Finding& finding) {
  const std::string_view text = finding.text;
  const std::size_t space = text.find(" '");
  if (!finding.node.empty() || space == std::string_view::npos) return {};
  const std::string_view before = text.substr(0, space), after = text.substr(space + 2);
  for (const char* kind : {"pool", "mirror", "schedule"})
    if (before.ends_with(kind)) return {kind, std::string(after.substr(0, after.find('\'')))};
  return {};
}

}  // namespace sd::client
