#include "apps/legacy/identity.hpp"

#include <algorithm>

#include "apps/legacy/checksum.hpp"
#include "core/base/codec.hpp"

namespace sd::legacy {

namespace {

constexpr std::uint32_t identity_magic = 0x49445348, newer_identity_magic = 0x31445348, identity_version = 2;
constexpr std::size_t max_earlier_starts = 400;

std::optional<Identity> parse_identity_slot(std::string_view slot) {
  Reader in(slot);
  if (in.u32() != identity_magic || in.u32() != identity_version) return {};
  Identity identity;
  identity.id = in.u64();
  identity.incarnations.push_back(in.u64());
  for (auto n = in.count(max_earlier_starts); n > 0; --n) identity.incarnations.push_back(in.u64());
  const std::uint32_t expected = checksum(slot.substr(0, in.position()));
  if (in.u32() != expected || in.failed() || identity.id == 0) return {};
  return identity;
}

}  // namespace

bool Identity::includes(std::uint64_t incarnation) const {
  const bool forgotten = incarnations.size() > max_earlier_starts && incarnation < incarnations.back();
  return forgotten || std::ranges::find(incarnations, incarnation) != incarnations.end();
}

std::optional<Identity> parse_identity(std::string_view file) {
  std::optional<Identity> newest;
  for (std::size_t at = 0; at < file.size(); at += block_bytes) {
    auto slot = parse_identity_slot(file.substr(at, block_bytes));
    if (slot && (!newest || slot->incarnations.front() > newest->incarnations.front())) newest = std::move(slot);
  }
  return newest;
}

bool is_newer_identity(std::string_view file) {
  for (std::size_t at = 0; at < file.size(); at += block_bytes)
    if (Reader(file.substr(at)).u32() == newer_identity_magic) return true;
  return false;
}

}  // namespace sd::legacy
