#include "apps/shepherd/legacy_witness.hpp"

#include <algorithm>
#include <cstdlib>
#include <ranges>
#include <string_view>

namespace sd::daemon {

namespace {

// Also matches "--name=value" and "-nvalue".
bool is_option(std::string_view word, std::string_view name) {
  return name.starts_with("--") ? word.substr(0, word.find('=')) == name : word.starts_with(name);
}

}  // namespace

bool rewrite_legacy_witness(std::vector<std::string>& words) {
  if (words.empty()) return false;
  const std::ranges::subrange options(words.begin() + 1, std::find(words.begin() + 1, words.end(), "--"));
  const auto has_any = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::find_first_of(options, names, is_option) != options.end();
  };
  // A file or the environment may say whether this is a witness, and the first release read neither.
  if (has_any({"--witness", "--witness-heartbeat", "--config"}) || std::getenv("SHEEPDOG_SHEPHERD_WITNESS"))
    return false;
  if (!has_any({"--seed"}) || !has_any({"-l", "--listen", "-y", "--advertise", "-z", "--zone", "--heartbeat-timeout"}))
    return false;
  constexpr std::string_view interval = "--heartbeat-interval";
  for (std::string& word : options)
    if (is_option(word, interval)) word.replace(0, interval.size(), "--witness-heartbeat");
  words.insert(words.begin() + 1, "--witness");
  return true;
}

}  // namespace sd::daemon
