// Lists that nodes return a page at a time: the request has a `first_vid`, and each page a `next_vid`.
#pragma once
#include <concepts>
#include <functional>
#include <vector>

#include "core/api/protocol.hpp"

namespace sd::runtime {

// A snapshot or rollback gives a VDI another number, so pages by number can miss it or list it twice. This adds pages
// by name, and keeps the last entry of each VDI. Those pages alone would miss a VDI that is renamed.
void add_renumbered_vdis(std::vector<client::VdiPage>& pages,
                         const std::function<client::VdiPage(const client::VdiRange&)>& fetch);

// If a node does not support such a request, `fetch` must return an empty page.
template <typename Request>
concept OptionalPageRequest = std::same_as<Request, client::VdiRange>;

// Calls `fetch(request)` for each page. A page whose `next_vid` does not advance is the last.
template <typename Request, typename Fetch>
auto read_pages(Request request, const Fetch& fetch) {
  std::vector<decltype(fetch(request))> pages;
  while (pages.emplace_back(fetch(request)).next_vid > request.first_vid) request.first_vid = pages.back().next_vid;
  if constexpr (std::same_as<Request, client::VdiList>)
    if (pages.size() > 1 && request.tag.empty()) add_renumbered_vdis(pages, fetch);
  return pages;
}

// The VDIs and snapshots that are not being deleted, by name: vm-2 comes before vm-10.
std::vector<client::VdiEntry> join_pages(std::vector<client::VdiPage> pages);
// The whole tree as one page, oldest entry first.
client::VdiTreePage join_pages(std::vector<client::VdiTreePage> pages);

}  // namespace sd::runtime
