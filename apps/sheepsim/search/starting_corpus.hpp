// The runs with which a search begins. A long search without planted bugs has chosen them: see selection.hpp.
//
// The text has a line for each run: its simulator, its seed, its branches or "-", its trace hash or "-", and its words.
// "#" begins a comment.
#pragma once
#include <expected>

#include "apps/sheepsim/job.hpp"

namespace sd::sim {

struct StartingRun {
  Job job;
  std::optional<std::uint64_t> hash{};  // in the build that has chosen it
};

// The text of sim/seeds/corpus.txt. The build writes the definition.
std::string_view built_in_corpus();

// An empty path gives the built-in corpus. Errors name the file.
std::expected<std::vector<StartingRun>, std::string> read_starting_corpus(const std::string& path);
std::expected<void, std::string> write_starting_corpus(const std::string& path, const std::vector<StartingRun>& runs);

}  // namespace sd::sim
