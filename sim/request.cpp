#include "sim/request.hpp"

#include <algorithm>
#include <charconv>

namespace sd::sim {

namespace request_rules {

// A row or parameter that has no effect without the second row.
constexpr std::pair<std::string_view, std::string_view> implications[] = {{"chains", "snapshots"},
                                                                          {"registers", "holders"},
                                                                          {"rack_loss", "pools"},
                                                                          {"relabel", "pools"},
                                                                          {"disk_loss", "disks"},
                                                                          {"plug", "disks"},
                                                                          {"shard_stall", "shards"},
                                                                          {"evil", "keys"},
                                                                          {"pool_nodes", "pools"},
                                                                          {"extent_percent", "extents"},
                                                                          {"extent_spare_bytes", "extents"},
                                                                          {"upgrade_from", "upgrade"}};

// Seeds may draw these pairs, but the first row has little effect beside the second.
constexpr std::pair<std::string_view, std::string_view> hindrances[] = {{"baselines", "lying_sync"},
                                                                        {"baselines", "lost_write"},
                                                                        {"lose_majority", "data_strips"},
                                                                        {"upgrade", "rot"},
                                                                        {"upgrade", "lost_write"}};

}  // namespace request_rules

Request::Request(std::span<const std::string> words) {
  for (const std::string& word : words) values[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  for (const Feature& row : features())
    if (const auto value = number(row.name)) (*value > row.off_value ? on : off).insert(&row);
  if (has("faults")) {
    Config listed;
    apply_override(listed, "faults=" + values["faults"]);
    for (const Feature& row : features()) {
      if (row.fault() == 0) continue;
      if (row.in(listed))
        on.insert(&row);
      else if (listed.faults == 0 || !on.contains(&row))
        off.insert(&row);
    }
  }
  for (const auto& [name, implied] : request_rules::implications)
    if (wants(name) || number(name).value_or(0) > 0) on.insert(find_feature(implied));
}

std::optional<std::uint64_t> Request::number(std::string_view key) const {
  const auto at = values.find(key);
  if (at == values.end()) return std::nullopt;
  std::uint64_t value = 0;
  const char* const end = at->second.data() + at->second.size();
  const auto parsed = std::from_chars(at->second.data(), end, value);
  return parsed.ec == std::errc() && parsed.ptr == end ? std::optional(value) : std::nullopt;
}

FaultSet Request::faults() const {
  FaultSet all = 0;
  for (const Feature* row : on) all |= row->fault();
  return all;
}

bool Request::exclude_each_other(const Feature& a, const Feature& b) const {
  return relation(a, b) == Relation::excluded && !(a.fault() != 0 && b.fault() != 0 && wants("break_plan"));
}

bool Request::displaces(const Feature& row) const {
  if (on.contains(&row)) return false;
  // A broken plan is a choice of faults, and it turns checks off.
  if (off.contains(&row) || (row.name == "break_plan" && has("faults"))) return true;
  return std::ranges::any_of(on, [&](const Feature* wanted) {
    return exclude_each_other(*wanted, row) || (wanted->fault() != 0 && relation(*wanted, row) == Relation::avoided) ||
           std::ranges::count(request_rules::hindrances, std::pair(wanted->name, row.name)) > 0;
  });
}

}  // namespace sd::sim
