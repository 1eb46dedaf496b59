#include "core/services/nfs/export.hpp"

#include <algorithm>
#include <charconv>

namespace sd::nfs {

namespace {

template <typename T>
std::optional<T> number(std::string_view text, int base, T most) {
  T value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (error != std::errc() || end != text.data() + text.size() || value > most) return std::nullopt;
  return value;
}

// Takes what stands before the first `separator`, or all.
std::string_view cut(std::string_view& text, std::string_view separator) {
  const std::size_t at = text.find(separator);
  const std::string_view first = text.substr(0, at);
  text = at == text.npos ? std::string_view() : text.substr(at + separator.size());
  return first;
}

bool read_v4(std::string_view text, std::uint8_t* to) {
  for (int i = 0; i < 4; ++i) {
    const auto byte = number<std::uint32_t>(cut(text, "."), 10, 255);
    if (!byte || text.empty() != (i == 3)) return false;
    to[i] = static_cast<std::uint8_t>(*byte);
  }
  return true;
}

// Groups of 16 bits; returns how many, or nothing.
std::optional<int> read_groups(std::string_view text, std::uint8_t* to, int most) {
  int n = 0;
  while (!text.empty()) {
    const bool more = text.find(':') != text.npos;
    const auto group = number<std::uint32_t>(cut(text, ":"), 16, 0xffff);
    if (!group || n == most || (more && text.empty())) return std::nullopt;
    to[2 * n] = static_cast<std::uint8_t>(*group >> 8);
    to[2 * n + 1] = static_cast<std::uint8_t>(*group);
    ++n;
  }
  return n;
}

bool read_v6(std::string_view text, std::array<std::uint8_t, 16>& to) {
  const bool gap = text.find("::") != text.npos;
  std::array<std::uint8_t, 16> rest{};
  const auto before = read_groups(cut(text, "::"), to.data(), 8);
  const auto after = read_groups(text, rest.data(), 8);
  if (!before || !after || (gap ? *before + *after > 7 : *before != 8)) return false;
  std::copy_n(rest.begin(), 2 * *after, to.end() - 2 * *after);
  return true;
}

}  // namespace

bool Network::contains(const Endpoint& client) const {
  for (std::uint32_t bit = 0; bit < bits; bit += 8) {
    const unsigned shift = bits - bit >= 8 ? 0 : 8 - (bits - bit);
    if ((address[bit / 8] ^ client.address[bit / 8]) >> shift) return false;
  }
  return true;
}

std::optional<Network> parse_network(std::string_view text) {
  const bool has_bits = text.find('/') != text.npos;
  const std::string_view address = cut(text, "/");
  const bool v4 = address.find(':') == address.npos;
  const std::uint32_t all = v4 ? 32 : 128;
  const auto bits = has_bits ? number<std::uint32_t>(text, 10, all) : all;
  if (!bits) return std::nullopt;
  Network network;
  network.bits = 128 - all + *bits;
  if (v4) {
    network.address[10] = network.address[11] = 0xff;
    return read_v4(address, network.address.data() + 12) ? std::optional(network) : std::nullopt;
  }
  return read_v6(address, network.address) ? std::optional(network) : std::nullopt;
}

std::string to_string(const Network& network) {
  const Endpoint endpoint{network.address, 0};
  std::string text = sd::to_string(endpoint);
  text.resize(text.rfind(':'));
  if (!endpoint.is_v4()) text = text.substr(1, text.size() - 2);  // without brackets
  const std::uint32_t all = endpoint.is_v4() ? 32 : 128, bits = network.bits - (128 - all);
  return bits == all ? text : text + "/" + std::to_string(bits);
}

bool Export::open_to(const Endpoint& client) const {
  return clients.empty() || std::ranges::any_of(clients, [&](const Network& n) { return n.contains(client); });
}

Caller Export::squashed(Caller caller) const {
  if (!squash_root) return caller;
  if (caller.uid == 0) return Caller{};
  const auto other = [](std::uint32_t group) { return group == 0 ? nobody : group; };
  caller.gid = other(caller.gid);
  std::ranges::transform(caller.groups, caller.groups.begin(), other);
  return caller;
}

}  // namespace sd::nfs
