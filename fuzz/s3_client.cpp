// What the S3 client of backups parses: URLs, credentials files, error documents and listings. Each parser gets the
// whole input.
#include <algorithm>
#include <cstdlib>

#include "runtime/backup/error.hpp"
#include "runtime/bucket/s3_messages.hpp"
#include "runtime/bucket/s3_url.hpp"

namespace {

using namespace sd::backup;

void require(bool condition) {
  if (!condition) std::abort();
}

// So it cannot break a header or a log line.
void require_printable(const std::string& text) {
  require(std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; }));
}

void read_url(std::string_view text) try {
  const S3Url url = parse_s3_url(text);
  require_printable(url.text() + url.region);
  require(is_url(text) && !url.text().contains('@') && !url.text().contains("/../"));
  require(parse_s3_url(url.text()).text() == url.text());
} catch (const CommandError& error) {
  require_printable(error.what());
}

void read_credentials(std::string_view text) try {
  const S3Credentials keys = parse_s3_credentials(text, "file");
  require(!keys.access_key.empty() && !keys.secret_key.empty());
  require_printable(keys.access_key + keys.session_token + keys.region);
} catch (const CommandError& error) {
  require_printable(error.what());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  read_url(text);
  read_credentials(text);
  const S3ErrorDocument error = parse_s3_error(text);
  require_printable(error.code + error.message + error.region + error.endpoint);
  if (const auto page = parse_s3_list(text, "p/")) {
    require(text.contains("IsTruncated"));
    for (const S3Object& object : page->objects) require(object.key.size() < 1024);
  }
  return 0;
}
