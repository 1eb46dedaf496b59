// The checksums that clients send along with objects, beside Content-MD5.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity.html
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/digest.hpp"
#include "core/services/http/headers.hpp"

namespace sd::s3 {

// "CRC32" and "x-amz-checksum-crc32".
std::string_view name_of(http::Algorithm algorithm);
std::string header_of(http::Algorithm algorithm);
std::optional<http::Algorithm> algorithm_of_name(std::string_view name);  // in any case
std::optional<http::Algorithm> algorithm_of_header(std::string_view header);

// Which checksum a request speaks of: by the value itself, by a trailer that is to come, or by the name of the
// algorithm alone.
struct ChecksumWish {
  http::Algorithm algorithm{};
  std::string value{};  // base64; empty: not known yet, or never
  bool in_trailer = false;
};
std::optional<ChecksumWish> checksum_wish(const http::Headers& headers);

struct PartChecksum {
  std::string value;  // base64
  std::uint64_t size = 0;
};
// Of a multipart object: of the whole object from those of its parts (CRCs only), or of their checksums, followed by
// "-N" (`composite`). Empty if a part has none.
std::string combined_checksum(http::Algorithm algorithm, bool composite, const std::vector<PartChecksum>& parts);
// Clients send a composite checksum with or without its "-N".
bool matches_combined(std::string_view sent, std::string_view combined);

// Among an object's headers: its parts have no checksums in the object's algorithm.
inline constexpr std::string_view whole_checksum_header = "x-sheep-whole-checksum";

}  // namespace sd::s3
