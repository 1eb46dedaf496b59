#include "sim/branching.hpp"

#include <charconv>
#include <ranges>

namespace sd::sim {

namespace {
Branching* current_branching = nullptr;
volatile std::uint64_t steps_of_process = 0;
}  // namespace

std::string to_text(const Branches& branches) {
  std::string text;
  for (const auto& [step, seed] : branches)
    text += (text.empty() ? "" : ",") + std::to_string(step) + ":" + std::to_string(seed);
  return text;
}

std::optional<Branches> parse_branches(std::string_view text) {
  Branches branches;
  for (const auto part : std::views::split(text, ',')) {
    Branch branch;
    const auto step = std::from_chars(part.begin(), part.end(), branch.step);
    if (step.ec != std::errc() || step.ptr == part.end() || *step.ptr != ':') return std::nullopt;
    const auto seed = std::from_chars(step.ptr + 1, part.end(), branch.seed);
    if (seed.ec != std::errc() || seed.ptr != part.end()) return std::nullopt;
    if (branch.step <= (branches.empty() ? 0 : branches.back().step)) return std::nullopt;
    branches.push_back(branch);
  }
  return branches;
}

Branching::Branching(Branches planned, Trigger trigger) : planned_(std::move(planned)), trigger_(std::move(trigger)) {
  current_branching = this;
}

Branching::~Branching() { current_branching = nullptr; }

const volatile std::uint64_t& Branching::steps() { return steps_of_process; }

std::optional<std::uint64_t> Branching::on_step() {
  steps_of_process = steps_of_process + 1;
  if (!current_branching) return std::nullopt;
  Branching& run = *current_branching;
  ++run.step_;
  if (const auto seed = run.trigger_ ? run.trigger_(run.step_) : std::nullopt) {
    run.trigger_ = {};
    run.taken_ = run.planned_.size();
    return seed;
  }
  if (run.taken_ == run.planned_.size() || run.planned_[run.taken_].step != run.step_) return std::nullopt;
  return run.planned_[run.taken_++].seed;
}

}  // namespace sd::sim
