#include "core/ec/policy.hpp"

#include <charconv>

namespace sd::ec {

namespace {

constexpr std::string_view right_form =
    "use D:P, each from 1 to 15; for example, 4:2 has four data and two parity strips and survives the loss of any two";

std::unexpected<std::string> refused(std::string_view text, std::string_view why) {
  constexpr std::size_t longest = 32;  // of what the user wrote; it may be anything
  std::string shown;
  for (const char c : text.substr(0, longest)) shown += c >= ' ' && c <= '~' ? c : '?';
  if (text.size() > longest) shown += "...";
  return std::unexpected("\"" + shown + "\" " + std::string(why) + "; " + std::string(right_form));
}

// Digits alone, no sign; nothing if there are none, or too many for any count.
std::optional<unsigned> count_of(std::string_view digits) {
  unsigned count = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), count);
  if (error != std::errc{} || end != digits.data() + digits.size()) return std::nullopt;
  return count;
}

}  // namespace

std::expected<EcPolicy, std::string> parse_policy(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return refused(text, "is not an erasure coding policy");
  const auto data = count_of(text.substr(0, colon));
  const auto parity = count_of(text.substr(colon + 1));
  if (!data || !parity) return refused(text, "is not an erasure coding policy");
  if (*data == 0) return refused(text, "has no data strip");
  if (*parity == 0) return refused(text, "has no parity strip and would not survive any loss");
  if (*data > max_data) return refused(text, "has more than 15 data strips");
  if (*parity > max_parity) return refused(text, "has more than 15 parity strips");
  return EcPolicy{static_cast<std::uint8_t>(*data), static_cast<std::uint8_t>(*parity)};
}

std::string to_string(EcPolicy policy) { return std::to_string(policy.data) + ":" + std::to_string(policy.parity); }

}  // namespace sd::ec
