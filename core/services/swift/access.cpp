#include "core/services/swift/access.hpp"

#include <array>

#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"

namespace sd::swift {

namespace {

constexpr std::array<std::string_view, 4> referrer_marks = {".r:", ".ref:", ".referer:", ".referrer:"};
constexpr std::string_view token_mark = "AUTH_tk";

}  // namespace

std::expected<std::string, std::string> clean_list(std::string_view list, bool for_reading) {
  std::string out;
  for (std::string_view one : http::split(list, ',')) {
    one = http::trim(one);
    if (one.empty()) continue;
    std::string kept(one);
    if (one.starts_with('.')) {
      const auto colon = one.find(':');
      const std::string mark =
          std::string(http::trim(one.substr(0, colon))) + (colon == std::string_view::npos ? "" : ":");
      bool known = one == ".rlistings";
      for (const std::string_view referrer : referrer_marks) {
        if (mark != referrer) continue;
        known = true;
        std::string_view host = http::trim(one.substr(colon + 1));
        const bool negated = host.starts_with('-');
        if (negated) host = http::trim(host.substr(1));
        if (host.starts_with('*') && host != "*") host = http::trim(host.substr(1));
        if (host.empty() || host == ".")
          return std::unexpected("No host/domain value after referrer designation in ACL: " + kept);
        // Stored, such a host would be read back as a wildcard or a negation.
        if (host.starts_with('-') || (host.starts_with('*') && host != "*"))
          return std::unexpected("Invalid host/domain value after referrer designation in ACL: " + kept);
        kept = ".r:" + std::string(negated ? "-" : "") + std::string(host);
      }
      if (!known) return std::unexpected("Unknown designator " + mark + " in ACL: " + std::string(one));
      if (!for_reading) return std::unexpected("Referrers not allowed in write ACL: " + std::string(one));
    }
    out += (out.empty() ? "" : ",") + kept;
  }
  return out;
}

bool names_user(std::string_view list, std::string_view account, std::string_view user, bool ignore_public) {
  for (const std::string_view one : http::split(list, ',')) {
    if (one.empty() || one.starts_with('.')) continue;
    if (one == account || one == user || (!ignore_public && (one == "*" || one == "*:*"))) return true;
    if (one == std::string(account) + ":*") return true;
  }
  return false;
}

bool names_referrer(std::string_view list, std::string_view referrer) {
  std::string_view host =
      referrer.substr(referrer.find("://") == std::string_view::npos ? 0 : referrer.find("://") + 3);
  host = host.substr(0, host.find('/'));
  host = host.substr(0, host.find(':'));
  bool allowed = false;
  for (const std::string_view one : http::split(list, ',')) {
    if (!one.starts_with(".r:")) continue;
    std::string_view wanted = one.substr(3);
    const bool negated = wanted.starts_with('-');
    if (negated) wanted.remove_prefix(1);
    if (wanted == "*" || (!host.empty() && (wanted == host || (wanted.starts_with('.') && host.ends_with(wanted)))))
      allowed = !negated;
  }
  return allowed;
}

bool is_public_list(std::string_view list) {
  for (const std::string_view one : http::split(list, ','))
    if (one == "*" || one == "*:*" || (one.starts_with(".r:") && !one.starts_with(".r:-"))) return true;
  return false;
}

bool allows_listings(std::string_view list) {
  for (const std::string_view one : http::split(list, ','))
    if (one == ".rlistings") return true;
  return false;
}

std::string make_token(std::string_view secret, std::string_view user, std::int64_t expires_s) {
  const std::string body = http::to_hex(user) + "." + std::to_string(expires_s);
  return std::string(token_mark) + body + "." + http::to_hex(http::hmac_sha256(secret, body));
}

std::string user_of_token(std::string_view secret, std::string_view token, std::int64_t now_s) {
  if (!token.starts_with(token_mark)) return {};
  token.remove_prefix(token_mark.size());
  const auto last = token.rfind('.'), first = token.find('.');
  if (last == std::string_view::npos || first == last) return {};
  const std::string_view body = token.substr(0, last);
  if (!http::equal_secrets(http::to_hex(http::hmac_sha256(secret, body)), token.substr(last + 1))) return {};
  const auto expires = http::parse_number(body.substr(first + 1));
  if (!expires || static_cast<std::int64_t>(*expires) < now_s) return {};
  return http::from_hex(body.substr(0, first));
}

bool is_signed_url(std::string_view key, std::string_view signature, std::string_view method, std::string_view expires,
                   std::string_view path) {
  std::string given(signature), text = std::string(method) + "\n" + std::string(expires) + "\n" + std::string(path);
  if (const auto colon = signature.find(':'); colon != std::string_view::npos) {
    std::string encoded(signature.substr(colon + 1));
    for (char& c : encoded) c = c == '-' ? '+' : c == '_' ? '/' : c;
    while (encoded.size() % 4 != 0) encoded += '=';
    given = http::to_hex(http::from_base64(encoded).value_or(""));
  }
  for (const auto function : {http::hmac_sha1, http::hmac_sha256, http::hmac_sha512})
    if (http::equal_secrets(http::to_hex(function(key, text)), given)) return true;
  return false;
}

}  // namespace sd::swift
