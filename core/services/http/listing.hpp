// Pages of a sorted list of names, with those that share a beginning up to a delimiter rolled up into one: the listings
// of S3 and of Swift are this one walk. It jumps over what is rolled up, so a page costs what it shows.
#pragma once
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace sd::http {

struct ListQuery {
  std::string prefix{}, delimiter{};
  std::string after{};      // names come behind this one
  std::string before{};     // and in front of this one, unless it is empty
  std::size_t most = 1000;  // names and rolled-up beginnings, together
};

// The first text behind all that begin with this one; empty if there is none.
std::string end_of_prefix(std::string_view prefix);

// Calls `seek(text)` to stand at the first name that is not less than `text`, `next()` to go to the one behind, and
// `name()` for the one where it stands, which is nothing at the end. Gives each name to `on_name()` and each rolled-up
// beginning to `on_prefix(text)`. Returns where the next page begins (to be `after`), or nothing if this was the last.
template <typename Source, typename OnName, typename OnPrefix>
std::optional<std::string> walk(const ListQuery& query, Source& source, OnName&& on_name, OnPrefix&& on_prefix) {
  std::string from = query.prefix;
  if (!query.after.empty() && query.after >= query.prefix) {
    from = query.after + '\0';
    // A page that ended with a rolled-up beginning goes on behind all of it.
    if (!query.delimiter.empty() && query.after.starts_with(query.prefix) &&
        query.after.find(query.delimiter, query.prefix.size()) == query.after.size() - query.delimiter.size() &&
        query.after.size() >= query.prefix.size() + query.delimiter.size())
      from = end_of_prefix(query.after);
    if (from.empty()) return std::nullopt;
  }
  if (query.most == 0) return std::nullopt;
  source.seek(from);
  std::string last;
  for (std::size_t count = 0;;) {
    const std::optional<std::string_view> name = source.name();
    if (!name || !name->starts_with(query.prefix) || (!query.before.empty() && *name >= query.before))
      return std::nullopt;
    if (count == query.most) return last;
    const auto cut =
        query.delimiter.empty() ? std::string_view::npos : name->find(query.delimiter, query.prefix.size());
    ++count;
    if (cut == std::string_view::npos) {
      last = *name;
      on_name();
      source.next();
    } else {
      last = name->substr(0, cut + query.delimiter.size());
      on_prefix(last);
      const std::string behind = end_of_prefix(last);
      if (behind.empty()) return std::nullopt;
      source.seek(behind);
    }
  }
}

}  // namespace sd::http
