// Commands that messages advise. They do what they say when pasted into a shell, whatever the names in them are.
#pragma once
#include <string>
#include <string_view>
#include <vector>

namespace sd {

// Quoted only if necessary. Unprintable characters are written as $'\x0a'.
std::string shell_word(std::string_view text);

// `command` as it is, then the operands and the options as shell words. If an operand could be taken for an option,
// the operands come last, after "--".
std::string shell_command(std::string command, const std::vector<std::string>& operands,
                          const std::vector<std::string>& options = {});

}  // namespace sd
