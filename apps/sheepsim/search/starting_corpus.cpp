#include "starting_corpus.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <sstream>

#include "apps/sheepsim/cluster_simulator.hpp"

namespace sd::sim {

namespace corpus_lines {

constexpr std::string_view none = "-";

bool parse(std::string_view text, std::uint64_t& number, int base) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size();
}

std::expected<StartingRun, std::string> run_in(const std::string& line) {
  runs::SavedRun saved;
  std::string seed, hash;
  std::istringstream in(line);
  in >> saved.simulator >> seed >> saved.run.branches >> hash;
  if (!find_simulator(saved.simulator) || !parse(seed, saved.run.seed, 10) ||
      (hash != none && !parse(hash, saved.hash.emplace(), 16)))
    return std::unexpected(R"(expected a simulator, a seed, branches or "-", and a hash or "-")");
  if (saved.run.branches == none) saved.run.branches.clear();
  for (std::string word; in >> word;) saved.run.words.push_back(word);
  auto job = job_of(saved);
  if (!job) return std::unexpected(job.error());
  return StartingRun{std::move(*job), saved.hash};
}

std::expected<std::vector<StartingRun>, std::string> read(std::istream&& in, const std::string& name) {
  std::vector<StartingRun> all;
  std::size_t number = 0;
  for (std::string line; std::getline(in, line);) {
    ++number;
    line.resize(std::min(line.size(), line.find('#')));
    if (line.find_first_not_of(" \t\r") == std::string::npos) continue;
    auto run = run_in(line);
    if (!run) return std::unexpected(fmt::format("{}:{}: {}", name, number, run.error()));
    all.push_back(std::move(*run));
  }
  if (!in.eof()) return std::unexpected(fmt::format("cannot read {}: {}", name, std::strerror(errno)));
  return all;
}

}  // namespace corpus_lines

std::expected<std::vector<StartingRun>, std::string> read_starting_corpus(const std::string& path) {
  if (!path.empty()) return corpus_lines::read(std::ifstream(path), path);
  return corpus_lines::read(std::istringstream(std::string(built_in_corpus())), "sim/seeds/corpus.txt");
}

std::expected<void, std::string> write_starting_corpus(const std::string& path, const std::vector<StartingRun>& runs) {
  std::ofstream out(path);
  out << "# The runs with which a search begins, written by sheepsim --search TIME --write-start FILE.\n";
  for (const auto& [job, hash] : runs) {
    const std::string branches = to_text(job.options.branches);
    out << info_of(job.options.simulator).name << ' ' << job.seed << ' '
        << (branches.empty() ? corpus_lines::none : std::string_view(branches)) << ' '
        << (hash ? fmt::format("{:016x}", *hash) : std::string(corpus_lines::none));
    for (const std::string& word : job.options.overrides) out << ' ' << word;
    out << '\n';
  }
  if (!out.flush()) return std::unexpected(fmt::format("cannot write {}: {}", path, std::strerror(errno)));
  return {};
}

}  // namespace sd::sim
