#include "runtime/map/mapping.hpp"

#include <fmt/format.h>

#include <cctype>

namespace sd::map {

namespace {

bool is_plain(char c) { return std::isalnum(static_cast<unsigned char>(c)) || std::string_view("._-:@+").contains(c); }

}  // namespace

std::string Mapping::device() const { return fmt::format("/dev/nbd{}", index); }

std::string Mapping::label() const {
  constexpr std::size_t max_length = 200;  // leaves room for suffixes in a file name
  std::string escaped;
  for (const char c : name) {
    const bool kept = is_plain(c) && !(c == '.' && escaped.empty());
    escaped += kept ? std::string(1, c) : fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    if (escaped.size() > max_length) return fmt::format("sheepdog/{}#{}", escaped, identity);
  }
  return "sheepdog/" + escaped;
}

std::string Mapping::export_name() const { return holder.empty() ? vdi : vdi + "?exclusive=" + holder; }

std::string default_holder(std::string_view host_name, std::string_view machine_id) {
  std::string host;
  for (const char c : host_name.substr(0, 64)) host += is_plain(c) ? c : '_';
  // FNV-1a. The machine ID itself is confidential, and the digest must be the same in every release.
  std::uint32_t digest = 2166136261u;
  for (const char c : machine_id) digest = (digest ^ static_cast<unsigned char>(c)) * 16777619u;
  return fmt::format("map@{}:{:08x}", host, digest);
}

}  // namespace sd::map
