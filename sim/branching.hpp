// Branches give one state of a run many futures: from a given step on, the run draws from another seed.
//
// A run may have several worlds, so the process counts their steps in one place.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::sim {

struct Branch {
  std::uint64_t step = 0, seed = 0;
  friend bool operator==(const Branch&, const Branch&) = default;
};
using Branches = std::vector<Branch>;  // by rising step, from 1

// "STEP:SEED" for each, with commas.
std::string to_text(const Branches& branches);
std::optional<Branches> parse_branches(std::string_view text);

// The branches of the run that takes place while this object exists.
class Branching {
 public:
  // Called before each step until it returns a seed. That branch replaces the planned ones from this step on.
  using Trigger = std::function<std::optional<std::uint64_t>(std::uint64_t step)>;

  explicit Branching(Branches planned, Trigger trigger = {});
  ~Branching();
  Branching(const Branching&) = delete;
  Branching& operator=(const Branching&) = delete;

  // Simulators call it before each step. Returns the new seed if the run branches here.
  static std::optional<std::uint64_t> on_step();
  // Of all runs of this process. A signal handler may read it.
  static const volatile std::uint64_t& steps();

 private:
  Branches planned_;
  Trigger trigger_;
  std::size_t taken_ = 0;
  std::uint64_t step_ = 0;
};

}  // namespace sd::sim
