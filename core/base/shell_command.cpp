#include "core/base/shell_command.hpp"

#include <algorithm>

#include "core/base/text.hpp"

namespace sd {

std::string shell_word(std::string_view text) {
  constexpr std::string_view plain = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ/._-+:,@=";
  // zsh expands =NAME.
  if (!text.empty() && text.front() != '=' && text.find_first_not_of(plain) == text.npos) return std::string(text);
  std::string word = "'";
  while (!text.empty()) {
    const auto next = cluster::first_code_point(text);
    const bool shown = next && cluster::appearance(next->value) == cluster::Appearance::shown;
    const auto byte = static_cast<unsigned char>(text.front());
    if (shown)
      word += byte == '\'' ? "'\\''" : text.substr(0, next->bytes);
    else
      word += std::string("'$'\\x") + plain[byte / 16] + plain[byte % 16] + "''";
    text.remove_prefix(shown ? next->bytes : 1);
  }
  return word + "'";
}

std::string shell_command(std::string command, const std::vector<std::string>& operands,
                          const std::vector<std::string>& options) {
  // For CLI11, "++" ends a subcommand.
  const bool last =
      std::ranges::any_of(operands, [](const auto& word) { return word.starts_with('-') || word == "++"; });
  for (const std::string& word : last ? options : operands) command.append(" ").append(shell_word(word));
  if (last) command += " --";
  for (const std::string& word : last ? operands : options) command.append(" ").append(shell_word(word));
  return command;
}

}  // namespace sd
