// Configuration files. The reader keeps its limits, every value that it reads can be printed and read back, and
// normalizing a value twice changes nothing.
#include "apps/options/config_file.hpp"

#include <cstdint>
#include <string_view>

#include "apps/options/value_rule.hpp"
#include "core/base/assert.hpp"
#include "core/base/text.hpp"

namespace {

using namespace sd::options;

void check_value(const std::string& value) {
  const std::string line = "name = " + config_literal(value);
  // TOML strings, which hold what plain quotes cannot, must be UTF-8.
  if (line.size() <= max_config_bytes && sd::cluster::valid_utf8(value)) {
    const auto again = parse_config(line);
    SD_ASSERT(again && again->size() == 1 && again->front().values == std::vector{value}, "a value is read back");
  }
  for (const ValueRule& rule :
       {ValueRule{Kind::flag}, ValueRule{Kind::names}, ValueRule{Kind::integer, Unit::mebibytes},
        ValueRule{Kind::integer, Unit::milliseconds}, ValueRule{Kind::real, Unit::seconds}})
    if (const auto once = normalize(rule, value)) SD_ASSERT(normalize(rule, *once) == once, "one spelling is final");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto settings = parse_config({reinterpret_cast<const char*>(data), size});
  if (!settings) {
    SD_ASSERT(settings.error().line > 0 || size > max_config_bytes, "a syntax error has a line");
    return 0;
  }
  std::size_t items = settings->size();
  for (const Setting& setting : *settings) {
    SD_ASSERT(setting.name.size() <= 2 * max_config_name + 1, "names are bounded");
    items += setting.values.size();
    for (const std::string& value : setting.values) check_value(value);
  }
  SD_ASSERT(items <= max_config_items, "the number of values is bounded");
  return 0;
}
