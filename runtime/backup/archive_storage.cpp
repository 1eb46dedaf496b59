#include "runtime/backup/archive_storage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <random>

#include "core/base/codec.hpp"
#include "core/services/http/text.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {
constexpr std::string_view archive_magic = "sheepdog archive 1 ";
}

ContentKey key_of(const ContentHash& hash) { return Reader(std::string_view(hash.data(), hash.size())).u64(); }

std::string hash_text(const ContentHash& hash) { return http::to_hex({hash.data(), hash.size()}); }

std::optional<ContentHash> hash_from(std::string_view text) {
  const std::string bytes = http::from_hex(text);
  ContentHash hash{};
  if (text.size() != 2 * hash.size() || bytes.size() != hash.size()) return std::nullopt;
  std::ranges::copy(bytes, hash.begin());
  return hash;
}

std::string content_path(const ContentHash& hash) { return fmt::format("contents/{0:.2}/{0}", hash_text(hash)); }

std::string new_archive_header() { return fmt::format("{}{:08x}\n", archive_magic, std::random_device()()); }

std::string archive_id(std::string_view header, const std::string& path) {
  if (!header.starts_with(archive_magic) || header.size() != archive_magic.size() + 9)
    throw CommandError(exit_code::failed,
                       fmt::format("{} is not an archive header that this version of dog can read", path));
  return std::string(header.substr(archive_magic.size(), 8));
}

}  // namespace sd::backup
