// The file in which a simulator saves a run. It has one item on each line:
//
//   # safety: node 1 ...     a comment
//   simulator cluster        or protection, disasters, io-path, s3, nfs; the default is cluster
//   commit 89c6f71e          see core/base/source_commit.hpp
//   bug forget_early         the planted bug, if there is one
//   outcome safety
//   hash 0123456789abcdef    of the trace, up to the failure
//   seed 7
//   branches 812:5,990:13    where the run changes its seed (sim/branching.hpp), if it does
//   nodes=3                  the simulator's words
//
// Only the seed is required. Releases up to 0.3.0 wrote only the seed and the words.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::runs {

using Words = std::vector<std::string>;

// With the simulator and its build, this determines a run.
struct Run {
  std::uint64_t seed = 0;
  Words words{};
  std::string bug{};       // empty: none
  std::string branches{};  // likewise
};

struct SavedRun {
  std::string simulator = "cluster";
  std::string commit{};  // empty: not recorded
  Run run{};
  std::string outcome{};  // likewise
  std::optional<std::uint64_t> hash{};
  std::string comment{};  // written, but not read
};

// Errors are sentences that name the file.
std::expected<SavedRun, std::string> read_saved_run(const std::string& path);
std::expected<void, std::string> write_saved_run(const std::string& path, const SavedRun& saved);

}  // namespace sd::runs
