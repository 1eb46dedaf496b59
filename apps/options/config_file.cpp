#include "apps/options/config_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#define TOML_ENABLE_FORMATTERS 0  // unused, and slow to compile
#include <toml++/toml.h>

namespace sd::options {

namespace {

constexpr std::size_t npos = std::string_view::npos;

template <typename T>
std::optional<T> toml_scalar(std::string_view literal) {
  try {
    return toml::parse("v = " + std::string(literal))["v"].value_exact<T>();
  } catch (const toml::parse_error&) {
    return std::nullopt;
  }
}

// The bytes of the blank at the start of `text`; 0 if there is none. Editors and web pages leave invisible ones:
// no-break space, zero-width space, byte order mark.
std::size_t blank_size(std::string_view text) {
  for (const std::string_view blank : {" ", "\t", "\v", "\f", "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf"})
    if (text.starts_with(blank)) return blank.size();
  return 0;
}

bool starts_with_any(std::string_view text, std::string_view characters) {
  return !text.empty() && characters.contains(text.front());
}

bool at_line_end(std::string_view text) { return text.empty() || text.front() == '\n'; }

// The bytes of the IPv6 address in brackets at the start of `text`; 0 if there is none.
std::size_t ipv6_size(std::string_view text) {
  const std::string_view start = text.substr(0, 80);
  const std::size_t end = start.find_first_of("[], \t\n\"'", 1);
  const bool closed = start.starts_with('[') && end != npos && start[end] == ']';
  return closed && std::ranges::count(start.substr(0, end), ':') >= 2 ? end + 1 : 0;
}

std::string with_unix_newlines(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i)
    if (!text.substr(i).starts_with("\r\n")) out += text[i] == '\r' ? '\n' : text[i];
  return out;
}

// Throws ConfigError.
class ConfigReader {
 public:
  explicit ConfigReader(std::string_view text) : rest_(text) {}

  std::vector<Setting> read() {
    std::vector<Setting> settings;
    for (; !rest_.empty(); next_line()) {
      skip_blanks();
      if (at_line_end(rest_) || at_comment()) continue;
      if (rest_.starts_with('['))
        read_section();
      else
        settings.push_back(read_setting());
      skip_blanks();
      if (!at_line_end(rest_) && !at_comment()) fail("unexpected text; write one NAME = VALUE on each line");
    }
    return settings;
  }

 private:
  struct Word {
    std::string value;
    std::string_view source;  // of an unquoted word
    bool continues = false;   // only blanks separate it from an unquoted word before it
  };

  [[noreturn]] void fail(std::string message) const { throw ConfigError{line_, std::move(message)}; }
  void count_item() {
    if (++items_ > max_config_items) fail(fmt::format("the file has more than {} names and values", max_config_items));
  }

  std::string_view take(std::size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    line_ += static_cast<unsigned>(std::ranges::count(taken, '\n'));
    rest_.remove_prefix(taken.size());
    return taken;
  }
  bool accept(char c) { return rest_.starts_with(c) && !take(1).empty(); }
  bool skip_blanks() {
    const std::size_t before = rest_.size();
    while (const std::size_t size = blank_size(rest_)) take(size);
    return rest_.size() < before;
  }
  std::string_view rest_of_line() const { return rest_.substr(0, rest_.find('\n')); }
  void next_line() { take(rest_of_line().size() + 1); }
  bool at_comment() const { return starts_with_any(rest_, "#;"); }

  std::string read_name() {
    std::string name;
    skip_blanks();
    while (!at_line_end(rest_) && !starts_with_any(rest_, "=#[]") && blank_size(rest_) == 0) {
      if (const char c = take(1).front(); c != '"' && c != '\'') name += c;
      if (name.size() > max_config_name) fail(fmt::format("a name is longer than {} bytes", max_config_name));
    }
    if (name.empty()) fail("a name is missing; write NAME = VALUE");
    skip_blanks();
    return name;
  }

  void read_section() {
    accept('[');
    const bool doubled = accept('[');
    section_ = read_name() + ".";
    if (!accept(']') || (doubled && !accept(']'))) fail("malformed section; write [NAME]");
  }

