#include "core/services/s3/checksum.hpp"

#include <algorithm>
#include <array>

#include "core/services/http/text.hpp"

namespace sd::s3 {

namespace {

using http::Algorithm;
constexpr std::array<std::pair<Algorithm, std::string_view>, 5> algorithm_names = {{{Algorithm::crc32, "CRC32"},
                                                                                    {Algorithm::crc32c, "CRC32C"},
                                                                                    {Algorithm::crc64nvme, "CRC64NVME"},
                                                                                    {Algorithm::sha1, "SHA1"},
                                                                                    {Algorithm::sha256, "SHA256"}}};
constexpr std::string_view checksum_prefix = "x-amz-checksum-";

}  // namespace

std::string_view name_of(Algorithm algorithm) {
  const auto at = std::ranges::find(algorithm_names, algorithm, &std::pair<Algorithm, std::string_view>::first);
  return at == algorithm_names.end() ? std::string_view() : at->second;
}
std::string header_of(Algorithm algorithm) { return std::string(checksum_prefix) + http::to_lower(name_of(algorithm)); }

std::optional<Algorithm> algorithm_of_name(std::string_view name) {
  for (const auto& [algorithm, own] : algorithm_names)
    if (http::equal_ignoring_case(own, name)) return algorithm;
  return std::nullopt;
}
std::optional<Algorithm> algorithm_of_header(std::string_view header) {
  return header.starts_with(checksum_prefix) ? algorithm_of_name(header.substr(checksum_prefix.size())) : std::nullopt;
}

std::optional<ChecksumWish> checksum_wish(const http::Headers& headers) {
  for (const auto& [name, value] : headers)
    if (const auto algorithm = algorithm_of_header(name)) return ChecksumWish{*algorithm, value};
  for (const std::string_view trailer : http::split(headers.get("x-amz-trailer"), ','))
    if (const auto algorithm = algorithm_of_header(http::to_lower(http::trim(trailer))))
      return ChecksumWish{*algorithm, {}, true};
  for (const auto* name : {"x-amz-sdk-checksum-algorithm", "x-amz-checksum-algorithm"})
    if (const auto algorithm = algorithm_of_name(headers.get(name))) return ChecksumWish{*algorithm, {}};
  return std::nullopt;
}

std::string combined_checksum(Algorithm algorithm, bool composite, const std::vector<PartChecksum>& parts) {
  http::Digest all(algorithm);
  std::string whole;
  for (const PartChecksum& part : parts) {
    const auto bytes = http::from_base64(part.value);
    if (!bytes || bytes->empty()) return {};
    all.update(*bytes);
    if (!composite) whole = whole.empty() ? *bytes : http::combine(algorithm, whole, *bytes, part.size);
  }
  if (!composite) return http::to_base64(whole);
  return http::to_base64(all.finish()) + "-" + std::to_string(parts.size());
}

bool matches_combined(std::string_view sent, std::string_view combined) {
  return !combined.empty() && (sent == combined || sent == combined.substr(0, combined.find('-')));
}

}  // namespace sd::s3
