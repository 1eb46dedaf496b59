// The keys for an S3 endpoint. Failures are thrown as CommandError and never quote a value.
#pragma once
#include <string>
#include <string_view>

namespace sd::backup {

struct S3Credentials {
  std::string access_key{}, secret_key{};
  // These may be empty.
  std::string session_token{}, region{};
  std::string ca_file{};  // trusted instead of the system's certificate authorities
  friend bool operator==(const S3Credentials&, const S3Credentials&) = default;
};

// Reads the forms in which keys are handed out: INI (AWS, s3cmd, rclone), shell variables, the CSV file of the AWS
// console, JSON, and ACCESS:SECRET. Without a `profile`, an INI file must have [default] or only one section with keys.
// `origin` is for messages.
S3Credentials parse_s3_credentials(std::string_view text, const std::string& origin, const std::string& profile = {});
// A relative CA file is looked for next to `path`.
S3Credentials read_s3_credentials(const std::string& path, const std::string& profile = {});
// From `path` if it is given, else from AWS_ACCESS_KEY_ID and its companions, else from AWS_SHARED_CREDENTIALS_FILE or
// ~/.aws/credentials. AWS_PROFILE applies to the last two files; AWS_REGION and AWS_CA_BUNDLE fill in missing values.
S3Credentials user_s3_credentials(const std::string& path);

}  // namespace sd::backup
