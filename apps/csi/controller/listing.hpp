// Pages of ListVolumes and ListSnapshots. A token is the last name of the previous page, so it survives changes.
#pragma once
#include "apps/csi/protocol/fields.hpp"
#include "apps/csi/session.hpp"

namespace sd::csi {

// `describe` makes an entry of `List` from each VDI or snapshot in `range` that is `listed`.
template <typename List>
List list_page(Session& session, const v1::ListRequest& request, client::VdiRange range, const auto& listed,
               const auto& describe) {
  constexpr std::string_view mark = "after:";
  constexpr int max_entries = 10'000;  // stays below the 4 MB that clients accept
  constexpr std::size_t max_token = 1024;
  const std::string& token = request.starting_token();
  if (request.max_entries() < 0) refuse(Code::INVALID_ARGUMENT, "max_entries is negative");
  if (!token.empty() && (!token.starts_with(mark) || token.size() > max_token))
    refuse(Code::ABORTED, "the token is invalid; list from the start");
  const int most = request.max_entries() == 0 ? max_entries : std::min(max_entries, request.max_entries());
  range.after = token.empty() ? "" : token.substr(mark.size());
  List list;
  std::string last;
  for (range.most = most + 1;; range.most = std::min<std::uint32_t>(2 * range.most, max_entries)) {
    const auto page = session.report<client::VdiPage>(range);
    for (const client::VdiEntry& each : page.vdis) {
      if (!listed(each)) continue;
      if (list.entries_size() == most) {
        list.set_next_token(std::string(mark) + last);
        return list;
      }
      *list.add_entries() = describe(each);
      last = each.name;
    }
    if (page.next_vid == 0 || page.vdis.empty()) return list;
    range.after = page.vdis.back().name;
  }
}

}  // namespace sd::csi
