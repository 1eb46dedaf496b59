// What a list of `key=value` words asks of a run, whatever their order and the seed.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "sim/features.hpp"

namespace sd::sim {

class Request {
 public:
  // Each word must be valid by itself.
  explicit Request(std::span<const std::string> words);

  std::map<std::string, std::string, std::less<>> values;  // by key
  std::set<const Feature*> on;                             // the rows that the words name or imply
  std::set<const Feature*> off;                            // includes the faults that `faults=` leaves out

  bool has(std::string_view key) const { return values.contains(key); }
  std::optional<std::uint64_t> number(std::string_view key) const;
  bool wants(std::string_view row) const { return on.contains(find_feature(row)); }
  FaultSet faults() const;  // those in `on`

  // Faults exclude each other because together they lose data, which is the purpose of a broken plan.
  bool exclude_each_other(const Feature& a, const Feature& b) const;
  // Whether a seed that has drawn this row must do without it.
  bool displaces(const Feature& row) const;
};

}  // namespace sd::sim
