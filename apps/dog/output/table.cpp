#include "apps/dog/output/table.hpp"

#include <fmt/color.h>
#include <unistd.h>

#include <wchar.h>

#include <algorithm>
#include <clocale>
#include <cstdlib>
#include <cwchar>
#include <ranges>
#include <string>

#include "core/api/printable_text.hpp"

namespace sd::dog {

bool colours() {
  static const bool result = [] {
    const char* term = std::getenv("TERM");
    const char* no_color = std::getenv("NO_COLOR");
    const char* force = std::getenv("CLICOLOR_FORCE");
    if (no_color && *no_color) return false;
    if (force && *force && std::string_view(force) != "0") return true;
    return isatty(STDOUT_FILENO) == 1 && !(term && std::string_view(term) == "dumb");
  }();
  return result;
}

std::string toned(Tone tone, std::string_view raw) {
  const std::string text = client::printable(raw);
  if (!colours() || tone == Tone::plain) return text;
  switch (tone) {
    case Tone::plain: break;
    case Tone::good: return fmt::format(fmt::fg(fmt::terminal_color::green), "{}", text);
    case Tone::warning: return fmt::format(fmt::fg(fmt::terminal_color::yellow), "{}", text);
    case Tone::bad: return fmt::format(fmt::fg(fmt::terminal_color::red), "{}", text);
    case Tone::strong: return fmt::format(fmt::emphasis::bold, "{}", text);
    case Tone::faint: return fmt::format(fmt::emphasis::faint, "{}", text);
  }
  return text;
}

namespace {

constexpr std::size_t widest_column = 64;  // a longer cell shifts its own row, and not all others

// Columns on a terminal. The C library knows which characters take two, or none, once it is told that this is UTF-8.
std::size_t width(std::string_view text) {
  static const locale_t utf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = utf8 ? ::uselocale(utf8) : nullptr;
  std::size_t columns = 0;
  std::mbstate_t state{};
  while (!text.empty()) {
    wchar_t c = 0;
    const std::size_t n = std::mbrtowc(&c, text.data(), text.size(), &state);
    const bool known = n > 0 && n <= text.size();
    columns += known ? static_cast<std::size_t>(std::max(::wcwidth(c), 0)) : 1;
    text.remove_prefix(known ? n : 1);
    if (!known) state = {};
  }
  if (before) ::uselocale(before);
  return columns;
}

}  // namespace

void Table::add(std::vector<Cell> row) {
  for (Cell& cell : row) cell.text = client::printable(cell.text);
  rows_.push_back(std::move(row));
}

std::string Table::plain() const {
  std::string out;
  for (const auto& row : rows_)
    for (std::size_t i = 0; i < row.size(); ++i)
      out += (row[i].exact.empty() ? row[i].text : row[i].exact) + (i + 1 == row.size() ? "\n" : "\t");
  return out;
}

std::string wrapped(std::string_view first, std::string_view text, std::size_t columns) {
  std::string out(first);
  std::size_t at = first.size();
  for (const auto each : std::views::split(text, ' ')) {
    const std::string_view word(each.begin(), each.end());
    if (at > first.size()) {
      const bool fits = at + 1 + width(word) <= columns;
      out += fits ? " " : "\n" + std::string(first.size(), ' ');
      at = fits ? at + 1 : first.size();
    }
    out += word;
    at += width(word);
  }
  return out + "\n";
}

std::string Table::text(std::size_t columns) const {
  std::vector<std::size_t> widths;
  for (const Column& column : columns_) widths.push_back(width(column.title));
  for (const auto& row : rows_)
    for (std::size_t i = 0; i < row.size(); ++i)
      if (const std::size_t cell = width(row[i].text); cell <= widest_column) widths[i] = std::max(widths[i], cell);
  std::string out;
  std::vector<std::size_t> shown{0};
  for (std::size_t i = 1, used = widths[0]; i < columns_.size(); ++i) {
    if (used + 2 + widths[i] > columns && shown.size() > 1) {
      out += part(shown, widths) + "\n";
      shown = {0};
      used = widths[0];
    }
    shown.push_back(i);
    used += 2 + widths[i];
  }
  return out + part(shown, widths);
}

std::string Table::part(const std::vector<std::size_t>& shown, const std::vector<std::size_t>& widths) const {
  std::string out;
  const auto put = [&](std::size_t i, std::string_view cell, Tone tone) {
    const std::string space(widths[i] - std::min(widths[i], width(cell)), ' ');
    const bool last = i == shown.back();
    if (columns_[i].align == Align::right)
      out += space + toned(tone, cell);
    else
      out += toned(tone, cell) + (last ? "" : space);
    out += last ? "\n" : "  ";
  };
  for (const std::size_t i : shown) put(i, columns_[i].title, Tone::strong);
  for (const auto& row : rows_)
    for (const std::size_t i : shown) put(i, row[i].text, row[i].tone);
  return out;
}

}  // namespace sd::dog
