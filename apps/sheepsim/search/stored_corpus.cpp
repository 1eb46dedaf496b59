#include "stored_corpus.hpp"

#include <fmt/ranges.h>

#include "apps/sheepsim/cluster_simulator.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/source_commit.hpp"

namespace sd::sim {

std::string name_of(const Job& job) {
  const std::string variant = fmt::format("{}{}", fmt::join(job.options.overrides, " "), to_text(job.options.branches));
  return fmt::format("{}-{}-{:08x}", info_of(job.options.simulator).name, job.seed,
                     crc32c(std::as_bytes(std::span(variant))));
}

std::expected<StoredCorpus, std::string> StoredCorpus::open(const std::filesystem::path& directory, Search& search) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  std::set<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error))
    if (const std::string name = entry.path().filename(); name.starts_with("run-") && name.ends_with(".txt"))
      files.insert(entry.path());
  if (error) return std::unexpected(fmt::format("cannot use {}: {}", directory.string(), error.message()));
  StoredCorpus corpus;
  corpus.directory_ = directory;
  for (const auto& file : files) {
    const auto saved = runs::read_saved_run(file);
    const auto job = saved ? job_of(*saved) : std::unexpected(saved.error());
    if (!job)
      fmt::print(stderr, "skipped {}: {}\n", file.string(), job.error());
    else if (search.resume(*job))
      corpus.loaded_.insert(file);
  }
  return corpus;
}

std::expected<void, std::string> StoredCorpus::save(const Search& search) const {
  std::set<std::filesystem::path> outdated = loaded_;
  for (const Search::Lane& lane : search.lanes()) {
    std::vector<Job> jobs = lane.corpus.runs();
    jobs.insert(jobs.end(), lane.stored.begin(), lane.stored.end());
    jobs.resize(std::min(jobs.size(), most_runs));
    for (Job& job : jobs) {
      const auto file = directory_ / ("run-" + name_of(job) + ".txt");
      if (outdated.erase(file) > 0) continue;
      job.options.bug = SimBug::count;
      const runs::SavedRun saved{std::string(lane.simulator->name), std::string(source_commit()), run_of(job), "ok"};
      if (auto written = runs::write_saved_run(file, saved); !written) return written;
    }
  }
  std::error_code ignored;  // another search may have removed it
  for (const auto& file : outdated) std::filesystem::remove(file, ignored);
  return {};
}

}  // namespace sd::sim
