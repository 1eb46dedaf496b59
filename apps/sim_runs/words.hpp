// Edits of `key=value` words, from which simulators build their reductions.
#pragma once
#include "apps/sim_runs/saved_run.hpp"

namespace sd::runs {

// Empty if no word has the key.
std::string value_of(const Words& words, const std::string& key);
// Changes the key's word, or appends one.
Words with(Words words, const std::string& key, const std::string& value);
// `words` without the keys of `changes`, followed by `changes`.
Words merged(Words words, const Words& changes);

// For each name in the key's comma-separated list, adds a variant without it. An empty list is "none".
void add_shorter_lists(const Words& words, const std::string& key, std::vector<Words>& variants);
// Adds a variant in which the key's number is smaller, if it is above `least`.
void add_smaller_number(const Words& words, const std::string& key, std::uint64_t least, std::vector<Words>& variants);

Words split(std::string_view text, char separator);

}  // namespace sd::runs
