// The seed that last caught each planted bug or reached each probe, so that a search can begin with it.
//
// The file has a line "NAME SEED" for each. A change to the product changes what seeds do; a stale entry then costs a
// search, but never decides a result.
#pragma once
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <optional>
#include <string>

namespace sd::sim {

class RecordedSeeds {
 public:
  // An empty path gives no seeds. Nothing is returned, and the reason printed, if the file cannot be used.
  static std::optional<RecordedSeeds> load(const std::string& path) {
    RecordedSeeds recorded;
    recorded.path_ = path;
    if (path.empty()) return recorded;
    std::ifstream in(path);
    bool valid = in.is_open();
    for (std::string name; valid && in >> name;) valid = static_cast<bool>(in >> recorded.seeds_[name]);
    if (valid && in.eof()) return recorded;
    std::fprintf(stderr, "%s must be a readable file of lines with a name and a seed\n", path.c_str());
    return std::nullopt;
  }

  std::optional<std::uint64_t> find(std::string_view name) const {
    const auto found = seeds_.find(name);
    return found == seeds_.end() ? std::nullopt : std::optional(found->second);
  }

  // Rewrites the file if SD_REWRITE_GOLDEN is set.
  void on_found(std::string_view name, std::uint64_t seed) {
    if (path_.empty() || find(name) == seed) return;
    seeds_[std::string(name)] = seed;
    if (!std::getenv("SD_REWRITE_GOLDEN")) {
      std::printf("stale seed: %s\n", std::string(name).c_str());
      return;
    }
    std::ofstream out(path_);
    for (const auto& [each, its_seed] : seeds_) out << each << ' ' << its_seed << '\n';
    if (!out.flush()) std::fprintf(stderr, "cannot write %s\n", path_.c_str());
  }

 private:
  std::string path_;
  std::map<std::string, std::uint64_t, std::less<>> seeds_;
};

}  // namespace sd::sim