  Setting read_setting() {
    count_item();
    Setting setting;
    setting.line = line_;
    setting.name = section_ + read_name();
    if (!accept('=')) return setting;
    skip_blanks();
    const std::size_t address = ipv6_size(rest_);
    const bool list = !(address > 0 && starts_with_any(rest_.substr(address), ":,")) && accept('[');
    setting.form = list ? Setting::Form::list : Setting::Form::plain;
    read_values(setting, list);
    return setting;
  }

  // Commas separate values. Blanks do so only where there are neither commas nor brackets.
  void read_values(Setting& setting, bool list) {
    std::vector<Word> words;
    bool commas = false, expects_value = true, after_unquoted = false;
    for (;;) {
      const bool spaced = skip_blanks();
      if (at_comment()) {
        const bool attached = !spaced && !at_line_end(rest_.substr(1)) && blank_size(rest_.substr(1)) == 0;
        setting.ambiguous_comment |= rest_.front() == ';' ? after_unquoted || !spaced : after_unquoted && attached;
        take(rest_of_line().size());
      }
      if (list ? accept(']') : at_line_end(rest_)) break;
      if (rest_.empty()) throw ConfigError{setting.line, "the list has no closing ]"};
      if (accept('\n')) {
        after_unquoted = false;
      } else if (accept(',')) {
        if (expects_value) {
          count_item();
          words.emplace_back();
        }
        commas = expects_value = true;
        after_unquoted = false;
      } else {
        count_item();
        Word word = read_word(list, !list && words.empty());
        word.continues = std::exchange(after_unquoted, !word.source.empty()) && !word.source.empty();
        words.push_back(std::move(word));
        expects_value = false;
      }
    }
    const char* begin = nullptr;
    for (Word& word : words) {
      if (word.continues && (list || commas)) {
        setting.values.back().append(begin, word.source.data() + word.source.size());
      } else if (word.continues && setting.values.back().starts_with('/') && !word.value.starts_with('/')) {
        fail("a value with spaces must be in quotes");
      } else {
        setting.values.push_back(std::move(word.value));
      }
      begin = word.source.data() + word.source.size();
    }
  }

  Word read_word(bool in_list, bool first) {
    if (rest_.starts_with("\"\"\"") || rest_.starts_with("'''")) return {read_triple_quoted(), {}};
    if (starts_with_any(rest_, "\"'`")) return {read_quoted(first), {}};
    const std::string_view source = read_unquoted(in_list);
    return {std::string(source), source};
  }

  std::string_view read_unquoted(bool in_list) {
    if (rest_.starts_with('[') && ipv6_size(rest_) == 0)
      fail("unexpected [; lists cannot be nested, and each needs its closing ]");
    if (rest_.starts_with('{')) fail("unexpected {; a value that starts with it must be in quotes");
    for (const std::string_view mark : {"“", "”", "„", "‘", "’"})
      if (rest_.starts_with(mark)) fail("typographic quotes; use \" or '");
    std::size_t size = 0;
    for (int brackets = 0; size < rest_.size(); ++size) {
      const std::string_view next = rest_.substr(size);
      brackets += next.starts_with('[') - next.starts_with(']');
      if (starts_with_any(next, "\n,#") || blank_size(next) > 0 || (in_list && brackets < 0)) break;
      if (static_cast<unsigned char>(next.front()) < ' ') fail("the value contains a control character");
    }
    const std::string_view word = take(size);
    for (const char quote : {'"', '\''})
      if (word.ends_with(quote) && std::ranges::count(word, quote) == 1) fail("the opening quote is missing");
    return word;
  }

