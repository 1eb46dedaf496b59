// The `key=value` words of a command line or a saved run. A word that silently had no effect would pass for a test of
// what it names, so a run has everything that its words ask for, or it is skipped.
//
// A list may begin with a full configuration (full_text), which is restored as it was, whatever the table of features
// says now. All other words are forced (forcing.hpp), and their order does not matter.
#pragma once
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sim/config.hpp"

namespace sd::sim {

// Whether the word means something to a cluster of some size.
bool is_understood(const std::string& word);

// The words after the full configuration, if there is one.
std::span<const std::string> forced_words(const std::vector<std::string>& words);

// The configuration of the seed with these words, or why it cannot have them. It takes the same choices from
// `decisions` whatever the words are, so the full text of the result leads to the same run.
std::expected<Config, std::string> configure(Decisions& decisions, const std::vector<std::string>& words);
std::expected<Config, std::string> config_of(std::uint64_t seed, const std::vector<std::string>& words);

// Why no seed can have what the forced words ask for; empty if one can. Words contradict each other if they give one
// key two values, name features that exclude each other (features.hpp), or describe a cluster that cannot exist.
std::string contradiction(const std::vector<std::string>& words);

}  // namespace sd::sim
