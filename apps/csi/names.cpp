#include "apps/csi/names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "core/base/codec.hpp"
#include "core/cluster/registrations.hpp"
#include "core/cluster/vdi_name.hpp"
#include "core/services/http/digest.hpp"

namespace sd::csi {

std::uint64_t fingerprint(std::string_view text) {
  const std::string digest = http::digest(http::Algorithm::sha256, text);
  return BigEndianReader(std::as_bytes(std::span(digest))).u64() | 1;
}

std::string id_for(std::string_view prefix, std::string_view name) {
  constexpr std::size_t longest = 63, kept = 36;
  const auto is_special = [](unsigned char c) { return !std::isalnum(c) && c != '-' && c != '.'; };
  if (prefix.size() + name.size() <= longest && std::ranges::none_of(name, is_special) && !name.contains(draft_mark))
    return fmt::format("{}{}", prefix, name);
  std::string start(name.substr(0, kept));
  std::ranges::replace_if(start, [&](char c) { return c == '.' || is_special(c); }, '-');
  return fmt::format("{}{}_{:016x}", prefix, start, fingerprint(name));
}

bool is_volume_id(std::string_view id) { return cluster::name_problem(id).empty() && !id.starts_with('.'); }

bool is_snapshot_id(std::string_view id) {
  const std::size_t mark = id.find('@');
  return mark != id.npos && is_volume_id(id.substr(0, mark)) && is_volume_id(id.substr(mark + 1));
}

bool is_node_id(std::string_view id) { return id.starts_with(node_prefix) && cluster::needs_registration(id); }

}  // namespace sd::csi
