// What the catalogs of a service hold, and what is damaged in them.
#pragma once
#include <optional>

#include "runtime/services/rescue/service.hpp"

namespace sd::rescue {

struct CatalogStatus {
  CatalogId catalog = 0;
  std::string holder{};
  std::uint64_t operations = 0;      // since the holder's election
  std::vector<std::string> names{};  // buckets or file systems
  std::string problem{};             // why some of the above is unknown
};
std::vector<CatalogStatus> list_catalogs(const Service& service);

struct CheckOptions {
  bool data = false;  // also read the data VDIs
  std::size_t max_problems = 100'000;
  std::optional<std::chrono::seconds> max_time{};
};
struct CheckResult {
  std::uint64_t checked = 0;
  std::vector<Problem> problems;  // a catalog that is not served is one
  bool complete = true;           // no limit was reached
};
CheckResult check_catalogs(const Service& service, const CheckOptions& options);

}  // namespace sd::rescue
