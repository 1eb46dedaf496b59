// Pages of ListVolumes and ListSnapshots. A token names the first entry of its page, so it survives deletions.
#pragma once
#include "apps/csi/protocol/fields.hpp"
#include "apps/csi/session.hpp"

namespace sd::csi {

// `describe` makes an entry of `List` from each VDI or snapshot that is `listed`.
template <typename List>
List list_page(Session& session, const v1::ListRequest& request, const auto& listed, const auto& describe) {
  constexpr std::string_view mark = "from:";
  constexpr int most = 10'000;  // stays below the 4 MB that clients accept
  const std::string& token = request.starting_token();
  if (request.max_entries() < 0) refuse(Code::INVALID_ARGUMENT, "max_entries is negative");
  if (!token.empty() && !token.starts_with(mark)) refuse(Code::ABORTED, "the token is invalid; list from the start");
  const std::string first = token.empty() ? "" : token.substr(mark.size());
  auto entries = runtime::join_pages(session.pages<client::VdiPage>(client::VdiList{0, request.snapshot_id(), true}));
  std::erase_if(entries, [&](const client::VdiEntry& each) { return each.name < first || !listed(each); });
  std::ranges::sort(entries, {}, &client::VdiEntry::name);
  List list;
  for (const client::VdiEntry& each : entries) {
    if (list.entries_size() == (request.max_entries() == 0 ? most : std::min(most, request.max_entries()))) {
      list.set_next_token(std::string(mark) + each.name);
      break;
    }
    *list.add_entries() = describe(each);
  }
  return list;
}

}  // namespace sd::csi
