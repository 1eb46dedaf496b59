// The table of everything that a seed may switch on: faults and features, with their odds and their exclusions. Seeds,
// the check of command-line words and `sheepsim --pairs` all read it.
//
// To add a row, append it to the table in features.cpp and give it a new Site, so that existing seeds keep what they
// draw. A row that is named after a fault class or has a `flag` needs nothing else: it gets the words NAME=0 and
// NAME=1, and appears in printed configurations and saved runs.
#pragma once
#include <functional>
#include <span>
#include <string_view>

#include "sim/config.hpp"

namespace sd::sim {

struct FeatureDraw;

struct Feature {
  std::string_view name{};  // empty: the row only sets parameters
  // Whether the seed draws it, given whether `needs` and the lists below allow it. Empty: no broad seed does.
  std::function<bool(FeatureDraw&, bool allowed)> odds{};
  bool (*needs)(const Config&) = nullptr;
  // What else it takes to be of use. Seeds leave that to `setup` or to chance; words arrange it (forcing.hpp).
  bool (*suits)(const Config&) = nullptr;

  // Names of rows, or of the groups in features.cpp, separated by spaces. Each relation holds in both directions.
  std::string_view excludes{};                // no run may have both; the earlier row wins
  std::string_view replaces{};                // likewise, but this row wins; faults only
  std::string_view replaces_with_2_copies{};  // likewise, if objects survive only one loss
  std::string_view avoids{};                  // no seed draws both, but words may combine them

  bool Config::* flag = nullptr;
  bool (*is_on)(const Config&) = nullptr;  // for a row that is neither a fault nor a flag
  std::uint32_t off_value = 0;             // the word NAME=N switches such a row on if N is greater
  void (*setup)(FeatureDraw&) = nullptr;   // draws its parameters

  bool in(const Config& config) const;
  FaultSet fault() const;  // 0: the row is not a fault
};

std::span<const Feature> features();
const Feature* find_feature(std::string_view name);

enum class Relation : std::uint8_t { none, avoided, excluded };
Relation relation(const Feature& a, const Feature& b);

// Whether a seed with this configuration could draw the feature.
bool is_allowed(const Feature& feature, const Config& config);
// Whether each row that is on is allowed, and of use.
bool is_consistent(const Config& config);
// A word switches the feature on. Of two rows that exclude each other, the later one goes off if it is a flag.
void remove_excluded(const Feature& feature, Config& config);
// The faults that the feature replaces.
FaultSet replaced_by(const Feature& feature, const Config& config);
void remove_replaced(const Feature& feature, Config& config);
// Goes through the table once. `config` has its shape and its workload already.
void draw_features(Decisions& decisions, Config& config, const RowFilter& left_out);

}  // namespace sd::sim
