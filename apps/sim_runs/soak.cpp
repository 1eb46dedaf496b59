#include "apps/sim_runs/soak.hpp"

#include <fmt/format.h>

#include <charconv>
#include <filesystem>
#include <random>

#include "apps/sim_runs/commands.hpp"

namespace sd::runs {

namespace {

// A build in which every seed fails must not fill the drive.
constexpr std::uint64_t most_kept_failures = 100;

void keep_failure(const Simulator& simulator, Run run, const Result& result, const std::filesystem::path& directory) {
  const std::string file = directory / fmt::format("{}-{}.txt", result.outcome, result.seed);
  run.seed = result.seed;
  run.words = simulator.full_words(run);
  print_result(result);
  if (save(simulator, run, result, file)) fmt::print("  replay: {} --replay {}\n", simulator.command(), file);
  std::fflush(stdout);
}

}  // namespace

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
  if (directory.empty()) directory = "soak-failures";
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) {
    fmt::print(stderr, "cannot create {}: {}\n", directory, error.message());
    return 1;
  }
  fmt::print("seeds from {} for {} s; failures go to {}\n", first.seed, length.count(), directory);
  const auto start = std::chrono::steady_clock::now();
  const auto elapsed = [&] {
    return std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
  };
  std::uint64_t counted = 0, failures = 0;
  int exit_code = 0;
  simulator.run(first, UINT64_MAX - 1, [&](const Result& result) {
    if (!result.skipped()) ++counted;
    if (result.failed()) {
      if (failures++ == 0) exit_code = result.exit_code;
      keep_failure(simulator, first, result, directory);
    }
    return elapsed() < length && failures < (stop_at_failure ? 1 : most_kept_failures);
  });
  const int summary_code = simulator.summarize(first.words);
  fmt::print("{} seeds in {} s, {} failed\n", counted, elapsed().count(), failures);
  return exit_code != 0 ? exit_code : summary_code;
}

}  // namespace sd::runs