  // A backslash escapes the enclosing quote and nothing else, so that shell commands keep theirs.
  std::string read_quoted(bool first) {
    const char quote = rest_.front();
    const std::string_view line = rest_of_line();
    std::string value;
    std::size_t end = 1;
    for (; end < line.size() && line[end] != quote; ++end) {
      if (line[end] == '\\' && line.substr(end + 1).starts_with(quote)) ++end;
      value += line[end];
    }
    if (end == line.size()) {  // the value may end in a backslash
      end = line.find(quote, 1);
      if (end == npos) fail("the closing quote is missing");
      value = line.substr(1, end - 1);
    }
    const std::string_view after = line.substr(end + 1);
    const bool comment = after.starts_with('#') && !after.contains(quote);
    if (after.empty() || comment || blank_size(after) > 0 || starts_with_any(after, ",];")) {
      take(end + 1);
      return value;
    }
    // Earlier releases did not escape inner quotes in --print-config.
    if (!first || !after.ends_with(quote) || after.contains('#'))
      fail("unexpected text after the closing quote; write \\ before a quote that is part of the value");
    return std::string(take(line.size()).substr(1, line.size() - 2));
  }

  std::string read_triple_quoted() {
    const std::string_view mark = rest_.substr(0, 3);
    std::size_t end = 3;
    while (end < rest_.size() && !rest_.substr(end).starts_with(mark))
      end += mark.front() == '"' && rest_[end] == '\\' ? 2 : 1;
    if (end >= rest_.size()) fail("the closing triple quote is missing");
    end = std::min(rest_.find_first_not_of(mark.front(), end), rest_.size());
    auto value = toml_scalar<std::string>(rest_.substr(0, end));
    if (!value || value->contains('\0')) fail("the text in triple quotes is not a valid TOML string");
    take(end);
    return std::move(*value);
  }

  std::string_view rest_;
  std::string section_;  // empty, or ends in a dot
  unsigned line_ = 1;
  std::size_t items_ = 0;
};

}  // namespace

std::expected<std::vector<Setting>, ConfigError> parse_config(std::string_view text) {
  if (text.size() > max_config_bytes)
    return std::unexpected(ConfigError{0, fmt::format("the file is larger than {} MiB", max_config_bytes >> 20)});
  const std::string unified = with_unix_newlines(text);
  if (const std::size_t at = unified.find('\0'); at != npos) {
    const auto line = static_cast<unsigned>(1 + std::ranges::count(std::string_view(unified).substr(0, at), '\n'));
    return std::unexpected(ConfigError{line, "the file contains a NUL byte; if it is UTF-16, save it as UTF-8"});
  }
  try {
    return ConfigReader(unified).read();
  } catch (ConfigError& error) {
    return std::unexpected(std::move(error));
  }
}

std::expected<std::vector<Setting>, ConfigError> read_config(const std::string& path) {
  std::string text(max_config_bytes + 1, '\0');
  std::FILE* file = std::fopen(path.c_str(), "re");
  if (file) text.resize(std::fread(text.data(), 1, text.size(), file));
  const int error = !file || std::ferror(file) ? errno : 0;
  if (file) std::fclose(file);
  if (error != 0) return std::unexpected(ConfigError{0, fmt::format("cannot read the file: {}", std::strerror(error))});
  return parse_config(text);
}

std::string config_literal(const std::string& value) {
  if (!value.empty() && value.find_first_not_of("0123456789") == npos) return value;
  const bool triple = value.find_first_of("\r\n") != npos || value.ends_with('\\');
  if (!triple && value.contains('"') && !value.contains('\'')) return "'" + value + "'";
  std::string text;
  for (const char c : value) {
    if (c == '"' || (triple && c == '\\')) text += '\\';
    if (triple && (static_cast<unsigned char>(c) < ' ' || c == '\x7f'))
      text += fmt::format("\\u{:04x}", static_cast<int>(c));
    else
      text += c;
  }
  return fmt::format("{0}{1}{0}", triple ? "\"\"\"" : "\"", text);
}

std::optional<std::int64_t> toml_integer(std::string_view text) {
  const bool plausible = text.size() <= 80 && starts_with_any(text, "0123456789") &&
                         text.find_first_not_of("0123456789abcdefABCDEF_xo") == npos;
  return plausible ? toml_scalar<std::int64_t>(text) : std::nullopt;
}

}  // namespace sd::options
