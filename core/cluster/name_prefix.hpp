// The part of a table of names that begins with a prefix, found without visiting the rest.
#pragma once
#include <ranges>
#include <string_view>

namespace sd::cluster {

auto names_with_prefix(const auto& by_name, std::string_view prefix) {
  const auto first = by_name.lower_bound(prefix);
  auto end = first;
  while (end != by_name.end() && end->first.starts_with(prefix)) ++end;
  return std::ranges::subrange(first, end);
}

}  // namespace sd::cluster
