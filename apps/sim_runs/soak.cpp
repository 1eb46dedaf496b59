#include "apps/sim_runs/soak.hpp"

#include <fmt/format.h>

#include <charconv>
#include <filesystem>
#include <random>

#include "apps/sim_runs/commands.hpp"

namespace sd::runs {

std::optional<Failures> Failures::open(std::string directory, bool stop_at_first) {
  Failures failures;
  failures.directory_ = directory.empty() ? "soak-failures" : std::move(directory);
  failures.most_ = stop_at_first ? 1 : 100;  // a build in which every seed fails must not fill the drive
  std::error_code error;
  std::filesystem::create_directories(failures.directory_, error);
  if (!error) return failures;
  fmt::print(stderr, "cannot create {}: {}\n", failures.directory_, error.message());
  return std::nullopt;
}

void Failures::keep(const Simulator& simulator, Run run, const Result& result, const std::string& name) {
  if (count_++ == 0) exit_code_ = result.exit_code;
  const std::string file = std::filesystem::path(directory_) / fmt::format("{}-{}.txt", result.outcome, name);
  run.seed = result.seed;
  run.words = simulator.full_words(run);
  print_result(result);
  if (save(simulator, run, result, file)) fmt::print("  replay: {} --replay {}\n", simulator.command(), file);
  std::fflush(stdout);
}

std::optional<std::chrono::seconds> parse_soak_time(std::string_view text) {
  std::uint32_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  if (error != std::errc() || count == 0) return std::nullopt;
  const std::string_view unit(end, text.data() + text.size());
  if (unit.empty() || unit == "s") return std::chrono::seconds(count);
  if (unit == "m") return std::chrono::minutes(count);
  if (unit == "h") return std::chrono::hours(count);
  if (unit == "d") return std::chrono::days(count);
  return std::nullopt;
}

std::string check_soak_time(const std::string& text) {
  return parse_soak_time(text) ? "" : "expected a time such as 90s, 30m or 8h";
}

std::uint64_t random_first_seed() {
  std::random_device source;
  return std::uniform_int_distribution<std::uint64_t>(1'000'000'000, 1'000'000'000'000'000)(source);
}

int soak(Simulator& simulator, const Run& first, std::chrono::seconds length, std::string directory,
         bool stop_at_failure) {
  auto failures = Failures::open(std::move(directory), stop_at_failure);
  if (!failures) return 1;
  fmt::print("seeds from {} for {} s; failures go to {}\n", first.seed, length.count(), failures->directory());
  const auto start = std::chrono::steady_clock::now();
  const auto elapsed = [&] {
    return std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
  };
  std::uint64_t counted = 0;
  simulator.run(first, UINT64_MAX - 1, [&](const Result& result) {
    if (!result.skipped()) ++counted;
    if (result.failed()) failures->keep(simulator, first, result, std::to_string(result.seed));
    return elapsed() < length && !failures->are_enough();
  });
  const int summary_code = simulator.summarize(first.words);
  fmt::print("{} seeds in {} s, {} failed\n", counted, elapsed().count(), failures->count());
  return failures->count() > 0 ? failures->exit_code() : summary_code;
}

}  // namespace sd::runs
