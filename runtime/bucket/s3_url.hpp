// The location of an archive in a bucket:
//
//   s3+https://HOST[:PORT]/BUCKET[/PREFIX][?region=NAME&addressing=path|virtual&timeout=SECONDS]
//
// or s3+http. A URL is stored in the cluster log and shown in lists, so it never holds credentials.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace sd::backup {

struct S3Url {
  bool tls = true;
  std::string host;  // with the port, unless it is the default
  std::string bucket;
  std::string prefix;           // decoded; empty, or ends with '/'
  std::string region;           // empty: not given
  bool virtual_host = false;    // requests go to BUCKET.HOST
  std::int64_t timeout_s = 20;  // for connecting, and for a transfer that makes no progress

  std::string text() const;  // without the options, for messages
};

// Whether the text is meant as a URL and not as a directory, even if it is invalid.
bool is_url(std::string_view text);
// Throws a CommandError (usage) that does not quote the text, which may hold a secret.
S3Url parse_s3_url(std::string_view text);

bool is_region_name(std::string_view text);

}  // namespace sd::backup
