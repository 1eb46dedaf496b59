#include "core/front/export_name.hpp"

#include "core/cluster/holders.hpp"

namespace sd::front {

std::expected<ExportName, std::string_view> parse_export_name(std::string_view text) {
  constexpr std::string_view with_holder = "exclusive=";
  const std::size_t mark = text.find('?');
  if (mark == text.npos) return ExportName{text, false, {}};
  const std::string_view vdi = text.substr(0, mark), option = text.substr(mark + 1);
  if (option == "exclusive") return ExportName{vdi, true, {}};
  if (!option.starts_with(with_holder))
    return std::unexpected("unknown option in the export name; use NAME, NAME?exclusive or NAME?exclusive=HOLDER");
  const std::string_view holder = option.substr(with_holder.size());
  if (!cluster::may_attach_as(holder)) return std::unexpected(cluster::holder_name_rule);
  return ExportName{vdi, true, holder};
}

}  // namespace sd::front
