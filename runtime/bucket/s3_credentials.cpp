#include "runtime/bucket/s3_credentials.hpp"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <vector>

#include "core/services/http/json.hpp"
#include "core/services/http/text.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/backup/file_io.hpp"
#include "runtime/bucket/s3_url.hpp"

namespace sd::backup {

namespace {

constexpr std::size_t max_credentials_bytes = 64u << 10;

using CredentialField = std::string S3Credentials::*;
using CredentialValues = std::vector<std::pair<CredentialField, std::string>>;
using TextLines = std::vector<std::string_view>;

[[noreturn]] void refuse_credentials(const std::string& origin, std::string_view why) {
  throw CommandError(exit_code::failed, fmt::format("cannot use the S3 credentials in {}: {}", origin, why));
}

// Null for other settings. Case and punctuation do not count.
CredentialField credential_field(std::string_view label) {
  std::string name = http::to_lower(label);
  std::erase_if(name, [](unsigned char c) { return std::isalnum(c) == 0; });
  for (const std::string_view prefix : {"export", "set", "env", "aws"})
    if (name.starts_with(prefix)) name.erase(0, prefix.size());
  if (name == "accesskeyid" || name == "accesskey" || name == "access") return &S3Credentials::access_key;
  if (name == "secretaccesskey" || name == "secretkey" || name == "secret") return &S3Credentials::secret_key;
  if (name == "sessiontoken" || name == "securitytoken" || name == "accesstoken") return &S3Credentials::session_token;
  if (name == "region" || name == "defaultregion") return &S3Credentials::region;
  if (name == "cabundle" || name == "cacertsfile") return &S3Credentials::ca_file;
  return nullptr;
}

// Without quotes or a trailing comment.
std::string_view bare_value(std::string_view text) {
  text = http::trim(text);
  if (text.starts_with('"') || text.starts_with('\'')) return text.substr(1, text.find(text[0], 1) - 1);
  for (const char* comment : {" #", "\t#", " ;", "\t;"}) text = text.substr(0, text.find(comment));
  return http::trim(text);
}

void add_credential(CredentialValues& values, std::string_view label, std::string_view value) {
  if (const CredentialField field = credential_field(label); field && !value.empty()) values.emplace_back(field, value);
}

// Keys are ASCII, so UTF-16 needs only its zero bytes removed.
std::string normalized_text(std::string_view bytes) {
  for (const std::string_view mark : {"\xEF\xBB\xBF", "\xFF\xFE", "\xFE\xFF"})
    if (bytes.starts_with(mark)) bytes.remove_prefix(mark.size());
  std::string text(bytes);
  std::erase(text, '\0');
  std::ranges::replace(text, '\r', '\n');
  for (std::size_t at = 0; (at = text.find("\xC2\xA0", at)) != text.npos;) text.replace(at, 2, "  ");  // no-break space
  return text;
}

void add_json_credentials(CredentialValues& values, const nlohmann::json& node) {
  for (const auto& item : node.items()) {
    if (item.value().is_structured()) add_json_credentials(values, item.value());
    if (item.value().is_string()) add_credential(values, item.key(), http::trim(item.value().get<std::string>()));
  }
}

// Empty unless a line has column headings for both keys.
CredentialValues csv_credentials(const TextLines& lines) {
  CredentialValues values;
  for (const char separator : {',', ';', '\t'}) {
    TextLines headings;
    for (const std::string_view line : lines) {
      const TextLines cells = http::split(line, separator);
      const auto names = [&](CredentialField field) { return std::ranges::count(cells, field, credential_field) == 1; };
      if (names(&S3Credentials::access_key) && names(&S3Credentials::secret_key))
        headings = cells;
      else if (cells.size() == headings.size())
        for (std::size_t i = 0; i < cells.size(); ++i) add_credential(values, headings[i], bare_value(cells[i]));
    }
  }
  return values;
}

CredentialValues ini_credentials(const TextLines& lines, const std::string& origin, const std::string& profile) {
  std::map<std::string_view, CredentialValues> sections;
  std::string_view section = "default";
  for (std::string_view line : lines) {
    line = http::trim(line);
    if (line.starts_with('[')) {
      section = http::trim(line.substr(1, line.find(']') - 1));
      if (section.starts_with("profile ")) section = http::trim(section.substr(section.find(' ')));
    } else if (const auto at = line.find_first_of(line.starts_with('$') ? "=" : "=:");
               at != line.npos && !line.starts_with(';')) {
      add_credential(sections[section], line.substr(0, at), bare_value(line.substr(at + 1)));
    }
  }
  std::erase_if(sections, [](const auto& each) { return each.second.empty(); });
  if (const auto found = sections.find(profile.empty() ? "default" : profile); found != sections.end())
    return found->second;
  if (!profile.empty()) refuse_credentials(origin, fmt::format("there are no keys for the profile '{}'", profile));
  if (sections.size() > 1) refuse_credentials(origin, "there are several profiles; name one of them [default]");
  return sections.empty() ? CredentialValues() : sections.begin()->second;
}

CredentialValues credential_values(const std::string& text, const std::string& origin, const std::string& profile) {
  TextLines lines = http::split(text, '\n');
  std::erase_if(lines, [](std::string_view line) { return http::trim(line).empty() || http::trim(line)[0] == '#'; });
  CredentialValues values;
  if (std::ranges::any_of(lines, [](std::string_view line) { return http::trim(line).starts_with('{'); })) {
    const auto parsed = http::parse_json(text, max_credentials_bytes, http::DuplicateKeys::refuse);
    if (!parsed) refuse_credentials(origin, "the JSON is invalid");
    add_json_credentials(values, *parsed);
    return values;
  }
  values = csv_credentials(lines);
  if (values.empty()) values = ini_credentials(lines, origin, profile);
  if (values.empty() && lines.size() == 1)
    if (const TextLines pair = http::split(lines[0], ':'); pair.size() == 2) {
      add_credential(values, "access", http::trim(pair[0]));
      add_credential(values, "secret", http::trim(pair[1]));
    }
  return values;
}

void check_credentials(const S3Credentials& keys, const std::string& origin) {
  if (keys.access_key.empty()) refuse_credentials(origin, "aws_access_key_id is missing");
  if (keys.secret_key.empty()) refuse_credentials(origin, "aws_secret_access_key is missing");
  // The secret is not sent in a header, so it may contain spaces.
  if (!std::ranges::all_of(keys.access_key + keys.session_token,
                           [](unsigned char c) { return std::isgraph(c) != 0; }) ||
      !std::ranges::all_of(keys.secret_key, [](unsigned char c) { return std::isprint(c) != 0; }))
    refuse_credentials(origin, "a key contains a space or a character that is not printable ASCII");
  if (!keys.region.empty() && !is_region_name(keys.region)) refuse_credentials(origin, "the region is invalid");
}

std::string environment_value(const char* name) {
  const char* value = std::getenv(name);
  std::string text = value ? value : "";
  std::erase_if(text, [](char c) { return c == '\r' || c == '\n'; });
  return std::string(http::trim(text));
}

S3Credentials environment_credentials() {
  S3Credentials keys{.access_key = environment_value("AWS_ACCESS_KEY_ID"),
                     .secret_key = environment_value("AWS_SECRET_ACCESS_KEY"),
                     .session_token = environment_value("AWS_SESSION_TOKEN")};
  if (!keys.access_key.empty() || !keys.secret_key.empty()) return keys;
  std::string path = environment_value("AWS_SHARED_CREDENTIALS_FILE");
  if (path.empty()) path = environment_value("HOME") + "/.aws/credentials";
  if (std::error_code ignored; !std::filesystem::exists(path, ignored))
    throw CommandError(
        exit_code::usage,
        "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or pass --credentials FILE");
  return read_s3_credentials(path, environment_value("AWS_PROFILE"));
}

}  // namespace

S3Credentials parse_s3_credentials(std::string_view text, const std::string& origin, const std::string& profile) {
  if (text.size() > max_credentials_bytes) refuse_credentials(origin, "the file is larger than 64 KiB");
  S3Credentials keys;
  for (const auto& [field, value] : credential_values(normalized_text(text), origin, profile)) {
    if (!(keys.*field).empty() && keys.*field != value)
      refuse_credentials(origin, "a key or setting has several values; keep only one");
    keys.*field = value;
  }
  check_credentials(keys, origin);
  return keys;
}

S3Credentials read_s3_credentials(const std::string& path, const std::string& profile) {
  if (std::error_code ignored; std::filesystem::is_directory(path, ignored))
    refuse_credentials(path, std::strerror(EISDIR));
  // Opening a FIFO must not block, but reading a pipe from the shell must.
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (file.fd < 0 || ::fcntl(file.fd, F_SETFL, 0) != 0) refuse_credentials(path, std::strerror(errno));
  std::string text(max_credentials_bytes + 1, '\0');
  text.resize(read_fully(file.fd, text.data(), text.size()));
  S3Credentials keys = parse_s3_credentials(text, path, profile);
  if (!keys.ca_file.empty()) keys.ca_file = std::filesystem::path(path).parent_path() / keys.ca_file;
  return keys;
}

S3Credentials user_s3_credentials(const std::string& path) {
  S3Credentials keys = path.empty() ? environment_credentials() : read_s3_credentials(path);
  for (const char* name : {"AWS_REGION", "AWS_DEFAULT_REGION"})
    if (keys.region.empty()) keys.region = environment_value(name);
  if (keys.ca_file.empty()) keys.ca_file = environment_value("AWS_CA_BUNDLE");
  check_credentials(keys, "the environment");
  return keys;
}

}  // namespace sd::backup
