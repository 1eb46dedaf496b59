#include "runtime/client/paging.hpp"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <ranges>
#include <unordered_set>
#include <utility>

namespace sd::runtime {

void add_renumbered_vdis(std::vector<client::VdiPage>& pages,
                         const std::function<client::VdiPage(const client::VdiRange&)>& fetch) {
  for (client::VdiRange range;;) {
    const client::VdiPage& page = pages.emplace_back(fetch(range));
    if (page.next_vid == 0 || page.vdis.empty() || page.vdis.back().name <= range.after) break;
    range.after = page.vdis.back().name;
  }
  std::unordered_set<std::string> names;
  std::unordered_set<std::uint64_t> identities;
  for (client::VdiPage& page : pages | std::views::reverse)
    std::erase_if(page.vdis, [&](const client::VdiEntry& vdi) {
      if (vdi.snapshot || vdi.deleting) return false;
      return (vdi.taken != 0 && !identities.insert(vdi.taken).second) || !names.insert(vdi.name).second;
    });
}

std::vector<client::VdiEntry> join_pages(std::vector<client::VdiPage> pages) {
  std::vector<client::VdiEntry> vdis;
  for (client::VdiPage& page : pages)
    for (client::VdiEntry& vdi : page.vdis)
      if (!vdi.deleting) vdis.push_back(std::move(vdi));
  std::ranges::sort(vdis, [](const auto& a, const auto& b) {
    const int order = ::strverscmp(a.name.c_str(), b.name.c_str());
    return order != 0 ? order < 0 : a.name < b.name;
  });
  return vdis;
}

client::VdiTreePage join_pages(std::vector<client::VdiTreePage> pages) {
  client::VdiTreePage all;
  for (client::VdiTreePage& page : pages) {
    std::ranges::move(page.nodes, std::back_inserter(all.nodes));
    std::ranges::move(page.hidden, std::back_inserter(all.hidden));
  }
  std::ranges::sort(all.nodes, {}, [](const client::VdiTreeNode& node) { return std::pair(node.order, node.vid); });
  return all;
}

}  // namespace sd::runtime
