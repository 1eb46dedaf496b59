// Lists that nodes return a page at a time: the request has a `first_vid`, and each page a `next_vid`.
#pragma once
#include <vector>

#include "core/api/protocol.hpp"

namespace sd::runtime {

// Calls `fetch(request)` for each page. A page whose `next_vid` does not advance is the last.
template <typename Request, typename Fetch>
auto read_pages(Request request, const Fetch& fetch) {
  std::vector<decltype(fetch(request))> pages;
  while (true) {
    pages.push_back(fetch(request));
    if (pages.back().next_vid <= request.first_vid) return pages;
    request.first_vid = pages.back().next_vid;
  }
}

// The VDIs and snapshots that are not being deleted, by name: vm-2 comes before vm-10.
std::vector<client::VdiEntry> join_pages(std::vector<client::VdiPage> pages);
// The whole tree as one page, oldest entry first.
client::VdiTreePage join_pages(std::vector<client::VdiTreePage> pages);

}  // namespace sd::runtime
