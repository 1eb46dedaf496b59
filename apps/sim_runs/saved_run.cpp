#include "apps/sim_runs/saved_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <set>
#include <sstream>

namespace sd::runs {

namespace {

constexpr std::size_t max_comment_bytes = 400, hash_digits = 16;

bool parse_number(std::string_view text, std::uint64_t& number, int base) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size();
}

// Returns what is wrong with the item; empty if nothing.
std::string take_item(const std::string& key, const std::string& value, SavedRun& saved) {
  if (key == "seed")
    return parse_number(value, saved.run.seed, 10) && saved.run.seed <= INT64_MAX ? "" : "the seed must be a number";
  if (key == "hash")
    return value.size() == hash_digits && parse_number(value, saved.hash.emplace(), 16)
               ? ""
               : "the hash must have 16 hexadecimal digits";
  std::string* const place = key == "simulator"  ? &saved.simulator
                             : key == "commit"   ? &saved.commit
                             : key == "bug"      ? &saved.run.bug
                             : key == "branches" ? &saved.run.branches
                             : key == "outcome"  ? &saved.outcome
                                                 : nullptr;
  if (!place) return "expected KEY=VALUE, or simulator, commit, bug, outcome, hash, seed or branches with a value";
  *place = value;
  return value.empty() ? "the value is missing" : "";
}

}  // namespace

std::expected<SavedRun, std::string> read_saved_run(const std::string& path) {
  std::ifstream in(path);
  SavedRun saved;
  std::set<std::string> seen;
  std::size_t number = 0;
  for (std::string line; std::getline(in, line);) {
    ++number;
    std::string key, value, excess;
    std::istringstream(line) >> key >> value >> excess;  // a carriage return counts as white space
    if (key.empty() || key.starts_with('#')) continue;
    if (key.contains('=') && value.empty()) {
      saved.run.words.push_back(key);
      continue;
    }
    std::string error = take_item(key, value, saved);
    if (error.empty() && !excess.empty()) error = "expected one value";
    if (error.empty() && !seen.insert(key).second) error = key + " is given twice";
    if (!error.empty()) return std::unexpected(fmt::format("{}:{}: {}", path, number, error));
  }
  if (!in.eof()) return std::unexpected(fmt::format("cannot read {}: {}", path, std::strerror(errno)));
  if (!seen.contains("seed")) return std::unexpected(path + ": the line with the seed is missing");
  return saved;
}

std::expected<void, std::string> write_saved_run(const std::string& path, const SavedRun& saved) {
  std::string comment = saved.comment.substr(0, max_comment_bytes);
  std::ranges::replace(comment, '\n', ' ');
  std::ofstream out(path);
  if (!comment.empty()) out << "# " << comment << '\n';
  out << "simulator " << saved.simulator << "\ncommit " << saved.commit << '\n';
  if (!saved.run.bug.empty()) out << "bug " << saved.run.bug << '\n';
  out << "outcome " << saved.outcome << '\n';
  if (saved.hash) out << fmt::format("hash {:016x}\n", *saved.hash);
  out << "seed " << saved.run.seed << '\n';
  if (!saved.run.branches.empty()) out << "branches " << saved.run.branches << '\n';
  for (const std::string& word : saved.run.words) out << word << '\n';
  if (!out.flush()) return std::unexpected(fmt::format("cannot write {}: {}", path, std::strerror(errno)));
  return {};
}

}  // namespace sd::runs
