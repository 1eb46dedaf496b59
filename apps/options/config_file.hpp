// The syntax of the configuration files of sheep, shepherd and dog (docs/configuration.md).
//
// A TOML parser cannot read these files as a whole: values need no quotes, names may repeat, and a backslash in quotes
// is an ordinary character. So this reader finds names and values, and toml++ decodes the forms that are pure TOML:
// strings in triple quotes and integer literals. The reader does not recurse, and toml++ only ever sees one scalar.
#pragma once
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::options {

inline constexpr std::size_t max_config_bytes = 1u << 20;
inline constexpr std::size_t max_config_items = 4096;  // names and values together
inline constexpr std::size_t max_config_name = 256;    // bytes of a setting's or a section's name

struct Setting {
  enum class Form : std::uint8_t { name_only, plain, list /* in brackets */ };

  unsigned line = 0;
  std::string name;  // as written; in a section, SECTION.NAME
  Form form = Form::name_only;
  std::vector<std::string> values;
  // What was skipped as a comment could be the rest of a path or a command: /mnt/disk#1, sync ; reboot.
  bool ambiguous_comment = false;
};

struct ConfigError {
  unsigned line = 0;  // 0: the file as a whole
  std::string message;
};

// The settings in the order of the text, repeated ones included.
std::expected<std::vector<Setting>, ConfigError> parse_config(std::string_view text);
// The same for a file or a pipe. Stops reading once the size limit is exceeded.
std::expected<std::vector<Setting>, ConfigError> read_config(const std::string& path);

// `value` in a form that parse_config reads back unchanged.
std::string config_literal(const std::string& value);

// The value of a TOML integer literal, such as 10_000 or 0o17.
std::optional<std::int64_t> toml_integer(std::string_view text);

}  // namespace sd::options
