#include "soak.hpp"

#include <fmt/format.h>

#include <charconv>
#include <filesystem>
#include <fstream>
#include <random>

#include "shrink.hpp"

namespace sd::sim {

namespace {

// A build in which every seed fails must not fill the drive.
constexpr std::uint64_t most_kept_failures = 100;

// Far above the seeds that tests and people choose.
std::uint64_t random_first_seed() {
  std::random_device source;
  return std::uniform_int_distribution<std::uint64_t>(1'000'000'000, 1'000'000'000'000'000)(source);
}

void keep_failure(const SeedResult& result, const std::filesystem::path& directory, const BatchOptions& options) {
  const auto file = directory / fmt::format("{}-{}.txt", to_string(result.report.outcome), result.seed);
  std::ofstream out(file);
  out << regression_text(result.seed, config_of(result.seed, options.overrides), result.report);
  fmt::print("seed {}: {}: {}\n", result.seed, to_string(result.report.outcome), result.report.what);
  if (out.flush())
    fmt::print("  replay: sheepsim --replay {}\n", file.string());
  else
    fmt::print(stderr, "cannot write {}\n", file.string());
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

int soak(std::chrono::seconds length, std::optional<std::uint64_t> first, const std::string& directory,
         const BatchOptions& options, bool stop_at_failure) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) {
    fmt::print(stderr, "cannot create {}: {}\n", directory, error.message());
    return static_cast<int>(Outcome::usage);
  }
  if (!first) first = random_first_seed();
  fmt::print("seeds from {} for {} s; failures go to {}\n", *first, length.count(), directory);
  const auto start = std::chrono::steady_clock::now();
  const auto elapsed = [&] {
    return std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
  };
  std::uint64_t runs = 0, failures = 0;
  Outcome outcome = Outcome::ok;
  run_seeds(*first, UINT64_MAX - 1, options, [&](const SeedResult& result) {
    ++runs;
    if (result.report.outcome != Outcome::ok) {
      if (failures++ == 0) outcome = result.report.outcome;
      keep_failure(result, directory, options);
    }
    return elapsed() < length && failures < (stop_at_failure ? 1 : most_kept_failures);
  });
  fmt::print("{} seeds in {} s, {} failed\n", runs, elapsed().count(), failures);
  return static_cast<int>(outcome);
}

}  // namespace sd::sim
