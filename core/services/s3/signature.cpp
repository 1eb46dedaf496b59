#include "core/services/s3/signature.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>

namespace sd::s3 {

using http::Query;

namespace {

constexpr http::Moment max_skew = 15 * 60 * 1000;
constexpr std::uint64_t max_expiry = 7 * 24 * 3600;  // seconds
constexpr std::string_view v4 = "AWS4-HMAC-SHA256";
constexpr std::string_view unsigned_payload = "UNSIGNED-PAYLOAD";

// "KEY/20130524/us-east-1/s3/aws4_request"; a key may hold slashes itself.
bool take_credential(std::string_view credential, Claim& claim) {
  std::size_t at = credential.size();
  for (int i = 0; i < 4; ++i) {
    at = at == 0 ? std::string_view::npos : credential.rfind('/', at - 1);
    if (at == std::string_view::npos) return false;
  }
  claim.access_key = credential.substr(0, at);
  claim.scope = credential.substr(at + 1);
  const auto parts = http::split(claim.scope, '/');
  return !claim.access_key.empty() && parts[0].size() == 8 && parts[3] == "aws4_request";
}

void take_signed_headers(std::string_view list, Claim& claim) {
  for (const std::string_view name : http::split(list, ';')) claim.signed_headers.emplace_back(name);
}

std::expected<Claim, Error> parse_v4_header(const SignedRequest& request, std::string_view authorization) {
  Claim claim{.kind = Claim::Kind::v4_header};
  bool has_credential = false;
  for (std::string_view part : http::split(authorization.substr(v4.size()), ',')) {
    part = http::trim(part);
    const auto equals = part.find('=');
    if (equals == std::string_view::npos) return failure("AuthorizationHeaderMalformed");
    const std::string_view name = part.substr(0, equals), value = part.substr(equals + 1);
    if (name == "Credential") has_credential = take_credential(value, claim);
    if (name == "SignedHeaders") take_signed_headers(value, claim);
    if (name == "Signature") claim.signature = value;
  }
  if (!has_credential || claim.signed_headers.empty() || claim.signature.empty())
    return failure("AuthorizationHeaderMalformed");
  const auto date = request.headers.find("x-amz-date");
  if (const auto basic = http::parse_basic_date(date.value_or("")))
    claim.date = *date;
  else if (const auto moment = http::parse_http_date(date.value_or(request.headers.get("date"))))
    claim.date = http::basic_date(*moment);
  else
    return failure("AccessDenied", "The request needs a valid Date or x-amz-date");
  claim.payload_hash = request.headers.find("x-amz-content-sha256").value_or(unsigned_payload);
  return claim;
}

std::expected<Claim, Error> parse_v4_query(const SignedRequest& request, const Query& query) {
  Claim claim{.kind = Claim::Kind::v4_query};
  claim.date = query.get("X-Amz-Date");
  claim.signature = query.get("X-Amz-Signature");
  take_signed_headers(query.get("X-Amz-SignedHeaders"), claim);
  const auto date = http::parse_basic_date(claim.date);
  const auto seconds = http::parse_number(query.get("X-Amz-Expires"));
  if (query.get("X-Amz-Algorithm") != v4 || !take_credential(query.get("X-Amz-Credential"), claim) || !date ||
      claim.signature.empty())
    return failure("AuthorizationQueryParametersError");
  if (!seconds || *seconds == 0 || *seconds > max_expiry)
    return failure("AuthorizationQueryParametersError", "X-Amz-Expires must be between 1 and 604800 seconds");
  claim.expires = *date + static_cast<http::Moment>(*seconds) * 1000;
  claim.payload_hash = request.headers.find("x-amz-content-sha256").value_or(unsigned_payload);
  if (const auto hash = query.find("X-Amz-Content-Sha256")) claim.payload_hash = *hash;
  return claim;
}

// --- Version 2: https://docs.aws.amazon.com/AmazonS3/latest/API/RESTAuthentication.html

constexpr std::array<std::string_view, 36> v2_subresources = {"accelerate",
                                                              "acl",
                                                              "analytics",
                                                              "cors",
                                                              "delete",
                                                              "encryption",
                                                              "inventory",
                                                              "legal-hold",
                                                              "lifecycle",
                                                              "location",
                                                              "logging",
                                                              "metrics",
                                                              "notification",
                                                              "object-lock",
                                                              "ownershipControls",
                                                              "partNumber",
                                                              "policy",
                                                              "policyStatus",
                                                              "publicAccessBlock",
                                                              "replication",
                                                              "requestPayment",
                                                              "response-cache-control",
                                                              "response-content-disposition",
                                                              "response-content-encoding",
                                                              "response-content-language",
                                                              "response-content-type",
                                                              "response-expires",
                                                              "restore",
                                                              "retention",
                                                              "tagging",
                                                              "torrent",
                                                              "uploadId",
                                                              "uploads",
                                                              "versionId",
                                                              "versioning",
                                                              "versions"};

// `end` goes behind the path: some clients sign "/bucket/" when they ask for "/bucket".
std::string string_to_sign_v2(const Claim& claim, const SignedRequest& request, std::string_view end) {
  const auto& headers = request.headers;
  std::string text(request.method);
  text += '\n';
  text += headers.get("content-md5");
  text += '\n';
  text += headers.get("content-type");
  text += '\n';
  if (claim.kind == Claim::Kind::v2_query)
    text += std::to_string(*claim.expires / 1000);
  else if (!headers.has("x-amz-date"))
    text += headers.get("date");
  text += '\n';
  std::vector<std::pair<std::string, std::string>> own;
  for (const auto& [name, value] : headers) {
    if (!name.starts_with("x-amz-")) continue;
    const auto same = std::ranges::find(own, name, &std::pair<std::string, std::string>::first);
    if (same == own.end())
      own.emplace_back(name, http::trim(value));
    else
      same->second += "," + std::string(http::trim(value));
  }
  std::ranges::sort(own);
  for (const auto& [name, value] : own) text += name + ":" + value + "\n";
  if (!request.host_bucket.empty()) text += "/" + std::string(request.host_bucket);
  text += request.path;
  text += end;
  Query query = Query::parse(request.query);
  std::ranges::sort(query.parts);
  char separator = '?';
  for (const auto& [name, value] : query.parts) {
    if (std::ranges::find(v2_subresources, name) == v2_subresources.end() && name != "website") continue;
    text += separator + name + (value.empty() ? "" : "=" + value);
    separator = '&';
  }
  return text;
}

std::expected<Claim, Error> parse_v2_header(const SignedRequest& request, std::string_view authorization,
                                            http::Moment now) {
  Claim claim{.kind = Claim::Kind::v2_header};
  const std::string_view rest = http::trim(authorization.substr(4));
  const auto colon = rest.rfind(':');
  if (colon == std::string_view::npos) return failure("InvalidArgument", "The authorization header is malformed");
  claim.access_key = rest.substr(0, colon);
  claim.signature = rest.substr(colon + 1);
  const auto date = http::parse_http_date(request.headers.find("x-amz-date").value_or(request.headers.get("date")));
  if (!date || *date < 0) return failure("AccessDenied", "The request needs a valid Date or x-amz-date");
  if (std::abs(*date - now) > max_skew) return failure("RequestTimeTooSkewed");
  return claim;
}

std::expected<Claim, Error> parse_v2_query(const Query& query) {
  Claim claim{.kind = Claim::Kind::v2_query};
  claim.access_key = query.get("AWSAccessKeyId");
  claim.signature = query.get("Signature");
  const auto expires = http::parse_number(query.get("Expires"));
  if (!expires || *expires > 1ull << 40) return failure("AccessDenied", "The query needs a valid Expires");
  claim.expires = static_cast<http::Moment>(*expires) * 1000;
  return claim;
}

// --- Version 4's canonical forms

std::string canonical_query(std::string_view text) {
  std::vector<std::string> parts;
  for (const auto& [name, value] : Query::parse(text).parts)
    if (name != "X-Amz-Signature") parts.push_back(http::percent_encode(name) + "=" + http::percent_encode(value));
  std::ranges::sort(parts, [](const std::string& a, const std::string& b) {
    const auto name = [](const std::string& part) { return std::string_view(part).substr(0, part.find('=')); };
    return name(a) != name(b) ? name(a) < name(b) : a < b;
  });
  std::string out;
  for (const std::string& part : parts) out += (out.empty() ? "" : "&") + part;
  return out;
}

// Several spaces count as one.
std::string canonical_value(std::string_view value) {
  std::string out;
  for (const char c : http::trim(value))
    if (c != ' ' || !out.ends_with(' ')) out += c;
  return out;
}

// Version 4 signs only the headers that it lists. x-amz-content-sha256 is part of the canonical request in any case.
std::optional<Error> check_signed_headers(const Claim& claim, const http::Headers& headers) {
  for (const auto& [name, value] : headers)
    if ((name == "host" || (name.starts_with("x-amz-") && name != "x-amz-content-sha256")) &&
        std::ranges::find(claim.signed_headers, name) == claim.signed_headers.end())
      return Error{"AccessDenied", "The header " + name + " must be signed"};
  return std::nullopt;
}

}  // namespace

std::expected<Claim, Error> parse_claim(const SignedRequest& request, http::Moment now) {
  const Query query = Query::parse(request.query);
  if (const auto authorization = request.headers.find("authorization"); authorization && !authorization->empty()) {
    std::expected<Claim, Error> claim;
    if (authorization->starts_with(v4)) {
      claim = parse_v4_header(request, *authorization);
      if (claim && std::abs(*http::parse_basic_date(claim->date) - now) > max_skew)
        return failure("RequestTimeTooSkewed");
      return claim;
    }
    if (authorization->starts_with("AWS ")) return parse_v2_header(request, *authorization, now);
    return failure("InvalidArgument", "The authorization type is not supported");
  }
  if (query.has("X-Amz-Algorithm") || query.has("X-Amz-Signature")) return parse_v4_query(request, query);
  if (query.has("AWSAccessKeyId") && query.has("Signature")) return parse_v2_query(query);
  return Claim{};
}

std::string signing_key(std::string_view secret, std::string_view scope) {
  std::string key = "AWS4" + std::string(secret);
  for (const std::string_view part : http::split(scope, '/')) key = http::hmac_sha256(key, part);
  return key;
}

std::string canonical_request(const Claim& claim, const SignedRequest& request) {
  std::string text(request.method);
  text += '\n';
  text += http::percent_encode(http::percent_decode(request.path), true);
  text += '\n';
  text += canonical_query(request.query);
  text += '\n';
  std::string names;
  for (const std::string& name : claim.signed_headers) {
    text += name + ":";
    bool first = true;
    for (const auto& [own, value] : request.headers)
      if (own == name) {
        text += (first ? "" : ",") + canonical_value(value);
        first = false;
      }
    text += '\n';
    names += (names.empty() ? "" : ";") + name;
  }
  return text + "\n" + names + "\n" + claim.payload_hash;
}

std::string signature_v4(std::string_view key, const Claim& claim, std::string_view canonical) {
  std::string text(v4);
  for (const std::string& line :
       {claim.date, claim.scope, http::to_hex(http::digest(http::Algorithm::sha256, canonical))})
    text += '\n' + line;
  return http::to_hex(http::hmac_sha256(key, text));
}

std::optional<Error> verify(const Claim& claim, const SignedRequest& request, std::string_view secret,
                            http::Moment now) {
  if (claim.expires && now > *claim.expires) return Error{"AccessDenied", "The request has expired"};
  bool right = false;
  if (claim.kind == Claim::Kind::v2_header || claim.kind == Claim::Kind::v2_query) {
    const auto signs = [&](std::string_view end) {
      return http::equal_secrets(http::to_base64(http::hmac_sha1(secret, string_to_sign_v2(claim, request, end))),
                                 claim.signature);
    };
    const bool bucket_alone = request.host_bucket.empty() && request.path.rfind('/') == 0;
    right = signs("") || (bucket_alone && signs("/"));
  } else {
    if (auto error = check_signed_headers(claim, request.headers)) return error;
    right = http::equal_secrets(
        signature_v4(signing_key(secret, claim.scope), claim, canonical_request(claim, request)), claim.signature);
  }
  return right ? std::nullopt : std::optional(Error{"SignatureDoesNotMatch", {}});
}

std::string ChunkSignatures::sign(std::string_view kind, std::string_view rest) const {
  return http::to_hex(http::hmac_sha256(
      key_, std::string(kind) + "\n" + date_ + "\n" + scope_ + "\n" + last_ + "\n" + std::string(rest)));
}

bool ChunkSignatures::accept(std::string_view signature) {
  static const std::string nothing = http::to_hex(http::digest(http::Algorithm::sha256, ""));
  const std::string expected = sign("AWS4-HMAC-SHA256-PAYLOAD", nothing + "\n" + http::to_hex(digest_.finish()));
  if (!http::equal_secrets(expected, signature)) return false;
  last_ = expected;
  return true;
}

bool ChunkSignatures::accept_trailers(const http::Headers& trailers, std::string_view signature) {
  std::string text;
  for (const auto& [name, value] : trailers)
    if (name != "x-amz-trailer-signature") text += name + ":" + value + "\n";
  return http::equal_secrets(
      sign("AWS4-HMAC-SHA256-TRAILER", http::to_hex(http::digest(http::Algorithm::sha256, text))), signature);
}

}  // namespace sd::s3
