#include "runtime/bucket/s3_messages.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "core/services/s3/signature.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::backup {

void sign_s3_request(HttpRequest& request, const S3Credentials& keys, const std::string& region, http::Moment now,
                     std::optional<http::Moment> deadline) {
  s3::Claim claim;
  claim.date = http::basic_date(now);
  claim.scope = fmt::format("{:.8}/{}/s3/aws4_request", claim.date, region);
  claim.payload_hash =
      deadline ? "UNSIGNED-PAYLOAD" : http::to_hex(http::digest(http::Algorithm::sha256, request.body));
  if (!deadline) {
    request.headers.add("x-amz-date", claim.date);
    request.headers.add("x-amz-content-sha256", claim.payload_hash);
    if (!keys.session_token.empty()) request.headers.add("x-amz-security-token", keys.session_token);
  }
  for (const auto& [name, value] : request.headers) claim.signed_headers.push_back(name);
  std::ranges::sort(claim.signed_headers);
  const std::string names = fmt::to_string(fmt::join(claim.signed_headers, ";"));
  const std::string credential = keys.access_key + "/" + claim.scope;
  const auto signature = [&] {
    return s3::signature_v4(
        s3::signing_key(keys.secret_key, claim.scope), claim,
        s3::canonical_request(claim, {request.method, request.path, request.query, request.headers}));
  };
  if (!deadline) {
    request.headers.add("authorization", fmt::format("AWS4-HMAC-SHA256 Credential={}, SignedHeaders={}, Signature={}",
                                                     credential, names, signature()));
    return;
  }
  const auto add = [&](std::string_view name, std::string_view value) {
    request.query += fmt::format("{}X-Amz-{}={}", request.query.empty() ? "" : "&", name, http::percent_encode(value));
  };
  add("Algorithm", "AWS4-HMAC-SHA256");
  add("Credential", credential);
  add("Date", claim.date);
  add("Expires", std::to_string(*deadline / 1000 - now / 1000));
  if (!keys.session_token.empty()) add("Security-Token", keys.session_token);
  add("SignedHeaders", names);
  add("Signature", signature());
}

S3ErrorDocument parse_s3_error(std::string_view body) {
  constexpr std::size_t max_field_bytes = 200;
  // A server that is slow to fail sends white space first. Stored data never begins with '<'.
  body.remove_prefix(std::min(body.find_first_not_of(" \t\r\n"), body.size()));
  if (!body.starts_with('<')) return {};
  pugi::xml_document document;
  const pugi::xml_node root = s3::parse_xml(document, body, "Error");
  const auto field = [&](const char* name) {
    std::string text(std::string_view(root.child_value(name)).substr(0, max_field_bytes));
    std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, ' ');
    return std::string(http::trim(text));
  };
  return {field("Code"), field("Message"), field("Region"), field("Endpoint")};
}

std::optional<S3ListPage> parse_s3_list(std::string_view body, std::string_view prefix) {
  constexpr std::size_t max_key_bytes = 1024, max_token_bytes = 8192;
  pugi::xml_document document;
  const pugi::xml_node root = s3::parse_xml(document, body, "ListBucketResult");
  S3ListPage page;
  const std::string truncated = http::to_lower(root.child_value("IsTruncated"));
  if (truncated == "true") page.next_token = root.child_value("NextContinuationToken");
  if (page.next_token.empty() && truncated != "false") return std::nullopt;
  if (page.next_token.size() > max_token_bytes || root.child("Error") || root.child("CommonPrefixes").first_child())
    return std::nullopt;
  // Some servers ignore encoding-type. AWS writes a space as '+'.
  const bool encoded = std::string_view(root.child_value("EncodingType")) == "url";
  for (const pugi::xml_node entry : root.children("Contents")) {
    const std::string key = encoded ? http::percent_decode(entry.child_value("Key"), true) : entry.child_value("Key");
    if (key.empty() || key.size() > max_key_bytes || !key.starts_with(prefix)) return std::nullopt;
    page.objects.push_back({key.substr(prefix.size()), http::parse_number(entry.child_value("Size")).value_or(0),
                            http::parse_iso_date(entry.child_value("LastModified")).value_or(0)});
  }
  if (http::parse_number(root.child_value("KeyCount")).value_or(0) > page.objects.size()) return std::nullopt;
  return page;
}

}  // namespace sd::backup
