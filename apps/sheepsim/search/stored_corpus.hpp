// A corpus between two searches: a directory with a saved run in each file "run-*.txt".
//
// Points differ between builds, so the files do not hold them. A search runs each file again, and removes it if other
// runs cover its points.
#pragma once
#include <expected>
#include <filesystem>
#include <set>

#include "search.hpp"

namespace sd::sim {

class StoredCorpus {
 public:
  static constexpr std::size_t most_runs = 4000;  // of one simulator

  // Creates the directory, and passes its runs to the search. A file that this build cannot run is reported and kept.
  static std::expected<StoredCorpus, std::string> open(const std::filesystem::path& directory, Search& search);
  std::expected<void, std::string> save(const Search& search) const;

  std::size_t loaded() const { return loaded_.size(); }

 private:
  std::filesystem::path directory_;
  std::set<std::filesystem::path> loaded_;
};

// Equal for equal runs, whatever the planted bug.
std::string name_of(const Job& job);

}  // namespace sd::sim
