#include "core/api/size_text.hpp"

#include <algorithm>
#include <charconv>

namespace sd::client {

std::expected<std::uint64_t, NoSize> parse_size(std::string_view text) {
  constexpr auto malformed = std::unexpected(NoSize::malformed);
  constexpr auto too_large = std::unexpected(NoSize::too_large);
  const auto skip_spaces = [&text] {
    constexpr std::string_view no_break_space = "\xc2\xa0";
    for (;;) {
      text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
      if (!text.starts_with(no_break_space)) return;
      text.remove_prefix(no_break_space.size());
    }
  };
  skip_spaces();
  const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  std::uint64_t whole = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + digits, whole);
  if (error == std::errc::invalid_argument) return malformed;
  text.remove_prefix(digits);
  std::uint64_t thousandths = 0;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    std::uint64_t unit = 1000;
    for (; !text.empty() && text.front() >= '0' && text.front() <= '9'; text.remove_prefix(1)) {
      unit /= 10;
      if (unit == 0) return malformed;
      thousandths += unit * static_cast<std::uint64_t>(text.front() - '0');
    }
    if (unit == 1000) return malformed;
  }
  skip_spaces();
  constexpr std::string_view prefixes = "kmgtp";
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; };
  unsigned shift = 0;
  if (!text.empty() && prefixes.find(lower(text.front())) != prefixes.npos) {
    shift = 10 * static_cast<unsigned>(prefixes.find(lower(text.front())) + 1);
    text.remove_prefix(1);
    if (!text.empty() && lower(text.front()) == 'i') text.remove_prefix(1);
  }
  if (!text.empty() && lower(text.front()) == 'b') text.remove_prefix(1);
  skip_spaces();
  if (!text.empty() || (thousandths > 0 && shift == 0)) return malformed;
  const std::uint64_t part = (thousandths << shift) / 1000;
  if (error != std::errc{} || whole > UINT64_MAX >> shift || (whole << shift) > UINT64_MAX - part) return too_large;
  return (whole << shift) + part;
}

}  // namespace sd::client
